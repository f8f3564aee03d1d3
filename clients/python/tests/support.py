import asyncio
import json
import os
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import leasehold
from leasehold._fake_sidecar import FakeSidecar
from leasehold._process import current_process, start_thread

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
def python(code: str, url: str) -> Iterator[subprocess.Popen[str]]:
    """Runs `code` in its own interpreter, with pipes as stdin and stdout."""
    root = str(Path(leasehold.__file__).parents[1])
    setup = f"import leasehold; leasehold._http.PREPARE_TIMEOUT = {TIMEOUT}\n"
    with subprocess.Popen(
        [sys.executable, "-c", setup + code],
        env={**os.environ, "PYTHONPATH": root, "LEASEHOLD_URL": url},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    ) as process:
        try:
            yield process
        finally:
            process.kill()


class Peer:
    """How a scripted sidecar responds to registrations, and what it has received."""

    def __init__(self, status: int = 200) -> None:
        self.status = status
        self.headers = {}
        self.connections = {}
        self.named = []
        """The process id of each acquisition."""


@contextmanager
def scripted_sidecar(
    respond: Callable[[str, str], tuple[int, object] | None], peer: Peer | None = None
) -> Iterator[str]:
    """Serves `respond(method, target)`, and yields the URL. None drops the connection."""
    peer = peer or Peer(404)

    class Handler(BaseHTTPRequestHandler):
        def handle_request(self) -> None:
            _, registers, rest = self.path.partition("/processes/")
            if registers:
                process_id, port = rest.split("?port=")
                assert int(port) == self.client_address[1]
                peer.connections[process_id] = self.connection.dup()
                self.reply(peer.status, {})
            elif self.path.endswith("/healthz"):
                self.reply(200, {})
            else:
                if self.command == "POST":
                    peer.named.append(self.headers["Leasehold-Process"])
                if response := respond(self.command, self.path):
                    self.reply(*response)

        def reply(self, status: int, body: object) -> None:
            content = json.dumps(body).encode()
            self.send_response(status)
            for header in {**peer.headers, "Content-Length": len(content)}.items():
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(content)

        do_GET = do_POST = do_PUT = do_DELETE = handle_request

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        # A shutdown would also end the copies in `peer`.
        server.shutdown_request = server.close_request
        server.handle_error = lambda *_: None
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        # An earlier test may have had the same port.
        current_process().process_connections.pop(url, None)
        current_process().ttls.pop(url, None)
        current_process().reserved.pop(url, None)
        try:
            yield url
        finally:
            server.shutdown()
            for connection in peer.connections.values():
                connection.close()
