"""Checks the pages on metrics and monitoring against the controller. A real Prometheus evaluates their alerts."""

import asyncio
import logging
import re
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import ClientSession
from attrs import evolve
from prometheus_client.parser import text_string_to_metric_families

from bluegreen import Engine, Healthy
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN
from bluegreen.backends.memory import World, backend_for
from bluegreen.controller.observability.http_server import serve
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.controller.runtime.workqueue import WorkTiming
from bluegreen.core.spec import Analysis, Arg, Metric
from bluegreen.engine.events import Event
from bluegreen.errors import RolloutDegraded
from bluegreen.notifications.argo.names import EVENT_REASONS
from bluegreen.notifications.delivery import DeliveryResult
from bluegreen.testing import virtual_time
from tests.controller.observability.test_metrics import run_of
from tests.controller.observability.test_rollout_events import FIRST
from tests.controller.stories import SCENES, Heard, Telling, declared, played, story
from tests.engine.test_engine_secrets import SECRET, TOKEN, Echo, Safe
from tests.metrics.servers.prometheus import prometheus
from tests.support.waiting import until
from tests.support.worlds import rollout

DOCS = Path(__file__).parents[3] / "docs"
PAGE = (DOCS / "reference" / "monitoring.md").read_text()
SCRAPING = """\
global: {{scrape_interval: 200ms, evaluation_interval: 200ms}}
rule_files: [{rules}]
scrape_configs:
- {{job_name: argo-rollouts-metrics, static_configs: [{{targets: ['127.0.0.1:{port}']}}]}}
"""
SHOP = '{job="argo-rollouts-metrics",namespace="default",name="shop"}'
DASHBOARD = (
    'time() - max(process_start_time_seconds{job="argo-rollouts-metrics"})',
    'go_memstats_heap_alloc_bytes{job="argo-rollouts-metrics"}',
    'sum(rollout_info{job="argo-rollouts-metrics"})',
    'sum(rollout_info{job="argo-rollouts-metrics"}) by (strategy)',
    *(
        f'sum(rollout_info{{job="argo-rollouts-metrics",phase="{phase}"}} == 1)'
        for phase in ("Completed", "Progressing", "Paused", "Error", "InvalidSpec", "Timeout", "Abort")
    ),
    'sum(increase(rollout_reconcile_count{job="argo-rollouts-metrics"}[10m]))',
    "sum(increase(rollout_reconcile_bucket[10m])) by (le)",
    f"rollout_info{SHOP}",
    *(f"rollout_info_replicas_{what}{SHOP}" for what in ("desired", "available", "unavailable")),
)
"""What the dashboard of Argo Rollouts asks for: 17 panels."""
PHASES = {
    "progressing": "ReplicaSetUpdated",
    "paused": "RolloutPaused",
    "error": "ReplicaSetCreateError",
    "timeout": "ProgressDeadlineExceeded",
}
"""A Rollout for each phase that has no alert here, and the reason of its condition."""


def everything() -> str:
    """The page of a controller to which everything has happened."""
    happened = {scene: story(scene).events for scene in SCENES}
    runs = [run_of("run", "Failed"), run_of("now", "Running")]

    async def page() -> str:
        told = Telling(*map(declared, SCENES), runs=runs, templates=runs)
        for scene, events in happened.items():
            for event in events:
                told.heard(event, scene)
            told.turned(scene, failed=True)
        told.metrics.on_notification(("default", next(iter(SCENES))), None, DeliveryResult("", 0.1))
        told.metrics.on_notification(("default", next(iter(SCENES))), None, DeliveryResult("refused", 0.1))
        told.metrics.on_request("get", "rollouts", 200)
        run = ObjectKey(ANALYSIS_RUN, "default", "run")
        told.observer.on_reconciled(run, WorkTiming(0.0, 0.1, None), ValueError("no"))
        told.left = ["shops"]
        return (await told.page()).decode()

    return asyncio.run(page())


def rows(title: str) -> dict[str, list[str]]:
    """The tables below a heading: the names in the first column, and the other columns."""
    part = PAGE.split(f"\n## {title}\n")[1].split("\n## ")[0]
    lines = [line.strip("|").split("|") for line in part.splitlines() if line.startswith("| `")]
    return {name: [cell.strip() for cell in cells[1:]] for cells in lines for name in re.findall("`(.+?)`", cells[0])}


def test_the_page_names_every_metric_with_its_type_and_labels() -> None:
    found: dict[str, tuple[str, set[str]]] = {}
    for family in text_string_to_metric_families(everything()):
        labels = {label for sample in family.samples for label in sample.labels} - {"le"}
        bare = family.name.endswith(("_error", "_success")) or family.type != "counter"
        found[family.name if bare else f"{family.name}_total"] = family.type, labels
    ours = {name: of for name, of in found.items() if not re.match("process_|.*_created$", name)}
    documented = rows("Metrics")
    assert documented.keys() == ours.keys()
    for name, (kind, labels) in ours.items():
        about_one = {"namespace", "name"} <= labels
        assert documented[name][0] == kind, name
        told = set(re.findall("`(.+?)`", documented[name][1])) | ({"namespace", "name"} if about_one else set())
        assert told == labels, name


