"""Starts the threads that renew holds."""

import time
from collections.abc import Callable
from contextlib import suppress

from ._log import warn
from ._process import Process, start_thread

# Most holds end sooner than so many seconds, and never need a thread.
KEEPALIVE_DELAY = 0.05


def call_later(process: Process, callback: Callable[[], None]) -> None:
    """Runs `callback` after one to two `KEEPALIVE_DELAY`. A batch of callbacks shares a thread."""
    process.pending_keepalives.append(callback)
    if process.keepalives_scheduled:
        return

    def run_pending() -> None:
        # Only this thread sets the flag, so a failed or interrupted start cannot leave it set.
        process.keepalives_scheduled = True
        _delay()
        process.keepalives_scheduled = False
        batch = []
        with suppress(IndexError):
            while True:
                batch.append(process.pending_keepalives.popleft())
        # The latest callback has only just been added.
        _delay()
        for pending in batch:
            pending()

    start_or_warn(run_pending)


def _delay() -> None:
    # Other holds depend on this thread, so an exception such as GreenletExit only ends the delay.
    with suppress(BaseException):
        time.sleep(KEEPALIVE_DELAY)


def start_or_warn(target: Callable[[], None]) -> None:
    try:
        start_thread(target)
    except (RuntimeError, MemoryError) as error:
        warn("Cannot start the renewal thread, so the hold will expire: %s", error)
