"""The encodings and line ends in which people save migrations and CSV files."""

ENCODINGS = {
    "utf-8": ("", "utf-8"),
    "utf-8 with a mark": ("\ufeff", "utf-8"),
    "utf-16-le": ("\ufeff", "utf-16-le"),
    "utf-16-be": ("\ufeff", "utf-16-be"),
    "utf-32-le": ("\ufeff", "utf-32-le"),
    "utf-32-be": ("\ufeff", "utf-32-be"),
    "windows-1252": ("", "cp1252"),
}
LINE_ENDS = {"lf": "\n", "crlf": "\r\n", "cr": "\r"}


def saved(text: str, encoding: str, line_end: str = "lf") -> bytes:
    """Return the bytes of a file with this text. The arguments are keys of `ENCODINGS` and `LINE_ENDS`."""
    mark, codec = ENCODINGS[encoding]
    return (mark + text.replace("\n", LINE_ENDS[line_end])).encode(codec)
