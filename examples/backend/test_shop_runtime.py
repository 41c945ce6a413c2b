"""Runs the conformance suites on the three adapters."""

import asyncio
from contextlib import ExitStack, asynccontextmanager, closing
from pathlib import Path

import pytest
from shop_runtime import Processes, SqliteRecords, SqliteRouter, open_database

from bluegreen import RevisionId, Rollout, Target
from bluegreen.core.spec import BlueGreen
from bluegreen.testing.conformance import records, router, workloads

COMMAND = ["sh", "-c", "exec python3 -m http.server --bind 127.0.0.1 $PORT"]
SHOP = Rollout("shop", BlueGreen("shop"), {"spec": {"containers": [{"name": "shop", "command": COMMAND}]}})
ROLLOUTS = (SHOP.with_image("v1"), SHOP.with_image("v2"), SHOP.with_image("v3"))
TARGETS = (Target(RevisionId("a")), Target(RevisionId("b")), Target(RevisionId("c")))


@pytest.fixture
def connect(tmp_path: Path):
    """Yield a function that opens a connection to this test's own database."""
    with ExitStack() as opened:
        yield lambda: opened.enter_context(closing(open_database(str(tmp_path / "shop.db"))))


@pytest.mark.parametrize("rule", workloads.RULES)
def test_workloads(rule: str, connect) -> None:
    @asynccontextmanager
    async def fresh():
        processes = Processes(connect())
        try:
            yield workloads.WorkloadsStage(processes, another=Processes(connect()))
        finally:
            processes.stop_all()

    asyncio.run(workloads.check(rule, workloads.WorkloadsCase(fresh, ROLLOUTS, limit_s=30)))


@pytest.mark.parametrize("rule", router.RULES)
def test_router(rule: str, connect) -> None:
    @asynccontextmanager
    async def fresh():
        yield router.RouterStage(SqliteRouter(connect()), another=SqliteRouter(connect()))

    asyncio.run(router.check(rule, router.RouterCase(fresh, TARGETS)))


@pytest.mark.parametrize("rule", records.RULES)
def test_records(rule: str, connect) -> None:
    async def reopened() -> SqliteRecords:
        return SqliteRecords(connect())

    @asynccontextmanager
    async def fresh():
        yield records.RecordsStage(SqliteRecords(connect()), another=SqliteRecords(connect()), reopened=reopened)

    asyncio.run(records.check(rule, records.RecordsCase(fresh, ROLLOUTS[:2])))
