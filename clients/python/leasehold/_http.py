"""Requests to the sidecar, over kept-alive `http.client` connections that ignore proxies."""

from __future__ import annotations

import http.client
import json
import re
import select
import socket
import threading
import time
import traceback
from collections import deque
from typing import Any, Callable, Dict, Mapping, Protocol
from urllib.parse import quote, urlsplit

from ._errors import error_for, unreachable
from ._process import Process, current_process

Json = Dict[str, Any]

MAX_IDLE_CONNECTIONS = 16
# A reused connection that breaks within so many seconds was closed by the sidecar while idle.
STALE_CONNECTION_WINDOW = 1.0
SIGNAL_CHECK_INTERVAL = 0.5

_NETWORK_PACKAGES = {"socket", "http", "gevent", "eventlet"}


class Transport(Protocol):
    """The sidecar, or a fake of it."""

    url: str
    """Identifies the sidecar. It has no `/servers/NAME`."""
    server_prefix: str
    """The `/servers/NAME` at the end of the configured URL, or an empty string."""

    def request(self, method: str, path: str, query: Mapping[str, str], timeout: float) -> Json:
        """Returns the body of a successful response. Raises `LeaseholdError` otherwise."""

    def subscribe(self, hold_id: str, refresh: Callable[[], None]) -> None:
        """Lets a fake make a holder read its state at once, which keeps tests deterministic."""


class Connection(http.client.HTTPConnection):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.runtime = _runtime()

    def await_response(self, deadline: float) -> None:
        """Waits in short steps, so that the main thread runs its pending signal handlers.

        A signal does not interrupt a system call that begins just after it, or that blocks another
        thread than the one that received it. An unlimited wait would then ignore a SIGTERM forever.
        """
        is_main = self.runtime is None and threading.current_thread() is threading.main_thread()
        if not is_main or not hasattr(select, "poll"):
            return
        poller = select.poll()
        poller.register(self.sock, select.POLLIN)
        while (remaining := deadline - time.monotonic()) > 0:
            if poller.poll(min(remaining, SIGNAL_CHECK_INTERVAL) * 1000):
                return
        # The read that follows raises the timeout.
        self.sock.settimeout(0.001)


class HttpTransport:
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

    def request(self, method: str, path: str, query: Mapping[str, str], timeout: float) -> Json:
        target = self._prefix + path
        if query:
            target += "?" + "&".join(f"{key}={quote(value)}" for key, value in query.items())
        status, content = self._exchange(method, target, timeout)
        try:
            body = json.loads(content)
        except (json.JSONDecodeError, UnicodeDecodeError):
            body = None
        if isinstance(body, dict):
            if status == 200 and "name" in body:
                return body
            if "code" in body and "message" in body:
                raise error_for(body["code"], body["message"], status)
        raise unreachable(self.url, f"another server responded with status {status}")

    def _exchange(self, method: str, target: str, timeout: float) -> tuple[int, bytes]:
        process = current_process()
        idle = process.idle_connections.setdefault(self._address, deque())
        connection = _take_idle(process, idle)
        while True:
            reused = connection is not None
            connection = connection or Connection(*self._address)
            process.connections.add(connection)
            started = time.monotonic()
            try:
                connection.timeout = timeout
                if connection.sock is not None:
                    connection.sock.settimeout(timeout)
                connection.request(method, target)
                connection.await_response(started + timeout)
                with connection.getresponse() as response:
                    result = response.status, response.read()
            except BaseException as error:
                _close(process, connection)
                elapsed = time.monotonic() - started
                if not _is_network_error(error, timed_out=elapsed >= timeout * 0.9):
                    raise
                if not (reused and elapsed < min(STALE_CONNECTION_WINDOW, timeout / 2)):
                    raise unreachable(self.url, error) from error
                if not process.is_current:
                    raise unreachable(self.url, "the process has forked") from error
                connection = None
            else:
                if len(idle) < MAX_IDLE_CONNECTIONS:
                    idle.append(connection)
                else:
                    _close(process, connection)
                return result


def _runtime() -> object:
    """Identifies who may reuse a connection that is opened now.

    A standard socket would block all greenlets after monkey-patching, and a green socket works
    only in the native thread that opened it.
    """
    is_green = socket.socket.__module__.startswith(("gevent", "eventlet"))
    return threading.get_native_id() if is_green else None


def _take_idle(process: Process, idle: deque[Connection]) -> Connection | None:
    try:
        connection = idle.pop()
    except IndexError:
        return None
    if connection.runtime == _runtime():
        return connection
    _close(process, connection)
    return None


def _close(process: Process, connection: Connection) -> None:
    process.connections.discard(connection)
    connection.close()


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
    return str(origin.f_globals.get("__name__")).partition(".")[0] in _NETWORK_PACKAGES
