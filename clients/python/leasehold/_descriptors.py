"""Guards against a program that closes our descriptors, and opens files with the same numbers."""

import errno
import io
import os
import select
import socket
import threading
from collections.abc import Buffer

from ._time import timer

# Seconds between the checks of a blocked read.
CHECK_INTERVAL = 0.5


def refers_to(fd: int, identity: os.stat_result) -> bool:
    """Whether `fd` is still the open file for which `os.fstat` has returned `identity`."""
    try:
        return os.path.samestat(os.fstat(fd), identity)
    except OSError as error:
        if error.errno != errno.EBADF:
            raise
        return False


def current_runtime() -> object:
    """Identifies who may reuse a socket that is opened now. None stands for all native threads.

    A standard socket would block all greenlets after monkey-patching, and a green socket works
    only in the native thread that opened it.
    """
    is_green = socket.socket.__module__.startswith(("gevent", "eventlet"))
    return threading.get_native_id() if is_green else None


class GuardedSocket:
    """A socket for `http.client` that verifies its descriptor before each use."""

    def __init__(self, sock: socket.socket) -> None:
        self.runtime = current_runtime()
        self._sock = sock
        # On Windows, sockets are not file descriptors.
        self._identity = os.fstat(sock.fileno()) if os.name == "posix" else None

    def verify(self) -> bool:
        """Returns whether the descriptor is ours. If not, even a finalizer will not close it."""
        if (fd := self._sock.fileno()) < 0:
            return False
        if self._identity is None or refers_to(fd, self._identity):
            return True
        self._sock.detach()
        return False

    def checked(self) -> socket.socket:
        """Returns the socket for one immediate call."""
        if not self.verify():
            raise OSError(errno.EBADF, "the program has closed the connection's descriptor")
        return self._sock

    def set_timeout(self, timeout: float) -> None:
        self.checked().settimeout(timeout)

    def sendall(self, data: bytes) -> None:
        self.checked().sendall(data)

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(_Reader(self))

    def close(self) -> None:
        """Does nothing, because `http.client` calls this before it reads a last response."""

    def dispose(self) -> None:
        if self.verify():
            self._sock.close()

    def disconnect(self) -> None:
        """Drops a fork's copy of a connection on which the parent awaits a response."""
        if self.runtime is None:
            self.dispose()
        elif self.verify():
            # A greenlet survives the fork, and its event loop still needs an open descriptor.
            disconnected, peer = socket.socketpair()
            with disconnected, peer:
                os.dup2(disconnected.fileno(), self._sock.fileno(), inheritable=False)
                self._identity = os.fstat(disconnected.fileno())

    def await_response(self) -> None:
        """Waits without reading, because the descriptor can be reused during the wait.

        The short steps also let the main thread run its signal handlers. A signal does not
        interrupt a system call that begins just after it, or that blocks another thread.
        """
        if self.runtime is not None or not hasattr(select, "poll"):
            return
        remaining = self._sock.gettimeout() or 0
        deadline = timer() + remaining
        poller = select.poll()
        poller.register(self.checked(), select.POLLIN)
        while not poller.poll(min(remaining, CHECK_INTERVAL) * 1000) and self.verify():
            if remaining == 0:
                raise TimeoutError("timed out")
            remaining = max(0, deadline - timer())


class _Reader(io.RawIOBase):
    def __init__(self, sock: GuardedSocket) -> None:
        self._sock = sock

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Buffer) -> int:
        self._sock.await_response()
        return self._sock.checked().recv_into(buffer)
