"""CSV files in the forms that tools export, and the errors for those that are invalid or ambiguous."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from bluegreen.errors import SpecError
from bluegreen.testing.history import csv_file, csv_rows
from bluegreen.testing.history.csv_file import read_csv
from bluegreen.testing.history.series import MetricHistory
from bluegreen.testing.simulator import Recorded
from tests.support.encodings import ENCODINGS, LINE_ENDS, saved

T = 1706695200.0
"""2024-01-31T10:00:00Z."""
Read = Callable[..., MetricHistory]


@pytest.fixture
def read(tmp_path: Path) -> Read:
    def read_content(content: str | bytes, timezone: str | None = None) -> MetricHistory:
        path = tmp_path / "data.csv"
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return read_csv(path, timezone=timezone)

    return read_content


def samples(history: MetricHistory) -> dict[str, list[tuple[float, float]]]:
    """Return each series as (seconds after T, value) pairs."""
    return {
        series.name: [(time - T, value) for time, value in zip(series.times, series.values, strict=True)]
        for series in history.series
    }


def column(*cells: str) -> str:
    """Return a file with these value cells."""
    return "time,value\n" + "".join(f'{T + index:.0f},"{cell}"\n' for index, cell in enumerate(cells))


def utc(*parts: int) -> float:
    return datetime(*parts, tzinfo=UTC).timestamp()


ONE_SERIES = {
    "header": "timestamp,value\n1706695200,0.5\n1706695260,2\n",
    "no header": "1706695200,0.5\n1706695260,2",
    "value first": "value,timestamp\n0.5,1706695200\n2,1706695260\n",
    "semicolons": "Zeit;Wert\r\n31.01.2024 10:00;0,5\r\n31.01.2024 10:01;2\r\n",
    "Czech": "Čas;Hodnota\n31. 1. 2024 10:00;0,5\n31. 1. 2024 10:01;2\n",
    "Finnish": "Aika;Arvo\n31.1.2024 10.00;0,5\n31.1.2024 10.01.00;2\n",
    "Hungarian": "Idő;Érték\n2024. 01. 31. 10:00;0,5\n2024. 01. 31. 10:01;2\n",
    "semicolons without a header": "1706695200;0,5\n1706695260;2\n",
    "quoted decimal commas": 'time,value\r1706695200,"0,5"\r1706695260,2\r',
    "tabs": "time\tvalue\n1706695200\t0,5\n1706695260\t2\n",
    "spaces": "2024-01-31 10:00:00  0.5\n2024-01-31 10:01:00  2\n",
    "padding": "time , value,\n 1706695200 , 0.5 ,\n,,\n\n1706695260, 2\n",
    "title": 'Latency, "shop"\nExported,2024-02-01\n\ntime,value\n1706695200,0.5\n1706695260,2\n',
    "title without a header": "Latency of 2024-01-31\n1706695200,0.5\n1706695260,2\n",
    "comments": '# a "quote\ntime,value\n1706695200,0.5\n#1706695230,9\n1706695260,2\n',
    "joined files": "\ufefftime,value\n1706695200,0.5\n\ufefftime,value\n1706695260,2\n",
    "date and time": "Date,Time,Value\n2024-01-31,10:00:00,0.5\n2024-01-31,10:01:00,2\n",
    "zone column": "time,value,tz\n2024-01-31 11:00,0.5,Europe/Berlin\n2024-01-31 10:01,2,UTC\n",
    "region is no zone": "time,region,value\n2024-01-31 10:00,Japan,0.5\n2024-01-31 10:01,Japan,2\n",
    "zone in the heading": "Time (UTC+01:00),value\n2024-01-31 11:00,0.5\n2024-01-31 11:01,2\n",
    "time split by its comma": "1/31/2024, 10:00:00 AM,0.5\n1/31/2024, 10:01:00 AM,2\n",
    "row numbers": ",timestamp,value\n0,1706695200,0.5\n1,1706695260,2\n",
    "remarks": 'time,value,remark\n1706695200,0.5,"new\nbuild"\n1706695260,2,\n',
    "two forms of the time": "epoch,time,value\n1706695200,2024-01-31 10:00Z,0.5\n1706695260,2024-01-31 10:01Z,2\n",
    "Grafana": '\ufeff"Time","up{a=""b"",c=""d;e""}"\r\n2024-01-31 10:00:00,500 ms\r\n2024-01-31 10:01:00,2 s',
    "Grafana for Excel": '\ufeffsep=,\r\n"Time","p99"\r\n1706695200000,0.5\r\n1706695230000,\r\n1706695260000,2',
    "old Grafana": "sep=;\nSeries;Time;Value\n200;2024-01-31T11:00:00+01:00;0.5\n200;2024-01-31T11:01:00+01:00;2\n",
    "Grafana table": "Time,instance,le,Value\n1706695200,web,500,0.5\n1706695260,web,500,2\n",
    "Grafana table of a query": "Time,cpu,Value #A\n1706695200,3,0.5\n1706695260,3,2\n",
    "label last": "time,p99,code\n1706695200,0.5,200\n1706695260,2,200\n",
    "only a label": "time,code\n1706695200,0.5\n1706695260,2\n",
    "Splunk": "_time,p99,_span\n1706695200,0.5,60\n1706695260,2,60\n",
    "only an underscore": "_time,_count\n1706695200,0.5\n1706695260,2\n",
    "InfluxDB": ",result,table,_start,_time,_value\n,,0,2024-01-01T00:00Z,2024-01-31T10:00Z,0.5\n"
    ",,0,2024-01-01T00:00Z,2024-01-31T10:01Z,2\n",
    "second epoch time": "time,received,p99\n2024-01-31 10:01,1706695261000,2\n2024-01-31 10:00,1706695201000,0.5\n",
    "CloudWatch statistics": "Latency\nDATAPOINTS\t2.0\t2024-01-31T10:01:00+00:00\tSeconds\n"
    "DATAPOINTS\t0.5\t2024-01-31T10:00:00+00:00\tSeconds\n",
    "CloudWatch percentiles": "Latency\nDATAPOINTS\t2024-01-31T10:00:00Z\tSeconds\nEXTENDEDSTATISTICS\t0.5\n"
    "DATAPOINTS\t2024-01-31T10:01:00Z\tSeconds\nEXTENDEDSTATISTICS\t2.0\n",
}
TWO_SERIES = {
    "columns": "Time,a,b\n1706695200,1,undefined\n1706695260,2,3\n",
    "rows": "Series;Time;Value\na;1706695200;1\na;1706695260;2\nb;1706695200;null\nb;1706695260;3\n",
    "rows with any heading": "time,shard,value\n1706695200,a,1\n1706695260,a,2\n1706695260,b,3\n",
    "CloudWatch console": "Id,m1,m2\nStatusCode,Complete,Complete\nMessages,,\nFull label,AWS/ELB a,AWS/ELB b\n"
    "Label,a,b\n2024/01/31 10:00:00,1,\n2024/01/31 10:01:00,2,3\n",
}


@pytest.mark.parametrize("form", ONE_SERIES)
def test_each_form_of_a_file_gives_the_same_samples(read: Read, form: str) -> None:
    assert list(samples(read(ONE_SERIES[form])).values()) == [[(0, 0.5), (60, 2)]]


@pytest.mark.parametrize("form", TWO_SERIES)
def test_a_file_may_hold_several_series_with_gaps(read: Read, form: str) -> None:
    assert samples(read(TWO_SERIES[form])) == {"a": [(0, 1), (60, 2)], "b": [(60, 3)]}


def test_numeric_labels_name_series_if_they_share_times(read: Read) -> None:
    history = read("time,code,value\n1706695200,200,7\n1706695200,500,1\n")
    assert samples(history) == {"200": [(0, 7)], "500": [(0, 1)]}


@pytest.mark.parametrize("label", ["le", "shard"])
def test_a_table_is_split_by_its_labels_and_not_by_another_measurement(read: Read, label: str) -> None:
    rows = "1706695200,web,11,0.5,7\n1706695200,web,12,+Inf,8\n1706695260,web,13,0.5,9\n"
    history = read(f"Time,instance,count,{label},Value\n{rows}")
    assert samples(history) == {"web 0.5": [(0, 7), (60, 9)], "web +Inf": [(0, 8)]}


def test_ids_that_repeat_at_each_time_name_series(read: Read) -> None:
    history = read("Time,shard,p95\n1706695200,7,1\n1706695200,8,2\n1706695260,8,2\n1706695260,7,1\n")
    assert samples(history) == {"7": [(0, 1), (60, 1)], "8": [(0, 2), (60, 2)]}


def test_a_steady_count_for_each_pod_is_not_an_id(read: Read) -> None:
    rows = "".join(f"{time:.0f},a,0,0.5\n{time:.0f},b,1,0.5\n" for time in (T, T + 60))
    assert set(samples(read(f"Time,pod,errors,p95\n{rows}"))) == {"a errors", "a p95", "b errors", "b p95"}


def test_a_growing_number_of_bytes_is_not_a_time(read: Read) -> None:
    assert list(samples(read("time,a,b\n1706695200,900000000,1\n1706695260,900004096,2\n"))) == ["a", "b"]


@pytest.mark.parametrize(
    ("name", "value"), [(None, 7), ("web", 7), ("Value", 7), ("web Value", 7), ("le", 5), ("web le", 5), ("_span", 60)]
)
def test_any_numeric_column_can_be_selected(tmp_path: Path, name: str | None, value: float) -> None:
    path = tmp_path / "table.csv"
    path.write_text("Time,instance,le,_span,Value\n1706695200,web,5,60,7\n")
    assert [sample[1] for sample in Recorded.from_csv(path, name).samples] == [value]


@pytest.mark.parametrize("form", ["3/{}/2026", "{}/3/2026", "03/{:02}/26"])
@pytest.mark.parametrize("days", [range(2, 9), (9, 6, 5)])
def test_consecutive_days_show_the_order_of_day_and_month(read: Read, form: str, days: Sequence[int]) -> None:
    [series] = read("".join(f"{form.format(day)} {hour}:00,1\n" for day in days for hour in range(24))).series
    assert list(series.times) == [utc(2026, 3, day, hour) for day in sorted(days) for hour in range(24)]


def test_the_times_and_values_of_get_metric_data_are_paired(read: Read) -> None:
    history = read(
        "METRICDATARESULTS\tm1\tCPU\tComplete\nTIMESTAMPS\t2024-01-31T10:01:00+00:00\n"
        "TIMESTAMPS\t2024-01-31T10:00:00+00:00\nVALUES\t2.0\nVALUES\t1.0\n"
        "METRICDATARESULTS\tm2\tCPU\tComplete\nTIMESTAMPS\t2024-01-31T10:01:00+00:00\nVALUES\t3.0\n"
    )
    assert samples(history) == {"m1 CPU": [(0, 1), (60, 2)], "m2 CPU": [(60, 3)]}


@pytest.mark.parametrize("line_end", LINE_ENDS)
@pytest.mark.parametrize("encoding", ENCODINGS)
@pytest.mark.parametrize("name", ["café €", "ÀÉÎÕÜ"])
def test_each_encoding_keeps_names_and_units(read: Read, name: str, encoding: str, line_end: str) -> None:
    assert samples(read(saved(f"time\t{name}\n1706695200\t5 µs\n", encoding, line_end))) == {name: [(0, 5e-6)]}


@pytest.mark.parametrize("first", ["utf-8 with a mark", "windows-1252"])
def test_concatenated_files_keep_all_their_rows(read: Read, first: str) -> None:
    content = saved("time,café\n1706695200,1\n", first) + saved("1706695260,2\n", "utf-8 with a mark")
    assert samples(read(content)) == {"café": [(0, 1), (60, 2)]}


@pytest.mark.parametrize(
    ("cell", "seconds"),
    [
        *[(cell, 0) for cell in ("1706695200000", "1706695200000000000", "1.7066952000e+09", "1,706,695,200,000")],
        *[(cell, 0.25) for cell in ("1706695200.25", "1706695200250", "1706695200250.0", "2024-01-31 10:00:00,25")],
        *[(f"2024-01-31 {clock}", 0) for clock in ("10:00Z", "15:30:00+05:30", "05:00 -0500", "11:00 CET", "2:00 PST")],
        *[(f"2024-01-31 11:00 {zone}", 0) for zone in ("Europe/Berlin", "+01:00[Europe/Berlin]", "UTC+1", "+0100 X")],
        *[(f"{day} 10:00", 0) for day in ("31/01/2024", "1/31/24", "31-Jan-2024", "Jan 31, 2024", "2024.01.31")],
        ("Wed, 31 Jan 2024 10:00:00 GMT", 0),
        ("20240131T100000Z", 0),
        ("1/31/2024 12:00 AM", -36000),
        ("1/31/2024 12:00 PM", 7200),
        ("1/31/2024 1:00\u202fpm", 10800),
        ("2024-01-31", -36000),
    ],
)
def test_each_form_of_a_time_is_read(read: Read, cell: str, seconds: float) -> None:
    assert samples(read(f"time;value\n{cell};1\n")) == {"value": [(seconds, 1)]}


@pytest.mark.parametrize(("later", "month", "day"), [("13/02/2024", 2, 1), ("01/13/2024", 1, 2), ("", 2, 1)])
def test_a_later_date_or_dots_settle_whether_the_day_is_first(read: Read, later: str, month: int, day: int) -> None:
    history = read(f"01/02/2024,1\n{later},2\n" if later else "01.02.2024,1\n")
    assert history.series[0].times[0] == utc(2024, month, day)


@pytest.mark.parametrize(("timezone", "hour"), [(None, 12), ("Europe/Berlin", 10), ("CET", 10), ("-03:00", 15)])
def test_the_timezone_applies_only_to_times_without_a_zone(read: Read, timezone: str | None, hour: int) -> None:
    history = read("2024-07-01 12:00,1\n2024-07-02 12:00Z,2\n", timezone)
    assert list(history.series[0].times) == [utc(2024, 7, 1, hour), utc(2024, 7, 2, 12)]


@pytest.mark.parametrize(
    ("timezone", "day"),
    [("Europe/Berlin", (3, 30)), ("Europe/Berlin", (10, 26)), ("America/Santiago", (4, 6)), ("America/Havana", (3, 9))],
)
def test_local_times_are_exact_on_the_days_around_a_clock_change(read: Read, timezone: str, day: tuple[int]) -> None:
    times = [utc(2024, *day) + 1800 * step for step in range(144)]
    rows = [f"{datetime.fromtimestamp(time, ZoneInfo(timezone)):%Y-%m-%d %H:%M},1\n" for time in times]
    assert list(read("".join(rows), timezone).series[0].times) == times


def test_the_timezone_settles_an_ambiguous_abbreviation(read: Read) -> None:
    assert samples(read("2024-01-31 18:00 CST,1\n", "Asia/Shanghai")) == {"value": [(0, 1)]}


def test_an_unknown_timezone_is_an_error(read: Read) -> None:
    with pytest.raises(SpecError, match=r"unknown time zone 'Europe/Berlim' .*Europe/Berlin"):
        read("1706695200,1\n", "Europe/Berlim")


@pytest.mark.parametrize("direction", [1, -1])
@pytest.mark.parametrize("clocks", ["0:30 1:00 1:30 1:00 1:30 2:00", "0:00 1:00 1:00 2:00"])
def test_the_order_of_rows_separates_the_hour_that_occurs_twice(read: Read, clocks: str, direction: int) -> None:
    rows = [f"2024-11-03 {clock},{index}\n" for index, clock in enumerate(clocks.split())]
    [series] = read("".join(rows[::direction]), "America/Denver").series
    assert list(series.values) == list(range(len(rows)))
    assert series.times[-1] == utc(2024, 11, 3, 9)
    assert len({later - earlier for earlier, later in zip(series.times, series.times[1:], strict=False)}) == 1


@pytest.mark.parametrize(
    ("cells", "values"),
    [
        (("12.3 ms", "1.2 s", "1.5 mins", "0"), [0.0123, 1.2, 90, 0]),
        (("5%", "0.7 %"), [0.05, 0.007]),
        (("950", "1.5 K", "2 Mil"), [950, 1500, 2e6]),
        (("900 req/s", "1.1K req/s"), [900, 1100]),
        (("512 B", "1.5 KiB", "2 MB"), [512, 1536, 2e6]),
        (("1,234", "0.5", "1,234,567.5", "12,34,567"), [1234, 0.5, 1234567.5, 1234567]),
        (("1,234", "0,5", "1.234", "1.234,5"), [1.234, 0.5, 1234, 1234.5]),
        (("1\u00a0234", "1'234.5", "\u22122", "+.5", "1e-05"), [1234, 1234.5, -2, 0.5, 1e-5]),
        (("1.234", "45.868"), [1.234, 45.868]),
        (("+Inf", "-Infinity", "∞", "N/A", "-", ""), [math.inf, -math.inf, math.inf]),
    ],
)
def test_formatted_values_are_converted(read: Read, cells: tuple[str, ...], values: list[float]) -> None:
    assert list(read(column(*cells)).series[0].values) == values


def test_nan_is_a_value_and_not_a_gap(read: Read) -> None:
    assert [math.isnan(value) for value in read(column("NaN", "1", "nan")).series[0].values] == [True, False, True]


def test_rows_are_sorted_and_the_last_row_of_a_time_wins(read: Read) -> None:
    history = read("1706695260,9\n1706695200,1\n1706695260,2\n1706695200,1\n")
    assert samples(history) == {"value": [(0, 1), (60, 2)]}
    assert history.notes == (
        "the rows were not in order of time, and were sorted",
        "repeated timestamps: 2 (first in line 3), 1 of them with another value; the last row of each time was used",
    )


@pytest.mark.parametrize(
    ("content", "note"),
    [
        (column("12.3 ms"), "values were converted to seconds, for example '12.3 ms' to 0.0123"),
        (column("5%"), "values were converted to ratios, for example '5%' to 0.05"),
        (column("1.234", "0,5"), "'1.234' in line 2 was read as 1234, as '0,5' in line 3 has a decimal comma"),
        ("2024-01-31 10:00,1\n", "times without a zone were read as UTC; pass --timezone if they are local times"),
        ("01/31/2024 10:00Z,1\n", "dates were read as month, day, year"),
        ("Latency\ntime,value\n1706695200,1\n", "line 1 was skipped as a title"),
        (
            "3/2/2026 0:00Z,1\n3/3/2026 0:00Z,1\n",
            "dates were read as month, day, year, because that gives consecutive days",
        ),
        ("time,a,b\n1706695200,1,2\n", "the file has 2 series: 'a', 'b'"),
        ("time,le,value\n1706695200,1,2\n", "ignored, as they do not seem to be the metric: 'le'"),
        ("oops,5\n1706695200,1\n", "line 1 was read as the header"),
        ("time,a,b\n1706695200,1,\n", "ignored, as they are empty: 'b'"),
        ("time,a,b\n1706695200,1,ok\n", "ignored, as they hold no values: 'b'"),
        (
            "Id,m1\nStatusCode,PartialData\nLabel,a\n1706695200,1\n",
            "CloudWatch reported the status 'PartialData' in line 2, so data may be missing",
        ),
    ],
)
def test_each_assumption_has_a_note(read: Read, content: str, note: str) -> None:
    assert read(content).notes == (note,)


@pytest.mark.parametrize(
    ("content", "line", "message"),
    [
        ("time,value\n01/02/2024 10:00,1\n01/02/2024 11:00,2\n", 2, "'01/02/2024' is ambiguous"),
        ("01/02/2024,1\n02/03/2024,2\n", 1, "'01/02/2024' is ambiguous"),
        ("Metric,p95\nweb,0.25,2024-01-31T10:00:00Z\n", 2, "only 2 headings"),
        ("Time,le,Value\n1706695200,5,İnf\n", 2, "is not a number"),
        (column("1", "İnf"), 3, "is not a number"),
        ("13/01/2024,1\n01/14/2024,2\n", 2, "order the day and month differently"),
        ("24/01/30,1\n24/01/31,2\n", 1, "the year may be first or last"),
        ("2024-02-30 10:00,1\n2024-03-01 10:00,2\n", 1, "not a valid time"),
        ("2024-01-31 13:00 PM,1\n", 1, "not a valid time"),
        ("17066952,1\n1706695260,2\n", 1, "'17066952' is not a time"),
        ("time,value\noops,1\n1706695260,2\n", 2, "'oops' is not a time"),
        ("time,value\n45322.41,1\n", 2, "'45322.41' is not a time"),
        ("time,bytes\n30,1706695200\n", 2, "'30' is not a time"),
        ("time,value\n1.7E+12,1\n", 2, "has lost digits"),
        ("time;value\n1,7067E+12;1\n", 2, "has lost digits"),
        ("2024-01-31 10:00 IST,1\n", 1, "'IST' is unknown or ambiguous"),
        ("2024-01-31 10:00+01:00,1\n2024-01-31 10:01,1\n", 2, "this time has no zone"),
        ("Time (Europe/Berlin),a\n2024-03-31 02:30,1\n", 2, "does not exist in Europe/Berlin"),
        ("Time (CET),a\n" + "".join(f"2024-10-27 02:{minute}0,1\n" for minute in "13243505"), 2, "not in order"),
        (column("987", "1,234"), 3, "'1,234' is ambiguous"),
        (column("1.234", "1,234"), 2, "'1.234' is ambiguous"),
        ("time;value\n1706695200;1.234\n", 2, "'1.234' is ambiguous"),
        (column("0.5", "0,5"), 3, "does not fit the decimal point of '0.5' in line 2"),
        (column("0,5", "0.5"), 3, "does not fit the decimal comma"),
        (column("5 ms", "5%"), 3, "the units of '5%' and of '5 ms' in line 2 do not match"),
        (column("5 ms", "5"), 3, "do not match"),
        ("time,value,unit\n1706695200,900,ms\n1706695260,1,s\n", 3, "the unit changes from 'ms' to 's'"),
        (column("5 m"), 2, "unknown unit"),
        (column("1e999"), 2, "too large"),
        *[(column("1", cell), 3, "is not a number") for cell in ("1_000", "1.2.3", "#DIV/0!", "<1", "1 2")],
        (column("up"), 2, "'up' is not a number"),
        ("time,state\n1706695200,up\n", 2, "no column has numbers: found 'up'"),
        (column("null"), 2, "every value is missing"),
        ("time,a,b\n1706695200,1,2\n1706695260,1\n", 3, "expected 3 cells, found 2"),
        ("time,value\n1706695200,0,5\n", 2, "expected 2 cells, found 3"),
        ("1706695200,1\n1706695260,1,234\n", 2, "expected 2 cells, found 3"),
        ('time,a,remark\n1706695200,1,"x\n1706695260,2,y"\n', 2, "a quote is not closed"),
        ("Time,a,Time,b\n1706695200,1,1706695230,2\n", 2, "separate time columns"),
        ("time,a\n1706695200,1\ntime,b\n1706695200,2\n", 3, "'time' is not a time"),
        ("".join(f"1700000000000,{value}\n" for value in range(30)), 2, "most rows repeat a time"),
        ("METRICDATARESULTS\tm1\nTIMESTAMPS\t1706695200\nTIMESTAMPS\t1706695260\nVALUES\t1\n", 3, "has no value"),
        ("time,value\n", 1, "the file has no data"),
        ("1\n2\n", 1, "expected rows with a time and a value"),
        (b"time,value\n1706695200,1\n\0", 3, "NUL"),
    ],
)
def test_bad_or_ambiguous_input_names_the_file_and_line(read: Read, content: str, line: int, message: str) -> None:
    with pytest.raises(SpecError) as raised:
        read(content)
    [problem] = raised.value.problems
    assert problem.path[0].endswith(f"data.csv, line {line}")
    assert message in problem.message
    assert problem.remedy


@pytest.mark.parametrize(
    ("content", "message"),
    [(b"", "has no data"), (b"PK\x03\x04", "workbook or an archive"), (b"1706695200,1\n\x81", "UTF-8")],
)
def test_a_file_that_is_no_table_is_an_error(read: Read, content: bytes, message: str) -> None:
    with pytest.raises(SpecError, match=rf"data\.csv: the file .*{message}"):
        read(content)


def test_a_missing_file_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(SpecError, match=r"none\.csv: cannot read the file: No such file"):
        read_csv(tmp_path / "none.csv")


@pytest.mark.parametrize(
    ("module", "limit", "allowed", "message"),
    [
        (csv_file, "SERIES_MAX", 2, "more than 1 series"),
        (csv_file, "POINTS_MAX", 3, "more than 2 values"),
        (csv_rows, "LINE_MAX", 22, "more than 21 characters"),
        (csv_rows, "FILE_MAX", len(TWO_SERIES["columns"]), "larger than"),
    ],
)
def test_a_file_may_reach_each_limit_but_not_exceed_it(
    read: Read, monkeypatch: pytest.MonkeyPatch, module: object, limit: str, allowed: int, message: str
) -> None:
    monkeypatch.setattr(module, limit, allowed)
    assert len(read(TWO_SERIES["columns"]).series) == 2
    monkeypatch.setattr(module, limit, allowed - 1)
    with pytest.raises(SpecError, match=message):
        read(TWO_SERIES["columns"])


def test_a_time_that_a_spreadsheet_replaced_with_hashes_is_an_error_and_not_a_comment(read: Read) -> None:
    with pytest.raises(SpecError, match="line 4: '########' is not a time"):
        read("time,value\n1706695200,1\n#### a comment, with a comma\n########,70\n1706695320,1\n")
