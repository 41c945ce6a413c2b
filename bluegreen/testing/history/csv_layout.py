"""Finds the delimiter, the header and the meaning of each column of a CSV file."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from datetime import tzinfo
from itertools import islice
from typing import Final

from attrs import evolve, frozen

from bluegreen.testing.history.csv_numbers import is_missing, is_number, is_unit
from bluegreen.testing.history.csv_rows import CsvProblem, CsvText, Row, shown
from bluegreen.testing.history.csv_times import TimeReader, is_clock, is_date, is_epoch, local_zone
from bluegreen.testing.history.series import SERIES_MAX

_HEAD_ROWS: Final = 200
"""The number of rows at the start of a file from which its layout is inferred."""
_DELIMITERS: Final = "\t;,| "
_TIME_HEADING: Final = re.compile(r"[_@]?(?:time(?:.?stamps?)?|date(?:.?time)?|ts|epoch|unix.?time)(?:[\s_(\[].*)?")
_CLOUDWATCH_HEADINGS: Final = ("id", "full label", "label")
_LABEL_HEADING: Final = re.compile(
    r"series|(?:__)?name(?:__)?|label|instance|pod|container|host|service|job|path|route|revision|(?:status.?)?code"
    r"|le|quantile"
)
_VALUE_HEADING: Final = re.compile(r"_?value(?: #.+)?")
"""The heading of the values in a table whose other columns are labels. Grafana appends the name of each query."""
_YEAR_S: Final = 366 * 86400
_ZONE_HEADING: Final = re.compile(r"(?:time.?)?zone|tz|utc.?offset")
_INDEX_HEADINGS: Final = ("", "#", "id", "index", "row", "no", "no.", "table", "unnamed: 0")
_EXAMPLE: Final = "write rows like 2024-01-31T10:00:00Z,0.25"


@frozen
class CsvLayout:
    """The structure of a CSV file. Columns are numbered from 0.

    - `header`: the heading of each column. It is empty if the file has no header.
    - `first_line`: the line at which the data starts.
    - `time`: the columns that together hold the time, such as a date and a time of day.
    - `labels`: the columns that name a row's series.
    - `zone`: the time zone that the heading of the time column names.
    """

    text: CsvText
    delimiter: str
    header: list[str]
    width: int
    first_line: int
    time: tuple[int, ...] = ()
    values: tuple[int, ...] = ()
    labels: tuple[int, ...] = ()
    zone: tzinfo | None = None
    notes: tuple[str, ...] = ()

    def rows(self) -> Iterator[Row]:
        """Yield the rows of data. Raises `CsvProblem` for a row with too few or too many cells."""
        for line, cells in self.text.rows(self.delimiter):
            if line < self.first_line or (self.header and cells[: self.width] == self.header):
                continue
            if len(cells) < self.width:
                message = f"expected {self.width} cells, found {len(cells)}"
                raise CsvProblem(line, message, "complete or remove the row; a missing value is an empty cell")
            if any(cells[self.width :]):
                message = f"expected {self.width} cells, found {len(_trimmed(cells))}"
                raise CsvProblem(line, message, f"put quotes around a cell that contains {self.delimiter!r}")
            yield line, cells

    def time_of(self, cells: Sequence[str]) -> str:
        """Return the text of a row's time."""
        return cells[self.time[0]] if len(self.time) == 1 else " ".join(cells[column] for column in self.time).strip()

    def heading(self, column: int) -> str:
        """Return a column's heading, or its number if it has none."""
        return (self.header[column] if self.header else "") or f"column {column + 1}"


def layout_of(text: CsvText, wanted: Collection[str]) -> CsvLayout:
    """Infer a file's layout, with the `wanted` series. Raises `CsvProblem` if it has no times or no values."""
    delimiter, head = _delimiter(text)
    first, column = _first_sample(head) or _first_under_heading(head)
    while first and _starts_like_time(head[first - 1][1], column):
        first -= 1  # this row has no value or is invalid, but it is not a header
    header = _header(head[:first], column)
    cells = _trimmed(head[header][1]) if header is not None else []
    if cells and len(cells) <= column:
        message = f"the time is in column {column + 1}, but the header has only {len(cells)} headings"
        raise CsvProblem(head[first][0], message, "give every column a heading, or remove the header")
    start = first if header is None else header + 1
    layout = CsvLayout(text, delimiter, cells, max(len(cells) or len(head[first][1]), column + 1), head[start][0])
    if layout.width > 2 * SERIES_MAX:
        raise CsvProblem(layout.first_line, f"the file has more than {SERIES_MAX:,} series", "export fewer series")
    notes = list(_preamble_notes(head[: first if header is None else header]))
    if header is not None and is_number(cells[-1]) and not any(map(_is_time_heading, cells)):
        notes.append(f"line {head[header][0]} was read as the header")
    layout = evolve(layout, notes=tuple(notes))
    sample = [cells for _, cells in islice(layout.rows(), _HEAD_ROWS)]
    if not sample:
        raise CsvProblem(layout.first_line, "the file has no data", _EXAMPLE)
    return _with_values(_with_time(layout, sample, column), sample, wanted)


