"""`bluegreen_releases_total` counts the outcomes of real engines, and the manual's queries turn them into rates."""

import asyncio
import re
from pathlib import Path

import pytest
from aiohttp import ClientSession
from attrs import evolve

from bluegreen.backends.memory import World
from bluegreen.controller.argo.takeover import record_from_argo
from bluegreen.core import commands
from bluegreen.core.attempts import attempts
from bluegreen.core.decide.moments import clamped
from bluegreen.core.gates import No, Stage, WaitUntil, Yes
from bluegreen.core.spec import OnFailure
from bluegreen.engine.events import Saved, SnapshotTaken
from bluegreen.testing import virtual_time
from tests.controller.observability.test_metrics import samples
from tests.controller.stories import Telling, declared
from tests.metrics.servers.backfill import backfilled_prometheus
from tests.support.engines import driving, engine_on, virtual
from tests.support.worlds import START, changed, rev, rollout

PAGE = (Path(__file__).parents[3] / "docs" / "reference" / "monitoring.md").read_text()
ZEROS = dict.fromkeys(("completed", "aborted", "rolledBack", "undone", "superseded"), 0)


class ImageGate:
    """A gate that fails one image, and never answers for another."""

    deadline_seconds = None

    def __init__(self, stage, fails, holds):
        self.name = f"gate-{fails}"
        self.stage = stage
        self._answers = {rev(fails): No("it failed"), rev(holds): WaitUntil(START.replace(year=2100), "waiting")}

    def answer(self, release, now):
        """Return the answer for the release's image."""
        return self._answers.get(release.revision, Yes("it passed"))


GATES = (ImageGate(Stage.PRE_PROMOTION, "bad", "waiting"), ImageGate(Stage.POST_PROMOTION, "bad-live", "waiting-live"))
PLAIN = rollout(gates=GATES)
FREEZING = changed(PLAIN, on_failure=OnFailure.FREEZE)


async def perform(engine, step):
    """Run a command or release an image, and wait until nothing more happens."""
    if step in ("abort", "retry", "promote_full"):
        await getattr(engine, step)(rev(engine.rollout.template["spec"]["containers"][0]["image"]), by="ann")
    else:
        await engine.apply(engine.rollout.with_image(step))
    await asyncio.sleep(10)


async def counts(controller):
    """Scrape the controller, and return the count of each outcome."""
    found = await samples(controller, "bluegreen_releases_total")
    return {dict(labels)["outcome"]: value for labels, value in found.items()}


async def counted(controller):
    """Return the counts that are not 0. The first scrape never has any."""
    await controller.page()
    return {outcome: count for outcome, count in (await counts(controller)).items() if count}


@pytest.mark.parametrize(
    ("start", "steps", "expected"),
    [
        (PLAIN, "v2 v3", "completed completed"),
        (PLAIN, "bad v1", "aborted"),
        (PLAIN, "bad retry promote_full", "aborted aborted completed"),
        (PLAIN, "waiting abort", "aborted"),
        (PLAIN, "waiting v2", "superseded completed"),
        (PLAIN, "waiting v1", "superseded"),
        (PLAIN, "bad-live v1", "rolledBack"),
        (PLAIN, "waiting-live abort", "rolledBack"),
        (PLAIN, "waiting-live v1", "rolledBack"),
        (PLAIN, "waiting-live v2", "superseded completed"),
        (PLAIN, "v2 abort v1", "completed undone"),
        (PLAIN, "v2 abort retry", "completed undone completed"),
        (PLAIN, "v2 v1 v2", "completed undone completed"),
        (PLAIN, "v2 v3 v2 v1", "completed completed undone undone"),
        (PLAIN, "v2 bad v1", "completed aborted undone"),
        (FREEZING, "bad-live abort v1", "rolledBack"),
        (FREEZING, "bad-live v1", "rolledBack"),
        (FREEZING, "bad-live promote_full v1", "rolledBack"),
        (FREEZING, "bad-live promote_full abort", "rolledBack"),
        (FREEZING, "bad-live bad v1", "rolledBack aborted"),
        (FREEZING, "bad-live v2 v1", "rolledBack completed undone"),
    ],
)
def test_each_attempt_and_each_failure_counts_once(start, steps, expected):
    async def run():
        controller = Telling(declared())
        async with driving(start, controller.heard) as (engine, _):
            for step in steps.split():
                await perform(engine, step)
        return await counted(controller)

    wanted = ["completed", *expected.split()]  # the first deployment counts too
    assert virtual_time.run(run()) == {outcome: wanted.count(outcome) for outcome in wanted}


@virtual
async def test_the_series_start_at_zero_and_disappear_with_the_rollout():
    controller = Telling(declared())
    async with driving(PLAIN, controller.heard):
        assert await counts(controller) == ZEROS
        assert await counts(controller) == ZEROS | {"completed": 1}
    controller.has()
    assert await counts(controller) == {}


@virtual
async def test_an_idle_rollout_has_zeros_after_a_restart_and_its_next_release_shows_at_once():
    async with driving(PLAIN) as (_, world):
        pass
    controller = Telling(declared())
    controller.turned("shop")  # the reconcile of an idle rollout starts no engine
    assert await counts(controller) == ZEROS
    async with engine_on(world, PLAIN, controller.heard) as engine:
        await perform(engine, "v2")
    assert await counts(controller) == ZEROS | {"completed": 1}


