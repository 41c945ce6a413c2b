"""Finds what only the controller can do correctly: a restart, and the approvals of a default policy."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress

from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.default_policies import bypassed_approvals
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.workloads.pod_template import template_of_workload
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS


async def needs_controller(
    revisions: Revisions, objects: Sequence[Object] = (), report: Callable[[str], None] = lambda _note: None
) -> list[str]:
    """Return why the rollout must not be released without the controller. `objects` are those in a job's files."""
    bypassed = await bypassed_approvals(revisions.api, revisions.rollout, objects, report)
    if not bypassed and revisions.rollout.restart_at is None:
        return []
    if not (template := await _template(revisions)):
        return bypassed
    problems = list[str]()
    with suppress(Forbidden):  # the release reports that
        problems += await revisions.restart_problems(template)
    if bypassed and not await revisions.is_exempt(template):
        problems += bypassed
    return await revisions.unless_return(template, problems, report)


async def _template(revisions: Revisions) -> Object:
    rollout = revisions.rollout
    if not rollout.template and (ref := rollout.workload_ref):
        with suppress(NotFound, Forbidden):  # the release reports that
            return template_of_workload(await revisions.api.get(KINDS[ref.kind], rollout.namespace, ref.name))
    return rollout.template