def _trimmed(cells: list[str]) -> list[str]:
    return cells[: max((index + 1 for index, cell in enumerate(cells) if cell), default=0)]


def _delimiter(text: CsvText) -> tuple[str, list[Row]]:
    """Return the delimiter that gives the first row with a time and a number, and the first rows."""
    heads = dict[str, list[Row]]()
    problems = dict[str, CsvProblem]()
    for delimiter in text.declared_delimiter() or _DELIMITERS:
        heads[delimiter] = []
        try:
            heads[delimiter].extend(islice(text.rows(delimiter), _HEAD_ROWS))
        except CsvProblem as problem:
            problems[delimiter] = problem

    def rank(delimiter: str) -> tuple[int, int]:
        head = heads[delimiter]
        if delimiter != " " and (sample := _first_sample(head)):
            return 0, head[sample[0]][0]
        if any(len(cells) > 1 and any(map(_is_time_heading, cells)) for _, cells in head) and delimiter != " ":
            return 1, 0
        return (2, 0) if _first_sample(head) else (3, 0)

    best = min(heads, key=rank)
    if best in problems:
        raise problems[best]
    return best, heads[best]


def _is_time_heading(cell: str) -> bool:
    return _TIME_HEADING.fullmatch(cell.lower()) is not None


def _first_sample(head: list[Row]) -> tuple[int, int] | None:
    """Return the index of the first row with a time and a number, and the column of the time."""
    for index, (_, cells) in enumerate(head):
        column = next((at for test in (is_date, is_epoch) for at, cell in enumerate(cells) if test(cell)), None)
        if column is not None and any(is_number(cell) for at, cell in enumerate(cells) if at != column):
            return index, column
    return None


def _first_under_heading(head: list[Row]) -> tuple[int, int]:
    """Return the row and column at which the times should start, in a file whose first rows have no valid sample."""
    for index, (_, cells) in enumerate(head):
        for column, cell in enumerate(cells):
            if len(cells) > 1 and (is_date(cell) or is_epoch(cell)):
                return index, column
    for index, (_, cells) in enumerate(head[:-1]):
        for column, cell in enumerate(cells):
            if len(cells) > 1 and _is_time_heading(cell):
                return index + 1, column
    if not any(char.isdigit() for _, cells in head for char in "".join(cells)):
        raise CsvProblem(head[-1][0] if head else 0, "the file has no data", _EXAMPLE)
    line, cells = next((row for row in head if row[1][0][:1].isdigit()), head[0])
    raise CsvProblem(line, f"expected rows with a time and a value, found {shown(' '.join(cells))}", _EXAMPLE)


def _starts_like_time(cells: list[str], column: int) -> bool:
    cell = cells[column] if column < len(cells) else ""
    return is_date(cell) or (cell[:1].isdigit() and any(is_number(other) for other in cells))


def _header(preamble: list[Row], column: int) -> int | None:
    """Return the index of the header among the rows before the data, or None if they are only titles."""
    for index in reversed(range(len(preamble))):
        cells = _trimmed(preamble[index][1])
        if len(cells) > max(column, 1) and (
            _is_time_heading(cells[column]) or cells[column].lower() in _CLOUDWATCH_HEADINGS
        ):
            return index
    return len(preamble) - 1 if preamble and len(_trimmed(preamble[-1][1])) > 1 else None


def _preamble_notes(preamble: list[Row]) -> Iterator[str]:
    titles = list[int]()
    for line, cells in preamble:
        kind = cells[0].lower()
        if kind == "statuscode" and (statuses := set(cells[1:]) - {"Complete", ""}):
            yield f"CloudWatch reported the status {shown(min(statuses))} in line {line}, so data may be missing"
        elif kind not in (*_CLOUDWATCH_HEADINGS, "statuscode", "messages"):
            titles.append(line)
    if titles:
        lines = f"line {titles[0]} was" if len(titles) == 1 else f"lines {titles[0]} to {titles[-1]} were"
        yield f"{lines} skipped as a title"


