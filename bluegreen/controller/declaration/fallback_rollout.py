"""The fallback for a Rollout whose spec cannot be used, since a template is missing or a field is wrong.

What can still be read keeps the rollout running: replicas, aborts and scale-downs go on. All gates stay closed, so that
nothing new is released until the spec is fixed.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from attrs import evolve, field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Object
from bluegreen.backends.kubernetes.workloads.revisions import read_revisions
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.core.gates import CannotSay, OnDeadline, Release, Stage
from bluegreen.core.record import Record
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import SpecError

SPEC_FIELDS: Final = (
    "replicas",
    "minReadySeconds",
    "progressDeadlineSeconds",
    "revisionHistoryLimit",
    "paused",
    "workloadRef",
    "analysis",
)
STRATEGY_FIELDS: Final = (
    "activeService",
    "previewService",
    "previewReplicaCount",
    "scaleDownDelaySeconds",
    "scaleDownDelayRevisionLimit",
    "abortScaleDownDelaySeconds",
)


@frozen
class ClosedGate:
    """Takes the place of all gates of a stage that cannot be read, and never opens."""

    stage: Stage
    why: str = "waits until the declaration is mended"
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    @property
    def name(self) -> str:
        """One for each stage."""
        return f"declaration/{self.stage}"

    def answer(self, release: Release, now: datetime) -> CannotSay:
        """Always that it cannot say."""
        return CannotSay(self.why)


async def fallback_rollout(api: Api, specs: SpecReader, declared: Object, record: Record) -> Rollout:
    """A rollout that keeps everything as it is. Raises `SpecError` when not even that can be read."""
    spec: Mapping[str, Any] = declared["spec"]
    kept = {key: spec[key] for key in SPEC_FIELDS if key in spec}
    template = await current_template(api, declared, record)
    if "workloadRef" not in kept:
        kept |= {"template": template or spec.get("template"), "selector": spec.get("selector")}
    strategy = (spec.get("strategy") or {}).get("blueGreen") or {}
    kept["strategy"] = {"blueGreen": {key: strategy[key] for key in STRATEGY_FIELDS if key in strategy}}
    rollout = await _read_valid_part(api, specs, declared, kept)
    past = {Stage.PRE_PREVIEW} if template else set[Stage]()
    return evolve(rollout, gates=tuple(ClosedGate(stage) for stage in Stage if stage not in past))


async def current_template(api: Api, declared: Object, record: Record) -> Mapping[str, JSON] | None:
    """The pod template of the current revision, from its ReplicaSet: the spec may already have another one."""
    metadata = declared["metadata"]
    found, _ = await api.list(REPLICA_SET, metadata["namespace"], labels=f"{ROLLOUT_LABEL}={metadata['name']}")
    return next((one.template for one in read_revisions(found) if one.id == record.current), None)


async def _read_valid_part(api: Api, specs: SpecReader, declared: Object, kept: dict[str, Any]) -> Rollout:
    """Reads this spec without the fields that are wrong. `replicas` is never left out: the default is 1, and what runs
    would be scaled down."""
    while True:
        try:
            return await specs.read_without_analysis(api, {**declared, "spec": kept})
        except SpecError as error:
            wrong = [one.path for one in error.problems if one.path != ("spec", "replicas")]
            if not any(_remove({"spec": kept}, path) for path in wrong):
                raise


def _remove(fields: Any, path: tuple[str | int, ...]) -> bool:
    """Removes the field at this path; whether there was one."""
    for name in path[:-1]:
        fields = fields.get(name) if isinstance(fields, dict) else None
    return isinstance(fields, dict) and fields.pop(path[-1], None) is not None