def test_the_page_names_every_event() -> None:
    happened = {one.reason for scene in SCENES for one in story(scene).said}
    approvals = {"RolloutApproved", "RolloutRejected", "RolloutApprovalIgnored"}  # see tests/controller/approvals
    approvals |= {"RolloutRestrictionRemoved"}  # see tests/controller/declaration/test_policy_changes.py
    dependencies = {"DependencyUnmet"}  # see tests/controller/reconcilers/rollout/test_dependencies.py
    hooks = {"RolloutHookFailed"}  # see tests/controller/test_retirement_records.py
    requests = {"RolloutRequestIgnored"}  # see tests/controller/test_clients_undo.py
    documented = rows("Events")
    del documented["RolloutSubscriptionIgnored"]  # see tests/controller/argo/test_argo_notifications_annotation.py
    assert documented.keys() == happened | set(FIRST) | approvals | dependencies | hooks | requests
    assert documented.keys() == set(EVENT_REASONS), "each other Event is a trigger of Argo's notifications"


@pytest.mark.parametrize("how", ["value", "error"])
def test_no_secret_is_in_an_event_a_metric_or_the_log(how: str, caplog: pytest.LogCaptureFixture) -> None:
    """Here a provider says what it was asked with, in its answer or in its error."""
    caplog.set_level(logging.INFO, "bluegreen")
    metric = Metric("up", "echo", {"header": "{{args.token}}"}, "false", consecutive_error_limit=0)
    analysis = Analysis((metric,), (Arg("token", secret=TOKEN["token"]),))
    declared_with, heard = rollout(pre_promotion_analysis=analysis), Heard()

    async def run() -> str:
        told, echo = Telling(declared()), Echo(how)
        safe = evolve(backend_for(World(declared_with)), metrics={"echo": echo}, secrets=Safe())
        async with Engine(declared_with, safe, observers=[heard, told.heard]) as engine:
            await engine.wait_for(Healthy)
            await engine.apply(declared_with.with_image("v2"))
            with pytest.raises(RolloutDegraded):
                await engine.wait_for(Healthy)
        assert {"header": SECRET} in echo.asked
        return (await told.page()).decode()

    told = [virtual_time.run(run()), caplog.text, *(one.message for one in heard.said)]
    assert "AnalysisRunError" in heard.reasons
    assert not [one for one in told if "hunter2" in one]


@pytest.mark.real
@pytest.mark.servers
async def test_the_pages_alerts_fire_for_what_is_wrong_and_for_nothing_else(tmp_path: Path) -> None:
    block = re.findall("```yaml\n(groups:.+?)```", PAGE, re.DOTALL)[0]
    rules = yaml.safe_load(block)
    names = {rule["alert"] for rule in rules["groups"][0]["rules"]}
    for rule in rules["groups"][0]["rules"]:
        rule.pop("for", None)
    file = tmp_path / "rules.yml"
    file.write_text(yaml.safe_dump(rules))
    told = Telling(declared("shop"), declared("cart", reason="RolloutAborted", holds="False"))
    slow = await asyncio.to_thread(events_of_a_slow_rollback)
    page = serve(0, ready=lambda: True, alive=lambda: True, metrics=told.page)
    async with (
        page as port,
        prometheus(tmp_path, SCRAPING.format(rules=file, port=port)) as url,
        ClientSession(url) as asking,
    ):
        await firing(asking, {("RolloutFailed", "cart"), ("RolloutNotCompleted", "cart")})
        for event in slow:
            told.heard(event)
        found = await firing(asking, {("RollbackSlow", "")})
        assert ("RolloutFailed", "shop") not in found
        assert ("ControllerHasNoLeader", "") not in found
        told.leads = False
        found |= await firing(asking, {("ControllerHasNoLeader", "")})
        assert {alert for alert, _ in found} == names


@pytest.mark.real
@pytest.mark.servers
async def test_argos_dashboard_shows_something_in_every_panel(tmp_path: Path) -> None:
    invalid = declared("invalid")
    invalid["status"]["conditions"].append({"type": "InvalidSpec", "status": "True"})
    others = (declared(name, reason=reason) for name, reason in PHASES.items())
    told = Telling(declared("shop"), declared("cart", reason="RolloutAborted", holds="False"), invalid, *others)
    page = serve(0, ready=lambda: True, alive=lambda: True, metrics=told.page)
    async with (
        page as port,
        prometheus(tmp_path, SCRAPING.format(rules="", port=port)) as url,
        ClientSession(url) as asking,
    ):
        async with asyncio.timeout(60):
            for query in DASHBOARD:
                while not await answer(asking, query):
                    told.turned("shop")
                    await asyncio.sleep(0.2)


async def answer(asking: ClientSession, query: str) -> Any:
    """What Prometheus knows of it now."""
    async with asking.get("/api/v1/query", params={"query": query}) as reply:
        return (await reply.json())["data"]["result"]


def events_of_a_slow_rollback() -> list[Event]:
    """A release that is given up when it is live, on a layer that takes a minute to follow."""
    start, play, *_ = SCENES["given up and tried again"]

    async def slowly(engine: Any, world: Any) -> None:
        world.layers["edge"].converge_after_s = 60
        await play(engine, world)

    return played(start, slowly).events


async def firing(asking: ClientSession, wanted: set[tuple[str, str]]) -> set[tuple[str, str]]:
    """What fires once these alerts do: each with the rollout's name."""

    async def alerts() -> set[tuple[str, str]]:
        async with asking.get("/api/v1/alerts") as reply:
            found = (await reply.json())["data"]["alerts"]
        return {(alert["labels"]["alertname"], alert["labels"].get("name", "")) for alert in found}

    return await until(alerts, holds=wanted.issubset)
