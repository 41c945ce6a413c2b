"""When the nginx router reloads, what it does if nginx cannot reload, and how it waits for old workers."""

import asyncio
import os
import signal
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, suppress

import pytest
from aiohttp import ClientSession
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.backends.gateways.common.file_router import FileRouter
from bluegreen.backends.gateways.nginx import SETTLE_S
from bluegreen.backends.gateways.nginx.processes import NginxMaster
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RolloutPolicy
from bluegreen.errors import BackendError, PermanentBackendError
from tests.backends.gateways.file_proxies.nginx import NginxProxy
from tests.backends.gateways.file_proxies.proxy import SHOP, Proxy, application, converge, switch
from tests.metrics.servers.running import Server
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.servers]
ROLLOUT = evolve(
    SHOP,
    replicas=1,  # a second one that became ready a moment later would add a reload
    template={"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}},
    strategy=evolve(SHOP.strategy, scale_down_delay_seconds=0),
    policy=RolloutPolicy(settle_seconds=0, drain_min_seconds=0),
)


@asynccontextmanager
async def first_release(router: FileRouter) -> AsyncGenerator[Engine]:
    """Run an engine with simulated replicas, to which no request is sent."""
    async with (
        memory.connect(ROLLOUT, world=memory.World(ROLLOUT, ready_after_s=0.3)) as backend,
        Engine(ROLLOUT, evolve(backend, routers=(router,))) as engine,
    ):
        await engine.wait_for(Healthy, timeout_s=60)
        yield engine


async def test_a_release_reloads_once_for_the_preview_and_once_for_the_promotion(tmp_path) -> None:
    async with NginxProxy(tmp_path).running() as proxy, first_release(router := proxy.router()) as engine:
        await converge(router)
        before = proxy.reloads()
        revision = await engine.apply(ROLLOUT.with_image("shop:v2"))
        await until(router.observe, holds=lambda state: {target.revision for target in state.prepared} == {revision})
        await converge(router)
        assert proxy.reloads() - before == 2


async def test_new_addresses_take_effect_at_once_for_a_routed_revision_and_otherwise_at_the_switch(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a, evolve(b, addresses=())])
        await switch(router, a)
        await router.prepare([a, b])
        await switch(router, a)
        assert proxy.reloads() == 1
        await switch(router, b)
        assert await proxy.answers(Slot.ACTIVE) == "bbb"
        await router.prepare([evolve(b, addresses=a.addresses)])
        await converge(router)
        assert await proxy.answers(Slot.ACTIVE) == "aaa"


async def test_an_idle_connection_keeps_the_old_revision_in_use_until_keepalive_min_timeout_is_over(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        main = tmp_path / "nginx.conf"
        main.write_text(main.read_text().replace("keepalive_min_timeout 75s", "keepalive_min_timeout 4s"))
        router = proxy.router(settleSeconds=0)
        await router.prepare([a, b])
        await switch(router, a)
        await asyncio.sleep(0.3)
        reader, writer = await asyncio.open_connection("127.0.0.1", proxy.ports[Slot.ACTIVE])
        writer.write(b"GET / HTTP/1.1\r\nHost: shop\r\n\r\n")
        await reader.readuntil(b"\r\n\r\naaa")
        await router.point(Slot.ACTIVE, b.revision, if_version=(await router.observe()).version)
        restarted = proxy.router(settleSeconds=0)
        while (state := await restarted.observe()).busy(a.revision):
            assert state.in_flight == {"aaa"}
            await asyncio.sleep(0.02)
        with writer.get_extra_info("socket").dup() as connection:  # the event loop may not have seen the close yet
            assert connection.recv(1) == b""
        writer.close()


async def test_a_switch_is_not_complete_while_a_slow_old_worker_can_still_accept_connections(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a, b])
        await switch(router, a)
        workers = NginxMaster.find(proxy.options()["pid"]).workers()
        (worker,) = (pid for pid, is_old in workers.items() if not is_old)
        observer = proxy.router()
        os.kill(worker, signal.SIGSTOP)
        try:
            await proxy.edit(Slot.ACTIVE, b.revision)
            await until(observer.in_force, holds=lambda loaded: "shop-bbb" in loaded.mark)
            await observer.observe()
            await asyncio.sleep(SETTLE_S)
            state = await observer.observe()
            assert (state.converged, state.preview_followed, state.busy(a.revision)) == (False, False, True)
        finally:
            os.kill(worker, signal.SIGCONT)
        await converge(observer)
        assert await proxy.answers(Slot.ACTIVE) == "bbb"


async def test_an_old_worker_does_not_keep_a_later_revision_in_use(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a])
        await switch(router, a)
        async with ClientSession() as http:
            await (await http.get(f"http://127.0.0.1:{proxy.ports[Slot.ACTIVE]}/")).read()
            await switch(router, a, Slot.PREVIEW)
            await router.prepare([a, b])
            state = await router.observe()
            assert (state.drained, state.busy(b.revision)) == (False, False)


