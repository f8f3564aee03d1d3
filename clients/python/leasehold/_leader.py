"""Notices a leader's work that returns too early, or does not stop after a loss."""

import logging
import os
from contextlib import suppress

from . import _context, _time
from ._errors import LeaderReturned
from ._event import Event
from ._held import Held
from ._log import warn
from ._process import start_thread

# All times are in seconds.
# The next leader can start 3 seconds after a loss, or after a quarter of a short `hold`.
MAX_STOP_TIMEOUT = 2.4
MIN_STOP_TIMEOUT = 1.0
# Work that can see the loss gets the time for a slow step.
AWARE_STOP_TIMEOUT = 30.0
LOG_TIMEOUT = 0.2


class LeaderMonitor:
    """Watches the work of one term. Create it where the work runs."""

    def __init__(self, term: Held, *, exits: bool) -> None:
        self._term = term
        self._exits = exits
        self._loop = _context.running_loop()
        self._is_aware = False
        self._is_timing = False
        self._ended = Event()
        term._monitor = self
        term.lost._subscribe(self._on_loss)
        if term.lost._is_set:
            self._on_loss()

    def on_check(self) -> None:
        """Called whenever somebody reads whether the term is valid."""
        if not _context.is_internal.get():
            self._is_aware = True

    def has_quit(self, *, is_cancelled: bool = False) -> bool:
        """Called when the work has returned. Returns whether that ends the candidacy."""
        # The read of `should_stop` below is no check by the work.
        was_aware = self._is_aware
        if self._term.should_stop or self._term._is_stopping:
            return False
        if not (was_aware or is_cancelled):
            raise LeaderReturned(
                "INVALID_ARGUMENT",
                f"the work of {self._term.name!r} has returned while it leads, and has never "
                "checked its term, so it may have left something running. Start the work, wait "
                "for term.should_stop, and stop the work. For work that ends, use a lock.",
                400,
            )
        # A framework may have handled a shutdown signal, and cut its requests short.
        self._term._set_cut_short(True)
        if not is_cancelled:
            warn("No longer a candidate of %r: its work has returned", self._term.name)
        return True

    def end(self) -> None:
        self._ended.set()
        self._term.lost._unsubscribe(self._on_loss)
        self._term._monitor = None

    def _on_loss(self) -> None:
        # A fork loses the term of its parent at once, and is no leader.
        if self._is_timing or not self._term._claim.process.is_current:
            return
        self._is_timing = True
        if self._loop:
            # An event loop that still runs delivers the cancellation.
            with suppress(RuntimeError):
                self._loop.call_soon_threadsafe(setattr, self, "_is_aware", True)
        with suppress(RuntimeError, MemoryError):
            start_thread(self._await_end)

    def _await_end(self) -> None:
        hold = _time.seconds(self._term._claim.query.get("hold", 30), "hold")
        timeout = min(max(hold / 5, MIN_STOP_TIMEOUT), MAX_STOP_TIMEOUT)
        if self._ended.wait(timeout):
            return
        if self._is_aware and self._ended.wait(AWARE_STOP_TIMEOUT - timeout):
            return
        # Greenlets, unlike threads, continue in a forked child.
        if not self._term._claim.process.is_current:
            return
        logged = Event()
        try:
            # The stuck work may hold the lock of a log handler.
            start_thread(lambda: self._report(logged))
            logged.wait(LOG_TIMEOUT)
        finally:
            if self._exits:
                os._exit(1)

    def _report(self, logged: Event) -> None:
        warn(
            "The work of %r still runs after the loss of its term, so %s. Let it end at "
            "term.should_stop. For work that must finish, such as a migration, use a lock.",
            self._term.name,
            "the process exits" if self._exits else "it can overlap with the next leader",
            level=logging.ERROR,
        )
        logged.set()
