"""The local backend behind the user's own proxy, with real proxies and clients that never retry."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, Rollout, Slot
from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.state import restarts
from bluegreen.client.stores.local import LocalRollout
from bluegreen.core.spec import RouterSpec, revision_name
from bluegreen.errors import BackendError, RolloutDegraded, SpecError
from tests.backends.gateways.file_proxies.envoy import EnvoyProxy
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.gateways.file_proxies.proxy import converge
from tests.backends.gateways.file_proxies.traefik import TraefikProxy
from tests.backends.gateways.haproxy import gateway as haproxy
from tests.backends.gateways.webhook import server as webhook
from tests.backends.local.support import MakeRollout, active_url, end, rows
from tests.support.load import load
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.servers]
FILE_PROXIES = {"nginx": NginxProxy, "traefik": TraefikProxy, "envoy": EnvoyProxy}


@asynccontextmanager
async def running(kind: str, folder: Path) -> AsyncGenerator[tuple[RouterSpec, str]]:
    """Start a proxy, and yield its router and the URL of its active route."""
    if kind == "haproxy":
        async with haproxy.gateway(folder) as proxy:
            options = {"socket": proxy.socket, "map": proxy.map, "backends": list(haproxy.BACKENDS)}
            yield RouterSpec(kind, "edge", options), f"http://127.0.0.1:{proxy.ports[Slot.ACTIVE]}"
    else:
        async with FILE_PROXIES[kind](folder).running() as proxy:
            yield RouterSpec(kind, "edge", proxy.options()), f"http://127.0.0.1:{proxy.ports[Slot.ACTIVE]}"


def behind(rollout: Rollout, *routers: RouterSpec) -> Rollout:
    return evolve(rollout, policy=evolve(rollout.policy, routers=routers, drain_min_seconds=1, settle_seconds=0.2))


def caddy_runs(state_dir: Path) -> bool:
    return Caddy(local.place(state_dir, "shop").folder / "proxy").running() is not None


async def replicas_become(state_dir: Path, count: int) -> None:
    await until(lambda: len(rows(state_dir)) == count)


@asynccontextmanager
async def idle_connection(port: int) -> AsyncGenerator[Callable[[str], Awaitable[bytes]]]:
    """Open a keep-alive connection. Yield a function that sends a POST on it, and returns the response's status."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)

    async def post(path: str) -> bytes:
        writer.write(f"POST {path} HTTP/1.1\r\nHost: shop\r\nContent-Length: 0\r\n\r\n".encode())
        status = (await reader.readuntil(b"\r\n\r\n")).split()[1]
        await reader.readexactly(len("v1"))
        return status

    try:
        assert await post("/") == b"200"
        yield post
    finally:
        writer.close()


