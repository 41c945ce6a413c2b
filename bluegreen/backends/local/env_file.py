"""Parses an env file, which has lines such as `NAME=value`."""

from __future__ import annotations

import codecs
import io
from pathlib import Path

from bluegreen.errors import PermanentBackendError


def parse_env_file(content: bytes, path: Path) -> dict[str, str]:
    """Return the variables in the content of the file `path`. A `$` in a value is never expanded.

    Raises `PermanentBackendError`, which names the line by its number only, because the line may hold a secret.
    """
    try:
        from dotenv.parser import parse_stream
    except ImportError:
        remedy = "install bluegreen's `cli` or `local` extra, or run pip install python-dotenv"
        raise PermanentBackendError(f"reading {path} needs python-dotenv", remedy=remedy) from None
    values: dict[str, str] = {}
    for binding in parse_stream(io.StringIO(_decode(content, path), newline=None)):
        if binding.error or (binding.key is not None and binding.value is None):
            text = binding.original.string
            line = binding.original.line + text[: len(text) - len(text.lstrip())].count("\n")
            remedy = "write NAME=value, and close every quote"
            raise PermanentBackendError(f"{path}:{line}: cannot read this line of the env file", remedy=remedy)
        if binding.key is not None and binding.value is not None:
            values[binding.key] = binding.value
    return values


def _decode(content: bytes, path: Path) -> str:
    """Decode by the byte order mark, or else as UTF-8. A guessed encoding could change a secret."""
    encoding = "utf-16" if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    try:
        text = content.decode(encoding)
    except UnicodeDecodeError:  # not chained, because its message quotes bytes of the file
        text = "\0"
    if "\0" in text:
        raise PermanentBackendError(f"{path} is not UTF-8 text", remedy="save the file as UTF-8")
    return text
