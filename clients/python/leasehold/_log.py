"""The package's logger."""

import logging
from contextlib import suppress

from ._process import current_process

_logger = logging.getLogger("leasehold")


def warn(message: str, *arguments: object, level: int = logging.WARNING) -> None:
    """Logs a message. A handler or filter that raises must not fail a call or skip a release."""
    with suppress(Exception):
        _logger.log(level, message, *arguments, stacklevel=2)


def warn_once(message: str, *arguments: object) -> None:
    """Reports a likely mistake once per process. `warnings.warn` would fail strict test suites."""
    warned = current_process().warned
    if message not in warned:
        warned.add(message)
        warn(message, *arguments)
