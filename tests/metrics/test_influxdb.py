"""The InfluxDB provider beside the real one, which asks for a password."""

from __future__ import annotations

import json
from collections.abc import AsyncGenerator
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web

from bluegreen.core.analysis.measurement import judge
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Metric
from bluegreen.metrics.influxdb import InfluxDB
from tests.metrics.servers.influxdb import PASSWORD, USER, influxdb
from tests.metrics.servers.measuring import Measuring
from tests.metrics.servers.shop import serving
from tests.metrics.test_escaped_arguments import AWKWARD, loaded

real = [pytest.mark.real, pytest.mark.servers, pytest.mark.asyncio(loop_scope="module")]
LINES = """\
http,path=/ success=0.99,requests=100i,note="fine" 1700000000000000000
http,path=/ success=0.98,requests=50i 1700000010000000000
http,path=/buy success=0.97,requests=10i 1700000000000000000
idle requests=0i,errors=0i 1700000000000000000
busy,path=/ requests=50i,errors=1i 1700000000000000000
busy,path=/buy requests=0i,errors=0i 1700000000000000000
""" + "".join(f"many v={number} {1700000000 + number}000000000\n" for number in range(30))
LINES += "".join(
    f"users v={index},name={json.dumps(name, ensure_ascii=False)} {index}\n" for index, name in enumerate(AWKWARD)
)


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def server(tmp_path_factory: pytest.TempPathFactory) -> AsyncGenerator[str]:
    """The address of an InfluxDB that knows the lines above."""
    async with influxdb(tmp_path_factory.mktemp("influxdb"), LINES) as (address, _):
        yield f"http://{address}"


@pytest_asyncio.fixture(loop_scope="module")
async def measuring() -> AsyncGenerator[Measuring]:
    """Providers of the test's own, with the password as a secret."""
    async with Measuring({"password": PASSWORD}) as found:
        yield found


async def asked(measuring: Measuring, server: str, query: str, **more: Any) -> Outcome:
    """What becomes of one query."""
    who = {"username": USER, "password": "{{args.password}}"}
    return await measuring.outcome("influxdb", {"address": server, "database": "shop", "query": query, **who, **more})


