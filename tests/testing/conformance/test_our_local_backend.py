"""The local backend keeps every rule: real processes, a real Caddy, a real database file."""

import asyncio
import os
import signal
import sqlite3
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from itertools import product
from pathlib import Path

import pytest
from aiohttp import ClientSession, TCPConnector, web

from bluegreen.backends import local
from bluegreen.backends.local.declare.sources import SecretSources
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import MARKER_HEADER
from bluegreen.backends.local.router import LocalRouter
from bluegreen.backends.local.state.declarations import SecretCopies
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.local.workloads import LocalWorkloads
from bluegreen.backends.probed import Probed
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.ports import Records
from bluegreen.testing.conformance import records, router, workloads
from tests.backends.local.conftest import make_rollout, state_dir
from tests.backends.local.support import MakeRollout
from tests.metrics.servers.running import free_port
from tests.support.waiting import until

__all__ = ["make_rollout", "state_dir"]
pytestmark = [pytest.mark.real, pytest.mark.search]
NAMES = tuple(RevisionId(name * 10) for name in "abc")


def workloads_case(state_dir: Path, make_rollout: MakeRollout) -> workloads.WorkloadsCase:
    """Programs of this machine, minded by a driver."""
    rollouts = make_rollout("v1", replicas=2), make_rollout("v2", replicas=2), make_rollout("v3", replicas=2)
    where = local.place(state_dir, "shop")

    @asynccontextmanager
    async def make() -> AsyncGenerator[workloads.WorkloadsStage]:
        async with local.connect(rollouts[0], state_dir=state_dir) as backend:
            store = StateStore(where)
            another = LocalWorkloads(where, store, SecretSources(SecretCopies(where), rollouts[0]))

            async def fail(revision: RevisionId) -> None:
                while True:
                    for one in store.replicas():
                        if one.revision == revision and one.ready_since:
                            with suppress(ProcessLookupError):  # it has failed before, and nobody has noticed yet
                                return os.kill(one.pid, signal.SIGKILL)
                    await asyncio.sleep(0.05)

            try:
                yield workloads.WorkloadsStage(backend.workloads, another, fail)  # its file cannot be out of reach
            finally:
                another.close()
                store.close()

    return workloads.WorkloadsCase(make, rollouts, limit_s=20, unknown_version="no-such-version")


@pytest.mark.parametrize("rule", workloads.RULES)
async def test_our_processes_keep_the_rule(rule: str, state_dir: Path, make_rollout: MakeRollout) -> None:
    await workloads.check(rule, workloads_case(state_dir, make_rollout))


def records_case(state_dir: Path, make_rollout: MakeRollout) -> records.RecordsCase:
    """The database file of a rollout."""
    where = local.place(state_dir, "shop")

    @asynccontextmanager
    async def make() -> AsyncGenerator[records.RecordsStage]:
        where.create()
        opened = [local.LocalRecords(where), local.LocalRecords(where)]

        async def spoil(change: str) -> None:
            with closing(sqlite3.connect(where.database, timeout=5)) as connection:
                connection.executescript(f"UPDATE stored SET {change}")

        async def future() -> None:
            await spoil("record = json_set(record, '$.schema', 99)")

        async def reopened() -> Records:
            while opened:
                opened.pop().close()
            opened.append(local.LocalRecords(where))
            return opened[0]

        damaged = {
            "half of the record": lambda: spoil("record = substr(record, 1, length(record) / 2)"),
            "no letter of the record": lambda: spoil("record = ''"),
            "another record": lambda: spoil('record = \'{"no": "record"}\''),
            "no text": lambda: spoil("record = x'ff'"),
            "another encoding": lambda: spoil("record = CAST(x'ff' AS TEXT)"),
            "half of the Rollout": lambda: spoil("record = NULL, rollout = substr(rollout, 1, length(rollout) / 2)"),
            "no letter of the Rollout": lambda: spoil("record = NULL, rollout = ''"),
            "no row": lambda: spoil("id = 1; DELETE FROM stored"),
            "no table": lambda: spoil("id = 1; ALTER TABLE stored RENAME TO elsewhere"),
        }
        try:
            yield records.RecordsStage(opened[0], opened[1], reopened, damaged=damaged, from_the_future=future)
        finally:
            for one in opened:
                one.close()

    return records.RecordsCase(make, (make_rollout("v1"), make_rollout("v2")), unknown_version="no-such-version")


