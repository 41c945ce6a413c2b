"""Opens the store that a command's options select, and describes it."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from contextlib import suppress
from functools import cache

from attrs import evolve

from bluegreen.cli.options import KUBERNETES, CommonOptions
from bluegreen.client.stores.base import RolloutHandle, RolloutStore
from bluegreen.client.stores.calendars import CalendarStore, LocalCalendarStore, hold_line
from bluegreen.client.stores.selection import open_store
from bluegreen.errors import BackendError


@cache
def store_of(common: CommonOptions) -> RolloutStore:
    """Return the store that the options select: a Kubernetes namespace or a local state directory."""
    return open_store(
        common.backend,
        common.closing,
        state_dir=common.state_dir,
        context=common.context,
        namespace=common.namespace,
        secrets=common.secrets,
    )


async def calendar_store_of(common: CommonOptions) -> CalendarStore:
    """Return the release calendars of the cluster or the state directory that the options select."""
    if common.backend != KUBERNETES:
        return LocalCalendarStore(common.state_dir)
    from bluegreen.client.stores.cluster import ClusterRolloutStore  # The Kubernetes client is slow to import.

    store = store_of(common)
    assert isinstance(store, ClusterRolloutStore)
    return await store.calendars()


async def hold_notices(common: CommonOptions, handles: Iterable[RolloutHandle]) -> list[str]:
    """Return a line for each calendar that holds the promotions of any of these rollouts now, if it can be read."""
    lines = list[str]()
    with suppress(BackendError):
        store = await calendar_store_of(common)
        for namespace in sorted({handle.namespace for handle in handles}):
            calendars, errors = await store.all(namespace)
            lines += [*filter(None, map(hold_line, calendars)), *(f"a calendar is invalid: {text}" for text in errors)]
    return [f"note: {line}" for line in dict.fromkeys(lines)]


def backend_line(common: CommonOptions, handle: RolloutHandle | None = None) -> str:
    """Return the `Using backend ...` line, which a command prints before it changes anything.

    `handle` is the command's rollout. The namespace in its name takes precedence over --namespace.
    """
    if handle and common.namespace:
        common = evolve(common, namespace=handle.namespace)
    store = store_of(common)
    return f"Using backend {store.backend}, {store.where}"


def copy_notice(common: CommonOptions, handle: RolloutHandle) -> str:
    """Return why a local rollout seems to be down if its state is a copy of one that is in use, and "" otherwise."""
    if store_of(common).backend != "local":
        return ""
    from bluegreen.backends.local.state.access import original_of
    from bluegreen.client.stores.local import LocalRollout

    if not isinstance(handle, LocalRollout) or (original := original_of(handle.place)) is None:
        return ""
    return (
        f"{handle.place.folder} is a copy of {original}, so it does not show the live traffic. "
        f"For that, use --state-dir {shlex.quote(str(original.parent))}"
    )
