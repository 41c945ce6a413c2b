"""Withdraws a pod template whose release the controller has not started. An abort needs a release to refer to."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Final

from attrs import frozen

from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.controlled.spec import EditedObject
from bluegreen.client.stores.cluster import ControlledRollout
from bluegreen.core.spec import JSON
from bluegreen.engine.follow import Countdown
from bluegreen.errors import Conflict

START_S: Final = 3.0
"""Seconds that a controller has to start the release. A CI runner may kill a stopped job after 10."""
POLL_S: Final = 0.2


@frozen
class TemplateChange:
    """A client has replaced the pod template of `earlier` with `own`."""

    earlier: EditedObject
    own: Mapping[str, JSON]

    def has_started(self, rollout: RolloutObject) -> bool:
        """Return True if the controller has started the release, or has queued it."""
        progress = rollout.progress
        has_new_revision = rollout.record.current != self.earlier.current.record.current
        return has_new_revision or (progress is not None and not progress.spec_error)

    async def withdraw(self, handle: ControlledRollout, read: Callable[[], Awaitable[RolloutObject]]) -> bool:
        """Declare the earlier template again, and return True. A return, or another client's template, stays."""
        start = Countdown(START_S)
        while True:
            edited = await EditedObject.holding_template(await read())
            if edited.template != self.own or self.has_started(edited.current):
                return False
            if edited.current.progress is None and not start.is_over:
                await asyncio.sleep(POLL_S)
                continue
            revisions = await handle.revisions(edited.outline, edited.current.body)
            if await revisions.is_return(dict(edited.outline.template)):
                return False
            # If the earlier release had not started either, its job was superseded, and has reported a failure.
            current = await revisions.instead_of_unstarted(dict(self.earlier.outline.template))
            with suppress(Conflict):
                await edited.patch(edited.template_field(current or self.earlier.template))
                return True
