"""Reads the values of a CSV file, with their decimal marks, thousands separators and units."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator
from decimal import Context, Decimal
from typing import Final

from bluegreen.testing.history.csv_rows import CsvProblem, shown

_MISSING: Final = frozenset(
    {"", "-", "--", "\u2013", "\u2014", "null", "undefined", "none", "nil", "na", "n/a", "#n/a", "no data", "\\n"}
)
_NOT_FINITE: Final = re.compile(r"([-+]?)(nan|inf|infinity|∞)(?: ?%| [a-zµμ/]+)?", re.IGNORECASE | re.ASCII)
_PLAIN: Final = re.compile(r"-?[0-9]{1,99}(\.[0-9]+)?")
_NUMBER: Final = re.compile(
    r"(?P<sign>[-+\u2212]?)(?P<digits>[.,]?[0-9]++(?>[.,'\u2019\s][0-9]++)*+)(?P<exponent>[eE][-+]?[0-9]{1,3})?"
    r"\s?(?P<unit>[%a-zA-Zµμ][a-zA-Z/ ]{0,15})?"
)
_WITH_MARK: Final = {
    mark: re.compile(
        rf"(?:[0-9]*|[1-9][0-9]{{0,2}}([{other}'\u2019\s])(?:[0-9]{{3}}\1)*[0-9]{{3}}"
        rf"|[1-9][0-9]?(?:[{other}][0-9]{{2}})+[{other}][0-9]{{3}})(?:[{mark}][0-9]+)?"
    )
    for mark, other in ((".", ","), (",", "."))
}
"""For each decimal mark, the digits of a valid number. Groups have three digits, or two as in India."""
_MARK_NAMES: Final = {".": "point", ",": "comma"}
_EXACT: Final = Context(prec=40)

_MULTIPLES: Final = {"": "1", "k": "1e3", "K": "1e3", "M": "1e6", "Mil": "1e6", "G": "1e9", "Bil": "1e9", "Tri": "1e12"}
_DURATIONS: Final = {
    "1e-9": "ns",
    "1e-6": "us µs μs",
    "1e-3": "ms",
    "1": "s sec secs second seconds",
    "60": "min mins minute minutes",
    "3600": "h hour hours",
    "86400": "day days",
}
_BYTES: Final = {"B": 1, "kB": 10**3, "MB": 10**6, "GB": 10**9, "TB": 10**12}
_BINARY_BYTES: Final = {"KiB": 2**10, "MiB": 2**20, "GiB": 2**30, "TiB": 2**40}
_RATES: Final = ("req/s", "reqps", "rps", "ops/s", "ops", "c/s", "rd/s", "wr/s", "io/s", "p/s", "req/m", "ops/m", "c/m")
_UNITS: Final[dict[str, tuple[str, Decimal]]] = {
    "%": ("ratios", Decimal("0.01")),
    **{unit: ("seconds", Decimal(factor)) for factor, units in _DURATIONS.items() for unit in units.split()},
    **{unit: ("bytes", Decimal(factor)) for unit, factor in (_BYTES | _BINARY_BYTES).items()},
    **{f"{unit}/s": ("bytes a second", Decimal(factor)) for unit, factor in (_BYTES | _BINARY_BYTES).items()},
    **{prefix: ("plain numbers", Decimal(factor)) for prefix, factor in _MULTIPLES.items()},
    **{prefix + rate: (rate, Decimal(factor)) for prefix, factor in _MULTIPLES.items() for rate in _RATES},
}
"""For each unit without spaces, what it is converted to, and the factor."""


def is_missing(cell: str) -> bool:
    """Return True if the cell says that there is no value."""
    return cell.lower() in _MISSING


def is_number(cell: str) -> bool:
    """Return True if the cell looks like a number, with or without a unit. It may still be invalid or ambiguous."""
    return bool(_NUMBER.fullmatch(cell) or _NOT_FINITE.fullmatch(cell))


def is_unit(cell: str) -> bool:
    """Return True if the cell is a known unit, such as ms."""
    return bool(cell) and cell in _UNITS


def _marks(digits: str) -> list[str]:
    """Return the decimal marks with which the digits are a valid number."""
    return [mark for mark, pattern in _WITH_MARK.items() if pattern.fullmatch(digits)]


class DecimalMark:
    """The decimal mark of a file, which all its values share.

    `cells` yields the line and text of every value, and is called only if a value such as 1,234 is ambiguous. With
    `prefers_point`, 1.234 has a decimal point unless another value has a decimal comma.
    """

    def __init__(self, cells: Callable[[], Iterator[tuple[int, str]]], *, prefers_point: bool) -> None:
        self.mark = ""
        self.note = ""
        self._cells = cells
        self._prefers_point = prefers_point
        self._evidence = ""

    def plain_digits(self, digits: str, line: int) -> str:
        """Return the digits with a decimal point and no thousands separators. Raises `CsvProblem`."""
        if digits.isdigit():
            return digits
        if self.mark and digits.replace(self.mark, "", 1).isdigit():
            return digits.replace(",", ".")
        marks = _marks(digits)
        if not marks:
            raise CsvProblem(line, f"{shown(digits)} is not a number", "write it like 1234.5")
        if len(marks) == 1 and not self.mark:
            self._settle(marks[0], digits, line)
        elif not self.mark and ("." in digits or "," in digits):
            self._search(digits, line)
        if self.mark and self.mark not in marks:
            message = f"{shown(digits)} does not fit the decimal {_MARK_NAMES[self.mark]} of {self._evidence}"
            raise CsvProblem(line, message, "use one decimal mark in the whole file")
        plain = "".join("." if char == self.mark else char for char in digits if char.isdigit() or char == self.mark)
        if len(marks) == 2 and ("," if self.mark == "." else ".") in digits and not self.note:
            name = _MARK_NAMES[self.mark]
            self.note = f"{shown(digits)} in line {line} was read as {plain}, as {self._evidence} has a decimal {name}"
        return plain

    def _settle(self, mark: str, digits: str, line: int) -> None:
        self.mark = mark
        self._evidence = f"{shown(digits)} in line {line}"

    def _search(self, digits: str, line: int) -> None:
        for other_line, cell in self._cells():
            match = _NUMBER.fullmatch(cell)
            if match and len(marks := _marks(match["digits"])) == 1:
                self._settle(marks[0], match["digits"], other_line)
                return
            if match and "," in match["digits"] and "." in digits:
                self._prefers_point = False  # either 1.234 or 1,234 has a thousands separator
        if "," in digits or not self._prefers_point:
            whole, fraction = re.split(r"[.,]", digits)
            message = f"{shown(digits)} is ambiguous: it may mean {whole}{fraction}, or have three decimals"
            raise CsvProblem(
                line, message, f"write {whole}{fraction} or {whole}.{fraction}0, or export unformatted data"
            )
        self._settle(".", digits, line)
        self.note = f"{self._evidence} was read with a decimal point, not a thousands separator"


class ValueReader:
    """Reads the values of one series, and converts them to the base unit. All of them must have the same base unit."""

    def __init__(self, mark: DecimalMark) -> None:
        self.note = ""
        self._mark = mark
        self._base = ""
        self._first = ""

    def read(self, cell: str, line: int) -> float | None:
        """Return the value, or None if it is missing. Raises `CsvProblem` if it is invalid or ambiguous."""
        plain = _PLAIN.fullmatch(cell)
        if plain and self._base == "plain numbers" and (self._mark.mark == "." or not plain[1]):
            return float(cell)
        if is_missing(cell):
            return None
        match = _NUMBER.fullmatch(cell)
        if match is None:
            if special := _NOT_FINITE.fullmatch(cell):
                return float(special[1] + special[2].replace("∞", "inf"))
            raise CsvProblem(line, f"{shown(cell)} is not a number", "correct it, or leave the cell empty")
        sign = "" if match["sign"] in ("", "+") else "-"
        number = Decimal(sign + self._mark.plain_digits(match["digits"], line) + (match["exponent"] or ""))
        unit = (match["unit"] or "").replace(" ", "")
        if unit not in _UNITS:
            raise CsvProblem(line, f"{shown(cell)} has an unknown unit", "export unformatted data, or remove the unit")
        base, factor = _UNITS[unit]
        value = float(_EXACT.multiply(number, factor))
        if math.isinf(value):
            raise CsvProblem(line, f"{shown(cell)} is too large", "correct it, or write Inf")
        if unit or value:  # zero needs no unit
            self._check_base(base, cell, line)
        if unit and value and not self.note:
            self.note = f"values were converted to {base}, for example {shown(cell)} to {value:.12g}"
        return value

    def _check_base(self, base: str, cell: str, line: int) -> None:
        if not self._base:
            self._base = base
            self._first = f"{shown(cell)} in line {line}"
        elif base != self._base:
            message = f"the units of {shown(cell)} and of {self._first} do not match"
            raise CsvProblem(line, message, "export unformatted data, or use one unit for the whole series")
