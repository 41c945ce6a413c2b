"""Every secret of a rollout is masked in the results of all its hooks and measurements."""

from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import local, memory
from bluegreen.core.record import Record
from bluegreen.core.spec import Analysis, Hook, HookPoint, Metric
from bluegreen.errors import BackendError, RolloutDegraded
from bluegreen.testing import virtual_time
from tests.engine.test_engine_secrets import SECRET, TOKEN, Echo
from tests.support.worlds import rollout

REF = {"name": "prometheus", "key": "token"}
ENV = {"env": [{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {**REF, "optional": True}}}]}
ENV_FROM = {"envFrom": [{"secretRef": {"name": "missing"}}, {"secretRef": {"name": "prometheus"}}]}
PRINTS = Hook("prints", HookPoint.BEFORE_PROMOTION, "echo")


def record_after(folder: Path, old: Any, new: Any, result: Any = None, **fields: Any) -> Record:
    """Release a container with the fields `old`, and then one with `new`. Each measurement gives `result`."""
    (folder / "prometheus.env").write_text(f"token='{SECRET}'\nstage=production\ndebug=1\n")
    (folder / "prometheus.env").chmod(0o600)
    first, second = (
        evolve(rollout(**fields), template={"spec": {"containers": [{"name": "shop", "image": image, **more}]}})
        for image, more in (("v1", old), ("v2", new))
    )

    async def measure(_query: Any) -> Any:
        if isinstance(result, Exception):
            raise result
        return result

    async def main() -> Record:
        world = memory.World(first)
        backend = memory.backend_for(world, metrics={"page": measure}, hooks=Echo())
        async with Engine(first, evolve(backend, secrets=local.DirectorySecrets(folder))) as engine:
            await engine.wait_for(Healthy)
            await engine.apply(second)
            with suppress(RolloutDegraded):
                await engine.wait_for(Healthy, timeout_s=1000)
        return world.record

    return virtual_time.run(main())


@pytest.mark.parametrize(
    ("old", "new", "hooks"),
    [
        pytest.param({}, ENV, (), id="env"),
        pytest.param({}, ENV_FROM, (), id="envFrom"),
        pytest.param(ENV, {}, (), id="the stable revision"),
        pytest.param({}, {}, (Hook("revert", HookPoint.ON_ABORT, "echo", {}, TOKEN),), id="another hook"),
    ],
)
def test_a_hook_prints_a_secret_that_it_was_not_given(tmp_path: Path, old: Any, new: Any, hooks: Any) -> None:
    record = record_after(tmp_path, old, new, hooks=(PRINTS, *hooks))
    assert [outcome.value for outcome in record.outcomes] == [{"output": "used ***"}]


@pytest.mark.parametrize(
    ("result", "condition", "passes"),
    [
        (BackendError(f"HTTP 500: cannot log in with {SECRET}"), "true", False),
        ({"up": 1, "stage": "production", "login": SECRET}, 'result.up == 1 && result.stage == "production"', True),
        ({"up": 0, "login": SECRET}, "result.up == 1", False),
        ({"login": SECRET}, '!result.login.startsWith("hunt")', False),
    ],
)
def test_a_measurement_is_masked_and_keeps_its_verdict(
    tmp_path: Path, result: Any, condition: str, passes: bool
) -> None:
    analysis = Analysis((Metric("page", "page", {}, condition, consecutive_error_limit=0),))
    record = record_after(tmp_path, {}, ENV_FROM, result, pre_promotion_analysis=analysis)
    assert isinstance(record.phase, Healthy) == passes
    assert "sesame" not in repr(record)
