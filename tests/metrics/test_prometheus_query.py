"""What a Prometheus query may say, read without any server."""

from __future__ import annotations

import time
from datetime import UTC, datetime
from typing import Any

import pytest

from bluegreen.manifests import read_run
from bluegreen.metrics.fields import Fields
from bluegreen.metrics.prometheus import Prometheus
from bluegreen.metrics.prometheus.times import duration, moment

NOW = datetime(2026, 1, 1, 12, 0, tzinfo=UTC).timestamp()
GOOD: dict[str, Any] = {"address": "http://prometheus:9090", "query": "up"}


@pytest.mark.parametrize(
    ("said", "ago_s"),
    [
        ("now()", 0),
        ("now", 0),
        (" now ( ) ", 0),
        ('now() - duration("1h")', 3600),
        ("now()-duration('1h30m')", 5400),
        ("now() - 5m", 300),
        ("now-90s", 90),
        ('now() + duration("1m")', -60),
        ("2026-01-01T11:59:00Z", 60),
        ("2026-01-01T12:59:00+01:00", 60),
        (f"{NOW - 7:.0f}", 7),
        (NOW - 7, 7),
        ('now() - duration("1h") - duration("5m")', 3900),
        ('now() - (duration("1h") + 5m) + duration("1m")', 3840),
        ('duration("1m") + now()', -60),
        ('date("2026-01-01")', 43200),
        ('date("2026-01-01 11:00:00")', 3600),
        ("date('2026-01-01T12:00:00+01:00') - 1h", 7200),
    ],
)
def test_a_point_in_time_is_read_as_argo_and_people_write_it(said: Any, ago_s: float) -> None:
    assert NOW - moment(said, NOW) == pytest.approx(ago_s)


@pytest.mark.parametrize(
    "said",
    [
        "yesterday",
        "now() - ",
        "now() - 5",
        "now() - duration(1h)",
        "2026-01-01T12:00:00",
        "",
        True,
        None,
        "now() - -5m",
        "now() - now()",
        "now() + now()",
        "now() now()",
        "now() - (5m",
        "(now()))",
        'duration("1h")',
        'date("soon")',
    ],
)
def test_what_is_no_point_in_time_is_found_when_the_manifest_is_loaded(said: Any) -> None:
    (problem,) = Prometheus.check({**GOOD, "rangeQuery": {"start": said, "end": "now()", "step": "1m"}})
    assert problem.path == ("rangeQuery", "start")


@pytest.mark.parametrize(
    ("said", "seconds"),
    [("30s", 30), ("1h30m", 5400), ("500ms", 0.5), ("1.5h", 5400), ("2d", 172800), ("15", 15), (15, 15), (0.5, 0.5)],
)
def test_a_duration_is_read_in_its_units(said: Any, seconds: float) -> None:
    assert duration(said) == seconds


@pytest.mark.parametrize("said", ["", "soon", "1x", "-5m", "0s", 0, "5m5", "nan", "inf", "1e300", True])
def test_what_is_no_duration_is_found_when_the_manifest_is_loaded(said: Any) -> None:
    (problem,) = Prometheus.check({**GOOD, "rangeQuery": {"start": "now()-1h", "end": "now()", "step": said}})
    assert problem.path == ("rangeQuery", "step")


@pytest.mark.parametrize("said", ["9" * 20_000, "1m" * 20_000, "now" + " " * 20_000 + "x"])
def test_a_time_that_is_far_too_long_is_refused_at_once(said: str) -> None:
    began = time.process_time()
    problems = Prometheus.check({**GOOD, "rangeQuery": {"start": said, "end": said, "step": said}})
    assert [one.path[-1] for one in problems] == ["start", "end", "step"]
    assert time.process_time() - began < 1


