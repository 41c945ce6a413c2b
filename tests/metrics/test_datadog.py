"""`datadog` against a server that holds to Datadog's description of its API: there is no real one to be had."""

import asyncio
from collections.abc import AsyncGenerator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

import pytest
import pytest_asyncio

from bluegreen.backends import memory
from bluegreen.core.actions import Measure
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import RevisionId
from bluegreen.engine.clock import Clock
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics import Context
from bluegreen.metrics.datadog import Datadog
from bluegreen.ports import NoData, Reading
from bluegreen.testing.conformance import metrics
from tests.metrics.servers.datadog import API_KEY, APP_KEY, FakeDatadog, datadog_server
from tests.metrics.servers.faults import Fault, fault_proxy
from tests.support.worlds import rollout

pytestmark = [pytest.mark.real, pytest.mark.asyncio(loop_scope="module")]
METRICS: dict[str, dict[str, list[float | None]]] = {
    "errors": {"service:shop,pod:a": [1, 2, None], "service:shop,pod:b": [3, 4, None]},
    "requests": {"service:shop,pod:a": [10, 10, None], "service:shop,pod:b": [10, 10, None]},
    "asleep": {"service:shop,pod:a": [None, None, None]},
    **{f"number{number}": {"service:shop": [number]} for number in range(metrics.CONCURRENCY)},
}
ERRORS, REQUESTS = "sum:errors{service:shop}", "sum:requests{service:shop}"


class Secrets(dict[str, str]):
    """Secrets by `NAME/KEY`."""

    async def read(self, name: str, key: str) -> str:
        """As every reader's."""
        if f"{name}/{key}" not in self:
            raise PermanentBackendError(f"there is no secret {name}/{key}", remedy="make one")
        return self[f"{name}/{key}"]


def secret(name: str, address: str) -> dict[str, str]:
    """A Secret as Argo wants it."""
    return {f"{name}/address": address, f"{name}/api-key": f"{API_KEY}\n", f"{name}/app-key": APP_KEY}


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """None of this machine's own keys."""
    for name in ("DD_API_KEY", "DD_APP_KEY", "DD_ADDRESS"):
        monkeypatch.delenv(name, raising=False)


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def server() -> AsyncGenerator[tuple[str, FakeDatadog]]:
    """One for all tests of this file."""
    async with datadog_server(METRICS) as found:
        yield found


@asynccontextmanager
async def provider(secrets: Mapping[str, str]) -> AsyncGenerator[Datadog]:
    made = Datadog(Context("shop", secrets=Secrets(secrets)))
    try:
        yield made
    finally:
        await made.close()


V2 = {"apiVersion": "v2"}
BY_POD = [{"pod": "a"}, {"pod": "b"}]
ANSWERS: dict[str, tuple[dict[str, Any], object]] = {
    "v1, the newest value": ({"query": f"{ERRORS}\n"}, 6.0),
    "v1, no such metric": ({"query": "sum:nothing{*}"}, NoData()),
    "v1, nothing but empty points": ({"query": "sum:asleep{*}"}, NoData()),
    "v1, one group of several": ({"query": "sum:errors{pod:a} by {pod}"}, 2.0),
    "v2, the newest value": ({**V2, "query": ERRORS}, 6.0),
    "v2, over the whole interval": ({**V2, "queries": {"a": f"{ERRORS}.as_count()"}, "aggregator": "sum"}, 10.0),
    "v2, a formula": ({**V2, "queries": {"a": ERRORS, "b": REQUESTS}, "formula": "a / b"}, 0.3),
    "v2, no such metric": ({**V2, "query": "sum:nothing{*}"}, NoData()),
    "v2, nothing but empty points": ({**V2, "query": "sum:asleep{*}"}, NoData()),
    "v2, by tag": ({**V2, "query": f"{ERRORS} by {{pod}}"}, Reading([2.0, 4.0], BY_POD)),
    "v2, one group is a list too": ({**V2, "query": "sum:errors{pod:a} by {pod}"}, Reading([2.0], BY_POD[:1])),
    "v2, by two tags": (
        {**V2, "query": "sum:errors{pod:b} by {service, pod}"},
        Reading([4.0], [{"service": "shop", "pod": "b"}]),
    ),
    "v2, no groups": ({**V2, "query": "sum:nothing{*} by {pod}"}, NoData()),
}


@pytest.mark.parametrize("name", ANSWERS)
async def test_a_condition_sees_what_argo_would_show_it(name: str, server: tuple[str, FakeDatadog]) -> None:
    query, expected = ANSWERS[name]
    async with provider(secret("datadog", server[0])) as made:
        assert await made.measure(query) == expected


async def test_one_series_of_many_is_never_judged_for_all(server: tuple[str, FakeDatadog]) -> None:
    async with provider(secret("datadog", server[0])) as made:
        with pytest.raises(PermanentBackendError, match=r"2 series.*apiVersion: v2"):
            await made.measure({"query": f"{ERRORS} by {{pod}}"})


