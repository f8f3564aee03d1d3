"""The connection whose end tells the sidecar that this process has ended."""

import _socket
import errno
import math
import os
import socket
from contextlib import closing

from . import _time
from ._descriptors import refers_to
from ._event import Event
from ._log import warn
from ._process import has_children

# Seconds until the next registration, after a proxy or a tunnel has caused a rejection.
REJECTION_BACKOFF = 60.0


class ProcessConnection:
    """Keeps a bare descriptor, which nothing in this package ever closes.

    The garbage collector and interpreter shutdown would close a socket object while threads still
    work, and the sidecar would release their locks.
    """

    def __init__(self) -> None:
        self.id = os.urandom(16).hex()
        self.settled = Event()
        """Set when the registration has succeeded or failed."""
        self.retry_at = -math.inf
        self.unknown = False
        """Whether the sidecar has reported that it does not know the id."""
        self.successor: dict[str, ProcessConnection] = {}
        self._file: tuple[int, os.stat_result] | None = None
        self._covers_forks = False
        self._warned = False

    def adopt(self, sock: socket.socket) -> None:
        """Keeps the connection of `sock` open for good, also after `sock` is closed."""
        import fcntl

        # The copy is inheritable, because `exec` does not end the process. It is above the
        # standard streams, which programs redirect.
        try:
            fd = fcntl.fcntl(sock.fileno(), fcntl.F_DUPFD, 3)
        except OSError as error:
            if error.errno != errno.EMFILE:
                raise
        else:
            self._file = fd, os.fstat(fd)

    def reject(self) -> None:
        self.retry_at = _time.now() + REJECTION_BACKOFF

    @property
    def fd(self) -> int | None:
        """None without a registration, or if the program has closed the descriptor."""
        if self._file is None:
            return None
        fd, identity = self._file
        return fd if refers_to(fd, identity) else None

    @property
    def is_registered(self) -> bool:
        return self._file is not None and not self.unknown

    def covers_forks(self) -> bool:
        """Whether every fork has inherited the connection. Call it after the registration.

        An older fork, such as a pool's worker, could work under a hold after the connection ends.
        """
        # Ask the kernel, because a fork hook misses forks before the import.
        # Connecting before each fork would block `fork` on the network.
        if self._covers_forks or not has_children():
            self._covers_forks = True
        elif not self._warned:
            self._warned = True
            warn(
                "The sidecar cannot see the end of child processes that started before this "
                "process connected to it. After a crash, holds will expire instead of being "
                "released at once. Set hold= to choose the time and to silence this warning."
            )
        return self._covers_forks

    def needs_replacement(self) -> bool:
        if not self.settled or _time.now() < self.retry_at:
            return False
        if self.unknown or (fd := self.fd) is None:
            return True
        # Without this check, the first hold after a restart of the sidecar would name the old id.
        # `_socket` is never monkey-patched.
        try:
            with closing(_socket.socket(fileno=os.dup(fd))) as copy:
                copy.setblocking(False)
                copy.recv(1, socket.MSG_PEEK)
        except OSError as error:
            if error.errno is None:
                raise  # A signal handler has raised it.
            return isinstance(error, ConnectionError)
        return True
