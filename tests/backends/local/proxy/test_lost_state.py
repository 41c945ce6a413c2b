"""The proxy keeps serving, and stays under control, whatever happens to the state directory."""

import asyncio
import shutil
import socket
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import pytest
from aiohttp import ClientError, ClientSession

from bluegreen.backends.local.proxy import executable, unknown_replicas
from bluegreen.backends.local.proxy import proxy as proxy_module
from bluegreen.backends.local.proxy.addresses import check_free
from bluegreen.backends.local.proxy.memory import SELECTORS
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import caddy_config
from bluegreen.backends.local.runtime import process
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.processes import Process, alive, spawn
from tests.backends.local.support import APP, end
from tests.metrics.servers.running import free_port
from tests.support.load import load
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.usefixtures("each_caddy")]
V1, V2 = RevisionId("v1"), RevisionId("v2")


class Machine:
    """A rollout's folder, and one replica each of v1 and v2. `pools` and `known` stand for the database."""

    def __init__(self, root: Path, http: ClientSession) -> None:
        self.root = root
        self.http = http
        self.folder = root / "state" / "default.shop"
        self.backup = root / "backup" / "default.shop"
        self.port = free_port()
        self.listen = {Slot.ACTIVE: f"127.0.0.1:{self.port}"}
        self.url = f"http://127.0.0.1:{self.port}/"
        self.pools: dict[RevisionId, list[str]] = {}
        self.known: list[str] = []
        self.replicas: dict[RevisionId, Process] = {}
        self.proxies: list[Proxy] = []
        self.caddies: list[Process] = []

    async def start_replica(self, revision: RevisionId, *, keeps_environment: bool = True) -> None:
        port = free_port()
        env = {"PORT": str(port), "VERSION": revision} | ({"BLUEGREEN_REVISION": revision} if keeps_environment else {})
        log = self.root / "output" if keeps_environment else self.folder / "logs" / f"{revision}-1.log"
        self.replicas[revision] = spawn([sys.executable, "-S", APP], env, folder=self.root, log=log)
        self.pools[revision] = [f"127.0.0.1:{port}"]
        await self.wait_for(revision, f"http://127.0.0.1:{port}/")

    def proxy(self, folder: Path | None = None) -> Proxy:
        """Return a new object for the proxy, as another bluegreen process would have."""
        self.proxies.append(Proxy(folder or self.folder, lambda: self.pools, lambda: self.known))
        return self.proxies[-1]

    async def serve_v2(self, *, reads_files: bool = False) -> Process:
        """Start the proxy, back up the folder while v1 is live, and switch to v2. Return Caddy's process."""
        proxy = self.proxy()
        if reads_files:
            proxy.caddy.folder.mkdir()
            proxy.caddy.save_config(caddy_config(self.listen))
            await proxy.caddy.start(executable.choose())
            storage = proxy.caddy.folder / "caddy"
            await until(lambda: (storage / "last_clean.json").exists() and not list(storage.glob("locks/*")))
        await proxy.start(self.listen)
        self.caddies.append(proxy.caddy.must_run())
        await switch(proxy, V1)
        copy(self.folder, self.backup)
        await switch(proxy, V2)
        return proxy.caddy.must_run()

    async def answer(self, url: str = "") -> str | None:
        try:
            async with self.http.get(url or self.url) as response:
                return await response.text() if response.ok else str(response.status)
        except ClientError:
            return None

    async def wait_for(self, expected: str, url: str = "") -> None:
        await until(lambda: self.answer(url), holds=lambda answer: answer == expected)


@pytest.fixture
async def machine(tmp_path: Path, http: ClientSession) -> AsyncIterator[Machine]:
    made = Machine(tmp_path, http)
    (made.folder / "logs").mkdir(parents=True)
    try:
        await asyncio.gather(made.start_replica(V1), made.start_replica(V2))
        yield made
    finally:
        for proxy in made.proxies:
            await proxy.stop(grace_s=0)
        await asyncio.gather(*(process.stop(started, 0) for started in (*made.caddies, *made.replicas.values())))


async def switch(proxy: Proxy, revision: RevisionId) -> None:
    await proxy.point(Slot.ACTIVE, revision, if_version=proxy.route(Slot.ACTIVE)[1])


def copy(source: Path, target: Path, *options: str) -> Path:
    target.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "-a", *options, f"{source}/.", target], check=True)
    return target


# Each of these changes the state directory, and returns the rollout's folder afterwards.


def deleted(machine: Machine) -> Path:
    shutil.rmtree(machine.folder.parent)
    return machine.folder


def replaced_by_a_copy(machine: Machine) -> Path:
    aside = machine.folder.parent.rename(machine.root / "aside")
    return copy(aside / machine.folder.name, machine.folder)