async def test_what_datadog_refuses_is_said_in_its_words(server: tuple[str, FakeDatadog]) -> None:
    async with provider(secret("datadog", server[0])) as made:
        with pytest.raises(
            PermanentBackendError, match=r"returned HTTP 400: Functions are not supported .* payload\. \("
        ):
            await made.measure({**V2, "query": f"{ERRORS} / {REQUESTS}"})


async def test_the_secret_is_that_of_the_query_or_the_environment_or_datadog(
    server: tuple[str, FakeDatadog], monkeypatch: pytest.MonkeyPatch
) -> None:
    base, _ = server
    named = {"query": ERRORS, "secretRef": {"name": "team", "namespaced": True}}
    async with provider(secret("team", f"{base}/")) as made:
        assert await made.measure(named) == 6
        with pytest.raises(PermanentBackendError, match="no secret datadog/api-key"):
            await made.measure({"query": ERRORS, "secretRef": {}})
        for name, value in (("DD_API_KEY", API_KEY), ("DD_APP_KEY", APP_KEY), ("DD_ADDRESS", base)):
            monkeypatch.setenv(name, value)
        assert await made.measure({"query": ERRORS}) == 6
        monkeypatch.setenv("DD_API_KEY", "another")
        assert await made.measure(named) == 6
        with pytest.raises(PermanentBackendError, match="returned HTTP 403: Forbidden") as refused:
            await made.measure({"query": ERRORS})
    assert APP_KEY not in str(refused.value)


async def test_an_engine_lets_it_read_its_secret_and_masks_it(server: tuple[str, FakeDatadog]) -> None:
    outcomes = asyncio.Queue[Outcome]()
    secrets = Secrets(secret("datadog", server[0]))
    made = Datadog(Context("shop"))
    backend = memory.backend_for(memory.World(rollout()), metrics={"datadog": made}, secrets=secrets)
    async with Tasks(backend, Clock(), outcomes.put_nowait) as tasks:
        tasks.start(Measure(Key(RevisionId("r"), 1, "check", "errors", 0), "datadog", {"query": ERRORS}, 20))
        assert (await outcomes.get()).value == 6
        tasks.start(Measure(Key(RevisionId("r"), 1, "check", "errors", 1), "datadog", {"query": APP_KEY}, 20))
        refused = await outcomes.get()
    await made.close()
    assert "returned HTTP 400" in refused.error
    assert APP_KEY not in repr(refused)


async def test_a_limit_says_when_to_ask_again(server: tuple[str, FakeDatadog]) -> None:
    base, datadog = server
    datadog.limited_s = 3000
    async with provider(secret("datadog", base)) as made:
        with pytest.raises(BackendError, match="returned HTTP 429: Rate limit of 100 requests") as limited:
            await made.measure({"query": ERRORS})
        assert (limited.value.retry_after_s, limited.value.permanent) == (3000, False)
        datadog.broken = True
        with pytest.raises(BackendError, match="returned HTTP 500") as broken:
            await made.measure({"query": ERRORS})
    assert broken.value.retry_after_s is None  # every answer says when the limit is reset


@pytest_asyncio.fixture(scope="module", loop_scope="module", params=["v1", "v2"])
async def case(request: pytest.FixtureRequest, server: tuple[str, FakeDatadog]) -> AsyncGenerator[metrics.MetricsCase]:
    """What the rules may ask. Each fault has a Secret that leads to it."""
    base, _ = server

    def query(what: str, **more: Any) -> dict[str, Any]:
        return {"apiVersion": request.param, "query": f"avg:{what}{{*}}", "secretRef": {"name": "datadog"}, **more}

    async with AsyncExitStack() as stack:
        secrets, failing = Secrets(secret("datadog", base)), dict[str, Any]()
        for fault in Fault:
            if fault is not Fault.NONE:
                proxy = await stack.enter_async_context(fault_proxy(base.removeprefix("http://")))
                proxy.fault = fault
                name = fault.replace(" ", "-")
                secrets |= secret(name, f"http://{proxy.address}")
                failing[fault] = query("errors", secretRef={"name": name}, requestTimeout="500ms")
        yield metrics.MetricsCase(
            make=lambda: Datadog(Context("shop", secrets=secrets)),
            query=query("number7"),
            numbered=lambda number: query(f"number{number}"),
            tells=lambda number, answer: answer == number,
            failing=failing,
            permanent={Fault.ECHO_401},
            passing={Fault.STALL, Fault.HALF, Fault.DROP, Fault.ECHO_500, Fault.BUSY},
            secret=API_KEY,
            empty=query("nothing"),
        )


@pytest.mark.parametrize("rule", metrics.RULES)
async def test_it_keeps_the_rules_for_metric_providers(rule: str, case: metrics.MetricsCase) -> None:
    await metrics.check(rule, case)
