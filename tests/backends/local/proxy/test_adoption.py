"""A starting proxy misses no change of a route, and a Caddy that belongs to someone else is left alone."""

import asyncio
import os
import re
import shutil
import socket
import subprocess
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from bluegreen.backends.local.proxy import executable
from bluegreen.backends.local.proxy.addresses import check_free
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.ownership import ARGUMENTS
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.route_store import RouteStore
from bluegreen.backends.local.proxy.routes import SlotRoute, caddy_config
from bluegreen.backends.local.proxy.sockets import listening_ports
from bluegreen.backends.local.runtime import process
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import PermanentBackendError
from bluegreen.io.processes import Process, alive, base_environment, spawn
from tests.metrics.servers.running import free_port
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search]


def configured(folder: Path, port: int, *, in_memory: bool = False) -> Caddy:
    folder.mkdir(parents=True)
    caddy = Caddy(folder)
    caddy.save_config(caddy_config({Slot.ACTIVE: f"127.0.0.1:{port}"}, in_memory=in_memory))
    return caddy


@asynccontextmanager
async def other_caddy(folder: Path, env: dict[str, str], *wrapper: str) -> AsyncGenerator[tuple[Process, int]]:
    """Run a Caddy in `folder`, with the arguments that bluegreen uses. Yield its process and its port."""
    port = free_port()
    configured(folder, port)
    argv = [*wrapper, str(executable.choose()), *ARGUMENTS]
    started = spawn(argv, {**base_environment(), **env}, folder=folder, log=folder / "log")

    async def is_listening() -> bool:
        assert alive(started), (folder / "log").read_text()
        return port in listening_ports(started.pid)

    try:
        await until(is_listening)
        yield started, port
    finally:
        await process.stop(started, 0)


async def test_a_switch_that_is_being_saved_while_the_proxy_starts_is_served(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bluegreen.backends.local.proxy.caddy.START_TIMEOUT_S", 120)
    caddy = configured(tmp_path / "proxy", free_port(), in_memory=True)
    routes = RouteStore(caddy)
    switch = SlotRoute.new(RevisionId("v2")).text()

    async def has_read_the_routes_or_waits() -> bool:
        if (running := caddy.running()) is None:
            return False
        waits = re.search(rf"-> FLOCK +\w+ +\w+ +{running.pid} ", Path("/proc/locks").read_text())
        return bool(waits or caddy.memory(running))

    try:
        with routes.locked():
            starting = asyncio.create_task(caddy.start(executable.choose(), in_memory=True))
            await until(has_read_the_routes_or_waits)
            routes.save(Slot.ACTIVE, switch)
        await starting
        assert routes.served(Slot.ACTIVE) == switch
    finally:
        await Proxy(tmp_path).stop(grace_s=0)


async def test_the_users_own_caddy_is_not_taken_for_the_proxy_of_a_rollout(tmp_path: Path) -> None:
    env = {"XDG_DATA_HOME": str(tmp_path / "data"), "XDG_CONFIG_HOME": str(tmp_path / "config")}
    async with other_caddy(tmp_path / "site", env) as (own, port):
        proxy = Proxy(tmp_path / "default.shop")
        await proxy.stop(grace_s=5)
        assert alive(own)
        with pytest.raises(PermanentBackendError, match="cannot listen: Address already in use"):
            check_free(proxy.caddy, "cannot listen", "127.0.0.1", port)


async def test_a_proxy_whose_folder_has_the_same_path_on_a_private_mount_is_left_alone(tmp_path: Path) -> None:
    unshare = ["unshare", "-m" if os.geteuid() == 0 else "-rm"]
    if not shutil.which("unshare") or subprocess.run([*unshare, "true"], check=False).returncode:
        pytest.skip("this user cannot create a mount namespace")
    folder = tmp_path / "default.shop"
    private = tmp_path / "private"
    folder.mkdir()
    env = dict.fromkeys(("XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(folder / "proxy"))
    script = 'mount --bind "$0" "$1" && cd "$1/proxy" && shift && exec "$@"'
    wrapper = (*unshare, "sh", "-c", script, str(private), str(folder))
    async with other_caddy(private / "proxy", env, *wrapper) as (other, _):
        await Proxy(folder).stop(grace_s=5)
        assert alive(other)


async def test_a_proxy_in_another_network_namespace_is_not_blamed_for_a_port(tmp_path: Path) -> None:
    unshare = ["unshare", "-n" if os.geteuid() == 0 else "-rn"]
    if not shutil.which("unshare") or subprocess.run([*unshare, "true"], check=False).returncode:
        pytest.skip("this user cannot create a network namespace")
    folder = tmp_path / "default.other" / "proxy"
    env = dict.fromkeys(("XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(folder))
    async with other_caddy(folder, env, *unshare) as (_, port):
        with socket.create_server(("127.0.0.1", port)), pytest.raises(PermanentBackendError) as refused:
            check_free(Caddy(tmp_path / "proxy"), "cannot listen", "127.0.0.1", port)
    assert "default/other" not in str(refused.value)


@pytest.mark.nightly
async def test_a_proxy_is_blamed_only_for_addresses_that_overlap_its_own(tmp_path: Path) -> None:
    folder = tmp_path / "default.other" / "proxy"
    async with other_caddy(folder, dict.fromkeys(("XDG_DATA_HOME", "XDG_CONFIG_HOME"), str(folder))) as (_, port):
        for host, is_blamed in {"127.0.0.2": False, "127.0.0.1": True, "localhost": True, "": True}.items():
            with socket.create_server(("127.0.0.2", port)), pytest.raises(PermanentBackendError) as refused:
                check_free(Caddy(tmp_path / "proxy"), "cannot listen", host, port)
            assert ("default/other" in str(refused.value)) == is_blamed
