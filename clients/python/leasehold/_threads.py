"""Runs blocking requests for asyncio.

With threads, one implementation on `http.client` serves both APIs without a dependency, and a
blocked event loop does not delay renewals.
"""

import asyncio
from collections.abc import Callable
from concurrent.futures import Future

from ._process import start_thread


def in_thread[T](function: Callable[[], T], *, daemon: bool = True) -> asyncio.Future[T]:
    """Starts `function` on its own thread. It runs to its end even if the future is cancelled.

    A bounded executor would deadlock: waiters would occupy all its threads, and the holder could
    not send its release.
    """
    result: Future[T] = Future()
    result.set_running_or_notify_cancel()

    def run() -> None:
        try:
            result.set_result(function())
        except BaseException as error:
            result.set_exception(error)

    future = asyncio.wrap_future(result)
    start_thread(run, daemon=daemon)
    return future
