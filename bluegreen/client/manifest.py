"""Reads a manifest for a store, and selects the rollouts to release."""

from __future__ import annotations

import os
from collections.abc import Sequence

from attrs import evolve

from bluegreen.client.output import ProgressOutput
from bluegreen.client.stores.base import ManifestObject, RolloutStore
from bluegreen.client.stores.selection import KUBERNETES
from bluegreen.core import commands
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.config_maps import config_maps_in
from bluegreen.errors import CommandError
from bluegreen.manifests import Loaded, read
from bluegreen.manifests.dependency_check import dependencies_of, key_of
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE
from bluegreen.manifests.warning_groups import grouped_warnings


def read_manifest(store: RolloutStore, files: Sequence[str], namespace: str | None, name: str | None = None) -> Loaded:
    """Read the files and check that their rollouts can run in the store. Raises `ManifestError` if not.

    `name` is the rollout that the user selected, if any.
    """
    elsewhere = ("Service",) if store.backend == KUBERNETES else ()  # The Services may already exist in the cluster.
    return read(
        *files,
        check=store.check,
        check_around=store.check_around,
        namespace=namespace or DEFAULT_NAMESPACE,
        elsewhere=elsewhere,
        selected=name,
    )


def show_warnings(loaded: Loaded, progress: ProgressOutput) -> None:
    """Show the notes and warnings about a manifest."""
    for note in loaded.notes:
        progress.echo(f"note: {note}")
    for text in grouped_warnings(loaded.warnings):
        progress.echo(f"warning: {text}")


def select_rollouts(files: Sequence[str], rollouts: Sequence[Rollout], name: str | None) -> Sequence[Rollout]:
    """Return the rollouts to release: the one named `name`, or all of them if `name` is None."""
    selected = [rollout for rollout in rollouts if name is None or is_named(rollout, name)]
    if not selected:
        if name and os.path.exists(name):
            raise CommandError(f"{name} is a file, not a rollout name: put -f before each file")
        declared = ", ".join(rollout.name for rollout in rollouts)
        raise CommandError(f"no rollout named {name} in {', '.join(files)}; choose from: {declared}")
    keys = {key_of(rollout) for rollout in selected}
    later = [other for other in rollouts if key_of(other) not in keys or keys & dependencies_of(other).keys()]
    return [_with_later_readers(rollout, later) for rollout in selected]


def _with_later_readers(rollout: Rollout, later: Sequence[Rollout]) -> Rollout:
    """Note the ConfigMaps whose change would release a `later` rollout before its own pod template arrives."""
    others = (other for other in later if other.namespace == rollout.namespace and other is not rollout)
    readers = {name: other.name for other in others for name in config_maps_in(other.template)}
    return evolve(rollout, _later_readers=readers) if readers else rollout


def objects_for(store: RolloutStore, rollout: Rollout, loaded: Loaded) -> list[ManifestObject]:
    """Return the manifest's objects, without the Services of its other rollouts.

    A release creates every missing Service that it is given, and another rollout's would select all of its revisions.
    """
    objects: Sequence[ManifestObject] = loaded.objects
    others = {name for other in loaded.rollouts for name in store.services_of(other)} - store.services_of(rollout)
    return [
        document
        for document in objects
        if (document.get("apiVersion"), document.get("kind")) != ("v1", "Service")
        or document["metadata"]["name"] not in others
    ]


def is_named(rollout: Rollout, name: str) -> bool:
    """Return True if `name` is the rollout's `NAME` or `NAMESPACE/NAME`."""
    return name in (rollout.name, f"{rollout.namespace}/{rollout.name}")


def only_rollout(rollouts: Sequence[Rollout], remedy: str) -> Rollout:
    """Return the only rollout. Raises `CommandError` with `remedy` if there are several."""
    if len(rollouts) > 1:
        names = ", ".join(f"{rollout.namespace}/{rollout.name}" for rollout in rollouts)
        raise CommandError(f"the manifest declares several rollouts ({names}): {remedy}")
    return rollouts[0]


def with_image(rollout: Rollout, image: object, container: str | None) -> Rollout:
    """Return the rollout with a new image, or unchanged if `image` is None."""
    if image is None:
        if container is not None:
            raise CommandError(f"container {container} is named, but no image is given for it")
        return rollout
    if not isinstance(image, str):
        raise CommandError(f"the image must be a string such as shop:v2, got {type(image).__name__}")
    if not image.strip():
        raise CommandError("the image is empty: check that the variable with its name is set")
    return commands.set_image(rollout, image, container)
