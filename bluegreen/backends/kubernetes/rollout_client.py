"""Applies and watches a Rollout object that a controller manages, without running the release in this process."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from attrs import field, frozen

from bluegreen.backends.dropped_values import without_dropped_values
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, ROLLOUT, Kind, Object, annotations_of
from bluegreen.backends.kubernetes.dropped_fields import apply_manifest
from bluegreen.backends.kubernetes.workloads.empty_values import stored_hash
from bluegreen.backends.kubernetes.workloads.pod_template import template_text, without_added_metadata
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.codec import load_record
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, APPROVAL_GATE_PREFIX, UNFIT_GATE, WINDOW_GATE
from bluegreen.core.hook_runs import holding_hooks, waits_for_hooks
from bluegreen.core.record import RECOVERING, Paused, Record, is_frozen
from bluegreen.core.spec import Rollout
from bluegreen.core.standing import INVALID_SPEC as INVALID_SPEC
from bluegreen.core.standing import Standing
from bluegreen.errors import CommandError, RecordError

HEALTHY: Final = "Healthy"
ABORTED: Final = "RolloutAborted"
"""Argo's reason for a Degraded rollout whose attempt has ended, whatever the cause."""
RECORD_CONDITION: Final = "bluegreen.dev/Record"
_MAPPING: Final = (dict, Mapping)
"""The types of a mapping. `dict` comes first because `isinstance` checks it much faster, and nearly all are dicts."""
_WORKLOAD_GENERATION: Final = "rollout.argoproj.io/workload-generation"


@frozen
class RolloutStatus:
    """The status that the controller wrote. `seen` is True if it describes the current spec and `workloadRef` workload.

    `current`, `stable` and `active` are revisions. `pause` is the reason of the first pause condition. `template` is
    the pod template in the spec, if any. `digest` identifies that template or else the workload's, and is empty if
    neither is known. `version` is the object's resourceVersion. `held` is the phase in the controller's record, while
    the release waits for an approval, a dependency, a window or the gate `unfit`. Argo's fields cannot express these.
    """

    phase: str
    message: str
    seen: bool
    current: str
    stable: str
    active: str
    aborted: bool
    pause: str
    template: object = field(repr=False)
    digest: str
    version: str
    uid: str
    held: Paused | None = None
    has_old_replicas: bool = False
    hook_wait: str = ""
    """Which hook, policy or undo a new pod template has to wait for, as a sentence. It is empty if there is none."""
    reason: str = ""
    """Why the rollout is in its phase, such as `InvalidSpec` or `ProgressDeadlineExceeded`."""
    queued: str = ""
    """The declared revision, while it waits for a hook or for its policy."""
    called_off: str = ""
    """The revision that was aborted while it waited."""
    conditions: tuple[Object, ...] = field(default=(), repr=False)
    record: Record | None = field(default=None, repr=False)
    """The record, if bluegreen's controller wrote the status. Argo's fields give no cause of a failure."""
    analysis_failed: bool = False
    """Whether Argo's fields show a failed analysis."""

    @property
    def is_stalled(self) -> bool:
        """Whether the release makes no progress, but would continue if the cause went away."""
        return self.phase == "Degraded" and self.reason in RECOVERING

    @property
    def awaits_retry(self) -> bool:
        """Whether a client has requested a retry, and the phase is still that of the failure."""
        return self.phase == "Degraded" and self.reason == ABORTED and not self.aborted

    @property
    def is_available(self) -> bool | None:
        """Whether live traffic reaches all desired replicas, or None if there is no `Available` condition."""
        return next((item.get("status") == "True" for item in self.conditions if item["type"] == "Available"), None)

    @property
    def lacks_replicas(self) -> bool:
        """Whether bluegreen's controller reports that a stable revision exists, and live traffic lacks replicas."""
        return bool(self.record and self.record.stable) and self.is_available is False

    @property
    def standing(self) -> Standing:
        """The standing that the controller has published. Argo's fields tell only some of them apart."""
        if self.aborted:  # a client sets `abort` before the phase and the traffic change
            is_back = self.phase == "Degraded" and self.stable in ("", self.active)
            return Standing.ROLLED_BACK if is_back else Standing.ROLLING_BACK
        if self.phase == HEALTHY:
            return Standing.RELEASED
        if self.phase == "Degraded":
            return Standing.FROZEN if self.record and is_frozen(self.record) else Standing.STALLED
        if self.held:
            return Standing.TIMED_PAUSE if self.held.until else Standing.WAITING
        return Standing.WAITING if self.phase == "Paused" else Standing.RUNNING

    @staticmethod
    def of(obj: Object, workload: Object | None = None) -> RolloutStatus:
        """Return the status of a Rollout object. `workload` is what its `workloadRef` names, if that can be read."""
        status = obj.get("status") or {}
        # Argo's controller writes the Rollout back from Go structs, which adds some empty fields and drops others.
        template = obj["spec"].get("template") if without_dropped_values(obj["spec"].get("template")) else None
        released = template or (workload and without_added_metadata(workload.get("spec", workload)["template"]))
        seen = str(status.get("observedGeneration", "")) == str(obj["metadata"]["generation"])
        record = None
        with suppress(RecordError):  # any client can write a condition
            record = record_in(obj)
        return RolloutStatus(
            phase=str(status.get("phase", "")),
            message=str(status.get("message", "")),
            seen=seen and _is_workload_seen(obj, workload),
            current=str(status.get("currentPodHash", "")),
            stable=str(status.get("stableRS", "")),
            active=str((status.get("blueGreen") or {}).get("activeSelector", "")),
            aborted=bool(status.get("abort")),
            pause=next((str(pause.get("reason")) for pause in status.get("pauseConditions") or ()), ""),
            template=template,
            digest=template_digest(released) if released else "",
            version=str(obj["metadata"]["resourceVersion"]),
            uid=str(obj["metadata"]["uid"]),
            held=_held(record),
            hook_wait=_hook_wait(record),
            has_old_replicas=status.get("replicas", 0) > status.get("updatedReplicas", 0),
            reason=reason_in(obj),
            queued=record.queued or "" if record else "",
            called_off=record.called_off.revision if record and record.called_off else "",
            conditions=tuple(conditions_in(obj)),
            record=None if is_written_by_argo(obj) else record,
            analysis_failed=_has_failed_analysis(status.get("blueGreen") or {}),
        )