@virtual
async def test_a_release_that_spans_two_leaders_is_counted_only_by_the_one_that_ends_it():
    first, second = Telling(declared()), Telling(declared())
    async with driving(PLAIN, first.heard) as (engine, world):
        await perform(engine, "waiting-live")
    async with engine_on(world, engine.rollout, second.heard) as engine:
        await asyncio.sleep(10)
        await perform(engine, "abort")
    assert await counted(first) == {"completed": 1}
    assert await counted(second) == {"rolledBack": 1}
    first.metrics.on_elected()
    async with engine_on(world, engine.rollout, first.heard) as engine:
        await asyncio.sleep(10)
        await perform(engine, "bad")
    assert await counted(first) == {"aborted": 1}


@virtual
async def test_an_outcome_counts_once_if_its_save_is_not_confirmed_or_an_old_record_is_read_again():
    events = []
    async with driving(PLAIN, events.append) as (engine, _):
        for step in ("v2", "abort", "bad"):
            await perform(engine, step)
    reads = [event for event in events if isinstance(event, SnapshotTaken)]
    controller = Telling(declared())
    for event in reads * 2:
        controller.heard(event)
    assert await counted(controller) == {"completed": 2, "undone": 1, "aborted": 1}


@virtual
async def test_an_outcome_does_not_count_again_after_the_clock_is_set_back():
    controller = Telling(declared())
    async with driving(PLAIN, controller.heard) as (_, world):
        pass
    controller.heard(Saved(clamped(world.record, START.replace(year=START.year - 1)), "2"))
    assert await counted(controller) == {"completed": 1}


@virtual
async def test_an_abort_counts_only_when_it_has_been_saved():
    events = []
    controller = Telling(declared())
    async with driving(PLAIN, events.append, controller.heard) as (engine, _):
        await perform(engine, "waiting")
    read = [event for event in events if isinstance(event, SnapshotTaken)][-1]
    aborted = commands.abort(read.record, rev("waiting"), "ann", START.replace(year=START.year + 1))
    controller.heard(evolve(read, record=aborted))
    assert await counted(controller) == {"completed": 1}
    controller.heard(Saved(aborted, "2"))
    assert await counted(controller) == {"completed": 1, "aborted": 1}


@pytest.mark.parametrize(
    ("phase", "stable", "active", "expected"),
    [("Healthy", "v2", "v2", "undone"), ("Paused", "v1", "v1", "aborted"), ("Progressing", "v1", "v2", "rolledBack")],
)
def test_an_abort_after_a_takeover_from_argo_depends_on_how_far_the_release_was(phase, stable, active, expected):
    body = declared(phase=phase, currentPodHash="v2", stableRS=stable, blueGreen={"activeSelector": active})
    record = evolve(record_from_argo(body, PLAIN, START), previous="v1", may_show=(active,))
    (attempt,) = attempts(commands.abort(record, "v2", "ann", START))
    assert [outcome for _, outcome in attempt.outcomes] == [expected]


@virtual
async def test_adopting_a_running_revision_is_not_a_release():
    async with driving(PLAIN) as (_, world):
        pass
    world.lose_record()
    controller = Telling(declared())
    async with driving(PLAIN, controller.heard, world=world) as (engine, _):
        assert await counted(controller) == {}
        await perform(engine, "v2")
        await perform(engine, "v1")
    assert await counted(controller) == {"completed": 1, "undone": 1}


async def scraped_month(end_s):
    """Return the series of 30 days with six releases that got traffic, two of them bad, and three controllers."""
    terms = [("a", ["v1", "v2", "bad", "v3", "abort"]), ("a", ["bad-live", "waiting", "v4"]), ("b", ["v5"])]
    world = World(PLAIN)
    current = PLAIN
    series = {}
    time_s = end_s - 30 * 86400
    for instance, steps in terms:
        controller = Telling(declared())
        async with engine_on(world, current, controller.heard) as engine:
            for hour in range(240):
                if hour < len(steps):  # the first release ends before the first scrape
                    await perform(engine, steps[hour])
                time_s += 3600
                for line in re.findall("^bluegreen_releases_total{.+", (await controller.page()).decode(), re.M):
                    name, value = line.replace("{", f'{{instance="{instance}",').split()
                    series.setdefault(name, []).append((time_s, float(value)))
        current = engine.rollout
    return series


@pytest.mark.real
@pytest.mark.servers
async def test_the_queries_on_the_page_give_the_frequency_and_the_failure_rate(tmp_path):
    end_s = START.timestamp()
    series = await asyncio.to_thread(lambda: virtual_time.run(scraped_month(end_s)))
    results = []
    async with backfilled_prometheus(tmp_path, series) as url, ClientSession(url) as session:
        for query in re.findall("```text\n(sum by .+?)```", PAGE, re.DOTALL):
            async with session.get("/api/v1/query", params={"query": query, "time": str(end_s)}) as reply:
                (result,) = (await reply.json())["data"]["result"]
            assert result["metric"] == {"namespace": "default", "name": "shop"}
            results.append(float(result["value"][1]))
    assert results == pytest.approx([6 / 30, 2 / 6], rel=0.01)