def _with_time(layout: CsvLayout, sample: list[list[str]], column: int) -> CsvLayout:
    """Choose the time column, and add the columns that continue it: the time of day, AM or PM, and the zone."""
    cells = sample[0]
    headed = [at for at, heading in enumerate(layout.header) if _is_time_heading(heading)]
    if valid := [at for at in headed if _is_time(cells[at])]:
        column = max(valid, key=lambda at: ":" in cells[at] or is_epoch(cells[at]))
    elif headed and not is_date(cells[column]):
        column = headed[0]  # a large value must not be taken for an epoch time
    columns = [column]
    if is_date(cells[column]) and ":" not in cells[column]:
        columns += [at for at in range(layout.width) if is_clock(cells[at])][:1]
    for at in range(columns[-1] + 1, layout.width):
        if layout.header:
            is_zone = bool(_ZONE_HEADING.fullmatch(layout.header[at].lower()) and local_zone(cells[at]))
        else:
            is_zone = at == columns[-1] + 1 and _is_zone(cells[at])
        if (is_zone or cells[at].upper() in ("AM", "PM")) and is_date(" ".join(cells[part] for part in (*columns, at))):
            columns.append(at)
    words = [word for at in columns for word in re.split(r"[\s()\[\]]+", layout.heading(at))[1:] if word]
    zone = next(filter(None, map(local_zone, words)), None)
    return evolve(layout, time=tuple(columns), zone=zone)


def _is_zone(cell: str) -> bool:
    """Return True for a zone that cannot be a value, such as CET or +0100, and not -5."""
    return bool(re.fullmatch(r"[A-Z].*|\+[0-9]{4}|-0[0-9]{3}|.*:.*", cell) and local_zone(cell))


def _is_time(cell: str) -> bool:
    return is_date(cell) or is_epoch(cell)


def _with_values(layout: CsvLayout, sample: list[list[str]], wanted: Collection[str]) -> CsvLayout:
    """Divide the other columns into values, labels and ignored columns."""
    values = list[int]()
    texts = list[int]()
    times = list[int]()
    for column in (column for column in range(layout.width) if column not in layout.time):
        cells = [row[column] for row in sample if not is_missing(row[column])]
        heading = layout.heading(column)
        is_time = _is_time if _is_time_heading(heading) else is_date
        if cells and is_time(cells[0]):
            times.append(column)
        else:
            has_values = not cells or any(map(is_number, cells)) or _VALUE_HEADING.fullmatch(heading.lower())
            (values if has_values else texts).append(column)
    if not values:
        cell = next((row[column] for column in texts[-1:] for row in sample if not is_missing(row[column])), "")
        message = f"no column has numbers: found {shown(cell)}" if cell else "no column has numbers"
        raise CsvProblem(layout.first_line, message, _EXAMPLE)
    headings = [heading.lower() for heading in layout.header] or ["?"] * layout.width
    indexes = [column for column in values[:-1] if headings[column] in _INDEX_HEADINGS and column < layout.time[0]]
    series = _series_columns(layout, sample, {column: headings[column] for column in values if column not in indexes})
    # The name of a series is its heading, after any labels.
    series += [at for at in values for name in wanted if f" {name.lower()}".endswith(f" {headings[at]}")]
    if any(min(series) < column < max(series) for column in times):
        message = "the series have separate time columns"
        raise CsvProblem(layout.first_line, message, "export the series joined by time, or one series to a file")
    numbers = sorted({*values} - {*series, *indexes})
    named = [column for column in (*texts, *numbers) if _LABEL_HEADING.fullmatch(headings[column])]
    labels = [column for column in named if column in texts or headings[column] == "series"]
    units = [column for column in texts if headings[column] in ("unit", "units") or is_unit(sample[0][column])]
    labels += _distinguishing(layout, sorted({*texts, *named} - {*labels}), labels)
    labels += _numeric_labels(layout, sample, sorted({*numbers} - {*named}), labels)
    _check_one_unit(layout, units, [column for column in labels if column not in units])
    notes = list(layout.notes)
    for reason, columns in (("hold no values", {*times, *indexes, *texts}), ("do not seem to be the metric", numbers)):
        if ignored := sorted({*columns} - {*labels, *series}):
            notes.append(f"ignored, as they {reason}: {names_of(map(layout.heading, ignored))}")
    return evolve(layout, values=tuple(sorted({*series})), labels=tuple(sorted(labels)), notes=tuple(notes))


