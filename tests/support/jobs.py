"""Rollouts and checks for the tests of `release` and `deploy`."""

import asyncio
from datetime import timedelta

from bluegreen.core.gates import Stage, WaitUntil
from tests.support.worlds import Says, changed, rollout

PREVIEWED = rollout(preview_service="shop-preview")
NO_WAIT = changed(
    PREVIEWED, settle_seconds=0, drain_min_seconds=0, scale_down_delay_seconds=0, abort_scale_down_delay_seconds=1
)
"""A rollout that is released in a moment of real time."""


def now():
    """Return the event loop's time."""
    return asyncio.get_running_loop().time()


def answer(result, *, after_s=0.0, calls=None):
    """Return a check that gives `result` after `after_s` seconds, and appends its arguments to `calls`."""

    async def check(*arguments):
        if calls is not None:
            calls.append(arguments)
        await asyncio.sleep(after_s)
        return result

    return check


def judged_after(seconds, verdict, shop=PREVIEWED):
    """Return a rollout whose post-promotion gate gives `verdict` after the revision was live for `seconds`."""

    def says(release, at):
        due = release.asked_at + timedelta(seconds=seconds)
        return verdict if at >= due else WaitUntil(due, "measuring")

    return changed(shop, gates=(Says("errors", says, Stage.POST_PROMOTION),))
