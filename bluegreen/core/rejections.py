"""Keeps a rejected revision out: declaring its pod template again releases nothing.

An `undo`, an abort and a failure reject a revision. A revert does not, and neither does the abort by a job that was
stopped. Only `retry`, `promote --full` and `undo --to-revision` lift a rejection.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import evolve

from bluegreen.core.record import (
    Record,
    Rejection,
    is_given_up,
    is_known_good,
    is_promoted,
    is_undo_target,
    rejection_of,
)
from bluegreen.core.record.stable_order import is_earlier
from bluegreen.core.retirement import unfit_mark
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import JSON, RevisionId, Rollout

LIMIT: Final = 50
"""The number of rejections that a record keeps. The oldest one goes first, unless it lasts and another does not."""
CHART_LABELS: Final = frozenset({"helm.sh/chart", "app.kubernetes.io/version"})
"""The pod labels that change with every version of a Helm chart, even if only another of its services has changed."""


def with_rejection(record: Record, revision: RevisionId, *, by: str = "", crashed: bool = False) -> Record:
    """Return the record with `revision` rejected. `by` is the operator who did that, or "" after a failure."""
    earlier = rejection_of(record, revision) or Rejection(revision)
    served = earlier.served or _has_served(record, revision)
    rejection = evolve(earlier, by=by or earlier.by, served=served, crashed=crashed or earlier.crashed)
    rejections = [*(other for other in record.rejections if other is not earlier), rejection]
    if len(rejections) > LIMIT:
        rejections.remove(min(rejections[:-1], key=lambda other: other.lasts))
    proven = tuple(other for other in record.proven if other != revision)
    return evolve(record, rejections=tuple(rejections), proven=proven)


def _has_served(record: Record, revision: RevisionId) -> bool:
    is_live = revision == record.current and is_promoted(record)
    return is_live or revision in (*record.stable_order, *record.may_show)


def without_rejection(record: Record, revision: RevisionId | None) -> Record:
    """Return the record without the rejection of `revision`."""
    return evolve(record, rejections=tuple(other for other in record.rejections if other.revision != revision))


def without_declared_rejection(record: Record, rollout: Rollout, workloads: WorkloadsState) -> Record:
    """Return the record without every rejection that keeps the declared pod template out."""
    while rejection := declared_rejection(record, rollout, workloads):
        record = without_rejection(record, rejection.revision)
    return record


def declared_rejection(record: Record, rollout: Rollout, workloads: WorkloadsState) -> Rejection | None:
    """Return the rejection that keeps the declared pod template out, or None."""
    declared = workloads.template
    if is_undo_target(record, declared):
        return None
    if rejection := rejection_of(record, declared):
        return rejection
    if declared == record.stable or not any(rejection.digest for rejection in record.rejections):
        return None
    digest = _digest(workloads.referenced_template or rollout.template, workloads)
    twin = next((rejection for rejection in record.rejections if rejection.digest == digest), None)
    if twin is None or _is_like_stable(digest, record, workloads):
        return None
    is_revert = is_earlier(record.stable_order, declared)
    return twin if twin.lasts or not is_revert else None


def _is_like_stable(digest: str, record: Record, workloads: WorkloadsState) -> bool:
    """Return True if the stable revision has this digest, because an operator has brought that build back."""
    template = next((state.template for state in workloads.revisions if state.id == record.stable), None)
    return template is not None and not rejection_of(record, record.stable) and _digest(template, workloads) == digest


def is_overruled(record: Record, rollout: Rollout, workloads: WorkloadsState) -> bool:
    """Return True if the declared template is rejected, and must not keep an `undo` from having its attempt.

    An attempt that has failed stays in place, so that its job learns why. A good target then needs no attempt.
    """
    if record.undo is None or all(state.id != record.undo.target for state in workloads.revisions):
        return False
    if workloads.template == record.current and is_given_up(record) and can_run_beside(record, record.undo.target):
        return False
    return declared_rejection(record, rollout, workloads) is not None


def can_run_beside(record: Record, target: RevisionId) -> bool:
    """Return True if the target of an `undo` needs no check, and so may replace the undone stable revision directly."""
    is_fit = unfit_mark(record, target) is None
    return is_known_good(record, target) and is_fit and rejection_of(record, record.stable) is not None


def with_digests(record: Record, rollout: Rollout, workloads: WorkloadsState) -> Record:
    """Return the record with the digest of each rejected template that has a chart label. A command cannot see it."""
    templates = {state.id: state.template for state in workloads.revisions if state.template is not None}
    templates.setdefault(workloads.template, workloads.referenced_template or rollout.template)
    successor = record.undo.target if record.undo else record.stable

    def completed(rejection: Rejection) -> Rejection:
        template = templates.get(rejection.revision)
        if rejection.digest or template is None or CHART_LABELS.isdisjoint(_labels(template)):
            return rejection
        digest = _digest(template, workloads)
        # If only the labels tell it from the revision that replaces it, they must count.
        is_shared = successor in templates and _digest(templates[successor], workloads) == digest
        return evolve(rejection, digest=rejection.revision if is_shared else digest)

    rejections = tuple(map(completed, record.rejections))
    return record if rejections == record.rejections else evolve(record, rejections=rejections)


def _labels(template: Mapping[str, JSON]) -> Mapping[str, str]:
    return (template.get("metadata") or {}).get("labels") or {}


def _digest(template: Mapping[str, JSON], workloads: WorkloadsState) -> str:
    labels = {name: value for name, value in _labels(template).items() if name not in CHART_LABELS}
    return workloads._hash({**template, "metadata": {**(template.get("metadata") or {}), "labels": labels}})


def rejection_text(rejection: Rejection, declared: RevisionId) -> str:
    """Say why the `declared` revision is not released."""
    cause = f"was rejected by {rejection.by}" if rejection.by else "has failed before"
    if rejection.revision == declared:
        return f"revision {declared} is not released, because it {cause}"
    twin = f"revision {rejection.revision}, which {cause}"
    return f"revision {declared} is not released, because only its chart labels differ from {twin}"
