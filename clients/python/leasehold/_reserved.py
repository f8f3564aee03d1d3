"""Connections that only renewals and releases use.

An overloaded sidecar serves its open connections long before it accepts a new one. So a connection
counts only after the sidecar has responded on it, and a renewal waits for one that is in use.
"""

from collections import deque
from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress

from ._connections import Connection, Pool
from ._event import Event
from ._process import start_thread
from ._time import timer

MAX_RESERVED = 8
# In seconds. The sidecar closes a connection that has been idle for 75 seconds.
PING_INTERVAL = 15.0


class ReservedConnections:
    """Keeps one connection per renewed hold and a spare one. Uses only atomic operations."""

    def __init__(self, pool: Pool, ping: Callable[[Connection | None], bool]) -> None:
        """`ping` uses the given or a new connection, and returns whether that is still open."""
        self.pool = pool
        self._ping = ping
        self._holds: set[str] = set()
        self._in_use: list[None] = []
        self._waiters: deque[Event] = deque()
        # At most one entry, which wakes the thread that maintains the connections.
        self._maintainer: dict[None, list[Event]] = {}

    @contextmanager
    def reserve(self, hold_id: str) -> Generator[None]:
        """Keeps connections open while the block renews a hold."""
        self._holds.add(hold_id)
        try:
            self._maintain()
            yield
        finally:
            self._holds.discard(hold_id)
            if not self._holds:
                self._maintain()

    def for_renewal(self, timeout: float) -> Connection | None:
        """Returns None if no connection is open, or none becomes free within `timeout`."""
        deadline = timer() + timeout
        while not (connection := self.pool.take()) and self._in_use and timer() < deadline:
            freed = Event()
            self._waiters.append(freed)
            if self._in_use and not self.pool.idle:
                freed.wait(deadline - timer())
            with suppress(ValueError):
                self._waiters.remove(freed)
        return connection

    def for_release(self, hold_id: str) -> Connection | None:
        """A release waits for the API server, so it leaves the last connection to renewals."""
        return self.pool.take() if hold_id in self._holds and len(self.pool.idle) > 1 else None

    @contextmanager
    def using(self) -> Generator[None]:
        """Surrounds a request on a connection that was taken from the pool."""
        self._in_use.append(None)
        try:
            yield
        finally:
            self._in_use.pop()
            self._wake_waiter()
            if self._is_short():
                self._maintain()

    def _wake_waiter(self) -> None:
        with suppress(IndexError):
            self._waiters.popleft().set()

    def _is_short(self) -> bool:
        wanted = min(len(self._holds) + 1, MAX_RESERVED) if self._holds else 0
        return len(self.pool.idle) + len(self._in_use) < wanted

    def _maintain(self) -> None:
        """Wakes the thread that opens and pings connections, or starts it."""
        own = [Event()]
        wake = self._maintainer.setdefault(None, own)
        if wake is not own:
            wake[0].set()
            return
        try:
            start_thread(lambda: self._run(wake))
        except RuntimeError, MemoryError:
            self._maintainer.clear()  # Renewals then use the other connections.

    def _run(self, wake: list[Event]) -> None:
        try:
            while self._holds:
                wake[0] = Event()
                self._warm()
                if self._holds:
                    wake[0].wait(PING_INTERVAL)
        finally:
            self._maintainer.clear()
        if self._holds:
            self._maintain()

    def _warm(self) -> None:
        for _ in range(len(self.pool.idle)):
            if self._holds and (connection := self.pool.take_stale(PING_INTERVAL)):
                with self.using():
                    self._ping(connection)
        while self._is_short() and self._ping(None):
            self._wake_waiter()
