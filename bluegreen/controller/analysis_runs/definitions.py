"""Lets an analysis run continue with the definition that it started with, even if a template is edited or deleted.

The record stores only a hash of the definition. The definition itself is kept in memory and, for the next controller
process, in an annotation of the AnalysisRun object.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, annotations_of
from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.controller.declaration.fallback_rollout import ClosedAfterGate, ClosedGate
from bluegreen.controller.status import run_name
from bluegreen.core.analysis.run import definition_of
from bluegreen.core.gates import Stage
from bluegreen.core.record import Record
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.spec import Analysis, BlueGreen, Rollout, RolloutPolicy
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.errors import RecordDamaged

DEFINITION: Final = "bluegreen.dev/definition"
"""The annotation of an AnalysisRun that holds its analysis, and the `onFailure` setting that applies to it."""
BYTES_MAX: Final = 128 * 1024
"""The size limit of that annotation. Kubernetes allows 256 KiB for all annotations of an object."""


def definition_annotation(rollout: Rollout, run: AnalysisRun) -> dict[str, str]:
    """Return the annotation that stores the definition of `run`, or nothing if the definition is too large."""
    bare = Rollout(
        rollout.name,
        BlueGreen(rollout.strategy.active_service),
        policy=RolloutPolicy(on_failure=rollout.policy.on_failure),
    )
    text = dump_rollout(_with_analysis(bare, run, analysis_of(rollout, run)))
    return {DEFINITION: text} if len(text) <= BYTES_MAX else {}


def analysis_of(rollout: Rollout, run: AnalysisRun) -> Analysis | None:
    """Return the analysis that `rollout` declares for the stage of `run` (pre-promotion or post-promotion)."""
    strategy = rollout.strategy
    return strategy.pre_promotion_analysis if run.name == PRE_ANALYSIS else strategy.post_promotion_analysis


class StartedAnalysis:
    """Keeps the definition of the unfinished analysis run of one Rollout object in effect."""

    __slots__ = ("_last",)

    def __init__(self) -> None:
        self._last: Rollout | None = None
        """The previous result of `apply`. A run starts before its AnalysisRun object exists."""

    async def apply(self, cache: Api, rollout: Rollout, record: Record | None, *, is_fallback: bool) -> Rollout:
        """Return `rollout` with the analysis that the unfinished run started with, if there is such a run.

        Set `is_fallback` if `rollout` replaces an invalid spec. If a valid spec no longer has an analysis at that
        stage, it is returned unchanged.
        """
        runs = (gate.run for gate in (record.gates if record else ()) if gate.gate in (PRE_ANALYSIS, POST_ANALYSIS))
        run = next((run for run in runs if run and not run.phase.is_terminal), None)
        needs_definition = run and (is_fallback or analysis_of(rollout, run)) and not _defines(rollout, run)
        if run and needs_definition and (source := await self._find(cache, rollout, run)):
            rollout = _with_analysis(rollout, run, analysis_of(source, run))
            if is_fallback:
                policy = evolve(rollout.policy, on_failure=source.policy.on_failure)
                rollout = evolve(_measuring_first(rollout, run), policy=policy)
        self._last = rollout
        return rollout

    async def _find(self, cache: Api, rollout: Rollout, run: AnalysisRun) -> Rollout | None:
        """Return a rollout whose analysis has the hash that the record stores for `run`, or None."""
        if self._last and _defines(self._last, run):
            return self._last
        with suppress(NotFound, Forbidden, RecordDamaged):
            body = await cache.get(ANALYSIS_RUN, rollout.namespace, run_name(rollout.name, run))
            stored = load_rollout(annotations_of(body).get(DEFINITION, ""))
            return stored if _defines(stored, run) else None
        return None


def _defines(rollout: Rollout, run: AnalysisRun) -> bool:
    analysis = analysis_of(rollout, run)
    return analysis is not None and definition_of(analysis) == run.definition


def _with_analysis(rollout: Rollout, run: AnalysisRun, analysis: Analysis | None) -> Rollout:
    if run.name == PRE_ANALYSIS:
        return evolve(rollout, strategy=evolve(rollout.strategy, pre_promotion_analysis=analysis))
    return evolve(rollout, strategy=evolve(rollout.strategy, post_promotion_analysis=analysis))


def _measuring_first(fallback: Rollout, run: AnalysisRun) -> Rollout:
    """Return the fallback spec with no closed gate ahead of the analysis.

    Before promotion, the closed gate follows the analysis, because the later gates are unknown. After promotion, the
    analysis is the last gate, so its verdict ends the release.
    """
    stage = Stage.PRE_PROMOTION if run.name == PRE_ANALYSIS else Stage.POST_PROMOTION
    others = tuple(gate for gate in fallback.gates if gate.stage is not stage or isinstance(gate, ClosedAfterGate))
    closed = (ClosedGate(stage, follows_analysis=True),) if stage is Stage.PRE_PROMOTION else ()
    return evolve(fallback, gates=(*others, *closed))
