"""Kept-alive connections to the sidecar."""

import http.client
from collections import deque
from dataclasses import dataclass
from typing import Any

from ._descriptors import GuardedSocket, current_runtime
from ._process import Process
from ._time import timer


class Connection(http.client.HTTPConnection):
    sock: Any
    guard: GuardedSocket | None = None
    """Unlike `sock`, it stays set after a response with `Connection: close`."""
    idle_since = 0.0

    def connect(self) -> None:
        super().connect()
        self.sock = self.guard = GuardedSocket(self.sock)

    def dispose(self) -> None:
        self.close()
        if self.guard:
            self.guard.dispose()


@dataclass
class Pool:
    """Up to `limit` idle connections, of which the first has been idle the longest."""

    process: Process
    idle: deque[Connection]
    limit: int

    def take(self) -> Connection | None:
        try:
            return self._verified(self.idle.pop())
        except IndexError:
            return None

    def take_stale(self, seconds: float) -> Connection | None:
        """Returns a connection that has been idle for so long."""
        try:
            is_stale = timer() - self.idle[0].idle_since >= seconds
            return self._verified(self.idle.popleft()) if is_stale else None
        except IndexError:
            return None

    def put(self, connection: Connection) -> None:
        if connection.sock is not None and len(self.idle) < self.limit:
            connection.idle_since = timer()
            self.idle.append(connection)
        else:
            close(self.process, connection)

    def _verified(self, connection: Connection) -> Connection | None:
        if (guard := connection.guard) and guard.runtime == current_runtime() and guard.verify():
            return connection
        close(self.process, connection)
        return None


def close(process: Process, connection: Connection) -> None:
    process.connections.discard(connection)
    connection.dispose()
