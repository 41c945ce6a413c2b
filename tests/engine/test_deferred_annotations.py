"""Users' functions may have annotations whose names exist only for a type checker."""

from typing import TYPE_CHECKING

from bluegreen import Healthy
from tests.support.engines import driving, virtual
from tests.support.worlds import V2, rollout

if TYPE_CHECKING:
    from bluegreen.core.gates import Release


@virtual
async def test_a_gate_function_is_called_with_its_release():
    seen = []

    async def smoke(release: Release) -> bool:
        seen.append(release.revision)
        return True

    async with driving(rollout(gates=(smoke,))) as (engine, _):
        await engine.apply(rollout("v2", gates=(smoke,)))
        await engine.wait_for(Healthy, timeout_s=100)
    assert seen == [V2]
