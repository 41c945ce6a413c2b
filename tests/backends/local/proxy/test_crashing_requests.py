"""A request that ends the program which answers it."""

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.state.logs import replica_logs
from tests.backends.local.support import active_url, available, point, start

pytestmark = [pytest.mark.real, pytest.mark.usefixtures("each_caddy")]


async def test_a_request_that_crashes_the_program_ends_one_replica_and_not_one_after_the_other(
    state_dir, make_rollout, http
):
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout, 4)
        await point(backend, state.id)
        async with http.get(active_url(rollout, "/exit/3")) as reply:
            assert reply.status == 502
        logs = "".join(log.path.read_text() for log in replica_logs(local.place(state_dir, "shop")))
        assert logs.count("told to exit 3") == 1
        async with http.get(active_url(rollout)) as reply:
            assert await reply.text() == "v1"
        await available(backend, rollout, 4)
