"""A release and the conformance suites for the adapters in `site/shop_runtime.py`."""

import os
import signal
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress
from itertools import count
from pathlib import Path

import pytest
import release_shop
from shop_runtime import Database, Memory, Processes, Switch

from bluegreen import Records, RevisionId, Rollout, Target
from bluegreen.spec import BlueGreen
from bluegreen.testing.conformance import records, router, workloads

COMMAND = ["sh", "-c", "exec python3 -m http.server --bind 127.0.0.1 $PORT"]
SHOP = Rollout("shop", BlueGreen("shop"), {"spec": {"containers": [{"name": "shop", "command": COMMAND}]}})
SHOPS = (SHOP.with_image("v1"), SHOP.with_image("v2"), SHOP.with_image("v3"))
TARGETS = (Target(RevisionId("a")), Target(RevisionId("b")), Target(RevisionId("c")))


@pytest.fixture(autouse=True)
def stop_replicas(tmp_path: Path):
    """Stop the replicas that a test leaves running."""
    yield
    for path in tmp_path.glob("*.db"):
        for (pid,) in Database(str(path)).sql.execute("SELECT pid FROM replicas").fetchall():
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)


async def test_a_release_with_these_adapters(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    await release_shop.main()


@pytest.fixture
def new(tmp_path: Path):
    """A new database at each call, opened as often as it is wanted."""
    numbers = count()

    def make():
        path = str(tmp_path / f"{next(numbers)}.db")
        return lambda: Database(path)

    return make


@pytest.mark.parametrize("rule", workloads.RULES)
async def test_processes_keep_every_rule(rule: str, new) -> None:
    @asynccontextmanager
    async def fresh() -> AsyncGenerator[workloads.WorkloadsStage]:
        database = new()
        yield workloads.WorkloadsStage(Processes(database()), another=Processes(database()))

    await workloads.check(rule, workloads.WorkloadsCase(fresh, SHOPS))


@pytest.mark.parametrize("rule", router.RULES)
async def test_the_switch_keeps_every_rule(rule: str, new) -> None:
    @asynccontextmanager
    async def fresh() -> AsyncGenerator[router.RouterStage]:
        database = new()
        yield router.RouterStage(Switch(database()), another=Switch(database()))

    await router.check(rule, router.RouterCase(fresh, TARGETS))


@pytest.mark.parametrize("rule", records.RULES)
async def test_the_memory_keeps_every_rule(rule: str, new) -> None:
    @asynccontextmanager
    async def fresh() -> AsyncGenerator[records.RecordsStage]:
        database = new()

        async def reopened() -> Records:
            return Memory(database())

        yield records.RecordsStage(Memory(database()), Memory(database()), reopened)

    await records.check(rule, records.RecordsCase(fresh, SHOPS[:2]))
