"""Logs exceptions of types that adapters are not supposed to raise. Most are bugs in the adapter."""

from __future__ import annotations

import logging
import traceback
from collections.abc import Callable

from bluegreen.errors import is_unexpected

log = logging.getLogger("bluegreen")


class UnexpectedErrors:
    """Logs each unexpected exception once with its traceback, however often the failing call is retried."""

    def __init__(self) -> None:
        self._logged: set[tuple[str, type[Exception], int]] = set()

    def log(self, what: str, error: Exception, hide: Callable[[str], str] = str) -> None:
        """Log that the operation `what` failed, unless the error is a `BluegreenError`, a timeout or already logged.

        `hide` removes secrets from the text. Chained exceptions are omitted, because they might contain secrets too.
        """
        if not is_unexpected(error):
            return
        line = traceback.extract_tb(error.__traceback__)[-1].lineno or 0 if error.__traceback__ else 0
        if (key := (what, type(error), line)) not in self._logged:
            self._logged.add(key)
            text = hide("".join(traceback.format_exception(error, chain=False))).rstrip()
            log.error("%s failed and will be retried\n%s", what, text)