@pytest.mark.parametrize("rule", records.RULES)
async def test_our_database_keeps_the_rule(rule: str, state_dir: Path, make_rollout: MakeRollout) -> None:
    await records.check(rule, records_case(state_dir, make_rollout))


@pytest.fixture
async def targets() -> AsyncIterator[tuple[Target, ...]]:
    """Three revisions, each a small server of its own. Before others choose free ports, which it would take."""

    async def answer(request: web.Request) -> web.Response:
        await asyncio.sleep(float(request.query.get("takes", "0")))
        return web.Response(text="ok")

    found: list[Target] = []
    runners: list[web.AppRunner] = []
    for name in NAMES:
        app = web.Application()
        app.router.add_get("/{path:.*}", answer)
        runners.append(web.AppRunner(app, shutdown_timeout=0.1))
        await runners[-1].setup()
        await web.TCPSite(runners[-1], "127.0.0.1", 0).start()
        found.append(Target(name, (f"127.0.0.1:{runners[-1].addresses[0][1]}",)))
    yield tuple(found)
    for one in runners:
        await one.cleanup()


async def requests(http: ClientSession, listen: dict[Slot, str]) -> dict[str, tuple[str | None, object]]:
    """Send a request for two host names to both Services."""
    responses = {}
    for slot, host in product(Slot, ("shop.example", "www.shop.example")):
        async with http.get(f"http://{listen[slot]}/", headers={"Host": host}) as reply:
            responses[f"{slot} {host}"] = reply.headers.get(MARKER_HEADER), reply.status
    return responses


def router_case(folder: Path, targets: tuple[Target, ...], *, probed: bool) -> router.RouterCase:
    """The proxy of a rollout, before three servers; `probed`: seen to answer before it has converged."""
    pools = {one.revision: one.addresses for one in targets}
    revisions = {address: one.revision for one in targets for address in one.addresses}

    def layer(proxy: Proxy) -> LocalRouter:
        return LocalRouter("service", proxy, lambda: revisions, has_preview=True, drives=True)

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        listen = {slot: f"127.0.0.1:{free_port()}" for slot in Slot}
        proxy, other = Proxy(folder, lambda: pools), Proxy(folder, lambda: pools)
        await proxy.start(listen)

        async def edit(slot: Slot, revision: RevisionId) -> None:
            await other.point(slot, revision, if_version=other.route(slot)[1])

        async def answers(slot: Slot) -> RevisionId | None:
            async with http.get(f"http://{listen[slot]}/") as reply:
                found = reply.headers.get(MARKER_HEADER)
                return RevisionId(found) if found else None

        for slot in Slot:
            await edit(slot, list(pools)[-1])

        @asynccontextmanager
        async def busy() -> AsyncGenerator[None]:
            asked = asyncio.create_task(http.get(f"http://{listen[Slot.ACTIVE]}/?takes=2"))
            await until(proxy.in_flight, holds=lambda requests: any(requests.values()))
            yield
            (await asked).close()

        @asynccontextmanager
        async def cut() -> AsyncGenerator[None]:
            with pytest.MonkeyPatch.context() as patched:
                patched.setattr(proxy.caddy, "running", lambda: None)
                yield

        ours = layer(proxy)
        on_trial = Probed(ours, f"http://{listen[Slot.ACTIVE]}/", MARKER_HEADER, settle_s=0) if probed else ours
        async with ClientSession(connector=TCPConnector(force_close=True)) as http:
            try:
                yield router.RouterStage(
                    on_trial,
                    layer(other),
                    edit,
                    answers=answers,
                    cut=cut,
                    busy=busy,
                    requests=partial(requests, http, listen),
                )
            finally:
                await proxy.stop(grace_s=1)
                await proxy.close()
                await other.close()

    a, b, c = targets
    return router.RouterCase(make, (a, b, c), unknown_version="no-such-version")


@pytest.mark.parametrize("rule", router.RULES)
async def test_our_proxy_keeps_the_rule(rule: str, targets: tuple[Target, ...], tmp_path: Path) -> None:
    await router.check(rule, router_case(tmp_path, targets, probed=False))


@pytest.mark.parametrize("rule", [one for one in router.RULES if "traffic" in one])
async def test_our_proxy_keeps_the_rules_about_traffic_when_it_is_probed(
    rule: str, targets: tuple[Target, ...], tmp_path: Path
) -> None:
    await router.check(rule, router_case(tmp_path, targets, probed=True))
