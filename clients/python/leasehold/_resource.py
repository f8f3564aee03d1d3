"""A named lock, election or job at the sidecar, and the steps to acquire it."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from urllib.parse import quote
lazy import asyncio

from ._claim import TRY_TIMEOUT, Claim
from ._context import running_loop, unreleased_holds
from ._current import link_to_enclosing
from ._errors import LockTimeout, ReentrantError, invalid
from ._held import Held
from ._http import Json, Transport
from ._log import warn_once
from ._process import start_thread
from ._threads import in_thread


@dataclass(frozen=True)
class Resource:
    transport: Callable[[], Transport]
    """Called for each operation: a decorator is applied before the environment is final."""
    collection: str
    name: str
    query: Mapping[str, str]
    server: str | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.name, str) or not self.name:
            raise invalid(f"name must be a string that is not empty: got {self.name!r}")

    def new_claim(self) -> Claim:
        transport = self.transport()
        path = self._path(transport, self.collection)
        return Claim(transport, path, self.name, self.query, collection=self.collection)

    def status(self) -> Json:
        transport = self.transport()
        return transport.request("GET", self._path(transport, self.collection), {}, TRY_TIMEOUT)

    def request_release(self, reason: str | None) -> int:
        transport = self.transport()
        path = self._path(transport, "release-requests")
        query = {"reason": reason} if reason else {}
        return int(transport.request("POST", path, query, TRY_TIMEOUT)["holders"])

    def _path(self, transport: Transport, collection: str) -> str:
        prefix = ""
        if self.collection == "locks":
            prefix = transport.server_prefix
            if self.server is not None:
                prefix = f"/servers/{quote(self.server, safe='')}"
        return f"{prefix}/{collection}/{quote(self.name, safe='')}"


def holds_of_caller(claim: Claim) -> list[Held]:
    """Returns the valid holds of this lock that the caller has, or has inherited."""
    return [held for held in unreleased_holds() if held._claim.key == claim.key and held.valid]


def reentrant(name: str) -> ReentrantError:
    return ReentrantError(
        "REENTRANT",
        f"the caller already holds {name!r}, or was started by code that holds it. "
        "Locks are not reentrant: pass the hold, or get it from leasehold.current(). "
        "If another thread or task releases that hold, call its detach() before you wait.",
        409,
    )


def acquire[H: Held](claim: Claim, wait: float, hold_class: type[H]) -> H:
    if wait > 0 and running_loop():
        warn_once(
            "Waiting for %r blocks the event loop, so a task that holds it cannot release it. "
            "In a coroutine, use `async with` or the methods that end in _async.",
            claim.name,
        )
    held = None
    try:
        held = hold_class(claim, claim.acquire(wait))
        held._start()
        link_to_enclosing(held)
    except BaseException as error:
        if held is not None:
            held._exit(error)
        elif not isinstance(error, LockTimeout):
            claim.withdraw()
        raise
    return held


async def acquire_async[H: Held](claim: Claim, wait: float, hold_class: type[H]) -> H:
    # Renewal starts only in the task, so a grant for a cancelled task is never kept alive.
    held = None
    try:
        held = hold_class(claim, await in_thread(lambda: claim.acquire(wait)))
        held._start()
        link_to_enclosing(held)
    except (Exception, asyncio.CancelledError) as error:
        if held is not None:
            await held._exit_async(error)
        elif not isinstance(error, LockTimeout):
            claim.cancelled.set()
            await in_thread(claim.withdraw, daemon=False)
        raise
    except BaseException:
        # The coroutine is being closed, and cannot await any more.
        claim.cancelled.set()
        with suppress(RuntimeError):
            start_thread(claim.withdraw)
        raise
    return held
