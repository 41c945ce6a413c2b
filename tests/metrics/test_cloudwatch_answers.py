"""What `cloudWatch` makes of answers that AWS gives and moto does not: many series, pages, messages, the limits."""

import re
from typing import Any

import pytest

from bluegreen.errors import BackendError
from bluegreen.metrics import Context
from bluegreen.metrics.cloudwatch import INTERVAL_MAX_S, QUERIES_MAX, CloudWatch
from bluegreen.ports import NoData
from tests.metrics.servers.cloudwatch import OPERATION, cloudwatch_server, series

pytestmark = [pytest.mark.real, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]
SEARCH = {"metricDataQueries": [{"id": "s", "expression": "SEARCH('{shop,pod} MetricName=\"errors\"', 'Sum')"}]}


@pytest.fixture(autouse=True)
def credentials(monkeypatch: pytest.MonkeyPatch) -> None:
    """Those of nobody, and nowhere else to look for any."""
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        monkeypatch.setenv(name, "testing")
    for name in ("AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE"):
        monkeypatch.setenv(name, "/nowhere")
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-central-1")


async def measured(query: dict[str, Any], *pages: dict[str, Any]) -> tuple[Any, list[dict[str, Any]]]:
    """What comes of these answers, and what was asked for them."""
    async with cloudwatch_server(*pages) as (base, asked):
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("AWS_ENDPOINT_URL", base)
            made = CloudWatch(Context("shop"))
            try:
                return await made.measure(query), asked
            finally:
                await made.close()


def page(*results: dict[str, Any], **more: Any) -> dict[str, Any]:
    return {"MetricDataResults": list(results), **more}


PARTS = {
    "each series of a search": (
        [page(series("s", 0.05, label="pod-1"), series("s", 0.9, label="pod-2"))],
        [("pod-1", [0.05]), ("pod-2", [0.9])],
    ),
    "two of one label": (
        [page(series("s", 0.05, label="errors"), series("s", 0.9, label="errors"))],
        [("errors", [0.05]), ("errors", [0.9])],
    ),
    "one that goes on": (
        [
            page(series("s", 3, label="a", status="PartialData"), series("s", 9, label="b"), NextToken="1"),
            page(series("s", 2, 1, label="a"), series("s", label="b")),
        ],
        [("a", [3, 2, 1]), ("b", [9])],
    ),
    "more of them on the next page": (
        [page(series("s", 3, label="a"), NextToken="1"), page(series("s", 2, label="a"), series("s", 1, label="b"))],
        [("a", [3]), ("a", [2]), ("b", [1])],
    ),
}


@pytest.mark.parametrize("name", PARTS)
async def test_every_series_is_handed_over_by_itself(name: str) -> None:
    pages, expected = PARTS[name]
    found, asked = await measured(SEARCH, *pages)
    assert [(one["Label"], one["Values"]) for one in found] == expected
    assert all(len(one["Values"]) == len(one["Timestamps"]) for one in found)
    assert [one.get("NextToken") for one in asked] == [None, "1"][: len(pages)]


LIMIT = {"Code": "MaxMetricsExceeded", "Value": "Maximum number of allowed metrics exceeded"}


@pytest.mark.parametrize(
    ("answer", "permanent"),
    [
        (page(series("s", 0.0), Messages=[LIMIT]), True),
        (page(series("s", 0.0), Messages=[{"Code": "Busy", "Value": "s3cret"}]), False),
        (page(series("s", 0.0, status="PartialData")), False),
        (page(series("s", 0.0), NextToken="0"), False),
    ],
    ids=["a limit", "a message", "partial data", "pages without end"],
)
async def test_a_part_of_the_evidence_is_no_evidence(answer: dict[str, Any], permanent: bool) -> None:
    with pytest.raises(BackendError, match=r"incomplete data.*request less data") as refused:
        await measured(SEARCH, answer)
    assert refused.value.permanent is permanent
    assert "s3cret" not in str(refused.value)


async def test_a_division_by_nothing_is_no_data_and_keeps_what_aws_says_of_it() -> None:
    message = {"Code": "ArithmeticError", "Value": "One or more data-points have been dropped"}
    found, _ = await measured(SEARCH, page(series("s", Messages=[message])))
    assert isinstance(found, NoData)
    assert found.result[0]["Messages"] == [message]


def test_the_limits_are_those_of_the_model() -> None:
    queries = OPERATION.input_shape.members["MetricDataQueries"].documentation
    assert re.findall(r"as many as (\d+)", queries) == [str(QUERIES_MAX)]
    days = max(map(int, re.findall(r"available for (\d+) days", OPERATION.documentation)))
    assert days * 24 * 3600 == INTERVAL_MAX_S


async def test_what_the_model_allows_is_sent_as_it_wants_it() -> None:
    stat = {"metric": {"namespace": "shop", "metricName": "errors"}, "period": "168h", "stat": "Sum"}
    queries: list[dict[str, Any]] = [{"id": f"q{number}", "metricStat": stat} for number in range(QUERIES_MAX - 1)]
    queries[0] |= {"accountId": 123456789012, "label": ""}
    queries.append({"id": "sql", "expression": "SELECT SUM(errors)\nFROM shop\n", "period": 60})
    asked_for = {"interval": "10920h", "metricDataQueries": queries}
    assert CloudWatch.check(asked_for) == []
    _, (asked,) = await measured(asked_for, page(series("sql", 1)))
    assert (asked["MetricDataQueries"][0]["AccountId"], len(asked["MetricDataQueries"])) == ("123456789012", 500)
    assert asked["MetricDataQueries"][0]["MetricStat"]["Period"] == 7 * 24 * 3600
    assert asked["MetricDataQueries"][-1]["Expression"] == "SELECT SUM(errors)\nFROM shop"
    assert asked["EndTime"] - asked["StartTime"] == INTERVAL_MAX_S


def test_what_is_empty_is_as_good_as_absent() -> None:
    stat = {"metric": {"metricName": "errors", "dimensions": []}, "period": 60, "stat": "Sum", "unit": ""}
    for one in ({"expression": "1", "metricStat": {}}, {"expression": "", "metricStat": stat}):
        assert CloudWatch.check({"interval": "", "metricDataQueries": [{"id": "a", "label": "", **one}]}) == []


def test_an_account_that_yaml_made_another_number_of_is_refused() -> None:
    (problem,) = CloudWatch.check({"metricDataQueries": [{"id": "a", "expression": "1", "accountId": 1402434131}]})
    assert "in quotes" in problem.remedy


def test_a_label_is_free_text() -> None:
    query = {"id": "a", "label": "error\xa0rate\n", "expression": "SUM(METRICS())"}
    assert CloudWatch.check({"metricDataQueries": [query]}) == []
