"""An event that threads and asyncio tasks can wait for."""

import math
import threading
from collections.abc import Callable
from contextlib import suppress
lazy import asyncio

from ._time import timer

# Timers stop while the machine is suspended, so waiters read the clock at least this often.
MAX_SLEEP = 1.0


def _never() -> float:
    return math.inf


class Event(threading.Event):
    """A `threading.Event` that is true once it is set, stays set, and has `wait_async`.

    It shares no mutex between callers, so it is safe in signal handlers and after a fork.
    """

    def __init__(self, refresh: Callable[[], float] = _never) -> None:
        """`refresh` sets the event if it is due, and returns the seconds until it can be due."""
        self._refresh = refresh
        self._is_set = False
        self._waiters: list[Callable[[], None]] = []

    def __bool__(self) -> bool:
        return self.is_set()

    def __repr__(self) -> str:
        return f"<leasehold.Event {'set' if self else 'unset'}>"

    def is_set(self) -> bool:
        self._refresh()
        return self._is_set

    def set(self) -> None:
        self._is_set = True
        for wake in self._waiters.copy():
            # Another setter has woken the waiter, or the waiter's event loop is closed.
            with suppress(RuntimeError):
                wake()

    def _subscribe(self, callback: Callable[[], None]) -> None:
        """Calls `callback` at each `set`, also if the event is already set."""
        self._waiters.append(callback)

    def _unsubscribe(self, callback: Callable[[], None]) -> None:
        with suppress(ValueError):
            self._waiters.remove(callback)

    def clear(self) -> None:
        raise RuntimeError("the events of a hold cannot be cleared")

    def wait(self, timeout: float | None = None) -> bool:
        """Blocks until the event is set, or for `timeout` seconds. Returns whether it is set."""
        deadline = timer() + (math.inf if timeout is None else timeout)
        gate = threading.Lock()
        gate.acquire()
        wake = gate.release
        self._waiters.append(wake)
        try:
            while (delay := self._next_delay(deadline)) > 0:
                gate.acquire(timeout=delay)
        finally:
            self._waiters.remove(wake)
        return self._is_set

    async def wait_async(self, timeout: float | None = None) -> bool:
        """Like `wait`, without blocking the event loop."""
        deadline = timer() + (math.inf if timeout is None else timeout)
        loop = asyncio.get_running_loop()
        woken = loop.create_future()

        def wake() -> None:
            loop.call_soon_threadsafe(woken.cancel)

        self._waiters.append(wake)
        try:
            while (delay := self._next_delay(deadline)) > 0:
                await asyncio.wait([woken], timeout=delay)
        finally:
            self._waiters.remove(wake)
        return self._is_set

    def _next_delay(self, deadline: float) -> float:
        due = self._refresh() or MAX_SLEEP
        return 0 if self._is_set else min(due, MAX_SLEEP, deadline - timer())
