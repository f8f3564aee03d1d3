"""Locks, semaphores and read-write locks."""

import sys
from collections.abc import Callable
from dataclasses import dataclass
from types import EllipsisType, TracebackType
from typing import Any

from ._claim import Claim
from ._decorator import decorate
from ._errors import LockTimeout
from ._held import Held
from ._resource import Resource, acquire, acquire_async, holds_of_caller, reentrant
from ._scope import Scoped
from ._status import Status, parse_status
from ._threads import in_thread
from ._time import Duration, wait_seconds


class Lock(Scoped):
    """A lock, a semaphore or one side of a read-write lock. Threads and tasks can share it.

    Use it in `with`, in `async with` or as a decorator. Leaving the block raises `LockLost` if the
    lock was lost. A loss also cancels an `async with` block or a decorated coroutine.
    """

    def __init__(self, resource: Resource, wait: Duration | None) -> None:
        super().__init__()
        self.name = resource.name
        self._resource = resource
        self._wait = wait_seconds(wait)

    def acquire(self, wait: Duration | EllipsisType | None = ...) -> Held:
        """Waits for the lock. Raises `LockTimeout` after `wait`, by default that of the lock."""
        claim, seconds = self._prepare(wait)
        try:
            return acquire(claim, seconds, Held)
        except LockTimeout:
            self._reject_reentry(claim)
            raise

    async def acquire_async(self, wait: Duration | EllipsisType | None = ...) -> Held:
        """Like `acquire`. Cancelling the task leaves the queue."""
        claim, seconds = self._prepare(wait)
        try:
            return await acquire_async(claim, seconds, Held)
        except LockTimeout:
            self._reject_reentry(claim)
            raise

    def try_acquire(self) -> Held | None:
        """Returns None if the lock is taken, also if the caller itself holds it."""
        try:
            return acquire(self._resource.new_claim(), 0, Held)
        except LockTimeout:
            return None

    async def try_acquire_async(self) -> Held | None:
        try:
            return await acquire_async(self._resource.new_claim(), 0, Held)
        except LockTimeout:
            return None

    def status(self) -> Status:
        return parse_status(self._resource.status())

    async def status_async(self) -> Status:
        return await in_thread(self.status)

    def request_release(self, reason: str | None = None) -> int:
        """Sets `release_requested` of all holders, and returns how many there are."""
        return self._resource.request_release(reason)

    async def request_release_async(self, reason: str | None = None) -> int:
        return await in_thread(lambda: self.request_release(reason))

    def __call__[F: Callable[..., Any]](self, function: F) -> F:
        """Runs each call under the lock. A generator holds it from its first item to its end."""
        return decorate(self, function)

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self._leave_async(sys._getframe(1), error)

    def __repr__(self) -> str:
        return f"<Lock {self.name!r}>"

    def _prepare(self, wait: Duration | EllipsisType | None) -> tuple[Claim, float]:
        seconds = self._wait if wait is ... else wait_seconds(wait)
        claim = self._resource.new_claim()
        holds = holds_of_caller(claim)
        if not holds:
            return claim, seconds
        if not all(_is_shared(each) for each in (claim, *(held._claim for held in holds))):
            raise reentrant(self.name)
        # Waiting could deadlock: behind a writer, or with others that also hold a permit.
        return claim, 0

    def _reject_reentry(self, claim: Claim) -> None:
        if holds_of_caller(claim):
            raise reentrant(self.name) from None


def _is_shared(claim: Claim) -> bool:
    return "permits" in claim.query or claim.query.get("mode") == "read"


@dataclass(frozen=True)
class ReadWriteLock:
    """Many can hold `read`, or one can hold `write`. A waiting writer blocks later readers."""

    read: Lock
    write: Lock
