"""Turns the bytes of a migration or a CSV file into text. Never use it for secrets, which a wrong guess changes."""

from __future__ import annotations

import codecs


class NotText(Exception):
    """Raised for bytes that are not text in a supported encoding. `line` is 0 if the place is unknown."""

    def __init__(self, message: str, line: int = 0) -> None:
        super().__init__(message)
        self.line = line


def decode_text(data: bytes) -> str:
    """Decode UTF-8, Windows-1252, or UTF-16 or UTF-32 with a byte order mark. Raises `NotText` for other data."""
    from charset_normalizer import from_bytes

    # With an empty sample, the library takes the first encoding that decodes all bytes: that of the byte order mark,
    # UTF-8, and then Windows-1252. Given a sample, it rates how much the text looks like prose, and then refuses or
    # misreads valid SQL and CSV. UTF-16 without a mark is left out, because only that rating could identify it.
    match = from_bytes(
        data,
        cp_isolation=["utf_8", "utf_16", "utf_32", "cp1252"],
        steps=1,
        chunk_size=0,
        preemptive_behaviour=False,  # `charset=...` in SQL describes a table, not the file
    ).best()
    if match is None:
        raise NotText("the file is not text in UTF-8, UTF-16, UTF-32 or Windows-1252")
    text = str(match)
    if "\0" in text:
        message = "the file has a NUL byte, so it is binary, damaged, or UTF-16 without a byte order mark"
        raise NotText(message, text.count("\n", 0, text.index("\0")) + 1)
    # Concatenated files have a mark at the start of each part, also where another part is Windows-1252.
    return text.replace(codecs.BOM_UTF8.decode("cp1252") if match.encoding == "cp1252" else "\ufeff", "")
