"""Turns the bytes of a migration into text with LF line ends."""

from __future__ import annotations

import re

from bluegreen.io.text import NotText, decode_text
from bluegreen.migrations.report import MigrationError

_COLORS = re.compile(r"\x1b\[[0-9;]{0,20}m")


def decode(data: bytes, name: str) -> str:
    """Return the text of the file `name`, without terminal colors. Raises `MigrationError` if it is not text."""
    try:
        text = decode_text(data)
    except NotText as error:
        remedy = "pass SQL as uncompressed text in UTF-8"
        raise MigrationError(str(error), remedy=remedy, file=name, line=error.line) from None
    text = text.replace("\r\n", "\n") if "\n" in text else text.replace("\r", "\n")
    return _COLORS.sub("", text).removesuffix("\x1a")
