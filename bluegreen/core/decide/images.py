"""Finds the container images of a revision, for its gates and hooks.

The declared template is not enough. An `onAbort` hook may start after the next image has been declared, for a revision
that was never created. A rollout that has hooks therefore keeps the images of its attempt in the record.
"""

from __future__ import annotations

from collections.abc import Mapping

from bluegreen.core.decide.decision import Plan
from bluegreen.core.gates import Gate, HookGate, MoveHookGate
from bluegreen.core.record import AttemptImages, ContainerImage
from bluegreen.core.release_variables import container_images
from bluegreen.core.spec import RevisionId


def remember_images(plan: Plan) -> None:
    """Store the images of the current, stable and previous revisions in the record, if the rollout has hooks."""
    record = plan.record
    if not plan.rollout.policy.hooks:
        return
    containers = tuple(
        ContainerImage(revision, container, image)
        for revision in dict.fromkeys(filter(None, (record.current, record.stable, record.previous)))
        for container, image in revision_images(plan, revision).items()
    )
    if record.images and record.images.attempt == record.attempt:
        inherited = record.images.inherited
    else:
        inherited = tuple(gate.gate for gate in record.gates if gate.attempt == record.attempt and not gate.answer)
    if (images := AttemptImages(record.attempt, containers, inherited)) != record.images:
        plan.remember(images=images)


def gate_images(plan: Plan, gate: Gate) -> tuple[Mapping[str, str], Mapping[str, str]]:
    """Return the images of the current revision and of the stable revision, each by container name.

    A webhook that an earlier version has started gets none. Its request may be repeated with the same idempotency key,
    and a server may then reject a body that has changed.
    """
    record = plan.record
    inherited = record.images.inherited if record.images and record.images.attempt == record.attempt else ()
    if isinstance(gate, HookGate) and gate.hook.kind == "webhook" and gate.name in inherited:
        return {}, {}
    revision = gate.move.revision if isinstance(gate, MoveHookGate) else record.current
    return revision_images(plan, revision), revision_images(plan, record.stable)


def revision_images(plan: Plan, revision: RevisionId | None) -> Mapping[str, str]:
    """Return a revision's images by container name, or an empty mapping if they are unknown."""
    if revision is None:
        return {}
    state = plan.revisions.get(revision)
    template = state.template if state else None
    if not template and plan.workloads and plan.workloads.template == revision:
        template = plan.workloads.referenced_template or plan.rollout.template
    stored = plan.record.images.containers if plan.record.images else ()
    return container_images(template) or {item.container: item.image for item in stored if item.revision == revision}
