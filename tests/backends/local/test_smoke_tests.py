"""A script that asks the preview, and promotes what answers well, as anybody would write it."""

import os

import pytest
from aiohttp import ClientSession

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends import local
from tests.backends.local.support import active_url
from tests.support.load import load

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.timeout(900)]

TIMES = int(os.environ.get("BLUEGREEN_EXAMPLES", "5"))


async def test_a_bad_build_is_never_promoted_by_an_answer_of_the_build_before(state_dir, make_rollout):
    """Each bad build is refused by the first answer of its preview, and live traffic never sees it."""
    waits = {"strategy": {"auto_promotion_enabled": False, "abort_scale_down_delay_seconds": 1}}
    good = make_rollout("good", **waits)
    refused = 0
    async with local.connect(good, state_dir=state_dir) as backend, Engine(good, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        async with load(active_url(good), per_s=50) as seen, ClientSession() as http:
            for number in range(TIMES):
                revision = await engine.apply(make_rollout(f"bad-{number}", **waits))
                await engine.wait_for(Paused, timeout_s=60)
                async with http.get(f"http://{good.policy.local.listen['shop-preview']}/") as answer:
                    works = await answer.text() == "good"
                if works:
                    await engine.promote(revision, by="script")
                else:
                    refused += 1
                    await engine.abort(revision, by="script")
    assert (refused, seen.failed) == (TIMES, [])
    assert {one.body for one in seen.answers} == {"good"}
