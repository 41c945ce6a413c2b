"""Decodes a CSV file, and splits it into rows."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from attrs import field, frozen

from bluegreen.io.text import NotText, decode_text

FILE_MAX: Final = 256 * 1024 * 1024
"""Maximum size of a CSV file, in bytes."""
LINE_MAX: Final = 2_000_000
"""Maximum length of a line, in characters."""
_SHOWN_MAX: Final = 40
_SEPARATOR_LINE: Final = re.compile(r'"?sep=(.)"?[,;\t]*\s*', re.IGNORECASE)
_COMMENT: Final = re.compile(r" *(?:#++(?![,;\t|])|//)")
"""A first cell with only `#` is a heading, or a time that did not fit into its column in a spreadsheet."""
_TIME_OF_A_ROW: Final = re.compile(r"[0-9]{9}|[0-9]:[0-9]{2}|[0-9]{4}-[0-9]{2}")

type Row = tuple[int, list[str]]
"""The number of a row's first line, and the row's cells without surrounding spaces."""


class CsvProblem(Exception):
    """A fault in a CSV file. `line` is 0 if it concerns the whole file. `read_csv` adds the file's name."""

    def __init__(self, line: int, message: str, remedy: str) -> None:
        super().__init__(message)
        self.line = line
        self.remedy = remedy


def shown(cell: str) -> str:
    """Quote a cell for a message, shortened and without control characters."""
    return repr(cell if len(cell) <= _SHOWN_MAX else f"{cell[:_SHOWN_MAX]}…")


@frozen
class CsvText:
    """The content of a CSV file, which can be read several times.

    `content` is UTF-8, because a string takes two or four bytes for each character if it has a single `€` or emoji.
    """

    content: bytes = field(repr=False)

    @classmethod
    def read(cls, path: Path) -> CsvText:
        """Read and decode a file. Raises `CsvProblem` if it is unreadable, too large or not text."""
        try:
            return cls(decode_text(_read_bytes(path)).encode())
        except NotText as error:
            raise CsvProblem(error.line, str(error), "save it as CSV in UTF-8") from None

    def declared_delimiter(self) -> str:
        """Return the delimiter that a first line such as `sep=;` declares, or "" if there is no such line."""
        match = _SEPARATOR_LINE.fullmatch(next(self._lines(), ""))
        return match[1] if match and match[1] not in '"\r' else ""

    def rows(self, delimiter: str) -> Iterator[Row]:
        """Yield the rows, without comments and empty rows. Raises `CsvProblem` for a quote that is not closed."""
        lines = ("" if _COMMENT.match(line) or _SEPARATOR_LINE.fullmatch(line) else line for line in self._lines())
        rows = _split(lines, delimiter)
        return _aws_rows(rows) if delimiter == "\t" else rows

    def _lines(self) -> Iterator[str]:
        with io.TextIOWrapper(io.BytesIO(self.content), "utf-8") as lines:
            for number, line in enumerate(iter(lambda: lines.readline(LINE_MAX + 2), ""), 1):
                if len(line) > LINE_MAX + 1:
                    raise CsvProblem(number, f"the line has more than {LINE_MAX:,} characters", "export fewer series")
                yield line.rstrip("\x1a")  # some Windows programs end a file with this character


def _read_bytes(path: Path) -> bytes:
    content = io.BytesIO()
    try:
        with path.open("rb") as file:
            while content.tell() <= FILE_MAX and (block := file.read(1024 * 1024)):
                content.write(block)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or "invalid path"
        raise CsvProblem(0, f"cannot read the file: {reason}", "check the path") from None
    if content.tell() > FILE_MAX:
        message = f"the file is larger than {FILE_MAX // 2**20} MiB"
        raise CsvProblem(0, message, "export a shorter period or fewer series")
    if content.getvalue().startswith((b"PK\x03\x04", b"\xd0\xcf\x11\xe0", b"\x1f\x8b")):
        raise CsvProblem(0, "the file is a workbook or an archive, not text", "unpack it, or save it as CSV")
    return content.getvalue()


def _split(lines: Iterable[str], delimiter: str) -> Iterator[Row]:
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=True)
    line = 1
    try:
        for cells in reader:
            if reader.line_num > line and any(_TIME_OF_A_ROW.search(cell.partition("\n")[2]) for cell in cells):
                break  # a quoted cell has swallowed the rows that follow it
            stripped = [cell.strip() for cell in cells]
            if any(stripped):
                yield line, stripped
            line = reader.line_num + 1
        else:
            return
    except csv.Error:
        pass
    raise CsvProblem(line, "a quote is not closed, or a cell is too long", "close or remove the quote")


def _aws_rows(rows: Iterator[Row]) -> Iterator[Row]:
    """Rewrite the text output of `aws cloudwatch` so that each sample is one row. Other rows are unchanged.

    `get-metric-data` prints all times of a series, and then all its values. `get-metric-statistics` prints percentiles
    on a line of their own.
    """
    held: Row | None = None
    for line, cells in rows:
        if cells[0] == "METRICDATARESULTS":
            yield line, ["Series", "Time", "Value"]
            yield from _metric_data_rows((line, cells), rows)
        elif cells[0] == "EXTENDEDSTATISTICS" and held:
            held[1].extend(cells[1:])
        else:
            if held:
                yield held
            held = (line, cells) if cells[0] == "DATAPOINTS" else None
            if not held:
                yield line, cells
    if held:
        yield held


def _metric_data_rows(first: Row, rows: Iterator[Row]) -> Iterator[Row]:
    remedy = "save the whole output of aws cloudwatch get-metric-data --output text"
    name = " ".join(first[1][1:3])
    times = list[Row]()
    used = 0
    for line, cells in rows:
        if cells[0] == "TIMESTAMPS" and len(cells) == 2:
            times.append((line, cells))
        elif cells[0] == "VALUES" and len(cells) == 2 and used < len(times):
            yield line, [name, times[used][1][1], cells[1]]
            used += 1
        elif cells[0] == "METRICDATARESULTS":
            if used < len(times):
                break
            name = " ".join(cells[1:3])
        else:
            raise CsvProblem(line, f"unexpected {shown(' '.join(cells))} in the output of get-metric-data", remedy)
    if used < len(times):
        raise CsvProblem(times[used][0], "this time has no value", remedy)