@asynccontextmanager
async def open_request(proxy: NginxProxy) -> AsyncGenerator[None]:
    """Keep a request to the active route in flight, and with it the current worker."""
    reader, writer = await asyncio.open_connection("127.0.0.1", proxy.ports[Slot.ACTIVE])
    try:
        writer.write(b"POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
        await reader.readuntil(b"100 Continue")
        yield
    finally:
        writer.close()


async def test_a_worker_that_started_after_the_switch_does_not_keep_the_old_revision_in_use(tmp_path) -> None:
    """Otherwise, with long connections and regular reloads, no revision would ever be scaled down."""
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a, b, c := evolve(b, revision="ccc")])
        await switch(router, a)
        await switch(router, b)
        async with open_request(proxy):
            await switch(router, c)
            await until(router.observe, within_s=5, holds=lambda state: state.in_flight == {"bbb"})


class NginxDaemon(NginxProxy):
    """An nginx in the background. One in the foreground ignores the signal to upgrade its executable."""

    def configure(self) -> Server:
        super().configure()
        main = self.folder / "nginx.conf"
        main.write_text(main.read_text().replace("daemon off;", ""))
        nginx = [self.program(), "-p", str(self.folder), "-c", str(main)]
        command = ["sh", "-c", '"$@" && exec sleep 600', "sh", *nginx]
        return Server(command, f"http://127.0.0.1:{self.admin}/.bluegreen", self.folder)

    def master(self) -> int:
        """Return the PID in the PID file, or 0 while there is none."""
        with suppress(OSError, ValueError):
            return int((self.folder / "nginx.pid").read_text())
        return 0

    @asynccontextmanager
    async def running(self) -> AsyncGenerator[Proxy]:
        try:
            async with super().running():
                yield self
        finally:
            if master := self.master():
                os.kill(master, signal.SIGTERM)

    async def upgrade(self) -> None:
        """Start a new master and shut the old one down gracefully, as `service nginx upgrade` does."""
        old = self.master()
        assert old

        async def started() -> bool:
            with suppress(BackendError):  # the new master writes the PID file before it sets its title
                return NginxMaster.find(self.options()["pid"]).pid != old
            return False

        os.kill(old, signal.SIGUSR2)
        try:
            await until(started, within_s=20)
        finally:
            os.kill(old, signal.SIGQUIT)


async def test_a_worker_of_the_master_from_before_an_upgrade_keeps_the_old_revision_in_use(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxDaemon(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a, b])
        await switch(router, a)
        async with open_request(proxy):
            await proxy.upgrade()
            await switch(router, b)
            await asyncio.sleep(0.3)
            assert (await router.observe()).busy(a.revision)


async def test_a_new_process_does_not_wait_again_for_a_switch_that_settled_long_ago(tmp_path) -> None:
    """The engine restarts the scale-down delay whenever a router has not converged."""
    async with application("aaa") as a, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a])
        await switch(router, a)
        assert not (await proxy.router().observe()).converged
        os.utime(proxy.file, (0, 0))
        assert (await proxy.router().observe()).converged


async def test_a_file_that_nginx_rejects_is_restored(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a])
        await switch(router, a)
        before = proxy.file.read_text()
        proxy.add_before("server {", "upstream shop-bbb { server 127.0.0.1:9; }")
        with pytest.raises(PermanentBackendError, match=r'old content was restored: duplicate upstream "shop-bbb"'):
            await router.prepare([a, b])
        assert proxy.file.read_text() == before
        await switch(router, a, Slot.PREVIEW)
        assert await proxy.answers(Slot.PREVIEW) == "aaa"


async def test_an_invalid_configuration_delays_a_rollback_until_it_is_fixed(tmp_path) -> None:
    async with application("aaa") as a, application("bbb") as b, NginxProxy(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a, b])
        await switch(router, b)
        before = proxy.file.read_text()
        main = tmp_path / "nginx.conf"
        valid = main.read_text()
        main.write_text(f"{valid}\nunknown_directive;\n")
        with pytest.raises(PermanentBackendError, match=r"unknown_directive.*nginx.conf.*neither switch nor roll back"):
            await switch(router, a)
        assert proxy.file.read_text() == before
        await switch(router, b)  # the engine does this to cancel a switch, and it needs no reload
        assert await proxy.answers(Slot.ACTIVE) == "bbb"
        main.write_text(valid)
        await switch(router, a)
        assert await proxy.answers(Slot.ACTIVE) == "aaa"


class NginxWithOptions(NginxProxy):
    """An nginx whose configuration is valid only with the directives on its command line."""

    def configure(self) -> Server:
        super().configure()
        main = self.folder / "nginx.conf"
        directives, events, rest = main.read_text().partition("events")
        main.write_text(events + rest)
        command = [self.program(), "-g", directives, "-p", str(self.folder), "-c", str(main)]
        return Server(command, f"http://127.0.0.1:{self.admin}/.bluegreen", self.folder)


async def test_the_configuration_is_tested_with_the_directives_from_the_command_line(tmp_path) -> None:
    async with application("aaa") as a, NginxWithOptions(tmp_path).running() as proxy:
        router = proxy.router()
        await router.prepare([a])
        await switch(router, a)
        assert await proxy.answers(Slot.ACTIVE) == "aaa"
        proxy.add_before("events", "daemon off;")
        with pytest.raises(PermanentBackendError, match='"daemon" directive is duplicate'):
            await switch(router, a, Slot.PREVIEW)
