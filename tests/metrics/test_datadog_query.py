"""What a query of `datadog` may say, and what manifests make of it."""

import tomllib
from collections.abc import Mapping
from importlib.metadata import EntryPoint
from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes import rbac_manifest
from bluegreen.core.spec import Arg, SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.manifests import load
from bluegreen.metrics.datadog import AGGREGATORS, Datadog, _address
from bluegreen.plugins import METRICS
from tests.metrics.servers import datadog

ROOT = Path(__file__).parents[2]
V2 = {"apiVersion": "v2"}
ENTRY_POINTS = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["entry-points"][METRICS]


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """None of this machine's own keys."""
    monkeypatch.delenv("DD_API_KEY", raising=False)
    monkeypatch.delenv("DD_APP_KEY", raising=False)


def test_without_an_address_it_is_datadogs_own() -> None:
    """Nobody is asked: what would be is looked at."""
    assert str(_address("", "address").origin()) == "https://api.datadoghq.com"
    with pytest.raises(PermanentBackendError, match=r"address is not an http or https URL.*https://"):
        _address("api.datadoghq.eu", "address")


@pytest.mark.parametrize(
    ("query", "needed"),
    [
        ({"query": "a"}, "datadog"),
        ({"query": "a", "secretRef": {"name": "team"}}, "team"),
        ({"query": "a", "secretRef": {"name": "{{args.team}}"}}, ""),
    ],
)
def test_it_says_which_secrets_it_needs(query: dict[str, Any], needed: str, monkeypatch: pytest.MonkeyPatch) -> None:
    expected = {"api-key": True, "app-key": True, "address": False} if needed else {}
    assert Datadog.secret_refs(query) == {SecretKeyRef(needed, key): one for key, one in expected.items()}
    monkeypatch.setenv("DD_API_KEY", "a")
    monkeypatch.setenv("DD_APP_KEY", "b")
    assert bool(Datadog.secret_refs(query)) is (needed == "team")


@pytest.mark.parametrize(
    ("query", "gives_list"),
    [
        ({**V2, "query": "sum:errors{a:b} by {pod}.as_count()"}, True),
        ({**V2, "queries": {"a": "sum:errors{a:b} by {pod}"}}, True),
        ({**V2, "queries": {"a": "sum:errors{a:b} by {pod}"}, "formula": "count_not_null(a)"}, False),
        ({**V2, "query": "sum:errors{by:day}"}, False),
        ({"query": "sum:errors{a:b} by {pod}"}, False),
    ],
)
def test_groups_are_a_list_for_sure(query: dict[str, Any], gives_list: bool) -> None:
    assert Datadog.gives_list(query) is gives_list


@pytest.mark.parametrize(
    ("wrong", "place"),
    [
        ({}, ""),
        ({"query": "a", "queries": {"a": "b"}, **V2}, ""),
        ({"query": "a", "apiVersion": "v3"}, "apiVersion"),
        ({"queries": {"a": "b"}}, "queries"),
        ({"queries": {"a": "b", "c": "d"}, **V2}, "formula"),
        ({"query": "a", "formula": "a", **V2}, "formula"),
        ({"query": "a", "aggregator": "sum"}, "aggregator"),
        ({"query": "a", "aggregator": "total", **V2}, "aggregator"),
        ({"query": "a", "requestTimeout": "0s"}, "requestTimeout"),
        ({"query": "a", "secretRef": {"namespaced": True}}, "secretRef.name"),
        ({"query": "a", "address": "http://elsewhere"}, "address"),
    ],
)
def test_what_argo_refuses_is_refused_at_its_place(wrong: Mapping[str, Any], place: str) -> None:
    assert [".".join(map(str, one.path)) for one in Datadog.check(wrong)] == [place]


# Each block of this kind in Argo's documentation, in other words.
ARGOS = """
- {apiVersion: v2, interval: 5m, query: "sum:errors{service:{{args.service-name}}}\\n"}
- {apiVersion: v2, interval: 5m, secretRef: {name: mysecret, namespaced: true}, query: "sum:errors{a:{{args.b}}}"}
- {apiVersion: v1, interval: 5m, query: "moving_rollup(sum:errors{a:b}.as_count(), 60, 'sum') / sum:requests{a:b}"}
- {apiVersion: v2, queries: {a: "sum:errors{a:b}", b: "sum:all{a:b}"}, formula: "moving_rollup(a, 60, 'sum') / b"}
- {apiVersion: v2, interval: 5m, queries: {q: "max:restarts{hash:{{args.canary-hash}}}"}}
- {apiVersion: v2, aggregator: sum, queries: {a: "count:errors{a:b}", b: "count:all{a:b}"}, formula: a / b * 100}
- {apiVersion: v2, interval: 5m, requestTimeout: 30s, queries: {a: "count:errors{a:b}"}, formula: "a"}
- {apiVersion: v2, interval: 5m, query: "sum:trace.errors{service:shop} by {resource_name}.as_count()"}
- {interval: 5m, query: "sum:errors{a:b}", secretRef: {}}
- {apiVersion: "{{args.version}}", queries: {a: "sum:errors{a:b}"}}
- {interval: "", query: "sum:errors{a:b}", queries: {}, aggregator: "", secretRef: {name: "", namespaced: false}}
"""


def test_the_templates_of_argos_documentation_are_taken() -> None:
    for query in yaml.safe_load(ARGOS):
        assert Datadog.check(query) == [], query
    assert set(AGGREGATORS) == datadog.AGGREGATORS


ROLLOUT = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "shop:v1"}]}
  strategy:
    blueGreen:
      activeService: shop
      prePromotionAnalysis:
        args: [{name: team, value: cart}]
        metrics:
        - name: errors
          successCondition: default(result, 0) < 0.05
          provider:
            datadog: {query: "sum:errors{*}", secretRef: {name: "{{args.team}}", namespaced: true}, requestTimeout: 40s}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 8080}]}
"""


def test_a_rollout_knows_the_secret_and_the_time_that_its_metric_needs(monkeypatch: pytest.MonkeyPatch) -> None:
    """An environment that was installed before there was this provider has no entry point for it."""

    def entry_points(*, group: str, name: str = "datadog") -> list[EntryPoint]:
        return [EntryPoint(name, ENTRY_POINTS[name], group)] if group == METRICS else []

    monkeypatch.setattr("bluegreen.plugins.entry_points", entry_points)
    rollout = load(ROLLOUT)
    analysis = rollout.strategy.pre_promotion_analysis
    assert analysis is not None
    names = ("cart/api-key", "cart/app-key")
    assert analysis.args == tuple(Arg(name, secret=SecretKeyRef(*name.split("/"))) for name in names)
    assert analysis.metrics[0].timeout_seconds == 45
    assert "cart" in set(rbac_manifest._secrets(rollout))
