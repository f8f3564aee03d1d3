from __future__ import annotations

import asyncio
import json
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import leasehold
from leasehold._fake_sidecar import FakeSidecar
from leasehold._process import start_thread

# Only a failing test waits for so many seconds.
TIMEOUT = 60


def eventually(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.005)


def in_background(function: Callable[[], Any]) -> Future[Any]:
    future: Future[Any] = Future()

    def run() -> None:
        try:
            future.set_result(function())
        except BaseException as error:
            future.set_exception(error)

    start_thread(run)
    return future


async def eventually_async(condition: Callable[[], object]) -> None:
    await asyncio.wrap_future(in_background(lambda: eventually(condition)))


async def forever() -> None:
    await asyncio.sleep(TIMEOUT)
    raise AssertionError("the task was not cancelled")


class WatchedLock(leasehold.Lock):
    """Knows whether its latest caller waits. A status omits waiters behind the same sidecar."""

    def __init__(self, lock: leasehold.Lock) -> None:
        super().__init__(lock._resource, lock._wait)
        self.claim = None

    def has_waiter(self) -> bool:
        if isinstance(self._resource.transport(), FakeSidecar):
            return self.status().waiting > 0
        try:
            if self.claim:
                self.claim.poll(0, TIMEOUT)
        except (leasehold.LockTimeout, leasehold.LockLost) as error:
            return isinstance(error, leasehold.LockTimeout)
        return False

    def _prepare(self, wait: Any) -> Any:
        self.claim, seconds = super()._prepare(wait)
        return self.claim, seconds


def grant(**fields: object) -> dict[str, object]:
    return {"name": "x", "fence": "7", "waited": 0, "heldFor": 600, **fields}


@contextmanager
def scripted_sidecar(respond: Callable[[str, str], tuple[int, object] | None]) -> Iterator[str]:
    """Serves `respond(method, target)`, and yields the URL. None drops the connection."""

    class Handler(BaseHTTPRequestHandler):
        def handle_request(self) -> None:
            if response := respond(self.command, self.path):
                self.send_response(response[0])
                self.end_headers()
                self.wfile.write(json.dumps(response[1]).encode())

        do_GET = do_POST = do_PUT = do_DELETE = handle_request

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.handle_error = lambda *_: None
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
