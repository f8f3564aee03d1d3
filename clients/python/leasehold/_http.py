"""Requests to the sidecar, over kept-alive `http.client` connections that ignore proxies."""

import http.client
import json
import os
import re
import socket
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, closing, suppress
from typing import Any, Protocol
from urllib.parse import quote, urlsplit
lazy import traceback

from ._connections import Connection, Pool, close
from ._descriptors import GuardedSocket
from ._errors import Unavailable, error_for, unreachable
from ._process import Process, current_process
from ._process_connection import ProcessConnection
from ._reserved import MAX_RESERVED, ReservedConnections
from ._time import timer

Json = dict[str, Any]

MAX_IDLE_CONNECTIONS = 16
# A reused connection that breaks within so many seconds was closed by the sidecar while idle.
STALE_CONNECTION_WINDOW = 1.0
# The sidecar responds to these requests from memory, and an acquisition works without them.
PREPARE_TIMEOUT = 2.0
# An overloaded sidecar can take this long to accept a connection.
PING_TIMEOUT = 30.0
# A timeout of 0 would make a socket non-blocking.
MIN_TIMEOUT = 0.001

# The transport adds this key to a response: the `ProcessConnection` that the request has named.
OWNER = "_owner"

_NETWORK_PACKAGES = {"socket", "http", "gevent", "eventlet"}


class Transport(Protocol):
    """The sidecar, or a fake of it."""

    url: str
    """Identifies the sidecar. It has no `/servers/NAME`."""
    server_prefix: str
    """The `/servers/NAME` at the end of the configured URL, or an empty string."""
    is_fake: bool

    def prepare(self, query: Mapping[str, str]) -> float:
        """Precedes each request that acquires. Returns the sidecar's TTL, or 0 if it is unknown."""

    def request(
        self, method: str, path: str, query: Mapping[str, str], timeout: float, outcome: str = ""
    ) -> Json:
        """Returns the body of a successful response. Raises `LeaseholdError` otherwise.

        A release states the `outcome` of the work.
        """

    def subscribe(self, hold_id: str, refresh: Callable[[], None]) -> None:
        """Lets a fake make a holder read its state at once, which keeps tests deterministic."""

    def reserve(self, hold_id: str) -> AbstractContextManager[None]:
        """Surrounds the renewals of a hold, which get connections that acquisitions cannot take."""