def _series_columns(layout: CsvLayout, sample: list[list[str]], headings: dict[int, str]) -> list[int]:
    """Return the columns that hold the metric, at least one. `headings` has every numeric or empty column."""
    if values := [column for column, heading in headings.items() if _VALUE_HEADING.fullmatch(heading)]:
        return values
    columns = [column for column, heading in headings.items() if not _LABEL_HEADING.fullmatch(heading)]
    values = [at for at in columns if not headings[at].startswith("_") and not _has_epoch_times(layout, sample, at)]
    if any(is_number(row[column]) for row in sample for column in values):
        label = next((at for at in values[:-1] if _is_row_id(layout, sample, at)), None)
        return [at for at in values if at != label]
    return columns or [max(headings)]


def _is_row_id(layout: CsvLayout, sample: list[list[str]], column: int) -> bool:
    """Return True if the rows of most times are told apart by the same whole numbers in a column, such as shards."""
    ids = sorted({row[column] for row in sample})
    groups = dict[tuple[str, ...], list[str]]()
    for row in sample if len(ids) > 1 and all(map(str.isdigit, ids)) else ():
        texts = (cell for cell in row if not (is_number(cell) or is_missing(cell)))
        groups.setdefault((layout.time_of(row), *texts), []).append(row[column])
    return sum(sorted(group) == ids for group in groups.values()) > max(len(groups) / 2, 1)


def _has_epoch_times(layout: CsvLayout, sample: list[list[str]], column: int) -> bool:
    """Return True if a column rises with the rows' times, and is near them. A byte count can have that size too."""
    if not all(is_epoch(row[column]) for row in sample):
        return False
    reader = TimeReader(None, lambda: ((line, layout.time_of(cells)) for line, cells in layout.rows()))
    try:
        pairs = sorted((reader.read(layout.time_of(row), 0)[0], reader.read(row[column], 0)[0]) for row in sample)
    except CsvProblem:
        return False  # an invalid time is reported later, with its line
    epochs = [epoch for _, epoch in pairs]
    is_rising = epochs[0] < epochs[-1] and epochs == sorted(epochs)
    return is_rising and all(abs(epoch - time) < _YEAR_S for time, epoch in pairs)


def _numeric_labels(layout: CsvLayout, sample: list[list[str]], numbers: list[int], labels: list[int]) -> list[int]:
    """Return the numeric columns that are needed, besides `labels`, to tell apart rows with the same time."""
    needed = list[int]()
    for column in sorted(_distinguishing(layout, numbers, labels), key=lambda at: len({row[at] for row in sample})):
        rows = Counter((layout.time_of(cells), *(cells[at] for at in labels + needed)) for _, cells in layout.rows())
        if len(rows) > 0.8 * rows.total():  # a few repeated times do not make a measurement a label
            break
        needed.append(column)
    return needed


def _check_one_unit(layout: CsvLayout, units: list[int], labels: list[int]) -> None:
    """Raise `CsvProblem` if a column of units changes within a series. Such a column is not used to convert values."""
    first_units = dict[tuple[str | int, ...], str]()
    for line, cells in layout.rows() if units else ():
        for column in (column for column in units if cells[column]):
            first = first_units.setdefault((column, *(cells[label] for label in labels)), cells[column])
            if cells[column] != first:
                message = f"the unit changes from {shown(first)} to {shown(cells[column])}"
                raise CsvProblem(line, message, "use one unit for the whole series")


def _distinguishing(layout: CsvLayout, texts: list[int], labels: list[int]) -> list[int]:
    """Return the text columns that tell apart rows with the same time. The others are remarks, not series names."""
    columns = set[int]()
    first_texts = dict[tuple[str, ...], list[str]]()
    for _, cells in layout.rows() if texts else ():
        key = (layout.time_of(cells), *(cells[column] for column in labels))
        first = first_texts.setdefault(key, [cells[column] for column in texts])
        columns.update(at for at, text in zip(texts, first, strict=True) if text and cells[at] not in (text, ""))
        if len(columns) == len(texts):
            break
    return sorted(columns)


def names_of(names: Iterator[str]) -> str:
    """List the first few names for a note."""
    first = [shown(name) for name in islice(names, 6)]
    return ", ".join(first[:5]) + (" and others" if len(first) > 5 else "")
