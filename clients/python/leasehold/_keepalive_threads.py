"""Starts the threads that renew holds."""

import time
from collections.abc import Callable
from contextlib import suppress

from ._log import warn
from ._process import Process, start_thread

# Most holds end sooner than so many seconds, and never need a thread.
KEEPALIVE_DELAY = 0.05


def call_later(process: Process, callback: Callable[[], None]) -> None:
    """Runs `callback` after one to two `KEEPALIVE_DELAY`. All callbacks share a thread."""
    process.pending_keepalives.append(callback)
    if not process.keepalives_scheduled:
        start_or_warn(lambda: _run_pending(process))


def _run_pending(process: Process) -> None:
    """Stays while callbacks arrive, because each caller starts a thread until a new one runs."""
    if process.keepalives_scheduled:
        return
    # Only this thread sets the flag, so a failed or interrupted start cannot leave it set.
    process.keepalives_scheduled = True
    try:
        _delay()
        while process.pending_keepalives:
            _run_batch(process)
    finally:
        process.keepalives_scheduled = False
    # A caller may have seen the flag just before it was cleared.
    if process.pending_keepalives:
        _run_batch(process)


def _run_batch(process: Process) -> None:
    batch = []
    with suppress(IndexError):
        while True:
            batch.append(process.pending_keepalives.popleft())
    # The latest callback has only just been added.
    _delay()
    for callback in batch:
        callback()


def _delay() -> None:
    # Other holds depend on this thread, so an exception such as GreenletExit only ends the delay.
    with suppress(BaseException):
        time.sleep(KEEPALIVE_DELAY)


def start_or_warn(target: Callable[[], None]) -> None:
    try:
        start_thread(target)
    except (RuntimeError, MemoryError) as error:
        warn("Cannot start the renewal thread, so the hold will expire: %s", error)
