"""Builds a fallback spec for a Rollout that is invalid because an object is missing or a field is wrong.

The stored names (`object_names`) and the fields that can still be read keep the rollout running, so scaling, aborts,
scale-downs and notifications continue. All gates stay closed, so nothing new is released until the spec is fixed. For a
running analysis, see `analysis_runs.definitions`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any, ClassVar, Final

from attrs import evolve, field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Object, labels_of
from bluegreen.backends.kubernetes.rollout_client import workload_ref_in
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision, read_revisions
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS, revision_id
from bluegreen.controller.declaration.object_names import ObjectNames, stored_names
from bluegreen.controller.declaration.spec_reader import SpecReader, policy_specs
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, WINDOW_GATE
from bluegreen.core.gates import CannotSay, OnDeadline, Release, Stage
from bluegreen.core.python_gates import STAND_IN_NAMES, StandInGate
from bluegreen.core.record import Record
from bluegreen.core.spec import JSON, NotifyRule, RevisionId, Rollout, Window, WindowKind
from bluegreen.core.spec.notify import RULES_MAX
from bluegreen.errors import SpecError, nearest
from bluegreen.manifests.calendars import calendar_of

SPEC_FIELDS: Final = (
    "replicas",
    "minReadySeconds",
    "progressDeadlineSeconds",
    "revisionHistoryLimit",
    "paused",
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
_UNKNOWN_WINDOWS: Final = (Window(WindowKind.DENY, description="the policy's windows cannot be read"),)


@frozen
class ClosedGate(StandInGate):
    """A gate that never passes. It blocks a release while the real gates cannot be read from the spec or policy.

    `stage` is the point in the release at which it blocks, such as before promotion. `why` is the message to show.
    With `follows_analysis`, the pre-promotion analysis runs before this gate.
    """

    stage: Stage
    why: str = "waiting for the Rollout's invalid spec to be fixed"
    follows_analysis: bool = False
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    @property
    def name(self) -> str:
        """The gate's name: `declaration/` followed by the point in the release at which the gate blocks."""
        return STAND_IN_NAMES[self.stage]

    def answer(self, release: Release, now: datetime) -> CannotSay:
        """Always return `CannotSay` (neither passed nor failed), so that the release keeps waiting."""
        return CannotSay(self.why)


@frozen
class ClosedAfterGate(ClosedGate):
    """Replaces the `after` gates while they cannot be read. It also holds `promote --full` and a first deployment."""

    follows_analysis: bool = True
    replaces_after: ClassVar[bool] = True

    @property
    def name(self) -> str:
        """The gate's name, which an operator can approve."""
        return "declaration/after"


def has_had_dependencies(record: Record) -> bool:
    """Return True if the current attempt or an earlier promotion has evaluated an `after` gate."""
    is_asked = any(memory.gate.startswith(AFTER_GATE_PREFIX) for memory in record.gates)
    return is_asked or bool(record.needs)


def with_windows(rollout: Rollout, record: Record, policies: Sequence[Object] = ()) -> Rollout:
    """Return the rollout with the windows of the policy specs that were left out of it.

    `promote --full` skips a `ClosedGate`, but must not pass a closed window. So windows that cannot be read are closed.
    """
    windows = rollout.policy.windows or _readable_windows(policies)
    is_held = any(memory.gate == WINDOW_GATE and memory.answer != "yes" for memory in record.gates)
    if is_held and not windows:  # the policy cannot be read
        windows = _UNKNOWN_WINDOWS
    return evolve(rollout, policy=evolve(rollout.policy, windows=windows))


def _readable_windows(policies: Sequence[Object]) -> tuple[Window, ...]:
    """Return the policies' windows. A misspelled field name counts, because it may be why the spec is invalid."""
    match [value for policy in policies for key, value in policy.items() if value and nearest(key, {"windows": None})]:
        case []:
            return ()
        case [windows]:
            try:
                return calendar_of({"metadata": {"name": "policy"}, "spec": {"windows": windows}}).calendar.windows
            except SpecError:
                return _UNKNOWN_WINDOWS
        case _:  # two policies claim the rollout
            return _UNKNOWN_WINDOWS


