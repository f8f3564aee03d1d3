"""Cancels asyncio work when its hold ends."""

from __future__ import annotations

import asyncio
import sys

from ._event import Event


class Interrupter:
    """Cancels the current task when an event is set, as `asyncio.timeout` does at a deadline."""

    def __init__(self, event: Event) -> None:
        task = asyncio.current_task()
        if task is None:
            raise RuntimeError("leasehold must be awaited inside an asyncio task")
        self.task = task
        self._fired = False
        self._earlier_cancellations = task.cancelling() if sys.version_info >= (3, 11) else 0
        self._watcher = asyncio.ensure_future(self._watch(event))

    def stop(self, error: BaseException | None) -> bool:
        """Returns whether `error` is a cancellation that nobody but this object has requested."""
        self._watcher.cancel()
        if not self._fired:
            return False
        if sys.version_info >= (3, 11) and self.task.uncancel() > self._earlier_cancellations:
            return False
        return isinstance(error, asyncio.CancelledError)

    async def _watch(self, event: Event) -> None:
        await event.wait_async()
        self._fired = self.task.cancel()
