"""Warns after an abort whose release was itself a rollback, because that leaves the undone revision live."""

from __future__ import annotations

import asyncio
import shlex
from contextlib import suppress
from typing import Final

from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.plain import echo
from bluegreen.cli.release.release_command import record_of
from bluegreen.core.record import Healthy, Record
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.spec import RevisionId
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.errors import BluegreenError

READ_S: Final = 5.0
"""How long, in seconds, the check may delay the end of the command. The abort has been sent by then."""


async def warn_of_aborted_undo(common: CommonOptions, handle: RolloutHandle, aborted: RevisionId) -> None:
    """Print a warning if the abort of the revision `aborted` gives the live traffic to a newer revision."""
    record = None
    numbers: dict[RevisionId, int] = {}
    with suppress(BluegreenError, TimeoutError):
        async with asyncio.timeout(READ_S):
            record = await record_of(handle)
            rollout = await handle.declared()
            async with handle.connect(rollout) as backend:
                numbers = {state.id: state.ordinal for state in (await backend.workloads.observe(rollout)).revisions}
    if record is None or record.current != aborted or not (undone := _undone_revision(record, numbers)):
        return
    old, new = (
        f"revision {numbers[one]} ({one})" if one in numbers else f"revision {one}" for one in (aborted, undone)
    )
    if unfit_reason(record, aborted):
        echo(f"Live traffic stays on or returns to {new}. To end the Degraded phase, declare it again.", err=True)
        return
    echo(f"warning: you aborted a rollback, so live traffic goes to {new}, which had been undone.", err=True)
    retry = f"bluegreen retry {shlex.quote(handle.name)} --revision {aborted}{common.flags}"
    echo(f"To return to {old}, which must now pass its gates, approvals and windows: {retry}", err=True)


def _undone_revision(record: Record, numbers: dict[RevisionId, int]) -> RevisionId | None:
    """Return the revision that an abort leaves live, if it is newer than the current one.

    If `numbers` lacks either revision, the one that appears first in the history is the older one.
    """
    current = record.current
    live = record.previous if isinstance(record.phase, Healthy) else record.stable
    if current is None or live is None:
        return None
    if current not in numbers or live not in numbers:
        seen = dict.fromkeys(entry.revision for entry in record.history if entry.revision)
        numbers = {revision: index for index, revision in enumerate(seen)}
    return live if current in numbers and numbers[current] < numbers.get(live, -1) else None
