"""What the next driver makes of Services that changed: another address, another trust, no preview any more."""

import socket
from pathlib import Path

import pytest
from aiohttp import ClientError, ClientSession
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.core.snapshot import NOTHING, Slot
from bluegreen.core.spec import Rollout
from bluegreen.errors import PermanentBackendError
from tests.backends.local.support import MakeRollout, active_url
from tests.metrics.servers.running import free_port

pytestmark = [pytest.mark.real, pytest.mark.search]


def listening(rollout: Rollout, **more: object) -> Rollout:
    """The same with other settings of the machine."""
    return evolve(rollout, policy=evolve(rollout.policy, local=evolve(rollout.policy.local, **more)))


async def released(rollout: Rollout, state_dir: Path) -> None:
    """Drives it until the release is over."""
    async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
        await engine.apply(rollout)
        await engine.wait_for(Healthy, timeout_s=60)


async def text(http: ClientSession, url: str, **headers: str) -> str:
    """The body of the answer."""
    async with http.get(url, headers=headers) as reply:
        return await reply.text()


async def test_a_service_with_another_address_listens_there_alone(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    first = make_rollout("v1")
    moved = listening(first, listen={**first.policy.local.listen, "shop": f"127.0.0.1:{free_port()}"})
    await released(first, state_dir)
    caddy = Caddy(local.place(state_dir, "shop").folder / "proxy")
    before = caddy.running()
    await released(moved, state_dir)
    assert await text(http, active_url(moved)) == "v1"
    with pytest.raises(ClientError):
        await text(http, active_url(first))
    assert caddy.running() == before, "it goes on, with what it has in hand"
    await caddy.close()


async def test_a_new_address_that_is_taken_is_refused_and_the_old_one_goes_on(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    first = make_rollout("v1")
    await released(first, state_dir)
    with socket.create_server(("127.0.0.1", 0)) as stranger:
        taken = f"127.0.0.1:{stranger.getsockname()[1]}"
        moved = listening(first, listen={**first.policy.local.listen, "shop": taken})
        with pytest.raises(PermanentBackendError, match=f"the active Service cannot listen on {taken}: Address"):
            await released(moved, state_dir)
        assert await text(http, active_url(first)) == "v1"


async def test_proxies_that_are_trusted_say_who_the_client_is(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    first, client = make_rollout("v1"), {"X-Forwarded-For": "203.0.113.9"}
    await released(first, state_dir)
    assert "X-Forwarded-For: 127.0.0.1" in await text(http, active_url(first, "/headers"), **client)
    await released(listening(first, trusted_proxies=("127.0.0.0/8",)), state_dir)
    assert "X-Forwarded-For: 203.0.113.9, 127.0.0.1" in await text(http, active_url(first, "/headers"), **client)


async def test_a_preview_service_that_is_left_out_shows_nothing_and_holds_nothing_up(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    first, no_preview = make_rollout("v1"), {"strategy": {"preview_service": ""}}
    await released(first, state_dir)
    second = make_rollout("v2", **no_preview)
    second = listening(second, listen={"shop": first.policy.local.listen["shop"]})
    await released(second, state_dir)
    assert await text(http, active_url(first)) == "v2"
    with pytest.raises(ClientError):
        await text(http, f"http://{first.policy.local.listen['shop-preview']}/")
    proxy = Proxy(local.place(state_dir, "shop").folder)
    shown = proxy.route(Slot.PREVIEW)[0]
    assert getattr(shown, "shows", None) == NOTHING
    await proxy.close()
    await released(evolve(second, template=first.template), state_dir)
    assert await text(http, active_url(first)) == "v1"