def replaced_by_a_backup(machine: Machine) -> Path:
    return copy(machine.backup, deleted(machine))


def overwritten_by_a_backup(machine: Machine) -> Path:
    return copy(machine.backup, machine.folder, "-f")


def emptied(machine: Machine) -> Path:
    for path in machine.folder.glob("proxy/*"):
        if path.is_file():
            path.write_bytes(b"")
    return machine.folder


def renamed(machine: Machine) -> Path:
    return machine.folder.parent.rename(machine.root / "renamed") / machine.folder.name


def moved_to_another_disk(machine: Machine) -> Path:
    moved = copy(machine.folder, machine.root / "moved" / machine.folder.name)
    deleted(machine)
    return moved


Change = Callable[[Machine], Path]
CHANGES = [deleted, replaced_by_a_copy, replaced_by_a_backup, overwritten_by_a_backup, emptied]
CHANGES += [renamed, moved_to_another_disk]


@pytest.mark.sampled("default-deleted", "default-replaced_by_a_backup")
@pytest.mark.parametrize("change", CHANGES)
async def test_the_same_proxy_serves_every_request_and_is_adopted(machine: Machine, change: Change) -> None:
    caddy = await machine.serve_v2()
    async with load(machine.url, per_s=300) as seen:
        await seen.answered("v2")
        folder = change(machine)
        assert await seen.after() == {"v2"}
        assert machine.proxy(folder).route(Slot.ACTIVE)[0].revision == V2
        folder.mkdir(parents=True, exist_ok=True)
        proxy = machine.proxy(folder)
        assert await proxy.caddy.listens_on() == set(machine.listen.values())
        await proxy.start(machine.listen)
        assert (folder / "proxy" / "active").read_text().split()[2] == V2
        assert set(seen.bodies) == {"v2"}
        await switch(proxy, V1)
        assert await seen.after() == {"v1"}
        await proxy.in_flight()
    assert seen.failed == []
    moved = {Slot.ACTIVE: f"127.0.0.1:{free_port()}"}
    await proxy.start(moved)
    assert await machine.answer(f"http://{moved[Slot.ACTIVE]}/") == "v1"
    assert proxy.caddy.running() == caddy


@pytest.mark.sampled("default-deleted-False", "default-replaced_by_a_copy-True")
@pytest.mark.parametrize("reads_files", [False, True])
@pytest.mark.parametrize("change", [deleted, replaced_by_a_copy, moved_to_another_disk])
async def test_the_proxy_can_be_stopped_without_being_adopted(
    machine: Machine, change: Change, reads_files: bool
) -> None:
    caddy = await machine.serve_v2(reads_files=reads_files)
    await machine.proxy(change(machine)).stop(grace_s=5)
    assert not alive(caddy)


@pytest.mark.sampled("default-options0")
@pytest.mark.parametrize("options", [(), ("--link",)])
async def test_a_copy_never_controls_the_proxy_of_the_original(machine: Machine, options: tuple[str, ...]) -> None:
    caddy = await machine.serve_v2()
    other = machine.proxy(copy(machine.folder, machine.root / "copy" / "default.shop", *options))
    for change in (lambda machine: machine.folder, renamed):
        original = change(machine)
        await other.stop(grace_s=5)
        with pytest.raises(BackendError, match="is not running"):
            await switch(other, V1)
        with pytest.raises(PermanentBackendError) as refused:
            check_free(other.caddy, "cannot listen", "127.0.0.1", machine.port)
        assert f"(pid {caddy.pid}) of rollout default/shop in the state directory {original.parent}" in str(
            refused.value
        )
        assert f"`bluegreen delete shop -n default --state-dir {original.parent}`" in str(refused.value)
        assert await machine.answer() == "v2"


@pytest.mark.parametrize("change", [replaced_by_a_copy, moved_to_another_disk])
async def test_only_the_folder_that_adopted_the_proxy_controls_it(machine: Machine, change: Change) -> None:
    caddy = await machine.serve_v2()
    adopter = change(machine)
    await machine.proxy(adopter).start(machine.listen)
    other = machine.root / "aside" / "default.shop" if adopter == machine.folder else machine.folder
    await machine.proxy(copy(machine.backup, other, "-f")).stop(grace_s=5)
    assert alive(caddy)