@pytest.mark.sampled("nginx", "haproxy")
@pytest.mark.parametrize("kind", [*FILE_PROXIES, "haproxy"])
async def test_a_release_and_a_scale_down_fail_no_request(
    kind: str, state_dir: Path, make_rollout: MakeRollout, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The replicas die at SIGTERM and always have requests in flight, so each must be drained first."""
    monkeypatch.setenv("BLUEGREEN_CADDY", "/no/caddy/is/needed")
    settings = {"env": {"ON_TERM": "die"}, "pod": {"terminationGracePeriodSeconds": 120}}
    async with running(kind, tmp_path / "edge") as (router, url):
        first = behind(make_rollout("v1", replicas=2, **settings), router)
        second = behind(make_rollout("v2", replicas=2, **settings), router)
        async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            async with load(f"{url}/slow/0.3", per_s=40) as seen:
                await seen.answered("v1", times=5)
                await engine.apply(second)
                await seen.answered("v2")
                await replicas_become(state_dir, 2)
                await engine.apply(evolve(second, replicas=1))
                await replicas_become(state_dir, 1)
                assert await seen.after() == {"v2"}
            assert seen.failed == []
    assert not caddy_runs(state_dir)


async def test_a_surplus_replica_runs_for_as_long_as_an_old_nginx_worker_has_its_address(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    settings = {"env": {"ON_TERM": "die"}, "pod": {"terminationGracePeriodSeconds": 120}}
    async with NginxProxy(tmp_path / "edge").running() as nginx:
        rollout = behind(make_rollout("v1", replicas=2, **settings), RouterSpec("nginx", "edge", nginx.options()))
        async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            await converge(nginx.router())
            port = nginx.ports[Slot.ACTIVE]
            async with idle_connection(port) as first, idle_connection(port) as second:
                await engine.apply(evolve(rollout, replicas=1))
                assert await asyncio.gather(first("/slow/3"), second("/slow/3")) == [b"200", b"200"]
            await replicas_become(state_dir, 1)


@pytest.mark.sampled("None-1-502")
@pytest.mark.parametrize(("abort_delay_s", "remaining", "status"), [(None, 1, b"502"), (1, 2, b"200")])
async def test_an_old_nginx_worker_reaches_an_undone_revision_only_with_an_abort_delay(
    abort_delay_s: int | None, remaining: int, status: bytes, state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    strategy = {"scale_down_delay_seconds": 600, "abort_scale_down_delay_seconds": abort_delay_s}
    async with NginxProxy(tmp_path / "edge").running() as nginx:
        router = RouterSpec("nginx", "edge", nginx.options())
        first, second = (behind(make_rollout(version, strategy=strategy), router) for version in ("v1", "v2"))
        port = nginx.ports[Slot.ACTIVE]
        async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            await engine.apply(second)
            await engine.wait_for(Healthy, timeout_s=60)
            await converge(nginx.router())
            async with idle_connection(port) as post:
                await engine.undo(by="operator")
                await engine.wait_for(Healthy, timeout_s=60)
                await asyncio.sleep(3)  # longer than the delay and the minimum drain
                await replicas_become(state_dir, remaining)
                assert await post("/") == status
            await replicas_become(state_dir, 1)
            async with load(f"http://127.0.0.1:{port}/", per_s=40) as seen:
                assert await seen.after() == {"v1"}
            assert seen.failed == []


@pytest.mark.nightly
async def test_a_rollout_moves_from_the_built_in_proxy_to_nginx(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    """nginx forwards to Caddy at first. Caddy is stopped only after nginx routes directly to the replicas."""
    before = make_rollout("v1")
    async with local.connect(before, state_dir=state_dir) as backend, Engine(before, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
    async with NginxProxy(tmp_path / "edge").running() as nginx:
        main = nginx.folder / "nginx.conf"
        upstream = f"upstream legacy {{ server {active_url(before, '').removeprefix('http://')}; }}"
        main.write_text(main.read_text().replace("http {", f"http {{ {upstream}"))
        nginx.file.write_text(nginx.edited(nginx.file.read_text(), Slot.ACTIVE, "legacy"))
        nginx.told()
        router = nginx.router()
        await until(router.observe, holds=lambda state: state.converged)
        after = behind(before, RouterSpec("nginx", "edge", nginx.options()))
        port = nginx.ports[Slot.ACTIVE]
        async with load(f"http://127.0.0.1:{port}/", per_s=50) as seen, idle_connection(port) as post:
            await seen.answered("v1")
            async with local.connect(after, state_dir=state_dir) as backend, Engine(after, backend) as engine:
                await engine.apply(after)
                await asyncio.sleep(3)
                assert await post("/") == b"200"  # an old worker still forwards to Caddy
                await until(lambda: not caddy_runs(state_dir))
                assert await seen.after() == {"v1"}
                with pytest.raises(SpecError, match="the routers differ"):
                    await engine.apply(before)
        assert seen.failed == []


async def test_a_process_that_is_not_the_supervisor_sees_all_routers_but_cannot_write(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    async with running("nginx", tmp_path / "edge") as (router, _):
        rollout = behind(make_rollout("v1"), router, RouterSpec())
        async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
        async with local.connect(rollout, state_dir=state_dir, drive=False) as backend:
            states = {one.name: await one.observe() for one in backend.routers}
            revision = revision_name(rollout.template)
            assert [(name, state.active) for name, state in states.items()] == [
                ("edge", revision),
                ("service", revision),
            ]
            with pytest.raises(BackendError, match="only the process that runs the rollout"):
                await backend.routers[0].point(Slot.ACTIVE, revision, if_version=states["edge"].version)
            with pytest.raises(BackendError, match="only the process that runs the rollout"):
                await backend.routers[0].prepare(())


async def test_a_webhook_server_is_given_the_replicas_and_the_switch(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    server = webhook.edge()
    (tmp_path / "edge").mkdir()
    (tmp_path / "edge/signature").write_text(webhook.SECRET)
    secret = {"valueFrom": {"secretKeyRef": {"name": "edge", "key": "signature"}}}
    async with webhook.served(server.app()) as port:
        router = RouterSpec("webhook", "edge", {"url": f"http://127.0.0.1:{port}/shop", "secret": secret})
        rollout = behind(make_rollout("v1", replicas=2), router)
        connected = local.connect(rollout, state_dir=state_dir, secrets=local.DirectorySecrets(tmp_path))
        async with connected as backend, Engine(rollout, backend) as engine:
            await engine.apply(rollout)
            await engine.wait_for(Healthy, timeout_s=60)
        async with LocalRollout(local.place(state_dir, "shop"), tmp_path).connect(rollout) as backend:
            state = await backend.routers[0].observe()
    revision = revision_name(rollout.template)
    assert state.active == server.slots["active"] == revision
    assert sorted(server.prepared[revision]) == sorted(row.address for row in rows(state_dir))


async def test_a_restarted_replica_is_reached_although_nginx_cannot_be_reloaded(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    async with running("nginx", tmp_path / "edge") as (router, url):
        rollout = behind(make_rollout("v1"), router)
        async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            async with load(url, per_s=20, keep=False) as seen:
                await seen.answered("v1", times=3)
                main = tmp_path / "edge/nginx.conf"
                main.write_text(f"mistake;\n{main.read_text()}")
                await end(rows(state_dir)[0].process)
                await seen.answered("v1", times=seen.bodies["v1"] + 20)


async def test_a_wrong_pid_file_degrades_the_release_and_is_named(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    async with running("nginx", tmp_path / "edge") as (router, _):
        rollout = behind(make_rollout("v1"), evolve(router, options={**router.options, "pid": str(tmp_path / "none")}))
        async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
            with pytest.raises(RolloutDegraded, match="nginx answers, but the PID file"):
                await engine.wait_for(Healthy, timeout_s=60)


@pytest.mark.sampled("nginx-True", "haproxy-False")
@pytest.mark.parametrize(("kind", "broken"), [("haproxy", False), ("nginx", False), ("nginx", True)])
async def test_a_restart_stops_the_old_replica_only_after_the_proxy_has_the_new_one(
    kind: str, broken: bool, state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    async with running(kind, tmp_path / "edge") as (router, url):
        rollout = behind(make_rollout("v1", pod={"terminationGracePeriodSeconds": 1 if broken else 120}), router)
        async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
            await engine.apply(rollout)
            await engine.wait_for(Healthy, timeout_s=60)
            [old] = rows(state_dir)
            store = backend.workloads.store
            async with load(url, per_s=20, keep=False) as seen:
                await seen.answered("v1", times=3)
                if broken:
                    main = tmp_path / "edge/nginx.conf"
                    main.write_text(f"mistake;\n{main.read_text()}")
                    await engine.apply(evolve(rollout, progress_deadline_seconds=3))
                restarts.request(store)
                await until(lambda: not restarts.load(store).pending)
                await replicas_become(state_dir, 1)
                assert await seen.after() == {"v1"}
            assert seen.failed == []
            assert (old.runs, bool(restarts.load(store).failure)) == (broken, broken)