async def fallback_rollout(api: Api, specs: SpecReader, declared: Object, record: Record) -> Rollout:
    """Return a substitute for an invalid spec. It keeps the running revisions as they are, and releases nothing.

    Raises `SpecError` if too little of the Rollout object is valid to build one.
    """
    spec: Mapping[str, Any] = declared["spec"]
    names = stored_names(declared)
    valid_fields = {key: spec[key] for key in SPEC_FIELDS if key in spec}
    revisions = await _own_revisions(api, declared)
    template = revisions[record.current].template if record.current in revisions else None
    if workload := await _workload_ref(api, declared, record, names):
        valid_fields["workloadRef"] = workload
    else:
        selector = {"matchLabels": labels_of(template)} if template and labels_of(template) else spec.get("selector")
        valid_fields |= {"template": template or spec.get("template"), "selector": selector}
    strategy = (spec.get("strategy") or {}).get("blueGreen") or {}
    blue_green = {key: strategy[key] for key in STRATEGY_FIELDS if key in strategy}
    if names.strategy:
        blue_green |= {"previewService": None, **names.strategy}
    valid_fields["strategy"] = {"blueGreen": blue_green}
    routers = [{"name": name, "service": options} for name, options in names.routers.items()]
    running = revisions[record.stable].body["spec"].get("replicas") if record.stable in revisions else None
    rollout = await _read_valid_part(api, specs, declared, valid_fields, routers, running)
    policies = await policy_specs(api, declared)
    notify = await _readable_notify(api, specs, {**declared, "spec": valid_fields}, routers, policies)
    # The first attempt keeps waiting for its policy, whose routers may show that it is not a first deployment.
    version = rollout.policy.version if record.attempt else None
    policy = evolve(rollout.policy, notify=notify, version=version)
    # With a `workloadRef`, this template replaces the workload's, which may be newer or gone.
    rollout = evolve(rollout, template=template or rollout.template, policy=policy)
    passed_stages = {Stage.PRE_PREVIEW} if template else set[Stage]()
    gates = [ClosedGate(stage) for stage in Stage if stage not in passed_stages]
    if has_had_dependencies(record) or any(policy.get("after") for policy in policies):
        gates.append(ClosedAfterGate(Stage.PRE_PROMOTION))
    return with_windows(evolve(rollout, gates=tuple(gates)), record, policies)


async def current_template(api: Api, declared: Object, record: Record) -> Mapping[str, JSON] | None:
    """Return the current revision's pod template from its ReplicaSet. The spec may already have a different one."""
    revision = (await _own_revisions(api, declared)).get(record.current)
    return revision.template if revision else None


async def _own_revisions(api: Api, declared: Object) -> dict[RevisionId | None, ReplicaSetRevision]:
    metadata = declared["metadata"]
    replica_sets, _ = await api.list(REPLICA_SET, metadata["namespace"], labels=f"{ROLLOUT_LABEL}={metadata['name']}")
    return {revision.id: revision for revision in read_revisions(replica_sets)}


async def _workload_ref(api: Api, declared: Object, record: Record, names: ObjectNames) -> JSON:
    """Return the `workloadRef` to use, or None.

    A client that may only write the status must not get a workload paused or scaled down. So a stored one that the spec
    does not name counts only if its pods are a revision in the record.
    """
    named = workload_ref_in(declared)
    stored = names.workload
    if not names.strategy:  # nothing is stored yet
        return dict(named)
    if all(named.get(key) == stored.get(key) for key in ("kind", "name")):
        return dict(stored)
    with suppress(KeyError, NotFound, Forbidden):
        workload = await api.get(KINDS[stored["kind"]], declared["metadata"]["namespace"], stored["name"])
        if revision_id(workload) in (record.stable, record.previous, *(old.revision for old in record.retained)):
            return dict(stored)
    return None


async def _readable_notify(
    api: Api, specs: SpecReader, valid: Object, routers: Sequence[JSON], policies: Sequence[Object]
) -> tuple[NotifyRule, ...]:
    """Return the valid entries of the policy's `notify`. `valid` is a Rollout object that parses with `routers`."""
    entries = [entry for policy in policies if isinstance(policy.get("notify"), list) for entry in policy["notify"]]
    rules = tuple[NotifyRule, ...]()
    for entry in entries[:RULES_MAX]:
        with suppress(SpecError):
            rules += (await specs.read_without_analysis(api, valid, routers, [entry])).policy.notify
    return rules


async def _read_valid_part(
    api: Api, specs: SpecReader, declared: Object, valid_fields: dict[str, Any], routers: Sequence[JSON], running: JSON
) -> Rollout:
    """Parse the valid part of a Rollout's spec, by removing invalid fields from `valid_fields` until it parses.

    An invalid `replicas` is replaced by `running`, the size of the stable revision. Its default is 1, so removing it
    would scale that revision down. Raises `SpecError` if nothing is left to remove or replace.
    """
    policy = declared["spec"].get("policy")
    while True:
        try:
            candidate = {**declared, "spec": {**valid_fields, "policy": policy}}
            return await specs.read_without_analysis(api, candidate, routers)
        except SpecError as error:
            invalid_paths = [problem.path for problem in error.problems if problem.path != ("spec", "replicas")]
            has_invalid_replicas = len(invalid_paths) < len(error.problems)
            if has_invalid_replicas and running not in (None, valid_fields.get("replicas")):
                valid_fields["replicas"] = running
            elif not any(_remove({"spec": valid_fields}, path) for path in invalid_paths):
                raise


def _remove(fields: Any, path: tuple[str | int, ...]) -> bool:
    """Remove the field at `path`. Return True if it existed."""
    for name in path[:-1]:
        fields = fields.get(name) if isinstance(fields, dict) else None
    return isinstance(fields, dict) and fields.pop(path[-1], None) is not None
