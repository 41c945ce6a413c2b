"""An adapter of each kind, held to its promises as the released manual taught it."""

import asyncio
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from bluegreen import Records, RevisionId, Slot, Target, load
from bluegreen.backends import memory
from bluegreen.errors import BackendError, PermanentBackendError, Problem
from bluegreen.hooks import LocalHooks
from bluegreen.ports import NoData
from bluegreen.spec import JSON
from bluegreen.testing.conformance import hooks, metrics, records, router, workloads

SHOP = load("minimal.yaml")
ROLLOUTS = (SHOP, SHOP.with_image("shop:v2"), SHOP.with_image("shop:v3"))


@asynccontextmanager
async def fresh_workloads() -> AsyncGenerator[workloads.Stage]:
    world = memory.World(SHOP)

    async def fail(revision: RevisionId) -> None:
        world.fail(revision, 1, for_s=0.2)

    async def scale(revision: RevisionId, replicas: int) -> None:
        world.scale_elsewhere(revision, replicas)

    yield workloads.Stage(memory.MemoryWorkloads(world), memory.MemoryWorkloads(world), fail, scale)


@pytest.mark.parametrize("rule", workloads.RULES)
async def test_workloads_it_keeps_every_rule(rule: str) -> None:
    await workloads.check(rule, workloads.Case(fresh_workloads, ROLLOUTS, limit_s=5))


TARGETS = tuple(Target(RevisionId(name), (f"10.0.0.{n}:80",)) for n, name in enumerate(("aaa", "bbb", "ccc")))


@asynccontextmanager
async def fresh_router() -> AsyncGenerator[router.Stage]:
    world = memory.World(load("minimal.yaml"))
    (layer,) = world.layers

    async def edit(slot: Slot, revision: RevisionId) -> None:
        world.point_elsewhere(layer, revision, slot=slot)

    async def answers(slot: Slot) -> RevisionId | None:
        at = world.layers[layer]
        shown = at.active if slot is Slot.ACTIVE else at.preview
        return RevisionId(shown) if isinstance(shown, str) else None

    yield router.Stage(memory.MemoryRouter(world, layer), memory.MemoryRouter(world, layer), edit, answers)


@pytest.mark.parametrize("rule", router.RULES)
async def test_router_it_keeps_every_rule(rule: str) -> None:
    await router.check(rule, router.Case(fresh_router, TARGETS, limit_s=5))


SHOP = load("minimal.yaml")


@asynccontextmanager
async def fresh_records() -> AsyncGenerator[records.Stage]:
    world = memory.World(SHOP)

    async def reopened() -> Records:
        return memory.MemoryRecords(world)

    @asynccontextmanager
    async def cut() -> AsyncGenerator[None]:
        world.blind("records", "the connection was refused")
        yield
        world.see("records")

    yield records.Stage(memory.MemoryRecords(world), memory.MemoryRecords(world), reopened, cut)


@pytest.mark.parametrize("rule", records.RULES)
async def test_records_they_keep_every_rule(rule: str) -> None:
    await records.check(rule, records.Case(fresh_records, (SHOP, SHOP.with_image("shop:v2")), limit_s=5))


@pytest.mark.parametrize("rule", hooks.RULES)
async def test_hooks_they_keep_every_rule(rule: str, tmp_path: Path) -> None:
    def program(line: str) -> dict[str, JSON]:
        return {"kind": "command", "argv": ["sh", "-c", line]}

    def times(mark: str) -> int:
        file = tmp_path / mark
        return len(file.read_text().splitlines()) if file.exists() else 0

    @asynccontextmanager
    async def fresh() -> AsyncGenerator[hooks.Stage]:
        yield hooks.Stage(
            hooks=LocalHooks(tmp_path / "state"),
            another=LocalHooks(tmp_path / "state"),
            quick=lambda mark: program(f"echo ran >> {tmp_path / mark}"),
            times=times,
            endless=lambda mark: program("exec sleep 60"),
            failing={"a program that fails": program("echo no such table; exit 3")},
            wrong={"a program without a name": {"kind": "command", "argv": []}},
        )

    await hooks.check(rule, hooks.Case(fresh))


class Stock:
    """How many of an item there are."""

    def check(self, query: Mapping[str, JSON]) -> list[Problem]:
        return [] if isinstance(query.get("item"), str) else [Problem(("item",), "an item is needed")]

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData:
        if self.check(query):
            raise PermanentBackendError("the query names no item", remedy="write item: NAME")
        await asyncio.sleep(0.001)
        if query["item"] == "lost":
            raise BackendError("the shelf cannot be found now")
        kind, _, number = query["item"].partition("-")
        return int(number) if kind == "shirt" else NoData()


@pytest.mark.parametrize("rule", metrics.RULES)
async def test_metrics_it_keeps_every_rule(rule: str) -> None:
    case = metrics.Case(
        make=Stock,
        query={"item": "shirt-7"},
        numbered=lambda number: {"item": f"shirt-{number}"},
        tells=lambda number, answer: answer == number,
        failing={"a shelf that is lost": {"item": "lost"}, "no item": {}},
        permanent={"no item"},
        passing={"a shelf that is lost"},
        empty={"item": "socks"},
    )
    await metrics.check(rule, case)
