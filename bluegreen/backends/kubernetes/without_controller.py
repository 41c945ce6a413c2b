"""Refuses what only the controller can do correctly. The backend checks it in every `apply`, and a job also earlier."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress

from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.default_policies import bypassed_approvals
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.workloads.pod_template import template_of_workload
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.errors import PermanentBackendError, Problem, RecordError, SpecError


async def needs_controller(
    revisions: Revisions, template: Object | None, objects: Sequence[Object], report: Callable[[str], None]
) -> list[str]:
    """Describe the restart and the approvals that a release of `template` would skip. `objects` are a job's files."""
    problems = list[str]()
    with suppress(Forbidden):  # the release reports that
        problems += await revisions.restart_problems(template) if template else []
    bypassed = await bypassed_approvals(revisions.api, revisions.rollout, objects, report)
    if bypassed and not (template and await revisions.is_exempt(template)):
        problems += bypassed
    return problems


async def require_no_controller(revisions: Revisions) -> None:
    """Raise `SpecError` if the rollout needs the controller. A return is never refused."""
    rollout = revisions.rollout
    template: Object = rollout.template
    if not template and (ref := rollout.workload_ref):
        with suppress(NotFound, Forbidden):  # the release reports that
            workload = await revisions.api.get(KINDS[ref.kind], rollout.namespace, ref.name)
            template = template_of_workload(workload)
    problems = await needs_controller(revisions, template, (), lambda _note: None)
    if problems and not (template and await revisions.is_return(template)):
        raise SpecError([Problem((), problem) for problem in problems])


async def release_problems(revisions: Revisions) -> list[str]:
    """Describe an outdated record, or the approvals that a new attempt of the stored rollout would skip."""
    with suppress(Forbidden):  # the release reports that
        if problems := await revisions.record_problems():
            return problems
    return await bypassed_approvals(revisions.api, revisions.rollout, (), lambda _note: None)


async def require_current_record(revisions: Revisions) -> None:
    """Raise `PermanentBackendError` if the record has missed a release, so that no engine acts on it."""
    with suppress(Forbidden, RecordError):  # the engine reports these
        if problems := await revisions.record_problems():
            raise PermanentBackendError(problems[0], remedy="until then, nothing is released or moved")
