"""The fake's validation of cron expressions."""

import calendar
import math
import re
from datetime import date, timedelta
from itertools import islice, pairwise

_NICKNAMES = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}
_MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"]
_WEEKDAYS = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"]
_DAY = 24 * 3600
_SAMPLED_DAYS = 20
_CALENDAR_CYCLE_DAYS = 28 * 366


def shortest_gap(expression: str) -> float:
    """Returns the seconds between the closest ticks, ignoring time zones and the shift by `W`.

    Raises `ValueError` if the sidecar would reject the expression.
    """
    text = expression.strip().lower()
    fields = _NICKNAMES.get(text, text).split()
    if len(fields) not in (5, 6):
        raise ValueError("give 5 fields, or 6 with a second first")
    if len(fields) == 6 and "?" in fields[2] + fields[4]:
        raise ValueError("6 fields begin with the second, and have no year")
    second, minute, hour, day, month, weekday = ["0", *fields][-6:]
    hours, minutes, seconds = _values(hour, 0, 23), _values(minute, 0, 59), _values(second, 0, 59)
    times = sorted(h * 3600 + m * 60 + s for h in hours for m in minutes for s in seconds)
    days = _sample_days(day, month, weekday)
    if not days:
        raise ValueError("its moment never comes")
    if len(fields) == 6:
        _check_spring_days(day, weekday)
    elif _differs_in_kubernetes(day, weekday):
        raise ValueError("it may run on other days than a CronJob: write the days without a step")
    return min(_min_gap(times), _min_gap(days) * _DAY - (times[-1] - times[0]))


def _check_spring_days(day: str, weekday: str) -> None:
    """Rejects fields that mean other days in Spring or Quartz."""
    if day == "?" and re.match("[1-7]", weekday):
        raise ValueError("1 is Monday in cron, and Sunday in Quartz: write names, such as MON")
    if not {day, weekday} & {"*", "?", "1/1"} and not weekday.startswith("+"):
        raise ValueError(f"Spring requires both days, and cron only one: write +{weekday} for both")
    if re.match(r"\+?(\*|sun|sun-7)/[2-7]", weekday):
        raise ValueError("Spring's week starts on Monday: write names, such as MON,WED,FRI")


def _differs_in_kubernetes(day: str, weekday: str) -> bool:
    if re.search("[lw]", day) or re.search("[l#+]|(?<!/)7", weekday):
        return False
    # If one field is a wildcard, only the other counts. The two disagree on which steps are one.
    is_wildcard = re.compile(r"(^|,)[*?](/1)?(,|$)").search
    for field, other in ((day, weekday), (weekday, day)):
        if is_wildcard(field) and "/" in field and not is_wildcard(other):
            return True
    if day == "1/1" and not is_wildcard(weekday):
        return True
    # A step such as 1/2 ends on Saturday in Kubernetes. Here it can reach 7, which is Sunday.
    steps = re.findall(r"(?:^|,)(\d+)/(\d+)", _numbered(weekday, _WEEKDAYS, 0))
    return any(int(first) > 0 and (7 - int(first)) % int(step) == 0 for first, step in steps)


def _min_gap(values: list[int]) -> float:
    return min((b - a for a, b in pairwise(values)), default=math.inf)


def _sample_days(day: str, month: str, weekday: str) -> list[int]:
    months = _values(_numbered(month, _MONTHS, 1), 1, 12)
    days = {value for part in day.split(",") for value in _days(part)}
    weekdays = {value for part in weekday.lstrip("+").split(",") for value in _weekdays(part)}
    combine = all if weekday.startswith("+") or {day, weekday} & {"*", "?"} else any

    def is_due(at: date) -> bool:
        left = calendar.monthrange(at.year, at.month)[1] - at.day
        suffixes = ["", f"#{(at.day + 6) // 7}", *(["l", "#l"] if left < 7 else [])]
        by_weekday = any((at.isoweekday() % 7, suffix) in weekdays for suffix in suffixes)
        return combine([at.day in days or (left == 0 and -1 in days), by_weekday])

    dates = (date(2024, 1, 1) + timedelta(offset) for offset in range(_CALENDAR_CYCLE_DAYS))
    due = (at.toordinal() for at in dates if at.month in months and is_due(at))
    return list(islice(due, _SAMPLED_DAYS))


def _days(part: str) -> set[int]:
    """-1 is the last day of the month."""
    return {-1} if part in ("l", "lw") else _values(re.sub(r"^(\d+)w$", r"\1", part), 1, 31)


def _weekdays(part: str) -> set[tuple[int, str]]:
    """Returns each weekday with its suffix, such as `#1` for the first one of the month."""
    text = re.sub(r"^7-(?!7)", "0-", _numbered(part.replace("-sun", "-7"), _WEEKDAYS, 0))
    plain = re.sub(r"(#[1-5]|#?l)$", "", text)
    return {(value % 7, text[len(plain) :]) for value in _values(plain, 0, 7, max_step=7)}


def _numbered(text: str, names: list[str], first: int) -> str:
    return re.sub("|".join(names), lambda name: str(names.index(name[0]) + first), text)


def _values(field: str, low: int, high: int, max_step: int = 0) -> set[int]:
    max_step = max_step or high - low + 1
    values: set[int] = set()
    for part in field.split(","):
        match = re.fullmatch(r"(?:[*?]|(\d+)(?:-(\d+))?)(?:/(\d+))?", part, re.ASCII)
        if match is None:
            raise ValueError(f"{part!r} is not a value, a range or a step")
        first, step = int(match[1] or low), int(match[3] or 1)
        last = int(match[2] or (first if match[1] and not match[3] else high))
        if not low <= first <= last <= high:
            raise ValueError(f"{part!r} must be from {low} to {high}, in ascending order")
        if not 1 <= step <= max_step:
            raise ValueError(f"the step of {part!r} must be from 1 to {max_step}")
        values.update(range(first, last + 1, step))
    return values
