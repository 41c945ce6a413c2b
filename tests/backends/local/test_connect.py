"""`connect` gives a program everything that `bluegreen run` has."""

import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientSession
from attrs import evolve

from bluegreen import Engine, Healthy, Rollout
from bluegreen.backends import local
from bluegreen.core.spec import Analysis, Hook, HookPoint, Metric
from bluegreen.errors import SpecError
from tests.backends.local.support import MakeRollout
from tests.metrics.servers.running import free_port

pytestmark = pytest.mark.real


class One:
    async def measure(self, query: Mapping[str, Any]) -> int:
        return 1


def listening(rollout: Rollout, **listen: str) -> Rollout:
    return evolve(rollout, policy=evolve(rollout.policy, local=evolve(rollout.policy.local, listen=listen)))


@pytest.mark.nightly
@pytest.mark.search
async def test_a_later_rollout_uses_providers_hooks_and_a_service_that_the_first_did_not(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession, tmp_path: Path
) -> None:
    metrics = (
        Metric("built-in", "load", {"rate": 10, "duration": "1s"}, "result.success == 1"),
        Metric("own", "mine", {}, "result == 1"),
    )
    argv = [sys.executable, "-S", "-c", f"open({str(tmp_path / 'ran')!r}, 'w')"]
    second = make_rollout("v2", strategy={"pre_promotion_analysis": Analysis(metrics), "auto_promotion_enabled": False})
    hook = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": argv})
    second = evolve(second, policy=evolve(second.policy, hooks=(hook,)))
    listen = second.policy.local.listen
    first = listening(make_rollout("v1", strategy={"preview_service": ""}), shop=listen["shop"])
    own: dict[str, Any] = {}
    async with local.connect(first, state_dir=state_dir, metrics=own) as backend, Engine(first, backend) as engine:
        await engine.apply(first)
        await engine.wait_for(Healthy, timeout_s=60)
        own["mine"] = One()
        revision = await engine.apply(second)
        await engine.wait(lambda record: getattr(record.phase, "gate", "") == "promotion" or None, "analysed", 60)
        async with http.get(f"http://{listen['shop-preview']}/") as response:
            assert await response.text() == "v2"
        await engine.promote(revision, by="test")
        await engine.wait_for(Healthy, timeout_s=60)
        with pytest.raises(SpecError, match="open a new backend"):
            await engine.apply(listening(first, shop=f"127.0.0.1:{free_port()}"))
    assert (tmp_path / "ran").exists()


async def test_a_rollout_that_cannot_run_on_this_machine_is_not_stored(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    first = make_rollout()
    async with local.connect(first, state_dir=state_dir, drive=False) as backend:
        with pytest.raises(SpecError, match="at most 60 replicas"):
            await Engine(first, backend).apply(make_rollout(replicas=61))
        assert (await backend.records.load()).rollout is None
