"""The errors of templates."""

from __future__ import annotations

from bluegreen.core.json_values import printable
from bluegreen.errors import BluegreenError


class TemplateError(BluegreenError):
    """A template cannot be parsed or rendered. `line` and `column` count from 1 within the template's text.

    The message may quote the template, but never a value that it was rendered with.
    """

    def __init__(self, text: str, offset: int, cause: str, remedy: str) -> None:
        self.line = text.count("\n", 0, offset) + 1
        self.column = offset - text.rfind("\n", 0, offset)
        self.cause = cause
        self.remedy = remedy
        super().__init__(f"{self.line}:{self.column}: {cause} ({remedy})")


class ExpressionFailed(Exception):
    """An error whose position is not known yet. The caller that knows it raises a `TemplateError`."""

    def __init__(self, cause: str, remedy: str) -> None:
        self.cause = cause
        self.remedy = remedy
        super().__init__(cause)


def excerpt(source: str) -> str:
    """Return a part of a template for a message: on one line, and with at most 80 characters."""
    return printable(source if len(source) <= 80 else source[:77] + "...")