class HttpTransport:
    is_fake = False

    def __init__(self, url: str, source: str) -> None:
        """`source` names the origin of the URL in errors."""
        if not url.startswith("http://"):
            raise ValueError(f"{source} must begin with http://, not {url!r}")
        try:
            parts = urlsplit(url.rstrip("/"))
            self._address = (parts.hostname or "", parts.port or 80)
        except ValueError as error:
            raise ValueError(f"{source} is not a valid URL: {url!r} ({error})") from None
        if not parts.hostname or not re.fullmatch(r"[!-~]+", url) or re.search(r"[?#@]", url):
            raise ValueError(f"{source} must look like http://127.0.0.1:7117, not {url!r}")
        server = re.search(r"/servers/[^/]+$", parts.path)
        self.server_prefix = server[0] if server else ""
        self._prefix = parts.path[: server.start()] if server else parts.path
        self.url = f"http://{parts.netloc}{self._prefix}"

    def subscribe(self, hold_id: str, refresh: Callable[[], None]) -> None:
        """Does nothing: holders learn about changes from their long poll."""

    def reserve(self, hold_id: str) -> AbstractContextManager[None]:
        process = current_process()
        if self.url not in process.reserved:
            pool = Pool(process, deque(), MAX_RESERVED)
            reserved = ReservedConnections(pool, lambda connection: self._ping(pool, connection))
            process.reserved.setdefault(self.url, reserved)
        return process.reserved[self.url].reserve(hold_id)

    def prepare(self, query: Mapping[str, str]) -> float:
        process = current_process()
        if _ends_with_process(query):
            self._ensure_registered(process)
        elif self.url not in process.ttls:
            with suppress(Unavailable):
                self._exchange("GET", f"{self._prefix}/healthz", {}, PREPARE_TIMEOUT)
        return process.ttls.get(self.url, 0)

    def request(
        self, method: str, path: str, query: Mapping[str, str], timeout: float, outcome: str = ""
    ) -> Json:
        target = self._prefix + path
        if query:
            target += "?" + "&".join(f"{key}={quote(value)}" for key, value in query.items())
        own = self._process_connection() if _ends_with_process(query) else None
        owner = own if own and own.is_registered and own.covers_forks() else None
        headers = {"Leasehold-Process": owner.id} if owner else {}
        if outcome:
            headers["Leasehold-Outcome"] = outcome
        status, content = self._exchange(method, target, headers, timeout)
        try:
            body = json.loads(content)
        except json.JSONDecodeError, UnicodeDecodeError:
            body = None
        if isinstance(body, dict):
            if status == 200 and "name" in body:
                return {**body, OWNER: owner}
            if "code" in body and "message" in body:
                raise error_for(body["code"], body["message"], status)
        raise unreachable(self.url, f"another server responded with status {status}")

    def _process_connection(self) -> ProcessConnection | None:
        return current_process().process_connections.get(self.url)

    def _ensure_registered(self, process: Process) -> None:
        latest = self._process_connection()
        if latest is None or latest.needs_replacement():
            slot = process.process_connections if latest is None else latest.successor
            new = ProcessConnection()
            try:
                # `setdefault` is atomic, so only one of all concurrent callers registers.
                if (latest := slot.setdefault(self.url, new)) is new:
                    process.process_connections[self.url] = new
                    self._register(process, new)
            finally:
                new.settled.set()
        latest.settled.wait(PREPARE_TIMEOUT)

    def _register(self, process: Process, own: ProcessConnection) -> None:
        """Until this succeeds, no hold names the id, so closing the socket releases nothing."""
        connection = Connection(*self._address)
        connection.timeout = PREPARE_TIMEOUT
        process.connections.add(connection)
        started = timer()
        try:
            connection.connect()
            port = connection.sock.checked().getsockname()[1]
            connection.request("POST", f"{self._prefix}/processes/{own.id}?port={port}")
            # `getresponse` would close the socket after a `Connection: close`.
            with closing(http.client.HTTPResponse(connection.sock)) as response:
                response.begin()
                # Unread data would make the kernel reset the connection instead of closing it.
                response.read()
            self._read_headers(response)
            if response.status == 200:
                process.registered.append(own)
                own.adopt(connection.sock.checked())
            elif response.status < 500:
                own.reject()
        except (OSError, http.client.HTTPException) as error:
            if not _is_network_error(error, timed_out=timer() - started >= PREPARE_TIMEOUT * 0.9):
                raise
        finally:
            close(process, connection)

    def _read_headers(self, response: http.client.HTTPResponse) -> None:
        ttl = response.headers.get("Leasehold-Ttl", "")
        if re.fullmatch(r"[0-9]{1,6}(\.[0-9]+)?", ttl):
            current_process().ttls[self.url] = float(ttl)
        own = self._process_connection()
        if own and own.id == response.headers.get("Leasehold-Process-Unknown"):
            own.unknown = True

    def _exchange(
        self, method: str, target: str, headers: Mapping[str, str], timeout: float
    ) -> tuple[int, bytes]:
        process = current_process()
        if method in ("PUT", "DELETE") and (reserved := process.reserved.get(self.url)):
            if method == "PUT":
                started = timer()
                connection = reserved.for_renewal(timeout / 2)
                timeout = max(timeout - (timer() - started), timeout / 2)
            else:
                connection = reserved.for_release(target.partition("?")[0].rpartition("/")[2])
            if connection:
                with reserved.using():
                    return self._send(reserved.pool, connection, method, target, headers, timeout)
        idle = process.idle_connections.setdefault(self._address, deque())
        pool = Pool(process, idle, MAX_IDLE_CONNECTIONS)
        return self._send(pool, pool.take(), method, target, headers, timeout)

    def _ping(self, pool: Pool, connection: Connection | None) -> bool:
        # Greenlets, unlike threads, continue in a forked child.
        if not pool.process.is_current:
            return False
        connection = connection or Connection(*self._address)
        with suppress(Unavailable):
            self._send(pool, connection, "GET", f"{self._prefix}/healthz", {}, PING_TIMEOUT)
        return connection.sock is not None

    def _send(
        self,
        pool: Pool,
        connection: Connection | None,
        method: str,
        target: str,
        headers: Mapping[str, str],
        timeout: float,
    ) -> tuple[int, bytes]:
        """Opens a connection if none is given, and then leaves it in `pool`."""
        process = pool.process
        while True:
            connection = connection or Connection(*self._address)
            reused = connection.sock is not None
            process.connections.add(connection)
            started = timer()
            try:
                connection.timeout = timeout
                if not reused:
                    connection.connect()
                # A poll that is slow to connect must not also wait its whole time for a response.
                connection.sock.set_timeout(max(timeout - (timer() - started), MIN_TIMEOUT))
                connection.request(method, target, headers=headers)
                with connection.getresponse() as response:
                    result = response.status, response.read()
                self._read_headers(response)
            except BaseException as error:
                close(process, connection)
                elapsed = timer() - started
                if not _is_network_error(error, timed_out=elapsed >= timeout * 0.9):
                    raise
                if not (reused and elapsed < min(STALE_CONNECTION_WINDOW, timeout / 2)):
                    raise unreachable(self.url, error) from error
                if not process.is_current:
                    raise unreachable(self.url, "the process has forked") from error
                connection = None
            else:
                pool.put(connection)
                return result


def _ends_with_process(query: Mapping[str, str]) -> bool:
    """Whether the request acquires something that the sidecar should release after a crash."""
    # Windows resets the connections of a process that ends, which the sidecar ignores.
    return "id" in query and "hold" not in query and os.name == "posix"


def _is_network_error(error: BaseException, *, timed_out: bool) -> bool:
    """Tells failures of the connection from exceptions that interrupt the caller.

    The type is not enough: a signal handler or `gevent.Timeout` can raise `TimeoutError` or any
    other `OSError` in the middle of a request, and the caller must get that exception unchanged.
    """
    if not isinstance(error, (OSError, http.client.HTTPException)):
        return False
    if isinstance(error, (TimeoutError, socket.timeout)) and error.errno is None and not timed_out:
        return False
    *_, (origin, _line) = traceback.walk_tb(error.__traceback__)
    module = str(origin.f_globals.get("__name__"))
    return module == GuardedSocket.__module__ or module.partition(".")[0] in _NETWORK_PACKAGES
