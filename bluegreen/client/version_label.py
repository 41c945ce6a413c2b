"""Warns when a new image keeps the version label that another rollout's `after` reads."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.client.stores.base import RolloutHandle, RolloutStore
from bluegreen.core.release_variables import container_images
from bluegreen.core.restrictions.dependencies import version_of
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.dependencies import VERSION_LABEL
from bluegreen.errors import BluegreenError
from bluegreen.manifests.dependency_check import dependencies_of, key_of

SEARCH_S: Final = 10.0
"""How long, in seconds, the search for such a rollout may delay the release. Its errors are ignored."""


async def warn_of_image_option(
    store: RolloutStore, rollout: Rollout, declared: Sequence[Rollout], echo: Callable[[str], None]
) -> None:
    """Warn about `rollout`, which is one of the `declared` rollouts of a manifest with the image that was passed."""
    if not version_of(rollout.template):
        return
    before = next(other for other in declared if key_of(other) == key_of(rollout))
    with suppress(BluegreenError, OSError):
        async with asyncio.timeout(SEARCH_S):
            placed = await store.with_namespace(rollout)
            handle = await store.controlled(f"{placed.namespace}/{placed.name}") or store.handle_for(placed)
            readers = [other.name for other in declared if _reads_version(other, rollout)]
            await _warn(store, await _stored(handle) or before, placed, readers, echo)


async def warn_of_set_image(
    store: RolloutStore, handle: RolloutHandle, image: str, container: str | None, echo: Callable[[str], None]
) -> None:
    """Warn about an image that is about to be set in a stored rollout."""
    with suppress(BluegreenError, OSError):
        async with asyncio.timeout(SEARCH_S):
            before = await handle.declared()
            if before.workload_ref:
                async with handle.connect(before) as backend:
                    template = (await backend.workloads.observe(before)).referenced_template
                before = evolve(before, template=template or {}, workload_ref=None)
            await _warn(store, before, before.with_image(image, container), [], echo)


async def _warn(
    store: RolloutStore, before: Rollout, after: Rollout, readers: list[str], echo: Callable[[str], None]
) -> None:
    version = version_of(after.template)
    is_new = container_images(before.template) != container_images(after.template)
    if not (is_new and version and version == version_of(before.template)):
        return
    if not readers:
        others = await asyncio.gather(*map(_stored, await store.neighbours(after)))
        readers = [other.name for other in others if other and _reads_version(other, after)]
    if readers:
        echo(
            f"warning: the new image of {after.name} keeps the label {VERSION_LABEL}: {version}, which the after gate "
            f"of {', '.join(readers)} reads. Change the label in the pod template together with the image"
        )


async def _stored(handle: RolloutHandle) -> Rollout | None:
    with suppress(BluegreenError, OSError):
        return (await handle.stored()).rollout
    return None


def _reads_version(other: Rollout, rollout: Rollout) -> bool:
    dependency = dependencies_of(other).get(key_of(rollout))
    return bool(dependency and dependency.version)
