"""Chooses which spec the controller uses to reconcile a Rollout object.

Normally that is the object's own spec. A substitute is used while that spec is invalid, and while a Rollout that was
changed to the canary strategy is handed over to another controller.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.analysis_runs.definitions import StartedAnalysis
from bluegreen.controller.approvals.rules import AttemptRules
from bluegreen.controller.argo.canary import is_canary, rollout_for_handoff
from bluegreen.controller.declaration.fallback_rollout import fallback_rollout
from bluegreen.controller.declaration.policy_defaults import AttemptDefaults, Defaults
from bluegreen.controller.declaration.rollout_warnings import RolloutWarnings
from bluegreen.controller.declaration.spec_reader import SpecReader, format_problems
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.errors import SpecError

GRACE_S: Final = 1.0
"""Seconds before an invalid spec is reported. A template that is applied with its Rollout may arrive slightly later."""


@frozen
class ResolvedSpec:
    """The parsed spec that a reconcile uses, with the errors, warnings and default policies to show in the status."""

    rollout: Rollout
    problems: str
    """Why the declared spec is invalid, if `rollout` is a fallback. Otherwise empty."""
    warnings: str | None
    """The lint warnings on one line, or None if they are unknown."""
    defaults: Defaults
    """The default policies that the current attempt uses."""
    approvals: AttemptRules
    """The approval rules of the current attempt, which `rollout` includes."""


class SpecResolver:
    """Chooses the spec to reconcile one Rollout object with. All reads come from the informer cache.

    Normally that is the object's own spec. A substitute spec is used while the object's spec is invalid, or while a
    Rollout that was changed to the canary strategy is handed over to another controller. The substitute is not linted,
    so the status keeps showing the lint warnings of the last valid spec.
    """

    __slots__ = (
        "_analysis",
        "_cache",
        "_clock",
        "_defaults",
        "_invalid_since_s",
        "_linter",
        "_problems",
        "_read_rules",
        "_specs",
        "_warnings",
    )

    def __init__(
        self,
        cache: CachedClient,
        specs: SpecReader,
        defaults: AttemptDefaults,
        clock: Clock,
        read_rules: Callable[[Object, Rollout | None, Record | None], Awaitable[AttemptRules]],
    ) -> None:
        self._read_rules = read_rules
        self._cache = cache
        self._specs = specs
        self._defaults = defaults
        self._clock = clock
        self._analysis = StartedAnalysis()
        self._linter = RolloutWarnings()
        self._problems = ""
        self._warnings: str | None = None
        self._invalid_since_s: float | None = None

    async def resolve(self, body: Object, record: Record | None, *, surge: bool) -> ResolvedSpec:
        """Return the spec that the Rollout object `body` declares, or a fallback if that spec is invalid.

        With the fallback, aborts, scaling and scale-downs continue until a user fixes the spec. If `surge` is True, a
        valid spec with one replica gets a second replica, so that the old pod keeps serving during a restart.

        An invalid spec raises `SpecError` instead in three cases: there is no record yet, the spec became invalid less
        than `GRACE_S` seconds ago, or the fallback is invalid too.
        """
        rollout = await self._read_rollout(body, record, surge=surge)
        rollout = await self._analysis.apply(self._cache, rollout, record, is_fallback=bool(self._problems))
        rules = await self._read_rules(body, None if self._problems or is_canary(body) else rollout, record)
        return ResolvedSpec(rules.applied_to(rollout), self._problems, self._warnings, self._defaults.current, rules)

    def in_grace_period(self) -> bool:
        """Return True if the spec became invalid less than `GRACE_S` seconds ago, too recently to report it.

        Call this only while the spec is invalid. The time is counted from the first such call.
        """
        uptime_s = self._clock.uptime_s()
        if self._invalid_since_s is None:
            self._invalid_since_s = uptime_s
        return uptime_s < self._invalid_since_s + GRACE_S

    async def _read_rollout(self, body: Object, record: Record | None, *, surge: bool) -> Rollout:
        if is_canary(body) and record:
            return await rollout_for_handoff(self._cache, self._specs, body, record)
        try:
            loaded = await self._defaults.read(self._cache, body, record)
        except SpecError as error:
            if record is None or self.in_grace_period():
                raise
            self._problems = format_problems(error.problems)
            return await fallback_rollout(self._cache, self._specs, body, record)
        self._problems = ""
        self._invalid_since_s = None
        self._warnings = await self._linter.read(self._cache, body, loaded)
        rollout = loaded.rollouts[0]
        return evolve(rollout, replicas=2) if surge and rollout.replicas == 1 else rollout
