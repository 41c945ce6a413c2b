"""Seeded random CSV files: what is written is read back, and damaged files raise only the documented error."""

from __future__ import annotations

import csv
import io
import random
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from bluegreen.errors import SpecError
from bluegreen.testing.history.csv_file import read_csv

ZONE = "America/New_York"
TIME_FORMATS = (
    lambda time: f"{time.timestamp():.0f}",
    lambda time: f"{time.timestamp() * 1000:.0f}",
    lambda time: time.isoformat(),
    *(
        lambda time, form=form: time.strftime(form)
        for form in ("%Y/%m/%d %H:%M:%S", "%d/%m/%Y %H:%M:%S", "%m/%d/%y %I:%M:%S %p", "%b %d, %Y %H:%M:%S %Z")
    ),
)
PIECES = (
    *("", ",", ";", "\t", " ", '"', "\n", "\r", "#", "\0", "\ufeff", ".", "-", "/", ":", "%", "e", "9" * 30, "0", "²"),
    *("Time", "Label", "Series", "sep=", "sep=\n", "NaN", " ms", " PM", " CET", " ../x", "+99", "e999", "unit", "tz"),
    *("\nMETRICDATARESULTS\t", "\nVALUES\t1", "\nDATAPOINTS\t", "\nEXTENDEDSTATISTICS\t", "0000-00-00", "1706695200"),
)
SIZES = [pytest.param(range(150), id="few"), pytest.param(range(150, 2500), id="many", marks=pytest.mark.nightly)]


def export(rng: random.Random) -> tuple[str, list[dict[int, float]]]:
    """Return a file in a random form, and the samples of each of its series."""
    start = 1705276800 + rng.randrange(10 * 86400)  # after the 12th, which settles the order of day and month
    times = [start + 30 * step for step in sorted(rng.sample(range(5000), rng.randint(1, 12)))]
    series = [
        {time: round(rng.uniform(-1, 1) * 10 ** rng.randint(0, 7), 2) for time in times if rng.random() < 0.8}
        or {times[0]: 0.5}
        for _ in range(rng.randint(1, 3))
    ]
    marks = rng.choice([{",": ""}, {}, {",": "", ".": ","}, {",": ".", ".": ","}, {",": "\u00a0", ".": ","}])
    unit = rng.choice(["", "", " s"])
    missing = rng.choice(["", "null", "undefined"])
    format_time = rng.choice(TIME_FORMATS)
    rows = [
        [format_time(datetime.fromtimestamp(time, ZoneInfo(ZONE)))]
        + [f"{each[time]:,.2f}{unit}".translate(str.maketrans(marks)) if time in each else missing for each in series]
        for time in times
    ]
    if rng.random() < 0.3:
        rows += rng.sample(rows, 1)
        rng.shuffle(rows)
    header = [rng.choice(["Time", "timestamp", "Zeit"]), *(f'é{{a="{at}",b=";"}}' for at in range(len(series)))]
    preamble = rng.choice([[], [header], [["Latency of shop"], [], header]])
    text = io.StringIO()
    csv.writer(
        text,
        delimiter=rng.choice(",;\t"),
        lineterminator=rng.choice(["\n", "\r\n", "\r"]),
        quoting=rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]),
    ).writerows([*preamble, *rows])
    return text.getvalue(), series


@pytest.mark.parametrize("seeds", SIZES)
def test_an_export_in_any_form_is_read_back_exactly(tmp_path: Path, seeds: range) -> None:
    path = tmp_path / "data.csv"
    for seed in seeds:
        rng = random.Random(seed)
        text, expected = export(rng)
        path.write_bytes(text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16", "cp1252"])))
        history = read_csv(path, timezone=ZONE)
        actual = [list(zip(series.times, series.values, strict=True)) for series in history.series]
        assert actual == [list(series.items()) for series in expected], (seed, text)


@pytest.mark.parametrize("seeds", SIZES)
def test_a_damaged_file_gives_valid_series_or_an_error_with_a_remedy(tmp_path: Path, seeds: range) -> None:
    path = tmp_path / "data.csv"
    for seed in seeds:
        rng = random.Random(seed)
        text = export(rng)[0][: rng.choice([60, 150, 2000])]
        for _ in range(rng.randint(1, 4)):
            at = rng.randint(0, len(text))
            text = text[:at] + rng.choice(PIECES) + text[at + rng.choice([0, 0, 1, 3, 20]) :]
        path.write_bytes(text.encode(rng.choice(["utf-8", "utf-8", "utf-16"]))[: rng.choice([None, None, -1])])
        problems = ()
        all_series = ()
        try:
            all_series = read_csv(path, timezone=rng.choice([None, ZONE])).series
        except SpecError as error:
            problems = error.problems
        assert all_series or problems, seed
        assert all(problem.remedy and problem.path[0].startswith(str(path)) for problem in problems), seed
        for series in all_series:
            assert len(series.times) == len(series.values) > 0, seed
            assert all(earlier < later for earlier, later in pairwise(series.times)), seed
