"""Warns a program that takes a failed hold from `current()` as proof that it has the lock."""

from __future__ import annotations

from contextvars import ContextVar

from ._log import warn_once

# These are per context, because one task's check does not protect another.
_returned: ContextVar[object] = ContextVar("leasehold returned", default=None)
_checked: ContextVar[object] = ContextVar("leasehold checked", default=None)


def note_returned(held: object) -> None:
    _returned.set(held)


def note_checked(held: object) -> None:
    if _returned.get() is held:
        _checked.set(held)


def warn_if_unchecked(held: object, name: str) -> None:
    if _returned.get() is held and _checked.get() is not held:
        warn_once(
            "current() returned the released hold of %r, because this task or thread was started "
            "in a block that has failed. Its name does not show that you have the lock. "
            "Check valid first: `held.valid and held.name == %r`.",
            name,
            name,
        )
