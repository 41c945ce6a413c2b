"""Warns about the rollouts that depend on one that is rolled back or deleted."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from bluegreen.cli.lookup import all_rollouts
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.plain import echo
from bluegreen.core.spec import RevisionId
from bluegreen.deployment.dependents import report_dependents
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.errors import BluegreenError

SEARCH_S: Final = 20.0
"""How long, in seconds, the search may delay the command. It does not delay a rollback, which comes first."""


async def warn_of_dependents(
    common: CommonOptions, handle: RolloutHandle, target: RevisionId | None = None, *, is_deleted: bool = False
) -> None:
    """Print a warning for each rollout that needs a later revision of this one than `target`. Errors are ignored.

    `target` defaults to the revision that an abort returns to. With `is_deleted`, warn of all that need any revision.
    """
    with suppress(BluegreenError, OSError):
        async with asyncio.timeout(SEARCH_S):
            rollouts, _ = await all_rollouts(common)
            await report_dependents(rollouts, handle, target, _warn, is_deleted=is_deleted)


def _warn(text: str) -> None:
    echo(f"warning: {text}.", err=True)
