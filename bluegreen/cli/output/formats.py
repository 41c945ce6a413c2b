"""The output formats that the `--output` option of a command can select."""

from __future__ import annotations

from enum import StrEnum


class OutputFormat(StrEnum):
    """The values of --output."""

    TEXT = "text"
    JSON = "json"
    YAML = "yaml"
