"""Compares the workload that `workloadRef` names, which a release does not apply, with its copy in the manifest."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from contextlib import suppress

from bluegreen.backends.kubernetes.cache.entry import LAST_APPLIED
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import Object, annotations_of
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.rollout_client import template_digest
from bluegreen.backends.kubernetes.workloads.empty_values import has_values
from bluegreen.backends.kubernetes.workloads.pod_template import template_of_workload, without_added_metadata
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.core.spec import Rollout
from bluegreen.errors import CommandError
from bluegreen.lint import Surroundings


async def released_template(
    api: Api, rollout: Rollout, objects: Sequence[Object], revisions: Revisions, warn: Callable[[str], None]
) -> Object | None:
    """Return the pod template that would be released, or None if its workload is missing or may not be read.

    Raises `CommandError` if the manifest's template was not applied. A return is no exception, because the job would
    report a rollback that has not happened.
    """
    ref = rollout.workload_ref
    if ref is None or rollout.template:
        return rollout.template
    refusal = f"cannot release {rollout.name}, so nothing was applied: {ref.kind} {ref.name}"
    try:
        workload = await api.get(KINDS[ref.kind], rollout.namespace, ref.name)
    except NotFound:
        return None
    except Forbidden as error:
        warn(f"cannot read {ref.kind} {ref.name}, so the result may be that of its previous pod template: {error}")
        return None
    live = template_of_workload(workload)
    declared = Surroundings(rollout, objects).pod.value
    if declared and template_digest(without_added_metadata(declared)) != template_digest(live):
        difference = "has another pod template in the cluster than in the manifest"
        if not await _was_applied(without_added_metadata(declared), workload, revisions):
            remedy = f"Use kubectl apply on any calendars and policies first, then on the {ref.kind}"
            raise CommandError(f"{refusal} {difference}. {remedy}. Or leave the {ref.kind} out of the manifest")
        warn(f"{ref.kind} {ref.name} {difference}. The one in the cluster is released")
    return live


async def _was_applied(declared: Object, workload: Object, revisions: Revisions) -> bool:
    """Return True if the differences come from another tool, such as a webhook or `kubectl set image`."""
    live = template_of_workload(workload)
    if LAST_APPLIED not in annotations_of(workload):  # Helm, Flux and a server-side apply do not write it
        # A revert may only remove a field. A webhook would have added that field to the earlier revision too.
        return has_values(live, declared) and not (_has_one_author(workload) and await revisions.is_return(declared))
    with suppress(KeyError, ValueError):
        applied = template_of_workload(json.loads(annotations_of(workload)[LAST_APPLIED]))
        if template_digest(applied) == template_digest(declared):
            return True
    added = {key: value for key, value in annotations_of(live).items() if key not in annotations_of(declared)}
    return template_digest(without_added_metadata(live, {"annotations": added})) == template_digest(declared)


def _has_one_author(workload: Object) -> bool:
    """Return True if a single field manager has written the pod template."""
    owned = (entry.get("fieldsV1") or {} for entry in workload["metadata"].get("managedFields") or ())
    return sum("f:template" in fields.get("f:spec", fields) for fields in owned) == 1
