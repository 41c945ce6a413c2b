"""Warns about the rollouts that depend on one that is rolled back or deleted."""

from __future__ import annotations

from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.plain import echo
from bluegreen.client.dependents import search_dependents
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.spec import RevisionId


async def warn_of_dependents(
    common: CommonOptions, handle: RolloutHandle, target: RevisionId | None = None, *, is_deleted: bool = False
) -> None:
    """Print the warnings of `search_dependents`."""
    await search_dependents(store_of(common), handle, target, _warn, is_deleted=is_deleted)


def _warn(text: str) -> None:
    echo(f"warning: {text}.", err=True)
