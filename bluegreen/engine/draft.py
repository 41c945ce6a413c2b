"""A decision that was made on a cache, for an engine to save and carry out without waiting for a live look first."""

from __future__ import annotations

from datetime import datetime

from attrs import frozen

from bluegreen.core.actions import Ensure
from bluegreen.core.decide import Decision, decide
from bluegreen.engine.observation import Observation


@frozen
class Draft:
    """What `decide` has made of a look at a cache, at the moment `now`.

    The cache must be no older than the look that the stored record was decided on: else a write that may still land
    counts as ended. Then the draft may be saved. Replicas may be added on it alone; all else is carried out only if a
    live look gives the very same decision.
    """

    look: Observation
    decision: Decision
    now: datetime

    @property
    def needs_live_look(self) -> bool:
        """Whether it does more than add replicas."""
        return not all(isinstance(one, Ensure) for one in self.decision.actions)

    def is_confirmed_by(self, live: Observation) -> bool:
        """Whether this look, of the same record, gives the same decision."""
        return decide(live.rollout, live.stored.record, live.snapshot, self.now) == self.decision