def _has_failed_analysis(blue_green: Object) -> bool:
    runs = (blue_green.get(f"{stage}PromotionAnalysisRunStatus") or {} for stage in ("pre", "post"))
    return any(run.get("status") in ("Failed", "Error") for run in runs)


def conditions_in(body: Object) -> list[Any]:
    """Return the conditions in an object's status, except those without a type."""
    status = body.get("status")
    raw = status.get("conditions") if isinstance(status, _MAPPING) else None
    conditions = raw if isinstance(raw, list) else ()
    return [
        condition
        for condition in conditions
        if isinstance(condition, _MAPPING) and isinstance(condition.get("type"), str)
    ]


def conditions_by_type(obj: Object) -> dict[str, Object]:
    """Return the conditions in a Rollout's status. Malformed ones, which any client can write, are left out."""
    return {condition["type"]: condition for condition in conditions_in(obj)}


def record_text(body: Object) -> str:
    """Return the JSON of the record in an object's status, or an empty string if there is none."""
    return next(
        (
            str(condition.get("message", ""))
            for condition in conditions_in(body)
            if condition["type"] == RECORD_CONDITION
        ),
        "",
    )


def record_in(body: Object) -> Record | None:
    """Return the record in an object's status, or None if there is none. Raises the same errors as `load_record`."""
    text = record_text(body)
    return load_record(text) if text else None


def reason_in(obj: Object) -> str:
    """Return the reason for a Rollout's phase. Without conditions, that is the word with which its message starts."""
    conditions = conditions_by_type(obj)
    if condition := conditions.get(INVALID_SPEC) or conditions.get("Progressing"):
        return str(condition.get("reason", ""))
    return str((obj.get("status") or {}).get("message", "")).partition(":")[0]


def is_written_by_argo(obj: Object) -> bool:
    """Return True if Argo's controller has written the status since the record was saved, if it ever was."""
    updated_at = {kind: str(condition.get("lastUpdateTime", "")) for kind, condition in conditions_by_type(obj).items()}
    return updated_at.get("Progressing", "") > updated_at.get(RECORD_CONDITION, "")


def has_controller(body: Object) -> bool:
    """Return True if bluegreen's controller manages this Rollout object. It saves no record until the spec is valid."""
    return bool(record_text(body) or reason_in(body) == INVALID_SPEC) and not is_written_by_argo(body)


def _hook_wait(record: Record | None) -> str:
    if record and record.undo and record.undo.target == record.current:
        return f"an undo to revision {record.current} is in progress, and a rejected revision is not released"
    if record is None or not waits_for_hooks(record):
        return ""
    if record.findings.awaits_policy:
        return record.phase.message
    for hook in holding_hooks(record):
        return f"waiting for hook {hook} of the previous release to finish; approve --gate {hook} ends the wait"
    return "waiting for the hooks of the previous release"


def _held(record: Record | None) -> Paused | None:
    prefixes = (APPROVAL_GATE_PREFIX, AFTER_GATE_PREFIX)
    phase = record.phase if record else None
    if isinstance(phase, Paused) and (phase.gate in (WINDOW_GATE, UNFIT_GATE) or phase.gate.startswith(prefixes)):
        return phase
    return None


