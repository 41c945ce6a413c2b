"""Actions, each of which states the full desired state of one object and never a delta.

It is safe to run any subset of a decision's actions, in any order, any number of times. An action that moves traffic
or removes replicas carries the object version that it was decided on, and is rejected if that version has changed.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, TypeAlias

from attrs import field, frozen

from bluegreen.core.snapshot import Key, Nothing, Slot, Target
from bluegreen.core.spec import JSON, RevisionId, SecretKeyRef


@frozen
class Ensure:
    """Create the revision if necessary, and scale it up to at least `replicas` replicas."""

    revision: RevisionId
    replicas: int


@frozen
class Retire:
    """Scale the revision down to at most `replicas` replicas, if its version is still `if_version`."""

    revision: RevisionId
    if_version: str
    replicas: int = 0


@frozen
class Forget:
    """Delete a revision that has no replicas from the revision history, if its version is still `if_version`."""

    revision: RevisionId
    if_version: str


@frozen
class Prepare:
    """Make exactly these revisions addressable on the router named `layer`."""

    layer: str
    targets: frozenset[Target]


@frozen
class Point:
    """Route a slot of the router named `layer` to the revision, if the router's version is still `if_version`.

    Only a preview slot may be routed to nothing.
    """

    layer: str
    slot: Slot
    revision: RevisionId | Nothing
    if_version: str


@frozen
class Measure:
    """Send `query` to the metric provider named `provider`, once per key, with a timeout of `timeout_s` seconds.

    The caller replaces each `{{args.NAME}}` in the query with the secret of that name in `secrets`.
    """

    key: Key
    provider: str
    query: Mapping[str, JSON] = field(factory=dict[str, JSON])
    timeout_s: float = 30.0
    secrets: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])


@frozen
class RunHook:
    """Run a hook once per key, with a timeout of `timeout_s` seconds. Secrets work as in `Measure`.

    `hook` contains `kind`, the options of that kind, and `release` (the details of the release that the hook receives).
    It also contains `resumed` if the hook was requested before, in which case an earlier engine may have started it.
    """

    key: Key
    hook: Mapping[str, JSON] = field(factory=dict[str, JSON])
    timeout_s: float = 600.0
    secrets: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])


@frozen
class Cancel:
    """Stop the measurement or hook with this key, and report it as cancelled."""

    key: Key


Task: TypeAlias = Measure | RunHook
Action: TypeAlias = Ensure | Retire | Forget | Prepare | Point | Measure | RunHook | Cancel

# `decide` finds the failures that concern an object by searching `ActionFailure.what` for the labels below. Programs
# that call `decide` build the same text, so the words must not change.
PREPARE_LABEL: Final = "prepare layer"
"""The text that identifies a `Prepare` action in `ActionFailure.what`. A space and the router's name follow it."""


def revision_label(revision: RevisionId | Nothing) -> str:
    """Return the text that identifies a revision in `ActionFailure.what`."""
    return f"revision {revision}"


def router_label(name: str) -> str:
    """Return the text that identifies a router in `ActionFailure.what`. It matches as whole words only."""
    return f"layer {name}"
