"""Ties a hold to a `with` block."""

from __future__ import annotations

import asyncio
import sys
from abc import ABC, abstractmethod
from contextlib import contextmanager
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ._held import Held, context_holds

if TYPE_CHECKING:
    from collections.abc import Generator
    from types import FrameType, TracebackType

    from ._event import Event


class Interrupter:
    """Cancels the current task when an event is set, as `asyncio.timeout` does at a deadline."""

    def __init__(self, event: Event) -> None:
        task = asyncio.current_task()
        if task is None:
            raise RuntimeError("leasehold must be awaited inside an asyncio task")
        self._task = task
        self._fired = False
        self._earlier_cancellations = task.cancelling() if sys.version_info >= (3, 11) else 0
        self._watcher = asyncio.ensure_future(self._watch(event))

    def stop(self, error: BaseException | None) -> bool:
        """Returns whether `error` is a cancellation that nobody but this object has requested."""
        self._watcher.cancel()
        if not self._fired:
            return False
        if sys.version_info >= (3, 11) and self._task.uncancel() > self._earlier_cancellations:
            return False
        return isinstance(error, asyncio.CancelledError)

    async def _watch(self, event: Event) -> None:
        await event.wait_async()
        self._fired = self._task.cancel()


@contextmanager
def cancel_on_loss(held: Held) -> Generator[None, None, None]:
    """Cancels the awaits of the block when the hold is lost, and raises `LockLost` instead."""
    interrupter = Interrupter(held.lost)
    try:
        yield
    except BaseException as error:
        if interrupter.stop(error):
            held.check()
        raise
    interrupter.stop(None)


@dataclass(eq=False)
class _Block:
    held: Held
    frame: FrameType
    interrupter: Interrupter | None = None


class Scoped(ABC):
    """Makes an object a context manager that many threads and tasks can be in at once."""

    def __init__(self) -> None:
        self._blocks: list[_Block] = []

    @abstractmethod
    def acquire(self) -> Held: ...

    @abstractmethod
    async def acquire_async(self) -> Held: ...

    def _interrupt_event(self, held: Held) -> Event:
        """Returns the event that cancels an `async with` block."""
        return held.lost

    def __getstate__(self) -> dict[str, object]:
        return {**self.__dict__, "_blocks": []}

    def __enter__(self) -> Held:
        block = _Block(self.acquire(), sys._getframe(1))
        self._blocks.append(block)
        return block.held

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._pop_block(sys._getframe(1)).held._exit(error)

    async def __aenter__(self) -> Held:
        frame = sys._getframe(1)
        held = await self.acquire_async()
        self._blocks.append(_Block(held, frame, Interrupter(self._interrupt_event(held))))
        return held

    async def _leave_async(self, frame: FrameType, error: BaseException | None) -> bool:
        """Returns whether the block was interrupted, although the hold was not lost."""
        block = self._pop_block(frame)
        interrupted = block.interrupter is not None and block.interrupter.stop(error)
        await block.held._exit_async(None if interrupted else error)
        return interrupted

    def _pop_block(self, frame: FrameType) -> _Block:
        """Finds the block that ends. Releasing the hold of another block would be unsafe.

        A `with` statement enters and exits from one frame, even if a generator moves to another
        thread in between. `ExitStack` uses two frames, but stays in one context.
        """
        blocks = self._blocks.copy()
        if len(blocks) > 1:
            holds = context_holds()
            in_frame = [block for block in blocks if block.frame is frame]
            in_context = [block for block in blocks if block.held in holds]
            # A hold that was released early is in no context, and leaving its block sends nothing.
            blocks = in_frame or in_context or [block for block in blocks if block.held._released]
        if not blocks:
            raise RuntimeError(
                "this thread or task did not enter the block: "
                "to release from elsewhere, use acquire() and Held.release()"
            )
        self._blocks.remove(blocks[-1])
        return blocks[-1]
