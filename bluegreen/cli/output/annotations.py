"""Format findings as GitHub Actions workflow commands, which GitHub shows beside the lines of a pull request.

Every line starts with fixed text, and users' text cannot break it. Print the lines with `plain.echo_annotations`.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from bluegreen.manifests import ManifestProblem

_MESSAGE_ESCAPES = str.maketrans({"%": "%25", "\r": "%0D", "\n": "%0A"})
_PROPERTY_ESCAPES = {**_MESSAGE_ESCAPES, **str.maketrans({":": "%3A", ",": "%2C"})}


def annotation(level: str, finding: ManifestProblem) -> str:
    """Return the workflow command for a lint finding. `level` is `error` or `warning`."""
    from bluegreen.manifests.syntax.problems import dotted  # Imported late, because `migrations` reads no manifest.

    title = f"bluegreen lint ({finding.rule})" if finding.rule else "bluegreen lint"
    # The job's log shows only the message, so the message repeats the position.
    place = f"{finding.file}:{finding.line}:{finding.column}" if finding.line else finding.file
    message = ": ".join(filter(None, (place, dotted(finding.path), finding.message)))
    message += f"\n{finding.remedy}" if finding.remedy else ""
    return workflow_command(level, title, message, finding.file, finding.line, column=finding.column)


def workflow_command(level: str, title: str, message: str, file: str, line: int, *, column: int = 1) -> str:
    """Return the workflow command that shows a message at a line of a file. Line 0 stands for the whole file."""
    properties: dict[str, str | int] = {}
    if os.path.isfile(file):
        properties["file"] = _path_in_repository(file)
        if line:
            properties |= {"line": line, "col": column}
    properties["title"] = title
    listed = ",".join(f"{key}={str(value).translate(_PROPERTY_ESCAPES)}" for key, value in properties.items())
    return f"::{level} {listed}::{message.translate(_MESSAGE_ESCAPES)}"


def log_line(label: str, text: str) -> str:
    """Return `label: text` as one line for `echo_annotations`."""
    return f"{label}: {' '.join(text.split())}"


def _path_in_repository(file: str) -> str:
    """Return the path relative to the checkout, which may differ from the working directory of the step."""
    path = Path(file).resolve()
    root = Path(os.environ.get("GITHUB_WORKSPACE") or ".").resolve()
    return (path.relative_to(root) if path.is_relative_to(root) else path).as_posix()
