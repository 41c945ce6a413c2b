"""`Engines` on the local backend."""

import pytest
from attrs import evolve

from bluegreen import Engines, Healthy
from bluegreen.backends.local.state.state_dir import list_rollouts
from bluegreen.errors import SpecError

pytestmark = [pytest.mark.real, pytest.mark.nightly]


async def test_the_backend_is_reopened_for_other_services_and_resumed_for_an_invalid_spec(make_rollout, state_dir):
    first = make_rollout()
    proxied = evolve(first.policy, local=evolve(first.policy.local, trusted_proxies=("127.0.0.1/32",)))
    async with Engines("local", state_dir=state_dir) as engines:
        with pytest.raises(SpecError):
            await engines.apply(evolve(first, replicas=100_000))
        assert not list_rollouts(state_dir)
        await (await engines.apply(first)).wait_for(Healthy, timeout_s=60)
        engine = await engines.apply(
            evolve(make_rollout("v2"), policy=proxied).with_strategy(auto_promotion_enabled=True)
        )
        await engine.wait_for(Healthy, timeout_s=60)
        stable = (await engine.status()).stable
    async with Engines("local", state_dir=state_dir) as engines:
        with pytest.raises(SpecError):
            await engines.apply(evolve(first, replicas=100_000))
        assert (await engines.get("shop").status()).stable == stable