async def test_a_crashed_proxy_restarts_with_its_last_route_and_not_that_of_a_backup(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(proxy_module, "SAFETY_CHECK_S", 3600)
    caddy = await machine.serve_v2()
    supervising = asyncio.create_task(machine.proxies[0].supervise(machine.listen))
    try:
        await machine.wait_for("v2")
        overwritten_by_a_backup(machine)
        await end(caddy)
        await machine.wait_for("v2")
    finally:
        supervising.cancel()
        await asyncio.wait([supervising])


async def test_a_proxy_that_reads_the_route_files_is_adopted_without_a_reload(machine: Machine) -> None:
    caddy = await machine.serve_v2(reads_files=True)
    proxy = machine.proxy()
    assert await proxy.caddy.config() == caddy_config(machine.listen)
    assert (await machine.answer(), proxy.caddy.running()) == ("v2", caddy)


@pytest.mark.parametrize("change", [replaced_by_a_copy, moved_to_another_disk])
async def test_a_proxy_that_has_lost_its_route_files_is_replaced(machine: Machine, change: Change) -> None:
    caddy = await machine.serve_v2(reads_files=True)
    proxy = machine.proxy(change(machine))
    check_free(proxy.caddy, "cannot listen", "127.0.0.1", machine.port)
    await proxy.start(machine.listen)
    assert not alive(caddy)
    assert await machine.answer() == "v2"


async def test_a_wrapper_that_closes_descriptors_gets_a_proxy_that_reads_the_route_files(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    wrapper = machine.root / "caddy"
    code = f"import os, sys; os.closerange(3, 200); os.execv({str(executable.choose())!r}, sys.argv)"
    wrapper.write_text(f"#!{sys.executable}\n{code}\n")
    wrapper.chmod(0o700)
    monkeypatch.setenv("BLUEGREEN_CADDY", str(wrapper))
    await machine.serve_v2()
    assert await machine.answer() == "v2"
    assert "cannot use memory" in caplog.text


async def test_a_request_that_is_delayed_during_seven_switches_still_reads_a_whole_route(machine: Machine) -> None:
    descriptors = Path(f"/proc/{(await machine.serve_v2()).pid}/fd")
    selector = SELECTORS["active"]
    selected = descriptors / str(selector + int((descriptors / str(selector)).read_text()))
    route = selected.read_text()
    for _ in range(7):
        await switch(machine.proxies[0], V1)
        assert (selected.read_text(), await machine.answer()) == (route, "v1")


async def test_a_caddy_cannot_gain_the_privileges_that_would_make_its_memory_inaccessible(machine: Machine) -> None:
    caddy = await machine.serve_v2()
    assert "NoNewPrivs:\t1" in Path(f"/proc/{caddy.pid}/status").read_text()


async def test_a_replica_leaves_the_route_even_if_the_route_cannot_be_saved(machine: Machine) -> None:
    await machine.serve_v2()
    proxy = machine.proxies[0]
    deleted(machine)
    machine.known += machine.pools.pop(V2)
    assert not await proxy.refresh()
    assert await machine.answer() == "503"
    with pytest.raises(BackendError, match="cannot write"):
        await switch(proxy, V1)
    assert await machine.answer() == "503"
    assert not machine.folder.exists()


@pytest.mark.parametrize("keeps_environment", [True, False])
async def test_a_replica_that_the_database_does_not_know_is_routed_to_until_it_exits(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, keeps_environment: bool
) -> None:
    monkeypatch.setattr(proxy_module, "SAFETY_CHECK_S", 3600)
    await process.stop(machine.replicas[V2], 0)
    await machine.start_replica(V2, keeps_environment=keeps_environment)
    await machine.serve_v2()
    machine.pools.clear()
    proxy = machine.proxy()
    await proxy.start(machine.listen)
    supervising = asyncio.create_task(proxy.supervise(machine.listen))
    try:
        assert await machine.answer() == "v2"
        await end(machine.replicas[V2])
        await machine.wait_for("503")
    finally:
        supervising.cancel()
        await asyncio.wait([supervising])


async def test_an_unknown_address_is_dropped_if_another_program_listens_on_it(machine: Machine) -> None:
    await machine.serve_v2()
    (address,) = machine.pools.pop(V2)
    await end(machine.replicas[V2])
    with socket.create_server(("127.0.0.1", int(address.partition(":")[2]))):
        proxy = machine.proxy()
        await proxy.start(machine.listen)
        assert proxy.route(Slot.ACTIVE)[0].addresses == ()


async def test_a_replica_that_an_old_database_lists_as_unready_is_kept_until_it_was_probed(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(unknown_replicas, "FIRST_PROBE_S", 3600)
    await machine.serve_v2()
    machine.known += machine.pools.pop(V2)
    proxy = machine.proxy()
    await proxy.start(machine.listen)
    assert await machine.answer() == "v2"
    monkeypatch.setattr(unknown_replicas, "FIRST_PROBE_S", 0)
    await proxy.refresh()
    assert await machine.answer() == "503"
