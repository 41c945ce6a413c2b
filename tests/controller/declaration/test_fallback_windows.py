"""A policy's windows hold `promote --full` also while the spec is invalid, with a simulated API server."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, ROLLOUT_POLICY
from bluegreen.controller.status.command_requests import CommandRequest
from bluegreen.controller.status.record_condition import record_in
from tests.controller.simulated.play import NAME, play
from tests.controller.simulated.server import Refusal

pytestmark = pytest.mark.search
CLOSED = [{"kind": "deny", "from": "2000-01-01", "to": "2200-01-01"}]
OPEN = [{"kind": "allow", "from": "2000-01-01", "to": "2200-01-01"}]


def add_policy(play, name, windows):
    spec = {"rolloutRef": {"name": NAME}, "windows": windows}
    play.server.create(ROLLOUT_POLICY, NAME, {"metadata": {"name": name}, "spec": spec})


async def spoil(play, trouble):
    answer = play.server.answer

    def forbid_policies(request):
        if request.kind in (ROLLOUT_POLICY, ROLLOUT_APPROVAL):  # if approvals can be read, they hold the release
            raise Refusal(403, f"{request.kind.plural} is forbidden")
        return answer(request)

    match trouble:
        case "missing template":
            play.team.spoil(NAME)
        case "invalid window":
            play.server.patch(ROLLOUT_POLICY, NAME, NAME, {"spec": {"windows": [{"kind": "denny"}]}})
        case "misspelled field":
            play.server.patch(ROLLOUT_POLICY, NAME, NAME, {"spec": {"windows": None, "window": CLOSED}})
        case "second policy":
            add_policy(play, "second", CLOSED)
        case "forbidden policy":
            play.server.answer = forbid_policies
            await play.restart()
    await asyncio.sleep(60)


@pytest.mark.parametrize(
    ("windows", "has_reached_the_window", "trouble", "is_held"),
    [
        (CLOSED, False, "missing template", True),
        (CLOSED, True, "missing template", True),
        (CLOSED, False, "misspelled field", True),
        (CLOSED, True, "misspelled field", True),
        (CLOSED, True, "forbidden policy", True),
        (OPEN, False, "invalid window", True),
        (OPEN, False, "second policy", True),
        (OPEN, False, "missing template", False),
        ([], False, "missing template", False),
        ([], False, "forbidden policy", False),
    ],
)
def test_a_full_promotion_needs_an_open_window_or_an_override(windows, has_reached_the_window, trouble, is_held):
    async def scene(play):
        add_policy(play, NAME, windows)
        live = play.team.shows(NAME)
        play.team.release(NAME)
        await asyncio.sleep(20)
        if has_reached_the_window:
            play.team.promote(NAME)
            await asyncio.sleep(10)
        await spoil(play, trouble)
        play.team.change(NAME, {"status": {"promoteFull": True}}, "status")
        await asyncio.sleep(30)
        record = record_in(play.team.rollout(NAME))
        if is_held:
            assert (play.team.shows(NAME), record.phase.gate) == (live, "window")
            override = CommandRequest("1", "approve", record.current, record.attempt, "window")
            conditions = [*play.status("conditions"), override.condition(play.server.now())]
            play.team.change(NAME, {"status": {"conditions": conditions}}, "status")
            await asyncio.sleep(30)
        assert play.team.shows(NAME) == record.current != live

    play(scene)
