"""The clock that decides validity, and durations."""

import math
import re
import sys
import time
from collections.abc import Callable
from datetime import timedelta
from functools import partial

from ._errors import invalid
from ._log import warn_once

Duration = float | timedelta | str
"""Seconds, a `timedelta`, or a string such as "500ms", "30s", "2h" or "1m30s"."""

MAX_SECONDS = 24 * 24 * 3600
"""The longest duration that the sidecar accepts."""

_DURATION = re.compile(r"(\d+(?:\.\d+)?) ?(ms|milliseconds?|s|seconds?|m|minutes?|h|hours?)")
_COMPOUND = re.compile(r"(?=.)([\d.]+h)?([\d.]+m)?([\d.]+s)?([\d.]+ms)?")
_UNIT_SECONDS = {"s": 1, "m": 60, "h": 3600}


def select_clock(platform: str) -> Callable[[], float]:
    """Returns a monotonic clock that keeps counting while the machine is suspended."""
    # time.monotonic() stops during suspension on Linux and macOS, but not on Windows.
    clock_id = getattr(time, "CLOCK_MONOTONIC" if platform == "darwin" else "CLOCK_BOOTTIME", None)
    # `partial` also hides the function from freezegun, under which no wait would ever end.
    return partial(time.monotonic) if clock_id is None else partial(time.clock_gettime, clock_id)


now = select_clock(sys.platform)
timer = select_clock(sys.platform)
"""The clock of timeouts. Tests that move `now` leave it alone."""


def seconds(duration: object, option: str) -> float:
    """Converts a `Duration`. `option` names it in the error."""
    value = math.nan
    if isinstance(duration, timedelta):
        value = duration.total_seconds()
    elif isinstance(duration, (int, float)) and not isinstance(duration, bool):
        value = duration
    elif duration == "0":
        value = 0
    elif isinstance(duration, str):
        compound = _COMPOUND.fullmatch(duration)
        parts = compound.groups("0s") if compound else (duration,)
        value = sum(map(_part_seconds, parts))
    if not value >= 0:
        raise invalid(
            f"{option} must be a number of seconds, a timedelta or a string such as '30s', "
            f"and not negative: got {duration!r}"
        )
    return value


def _part_seconds(text: str) -> float:
    """Converts a number with one unit. Returns NaN for any other text."""
    match = _DURATION.fullmatch(text)
    if not match:
        return math.nan
    number, unit = float(match[1]), match[2]
    return number / 1000 if unit.startswith(("ms", "mil")) else number * _UNIT_SECONDS[unit[0]]


def _option_seconds(duration: Duration, option: str) -> float:
    """Like `seconds`, and warns of a number such as 30000, which is round only as milliseconds."""
    value = seconds(duration, option)
    if isinstance(duration, (int, float)) and value % 3600 and value % 1000 == 0 and value < 1e9:
        warn_once(
            f"{option}=%s is read as seconds. For milliseconds, write '%dms'. "
            "A unit also silences this warning.",
            value,
            value,
        )
    return value


def wait_seconds(wait: Duration | None) -> float:
    """Converts a `wait` option, for which None means no limit."""
    return math.inf if wait is None else _option_seconds(wait, "wait")


def encode(value: float) -> str:
    """Formats seconds for the sidecar. Rounds up, because a wait of 0 means something else."""
    return f"{math.ceil(round(value * 1000, 6))}ms"


def parameter(duration: Duration | None, option: str) -> str | None:
    """Formats an optional duration for the sidecar."""
    if duration is None:
        return None
    value = _option_seconds(duration, option)
    if value > MAX_SECONDS:
        raise invalid(f"{option} must be at most 24 days: got {duration!r}")
    return encode(value)