class TestBesideTheRealOne:
    """One server for all of them."""

    pytestmark = real

    async def test_a_column_becomes_a_list_of_its_values(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT success FROM http WHERE path = '/'")
        assert outcome.value == [0.99, 0.98]
        assert outcome.labels == [{"name": "http", "column": "success"}] * 2

    async def test_an_argument_in_a_string_or_a_pattern_keeps_its_value(
        self, server: str, measuring: Measuring
    ) -> None:
        cases = [("\"name\" = '{{args.v}}'", value, index) for index, value in enumerate(AWKWARD)]
        for condition, value, index in (*cases, ('"name" =~ /{{args.v}}/', r";/\?$", 5)):
            query = {"address": server, "database": "shop", "query": f'SELECT v FROM "users" WHERE {condition}'}
            outcome = await asked(measuring, server, loaded("influxdb", query, value)["query"])
            assert (outcome.value, outcome.error) == ([index], ""), value

    async def test_integers_are_values_too(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, 'SELECT sum("requests") FROM http')
        assert outcome.value == [160]

    async def test_groups_keep_their_tags(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT mean(success) FROM http GROUP BY path")
        assert outcome.value == [0.985, 0.97]
        assert [one["path"] for one in outcome.labels] == ["/", "/buy"]

    async def test_cells_without_a_value_are_left_out(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT note, requests FROM http WHERE path = '/'")
        assert outcome.value == ["fine", 100, 50]

    async def test_zero_is_a_value(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT requests FROM idle")
        assert (outcome.value, outcome.no_data) == ([0], False)

    @pytest.mark.parametrize(
        "query",
        [
            'SELECT sum("errors") / sum("requests") FROM "idle"',
            "SELECT 1 - sum(errors) / sum(requests) AS good FROM idle",
            "SELECT 100 * sum(errors) / (sum(errors) + sum(requests)) FROM idle -- sum(a) / sum(b)",
            "SELECT errors / requests::integer FROM idle",
            "SELECT e / r FROM (SELECT sum(errors) AS e, sum(requests) AS r FROM idle)",
        ],
    )
    async def test_a_ratio_of_nothing_is_no_data(self, query: str, server: str, measuring: Measuring) -> None:
        """InfluxDB says 0, with which every error rate would be the best."""
        outcome = await asked(measuring, server, query)
        assert (outcome.no_data, outcome.value, outcome.error) == (True, [], "")

    async def test_a_ratio_of_something_is_itself_beside_one_of_nothing(
        self, server: str, measuring: Measuring
    ) -> None:
        query = "SELECT sum(errors) / sum(requests), sum(errors), sum(errors) / 2 AS half FROM busy GROUP BY path"
        outcome = await asked(measuring, server, query)
        assert outcome.value == [0.02, 1, 0.5, 0, 0]
        assert [one["column"] for one in outcome.labels] == ["sum_sum", "sum", "half", "sum", "half"]

    @pytest.mark.parametrize(
        "query",
        [
            "SELECT success FROM http WHERE path = '/nowhere'",
            "SELECT mean(success) FROM nothing",
            "SELECT mean(success) FROM http WHERE time > 1700000020s AND time < 1700000040s GROUP BY time(10s)",
        ],
    )
    async def test_no_rows_are_no_data_and_never_zero(self, query: str, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, query)
        assert (outcome.no_data, outcome.value, outcome.error) == (True, [], "")
        judged = judge(Metric("errors", "influxdb", failure_condition="result[0] > 0.05"), outcome)
        assert judged.phase is AnalysisPhase.INCONCLUSIVE

    async def test_a_bad_query_is_an_error_for_a_person(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT FROM")
        assert "returned HTTP 400: error parsing query" in outcome.error
        assert not outcome.retry

    async def test_a_database_that_is_not_there_is_an_error_and_not_no_data(
        self, server: str, measuring: Measuring
    ) -> None:
        outcome = await asked(measuring, server, "SELECT success FROM http", database="nowhere")
        assert "database not found" in outcome.error
        assert not outcome.no_data

    async def test_a_retention_policy_may_be_named(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT requests FROM idle", retentionPolicy="autogen")
        assert outcome.value == [0]
        outcome = await asked(measuring, server, "SELECT requests FROM idle", retentionPolicy="nowhere")
        assert "retention policy not found" in outcome.error

    async def test_two_statements_are_an_error(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT success FROM http; SELECT success FROM http")
        assert "2 statements" in outcome.error
        assert not outcome.retry

    async def test_the_first_rows_of_many_are_not_taken_for_all(self, server: str, measuring: Measuring) -> None:
        """The server is set to give 20."""
        outcome = await asked(measuring, server, "SELECT v FROM many")
        assert "only the first rows" in outcome.error
        assert (await asked(measuring, server, "SELECT count(v) FROM many")).value == [30]

    async def test_a_wrong_password_is_an_error_for_a_person(self, server: str, measuring: Measuring) -> None:
        outcome = await asked(measuring, server, "SELECT success FROM http", password="not-it")
        assert "returned HTTP 401" in outcome.error
        assert "not-it" not in outcome.error
        assert not outcome.retry


@pytest.mark.real
@pytest.mark.parametrize("answer", [{"error": "timed out"}, {"results": [{"statement_id": 0}], "error": "timed out"}])
async def test_an_error_behind_a_good_status_is_one(answer: object) -> None:
    """The server had begun to answer when it happened."""

    async def query(_request: web.Request) -> web.Response:
        return web.json_response(answer)

    async with serving(web.get("/query", query)) as address, Measuring({"password": PASSWORD}) as measuring:
        outcome = await asked(measuring, f"http://{address}", "SELECT 1")
    assert "could not run the query: timed out" in outcome.error
    assert outcome.retry


@pytest.mark.real
@pytest.mark.parametrize(
    "answer",
    [
        {},
        [],
        7,
        {"results": 7},
        {"results": {}},
        {"results": []},
        {"results": [7]},
        {"results": [{"series": [{"values": [[0, 1]]}]}]},
        {"results": [{"series": [{"columns": ["time"], "values": [[0, 1]]}]}]},
    ],
)
async def test_what_influxdb_does_not_say_is_an_error_and_never_no_data(answer: object) -> None:
    async def query(_request: web.Request) -> web.Response:
        return web.json_response(answer)

    async with serving(web.get("/query", query)) as address, Measuring({"password": PASSWORD}) as measuring:
        outcome = await asked(measuring, f"http://{address}", "SELECT 1")
    assert "a response that is not valid for InfluxDB" in outcome.error
    assert not outcome.no_data


@pytest.mark.parametrize("profile", [{"profile": "my-influx"}, {}])
def test_flux_is_refused_when_the_manifest_is_loaded_and_says_what_to_write(profile: dict[str, str]) -> None:
    (problem,) = InfluxDB.check({**profile, "query": 'from(bucket: "shop") |> range(start: -15m)'})
    assert "InfluxQL" in str(problem)


def test_what_is_missing_or_misspelt_is_found_when_the_manifest_is_loaded() -> None:
    found = [str(one) for one in InfluxDB.check({"adress": "http://{{args.host}}:8086", "query": "SELECT 1"})]
    assert any("adress: unknown field (did you mean address?)" in one for one in found)
    assert any("database: required field is missing" in one for one in found)
    assert not InfluxDB.check({"address": "http://{{args.host}}:8086", "database": "{{args.db}}", "query": "SELECT 1"})