@pytest.mark.parametrize(
    ("query", "said"),
    [
        ({"query": "up"}, "address: required field is missing"),
        ({**GOOD, "query": " "}, "query: expected a string"),
        ({**GOOD, "query": None}, "query: required field is missing (add query or queries. Argo's CRDs drop queries"),
        ({**GOOD, "query": None, "queries": {}}, "query: required field is missing"),
        ({**GOOD, "queries": {"a": "up"}}, "queries: query and queries are both set"),
        ({**GOOD, "query": None, "queries": ["up"]}, "queries: expected a mapping of 1 to 20 names"),
        ({**GOOD, "query": None, "queries": dict.fromkeys(map(str, range(21)), "up")}, "queries: expected a mapping"),
        ({**GOOD, "query": None, "queries": {"errors": 5}}, "queries.errors: expected a string"),
        ({**GOOD, "query": None, "queries": {"errors": None}}, "queries.errors: required field is missing"),
        ({**GOOD, "query": "up \ud800"}, "query: expected a string of valid Unicode, without unpaired surrogates"),
        ({**GOOD, "adress": "x"}, "adress: unknown field (did you mean address?)"),
        ({**GOOD, "address": "prometheus:9090"}, "address: expected an http or https URL"),
        ({**GOOD, "timeout": -1}, "timeout: expected a positive number of seconds"),
        ({**GOOD, "timeout": True}, "timeout: expected a positive number of seconds"),
        ({**GOOD, "rangeQuery": "1h"}, "rangeQuery: expected a mapping"),
        ({**GOOD, "rangeQuery": {"start": "now()"}}, "rangeQuery.end: required field is missing"),
        (
            {**GOOD, "authentication": {"sigv4": {"region": "x"}}},
            "authentication.sigv4: AWS request signing (sigv4) is not",
        ),
        (
            {**GOOD, "authentication": {"google": {}}},
            "authentication.google: Google credentials are not supported yet",
        ),
        (
            {**GOOD, "authentication": {"basicAuth": {"username": "a"}}},
            "authentication.basicAuth.password: required field is missing",
        ),
        ({**GOOD, "ca": "x", "caCert": "x"}, "caCert: ca and caCert are both set"),
        (
            {
                **GOOD,
                "authentication": {
                    "basic": {"username": "a", "password": "b"},
                    "oauth2": {"tokenUrl": "http://token", "clientId": "a", "clientSecret": "b"},
                },
            },
            "authentication: only one authentication method is allowed",
        ),
    ],
)
def test_what_is_wrong_with_a_query_is_found_when_the_manifest_is_loaded(query: dict[str, Any], said: str) -> None:
    found = [str(one) for one in Prometheus.check(query)]
    assert any(one.startswith(said) for one in found), found


def test_an_address_that_is_left_out_is_that_of_argo_s_variable(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("ARGO_ROLLOUTS_PROMETHEUS_ADDRESS", raising=False)
    (problem,) = Prometheus.check({"query": "up"})
    assert "set ARGO_ROLLOUTS_PROMETHEUS_ADDRESS" in problem.remedy
    monkeypatch.setenv("ARGO_ROLLOUTS_PROMETHEUS_ADDRESS", "http://prometheus:9090")
    for query in ({"query": "up"}, {"query": "up", "address": ""}):
        assert str(Prometheus.read_query(Fields(query, filled=True)).address) == "http://prometheus:9090"
    assert Prometheus.read_query(Fields(GOOD | {"address": "http://own"}, filled=True)).address.host == "own"
    monkeypatch.setenv("ARGO_ROLLOUTS_PROMETHEUS_ADDRESS", "prometheus")
    (problem,) = Prometheus.check({"query": "up"})
    assert problem.message.startswith("expected an http or https URL in ARGO_ROLLOUTS_PROMETHEUS_ADDRESS")


@pytest.mark.parametrize(
    ("provider", "query", "limit_s"),
    [
        ("prometheus", {**GOOD, "timeout": 90}, 95),
        ("prometheus", GOOD, 30),
        ("web", {"url": "http://shop/", "timeoutSeconds": 60}, 65),
        ("graphite", {"address": "http://graphite", "query": "a", "timeout": "40"}, 45),
    ],
)
def test_the_engine_waits_for_as_long_as_a_query_says(provider: str, query: dict[str, Any], limit_s: float) -> None:
    spec: Any = {"metrics": [{"name": "up", "provider": {provider: query}}]}
    run = read_run(
        {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisRun", "metadata": {"name": "a"}, "spec": spec}
    )
    assert run.metrics[0].timeout_seconds == limit_s


def test_what_argo_takes_is_taken() -> None:
    assert not Prometheus.check(
        {
            "address": "http://{{args.host}}:9090",
            "query": 'sum(rate(requests_total{service="{{args.service}}"}[2m]))',
            "timeout": 40,
            "insecure": False,
            "headers": [{"key": "X-Scope-OrgID", "value": "shop"}],
            "rangeQuery": {"start": 'now() - duration("{{args.length}}")', "end": "now()", "step": "1m"},
            "authentication": {
                "oauth2": {
                    "tokenUrl": "https://token.example.com",
                    "clientId": "shop",
                    "clientSecret": "{{args.secret}}",
                    "scopes": ["read"],
                }
            },
        }
    )
