"""The exceptions of the package."""


class LeaseholdError(Exception):
    """Base class of all errors, with the error `code` and the HTTP `status` of the sidecar."""

    def __init__(self, code: str, message: str, status: int) -> None:
        super().__init__(f"{code}: {message}")
        self.code = code
        self.message = message
        self.status = status

    def __reduce__(self) -> tuple[object, ...]:
        # Process pools and task queues pickle exceptions. The default would pass one argument.
        return type(self), (self.code, self.message, self.status), self.__dict__


class LockTimeout(LeaseholdError):
    """Others held the lock, or led the election, during the whole `wait`."""


class LockLost(LeaseholdError):
    """The lock, term or job run was lost before the work under it had ended."""


class Unavailable(LeaseholdError):
    """The sidecar did not respond, or it could not reach the cluster."""


class Conflict(LeaseholdError):
    """Other programs use the name differently, for example as a lock instead of a semaphore."""


class ReentrantError(LeaseholdError):
    """The caller already holds the lock, so it would wait for itself."""


class LeaderReturned(LeaseholdError):
    """The work of `Election.run` has returned while it led, and nothing has checked its term."""


class InvalidArgument(LeaseholdError, ValueError):
    """The client or the sidecar rejected a name or an option."""


_CLASS_BY_STATUS: dict[int, type[LeaseholdError]] = {
    400: InvalidArgument,
    409: Conflict,
    410: LockLost,
    423: LockTimeout,
    503: Unavailable,
}


def error_for(code: str, message: str, status: int) -> LeaseholdError:
    """Converts an error response of the sidecar."""
    return _CLASS_BY_STATUS.get(status, LeaseholdError)(code, message, status)


def invalid(message: str) -> InvalidArgument:
    return InvalidArgument("INVALID_ARGUMENT", message, 400)


def unreachable(url: str, reason: object) -> Unavailable:
    if isinstance(reason, TimeoutError):
        return Unavailable(
            "UNREACHABLE",
            f"a request to the sidecar at {url} timed out. The sidecar may be overloaded, or "
            "waiting for the API server: see its log.",
            503,
        )
    return Unavailable(
        "UNREACHABLE",
        f"no leasehold sidecar responds at {url} ({reason}). Start `leasehold sidecar`, or set "
        "LEASEHOLD_URL to its address. In unit tests, use leasehold.testing.FakeClient.",
        503,
    )
