"""Finds the container images of a revision, for its gates and hooks.

The declared template is not enough. An `onAbort` hook may start after the next image has been declared, for a revision
that was never created. A rollout that has hooks therefore keeps the images of its attempt in a note in the record. The
note is a `LayerMemory` entry, which every released version can read, and `on` holds its content as JSON.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from attrs import field, frozen

from bluegreen.core.decide.decision import Plan
from bluegreen.core.gates import Gate, HookGate
from bluegreen.core.record import LayerMemory
from bluegreen.core.release_variables import container_images
from bluegreen.core.spec import RevisionId

IMAGES_NOTE: Final = "images/attempt"
"""The name of the `LayerMemory` entry that holds the note."""


@frozen
class _Note:
    """The images of an attempt's revisions, by revision and container name.

    `inherited` names the gates that were already pending when the note was first written, so an earlier version of
    bluegreen started them.
    """

    attempt: int = -1
    images: Mapping[str, Mapping[str, str]] = field(factory=dict[str, Mapping[str, str]])
    inherited: tuple[str, ...] = ()


def remember_images(plan: Plan) -> None:
    """Store the images of the current, stable and previous revisions in the record, if the rollout has hooks."""
    record = plan.record
    if not plan.rollout.policy.hooks:
        return
    note = _read_note(plan)
    pending = tuple(memory.gate for memory in record.gates if memory.attempt == record.attempt and not memory.answer)
    revisions = filter(None, (record.current, record.stable, record.previous))
    images = {revision: list(revision_images(plan, revision).items()) for revision in revisions}
    content = [record.attempt, images, note.inherited if note.attempt == record.attempt else pending]
    plan.memorize(LayerMemory(IMAGES_NOTE, on=RevisionId(json.dumps(content, separators=(",", ":")))))


def gate_images(plan: Plan, gate: Gate) -> tuple[Mapping[str, str], Mapping[str, str]]:
    """Return the images of the current revision and of the stable revision, each by container name.

    A webhook that an earlier version has started gets none. Its request may be repeated with the same idempotency key,
    and a server may then reject a body that has changed.
    """
    if isinstance(gate, HookGate) and gate.hook.kind == "webhook":
        note = _read_note(plan)
        if note.attempt == plan.record.attempt and gate.name in note.inherited:
            return {}, {}
    return revision_images(plan, plan.record.current), revision_images(plan, plan.record.stable)


def revision_images(plan: Plan, revision: RevisionId | None) -> Mapping[str, str]:
    """Return a revision's images by container name, or an empty mapping if they are unknown."""
    if revision is None:
        return {}
    state = plan.revisions.get(revision)
    template = state.template if state else None
    if not template and plan.workloads and plan.workloads.template == revision:
        template = plan.workloads.referenced_template or plan.rollout.template
    return container_images(template) or _read_note(plan).images.get(revision, {})


def _read_note(plan: Plan) -> _Note:
    """Return the stored note, or an empty one if it is missing or unreadable."""
    with suppress(ValueError, TypeError, AttributeError, RecursionError):
        attempt, images, inherited = json.loads(plan.record.layer(IMAGES_NOTE).on or "")
        by_revision = {key: {str(name): str(image) for name, image in pairs} for key, pairs in images.items()}
        return _Note(attempt, by_revision, tuple(inherited))
    return _Note()
