"""The controller's log: what a person reads in it, what a machine does, and how little it is when much goes wrong."""

import asyncio
import io
import json
import logging
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from attrs import evolve, frozen

from bluegreen import Engine, Healthy
from bluegreen.backends.memory import World
from bluegreen.controller.observability.log import start_logging
from bluegreen.core import commands
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Failed
from bluegreen.errors import BackendError
from bluegreen.ports import Records, Stored
from tests.controller.stories import Heard, Telling, story
from tests.support.engines import driving, virtual
from tests.support.worlds import rollout

PAGE = Path(__file__).parents[3] / "docs" / "reference" / "monitoring.md"


@pytest.fixture
def log() -> Iterator[io.StringIO]:
    """What is written as text, while the test lasts."""
    root, ours = logging.getLogger(), logging.getLogger("bluegreen")
    before = root.handlers[:], root.level, ours.level
    written = io.StringIO()
    start_logging("text", written)
    yield written
    root.handlers[:] = before[0]
    root.setLevel(before[1])
    ours.setLevel(before[2])
    logging.getLogger("bluegreen.release").setLevel(logging.NOTSET)


def lines(log: io.StringIO) -> list[str]:
    """What was written since the last call, without the times."""
    found = [line.split(" ", 1)[1] for line in log.getvalue().splitlines()]
    log.seek(0)
    log.truncate()
    return found


async def written(heard: Heard) -> None:
    """A controller is told of all this."""
    told = Telling()
    for event in heard.events:
        told.heard(event)


def test_a_release_is_the_lines_that_the_page_shows(log: io.StringIO) -> None:
    asyncio.run(written(story("somebody promotes")))
    shown = re.findall(r"\n\d{4}-\S+ ((?:INFO|WARNING) .+)", PAGE.read_text())
    assert [line.replace("(by ann)", "(by ci)") for line in lines(log)] == shown


@pytest.mark.parametrize(
    ("scene", "says"),
    [
        ("given up and tried again", "Healthy -> Degraded, revision 06222923cb: aborted by ann: too slow"),
        (
            "measured and bad",
            "Paused -> Degraded, revision 06222923cb: gate prePromotionAnalysis failed: metric errors expected",
        ),
        (
            "measured without a verdict",
            "Paused, revision 06222923cb: analysis inconclusive: metric errors: no data",
        ),
        ("refused by the world", "ensure 2 replicas of revision 06222923cb: workloads ensure: refused"),
        ("never ready", "Progressing -> Degraded, revision 06222923cb: revision 06222923cb made no progress for 600 s"),
    ],
)
def test_what_a_person_has_to_know_is_a_line_that_says_why(scene: str, says: str, log: io.StringIO) -> None:
    asyncio.run(written(story(scene)))
    assert any(f"default/shop: {says}" in line for line in lines(log))


def test_the_engine_does_not_repeat_the_lines_of_the_controller(log: io.StringIO) -> None:
    story("somebody promotes")
    assert lines(log) == []


def test_as_json_it_is_an_object_a_line(log: io.StringIO) -> None:
    start_logging("json", log)
    asyncio.run(written(story("somebody promotes")))
    promoted = [json.loads(line) for line in log.getvalue().splitlines()][2]
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", promoted.pop("time"))
    assert promoted.pop("message").startswith("default/shop: Paused -> Promoting")
    assert promoted == {
        "level": "info",
        "namespace": "default",
        "rollout": "shop",
        "revision": "06222923cb",
        "from": "Paused",
        "to": "Promoting",
        "why": "switching router edge to revision 06222923cb",
        "by": "ann",
    }


@frozen
class Ordered:
    """Records in which an abort is found that nobody has saved yet, as a client writes it into an object's status."""

    _records: Records
    _clock: Clock

    async def load(self) -> Stored:
        """The record after the abort."""
        stored = await self._records.load()
        record = stored.record
        if record is None or record.current is None or not isinstance(record.phase, Healthy):
            return stored
        aborted = commands.abort(record, record.current, "client kubectl", self._clock.now())
        return evolve(stored, record=aborted, unsaved=True)

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        """Saves it."""
        return await self._records.save(record, rollout, if_version=if_version)


@pytest.mark.usefixtures("log")
@virtual
async def test_an_abort_that_is_found_in_an_objects_status_is_a_line_too() -> None:
    async with driving(rollout()) as (engine, _):
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
    await asyncio.sleep(10)
    written, told = io.StringIO(), Telling()
    start_logging("text", written)
    backend = evolve(engine.backend, records=Ordered(engine.backend.records, engine.clock))
    await Engine(rollout("v2"), backend, observers=[told.heard], clock=engine.clock).step()
    assert lines(written) == ["WARNING default/shop: Degraded, revision 06222923cb: aborted by client kubectl"]


# Trouble.


@pytest.mark.search
@pytest.mark.usefixtures("log")
@virtual
async def test_a_rollout_that_fails_for_hours_says_so_now_and_then() -> None:
    start, written, told = rollout(), io.StringIO(), Telling()
    start_logging("text", written)
    world = World(start)
    async with driving(start, told.heard, world=world) as (engine, _):
        world.refuse("layer edge point", 1_000_000)
        await engine.apply(rollout("v2"))
        lines(written)
        await asyncio.sleep(6 * 3600)
    assert 2 < len(lines(written)) <= 6 * 6 + 5


def fails(error: Exception, what: str = "reconcile") -> Failed:
    """Something that has failed, and will not be tried again at once."""
    return Failed(what, error, 30.0)


@pytest.mark.usefixtures("log")
@virtual
async def test_when_all_rollouts_fail_at_once_the_log_is_short() -> None:
    written, told = io.StringIO(), Telling()
    start_logging("text", written)
    for _ in range(20):  # ten minutes
        for number in range(2000):
            told.heard(fails(BackendError("the server is away")), f"shop-{number}")
        await asyncio.sleep(30)
    found = lines(written)
    assert "WARNING default/shop-0: reconcile: the server is away" in found
    assert len(found) <= 10 * 21
    assert "see the metric rollout_reconcile_error" in "".join(found)


async def test_a_fault_of_the_program_says_where_it_is_and_nothing_of_what_is_behind(log: io.StringIO) -> None:
    told = Telling()
    try:
        try:
            raise ValueError("Authorization: Bearer hunter2")
        except ValueError as cause:
            raise KeyError("uid") from cause
    except KeyError as fault:
        told.heard(fails(fault))
    (line,) = lines(log)
    assert re.fullmatch(r"WARNING default/shop: reconcile: KeyError: 'uid' \(at test_log.py:\d+\)", line), line


async def test_nothing_in_a_line_is_obeyed_by_a_terminal(log: io.StringIO) -> None:
    Telling().heard(fails(BackendError("no\x1b[2J\nWARNING default/cart: all is lost")))
    assert len(lines(log)) == 1
    assert "\x1b" not in log.getvalue()


def test_a_format_that_there_is_not_is_refused() -> None:
    with pytest.raises(ValueError, match="use text or json"):
        start_logging("xml")