def _is_workload_seen(obj: Object, workload: Object | None) -> bool:
    """Return False if the status is known to describe another generation of the `workloadRef` workload."""
    observed = (obj.get("status") or {}).get("workloadObservedGeneration")
    generation = workload["metadata"].get("generation") if workload else annotations_of(obj).get(_WORKLOAD_GENERATION)
    return not (obj["spec"].get("workloadRef") and observed and generation) or str(observed) == str(generation)


def template_digest(template: Object) -> str:
    """Return a hash of a pod template that stays the same when the API server or Argo's controller rewrites it."""
    return stored_hash(template_text(template))


def workload_ref_in(obj: Object) -> Object:
    """Return a Rollout's `workloadRef`. It is empty if that is not a mapping, which the CRD does not reject."""
    ref = (obj.get("spec") or {}).get("workloadRef")
    return ref if isinstance(ref, _MAPPING) else {}


async def referenced_workload(api: Api, namespace: str, obj: Object) -> Object | None:
    """Return the workload that a Rollout's `workloadRef` names, or None if there is none that can be read."""
    ref = workload_ref_in(obj)
    if ref.get("kind") in KINDS and ref.get("name"):
        with suppress(NotFound, Forbidden):
            return await api.get(KINDS[ref["kind"]], namespace, ref["name"])
    return None


class RolloutClient:
    """Reads, applies and watches one Rollout object in the Kubernetes API."""

    def __init__(self, api: Api, rollout: Rollout, kind: Kind = ROLLOUT) -> None:
        self._api = api
        self._rollout = rollout
        self._kind = kind

    async def exists(self) -> bool:
        """Return True if the object exists in Argo's API group or in bluegreen's. The other methods use that group."""
        with suppress(NotFound):
            await self._api.get(ROLLOUT, self._rollout.namespace, self._rollout.name)
            self._kind = ROLLOUT
            return True
        with suppress(NotFound, Forbidden):  # A Role from an older `bluegreen rbac` does not cover this group.
            await self._api.get(OWN_ROLLOUT, self._rollout.namespace, self._rollout.name)
            self._kind = OWN_ROLLOUT
            return True
        return False

    async def declare(self, document: Object) -> RolloutStatus:
        """Update the Rollout from `document`, using server-side apply.

        A field that `document` omits is kept if another manager than `kubectl apply` owns it. Raises `CommandError`
        if `document` is of the other API group.
        """
        name = self._rollout.name
        if document["apiVersion"] != self._kind.version:
            raise CommandError(
                f"Rollout {name} has apiVersion {self._kind.version} in the cluster, but {document['apiVersion']} in "
                "the manifest: change the manifest's apiVersion"
            )
        metadata = {**document["metadata"], "namespace": self._rollout.namespace}
        body: Object = {**document, "metadata": metadata}
        # The workload is read first, so that a failure to read it leaves nothing applied.
        workload = await referenced_workload(self._api, self._rollout.namespace, body)
        return RolloutStatus.of(await apply_manifest(self._api, self._kind, body), workload)

    async def status(self) -> RolloutStatus | None:
        """Read the Rollout's current status. Return None if the Rollout is deleted or is being deleted."""
        try:
            obj = await self._api.get(self._kind, self._rollout.namespace, self._rollout.name)
        except NotInstalled:
            raise
        except NotFound:
            return None
        if obj["metadata"].get("deletionTimestamp"):
            return None
        return RolloutStatus.of(obj, await referenced_workload(self._api, self._rollout.namespace, obj))

    async def abort(self, seen: RolloutStatus) -> None:
        """Request an abort, as `kubectl argo rollouts abort` does. Raises `Conflict` if the object changed since."""
        await self._patch_status(seen, {"abort": True})

    async def retry(self, seen: RolloutStatus) -> None:
        """Request a retry, as `kubectl argo rollouts retry` does. Raises `Conflict` if the object changed since."""
        # Argo would switch the traffic and then fail on the old run, without measuring again.
        old_run = {"blueGreen": {"postPromotionAnalysisRunStatus": None}} if seen.record is None else {}
        await self._patch_status(seen, {"abort": False, **old_run})

    async def add_condition(self, seen: RolloutStatus, condition: Object, fields: Object) -> None:
        """Add a condition to the status, and set `fields` there. Raises `Conflict` if the object changed since."""
        await self._patch_status(seen, {**fields, "conditions": [*seen.conditions, condition]})

    async def _patch_status(self, seen: RolloutStatus, fields: Object) -> None:
        body = {"metadata": {"resourceVersion": seen.version}, "status": fields}
        await self._api.patch(self._kind, self._rollout.namespace, self._rollout.name, body, part="status")
