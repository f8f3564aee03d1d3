"""How a decorated function finds its hold, and learns of the loss of an enclosing one."""

from collections.abc import Callable
from typing import Self

from ._context import unreleased_holds, visible_holds
from ._event import Event
from ._held import Held, Run


def current() -> Held:
    """Returns the caller's innermost hold. This is how a decorated function gets its fence.

    Its `valid`, `check`, `lost` and `should_stop` also cover the holds of enclosing blocks.
    Raises `LockLost` in work that has outlived its block, if that was lost or has raised.
    Raises `LookupError` if the caller has no hold.
    """
    holds = _current_holds()
    if not holds:
        raise LookupError("the caller holds no lock, leads no election and runs no job")
    if holds[-1]._released:
        holds[-1].check()
    return holds[-1]


def current_run() -> Run:
    """Returns the job run that the caller is in. Raises like `current`."""
    for held in reversed(_current_holds()):
        if isinstance(held, Run):
            if held._released:
                held.check()
            return held
    raise LookupError("the caller runs no job")


def link_to_enclosing(held: Held) -> None:
    """Records the blocks around a new hold now, because a lost block can end before the work."""
    outer = [each for each in unreleased_holds() if each._open_blocks]
    # A fork loses the holds of its parent at once, which must not affect its own.
    if outer := [each for each in outer if each._claim.process.is_current]:
        held._enclosing = outer
        held._nested_view = (NestedRun if isinstance(held, Run) else NestedHeld)(held, outer)


def _current_holds() -> list[Held]:
    return [held._nested_view or held for held in visible_holds()]


class NestedHeld(Held):
    """A view of a hold that also reports the loss of the enclosing holds.

    The hold itself stays valid and is renewed, so that it protects the work until that has stopped.
    """

    def __init__(self, inner: Held, outer: list[Held]) -> None:
        self._inner = inner
        self._holds = (inner, *outer)
        self.lost = Event(self._remaining)
        self.should_stop = Event(self._remaining)
        for held in self._holds:
            held.should_stop._subscribe(self._update)
        self._update()

    def __getattr__(self, name: str) -> object:
        return getattr(self._inner, name)

    def detach(self) -> Self:
        self._inner.detach()
        return self

    def _add_to_context(self) -> None:
        self._inner._add_to_context()

    def _mark_closing(self) -> None:
        self._inner._mark_closing()

    def _set_cut_short(self, is_cut_short: bool) -> None:
        self._inner._set_cut_short(is_cut_short)

    def _defer_release(self, error: BaseException | None, *ignored: object) -> bool:
        if is_deferred := self._inner._defer_release(error, *ignored):
            self._raise_if_lost()
        return is_deferred

    def _prepare_release(self, error: BaseException | None) -> Callable[[], None] | None:
        return self._inner._prepare_release(error)

    def _raise_if_lost(self) -> None:
        for held in self._holds:
            held._raise_if_lost()

    def _remaining(self) -> float:
        for held in self._holds:
            if monitor := held._monitor:
                monitor.on_check()
        return self._seconds_left()

    def _seconds_left(self) -> float:
        remaining = [(held, held._seconds_left()) for held in self._holds]
        return min(seconds for held, seconds in remaining if self._depends_on(held))

    def _depends_on(self, held: Held) -> bool:
        """A task continues under its own hold after the block that started it has released."""
        return held is self._inner or held._endings[:1] != [None]

    def _update(self) -> None:
        for held in self._holds:
            if held.lost._is_set:
                self.lost.set()
            if held.should_stop._is_set and self._depends_on(held):
                self.should_stop.set()
        if self._inner._endings:
            # An enclosing term can outlive millions of inner holds.
            self._inner._nested_view = None
            for held in self._holds:
                held.should_stop._unsubscribe(self._update)


class NestedRun(NestedHeld, Run):
    """The same view of a job run."""
