"""Renders the outcome of a release as JUnit XML, Markdown or HTML.

`ReportContent` is the input. `outline` selects what a report shows, and `junit`, `markdown` and `html` render it.
A renderer is imported only when its format is requested. `backtest` renders the result of a backtest.
"""

from __future__ import annotations

import os
from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING, Final

from bluegreen.errors import CommandError
from bluegreen.io.paths import is_file

if TYPE_CHECKING:
    from bluegreen.reports.outline import Outline as Outline
    from bluegreen.views.report_content import ReportContent

FORMATS: Final = ("junit", "markdown", "html")
_FORMAT_BY_SUFFIX: Final = {".xml": "junit", ".md": "markdown", ".html": "html", ".htm": "html", "": "markdown"}


def format_of(path: str | os.PathLike[str], format: str | None = None) -> str:
    """Return `format`, or else the format that the suffix of `path` implies. No suffix means Markdown.

    Raises `CommandError` if the format or the suffix is unknown, or if `path` is empty or a directory.
    """
    name = os.fspath(path)
    if not name:
        raise CommandError("the report's file name is empty; name a file, such as report.html")
    if name.endswith(os.sep) or os.path.isdir(name):
        raise CommandError(f"{name} is a directory; name a file, such as {Path(name) / 'report.html'}")
    if format is not None:
        return _known(format)
    suffix = Path(name).suffix.lower()
    if suffix not in _FORMAT_BY_SUFFIX:
        raise CommandError(
            f"{name}: no report format has the suffix {suffix}; use .xml for JUnit, .md for Markdown or .html for HTML"
        )
    return _FORMAT_BY_SUFFIX[suffix]


def outlined(content: ReportContent | Outline) -> Outline:
    """Return what a report shows of `content`. Unlike the rollout, that holds no secrets and no code."""
    from bluegreen.reports.outline import Outline, outline_of

    return content if isinstance(content, Outline) else outline_of(content)


def render(content: ReportContent | Outline, format: str) -> str:
    """Return the report in `format`, one of `FORMATS`. Raises `CommandError` for any other format."""
    text: str = import_module(f"{__name__}.{_known(format)}").render(outlined(content))
    return text


def write(content: ReportContent | Outline, path: str | os.PathLike[str], format: str | None = None) -> None:
    """Write the report to `path` in UTF-8, and create missing parent directories.

    Markdown is appended to a file without a suffix, such as `$GITHUB_STEP_SUMMARY`. Any other file is replaced.
    Raises `CommandError` as `format_of` does, and `OSError` if the file cannot be written.
    """
    format = format_of(path, format)
    text = render(content, format)
    target = Path(path)
    target.parent.mkdir(parents=True, exist_ok=True)
    append = format == "markdown" and not target.suffix
    if append and is_file(target) and target.stat().st_size:
        text = "\n\n" + text  # the existing text may end in the middle of a line, a table or a list
    with target.open("a" if append else "w", encoding="utf-8", newline="\n") as file:
        file.write(text)


def _known(format: str) -> str:
    if format not in FORMATS:
        raise CommandError(f"there is no report format {format!r}; use one of {', '.join(FORMATS)}")
    return format
