"""The actions that the state machine can request, such as scaling a revision or switching a router.

Each action states the full desired state of one object, never a delta. It is therefore safe to run any subset of a
decision's actions, in any order, any number of times.

An action that moves traffic or removes replicas carries the object's concurrency token (like resourceVersion) as it was
observed. The action is rejected if the object has changed since then.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from attrs import field, frozen

from bluegreen.core.snapshot import ActionFailure, Key, Nothing, Slot, Target
from bluegreen.core.spec import JSON, Metric, RevisionId, SecretKeyRef
from bluegreen.core.spec.values import keys_only


@frozen
class Ensure:
    """Create the revision if necessary, and scale it up to at least `replicas` replicas."""

    revision: RevisionId
    replicas: int


@frozen
class Retire:
    """An action that scales a revision down to at most `replicas` replicas.

    It is rejected unless the revision's concurrency token (like resourceVersion) still equals `if_version`.
    """

    revision: RevisionId
    if_version: str
    replicas: int = 0


@frozen
class Forget:
    """An action that deletes a revision with no replicas from the revision history.

    It is rejected unless the revision's concurrency token (like resourceVersion) still equals `if_version`.
    """

    revision: RevisionId
    if_version: str


@frozen
class Prepare:
    """An action that configures a backend for each revision in `targets` on the router named `layer`.

    Backends of other revisions are removed, unless a route still uses them. No traffic moves.
    """

    layer: str
    targets: frozenset[Target]


@frozen
class Point:
    """An action that switches the active or preview route (`slot`) of the router named `layer` to a revision.

    It is rejected unless the router's concurrency token (like resourceVersion) still equals `if_version`. Only the
    preview route may be set to route nowhere.
    """

    layer: str
    slot: Slot
    revision: RevisionId | Nothing
    if_version: str


@frozen
class Measure:
    """An action that sends `query` to the metric provider named `provider`, with a timeout of `timeout_s` seconds.

    `key` identifies the measurement, so repeating the action does not measure twice.

    `secrets` holds references to secrets, not their values. Just before sending the query, the engine reads each secret
    and substitutes it for the matching `{{args.NAME}}` placeholder.

    `release` has the fields `image`, `stableImage` and `images`, as for `RunHook`. It is empty outside a release.
    """

    key: Key
    provider: str
    query: Mapping[str, JSON] = field(factory=dict[str, JSON], repr=keys_only)
    timeout_s: float = 30.0
    secrets: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])
    release: Mapping[str, JSON] = field(factory=dict[str, JSON], kw_only=True, eq=False, repr=False)
    _metric: Metric | None = field(default=None, kw_only=True, eq=False, repr=False, alias="_metric")
    """The metric that will judge the result, so that the engine can check that masking keeps the verdict."""


@frozen
class CallGate(Measure):
    """A measurement that calls a gate's `function` with `argument`, instead of a provider. Its result is a bool."""

    function: Callable[..., object] = field(kw_only=True, eq=False, repr=False)
    argument: object = field(kw_only=True, eq=False, repr=False)


@frozen
class RunHook:
    """An action that runs a hook, such as a migration, with a timeout of `timeout_s` seconds.

    `key` identifies the run, so repeating the action does not run the hook twice. `secrets` holds references to
    secrets. The engine reads each one and substitutes it for the matching `{{args.NAME}}` placeholder in `hook`.

    `hook` is a mapping with these entries:

    - `kind`: the type of hook, such as `command` or `webhook`. The options of that type are further entries.
    - `release`: the details of the release, which are passed to the hook: `rollout`, `namespace`, `revision`, `stable`,
      `attempt` and `hook`. If the images are known, it also has `image` and `stableImage`, which are those of the first
      container or None, and `images`, which maps each container's name to its image in the new revision.
    - `resumed`: present if the hook was requested before, in which case an earlier engine may have started it.
    """

    key: Key
    hook: Mapping[str, JSON] = field(factory=dict[str, JSON], repr=keys_only)
    timeout_s: float = 600.0
    secrets: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])


@frozen
class AwaitHook(RunHook):
    """Read the result of a hook that was started and is no longer declared. Its `hook` is empty, and nothing starts."""


@frozen
class Cancel:
    """An action that stops the measurement or hook identified by `key`, and reports its result as cancelled."""

    key: Key


Task = Measure | RunHook
Action = Ensure | Retire | Forget | Prepare | Point | Measure | RunHook | Cancel

# `decide` finds the failures that concern an object by searching `ActionFailure.what` for the labels below. Programs
# that call `decide` build the same text, so the words must not change.
PREPARE_LABEL: Final = "prepare layer"
"""The text that identifies a `Prepare` action in `ActionFailure.what`. A space and the router's name follow it."""


def revision_label(revision: RevisionId | Nothing) -> str:
    """Return `revision ID`, the phrase that names a revision in the description of a failed action."""
    return f"revision {revision}"


def task_label(key: Key) -> str:
    """Return the phrase that names a measurement or hook in the description of a failed action."""
    return f"{key.run} {key.metric} {key.number} of attempt {key.attempt}"


def router_label(name: str) -> str:
    """Return `layer NAME`, the phrase that names a router in the description of a failed action.

    "Layer" is the code's word for a router. To find a router's failures, match the phrase as whole words, so that
    `layer edge` does not match `layer edge2`.
    """
    return f"layer {name}"


def router_names(names: Iterable[str]) -> str:
    """Format router names for a message: "router edge" or "routers edge, service"."""
    listed = list(names)
    return f"{'router' if len(listed) == 1 else 'routers'} {', '.join(listed)}"


def reworded(what: str) -> str:
    """Return the description of an action (`ActionFailure.what`) as users read it, with "router" for "layer"."""
    what = re.sub(r"  \d+ of attempt ", " of attempt ", what)  # a hook has no metric whose measurements are numbered
    return what.replace(f"{PREPARE_LABEL} ", "prepare router ").replace(" of layer ", " of router ")


def failure_text(failure: ActionFailure) -> str:
    """Describe a failed action and its cause for a status message."""
    return f"cannot {reworded(failure.what)}: {failure.error}"
