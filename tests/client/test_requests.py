"""What a command sends to the controller, and under which name."""

import asyncio
from types import SimpleNamespace

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.errors import NotInstalled
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.client.author import user
from bluegreen.client.controlled import send
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.core.operator_command import Command
from bluegreen.core.record import Waiver, WaiverKind
from bluegreen.testing import virtual_time
from tests.controller.objects import declared, status_now
from tests.controller.status.test_client_requests import waiting


@pytest.mark.parametrize("hangs", [False, True])
def test_a_request_has_the_local_user_name_if_the_api_server_provides_none(hangs):
    async def create(*_):
        await asyncio.sleep(3600 if hangs else 0)
        raise NotInstalled("no such kind")

    async def main():
        async with asyncio.timeout(2):
            return await send._requester(SimpleNamespace(create=create))

    assert virtual_time.run(main()) == user()


async def test_a_full_promotion_of_a_first_deployment_is_reported_to_have_no_effect():
    play = waiting()
    waiver = Waiver(
        play.memory.current, play.memory.attempt, "first deployment", "", play.now, kind=WaiverKind.FIRST_DEPLOYMENT
    )
    play.record = evolve(play.memory, waiver=waiver)
    current = RolloutObject(None, ROLLOUT, declared(play.rollout, status_now(play)), play.memory)
    receipt = await send._leave_request(current, Command("promote-full", play.memory.current), None, "ann")
    assert "no effect: a first deployment already skips" in await receipt.confirmation(current)
