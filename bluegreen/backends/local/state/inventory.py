"""Explains why a rollout's state is absent, and finds the rollouts that have processes but no state."""

from __future__ import annotations

import logging
import os
from pathlib import Path

from bluegreen.backends.local.state import database
from bluegreen.backends.local.state.access import require_original
from bluegreen.backends.local.state.faults import damaged, delete_command, permission_error
from bluegreen.backends.local.state.lock import is_half_deleted
from bluegreen.backends.local.state.members import all_members, members_of, real
from bluegreen.backends.local.state.state_dir import Place, has_state, place_named
from bluegreen.errors import PermanentBackendError
from bluegreen.io.paths import is_dir

log = logging.getLogger("bluegreen")


def lost_rollouts(state_dir: Path) -> list[Place]:
    """Return the rollouts whose processes were started from this state directory, but whose state is not in it."""
    directory = real(state_dir)
    folders = {folder for member in all_members() for folder in (member.started_in, member.logs_to) if folder}
    places = (place_named(state_dir, folder.name) for folder in folders if folder.parent == directory)
    return [place for place in places if not has_state(place)]


def is_lost(place: Place) -> bool:
    """Return True if the rollout has processes but no state."""
    return not has_state(place) and place in lost_rollouts(place.state_dir)


def require_state(place: Place) -> None:
    """Raise an error that names the cause if the rollout is half deleted, or its state was moved or lost."""
    require_not_half_deleted(place)
    if is_lost(place):
        if error := permission_error(place.database):  # the state only seems to be missing
            raise error
        require_original(place)
        what = "the file" if is_dir(place.folder) else "its directory"
        raise damaged(place.database, f"{what} is missing, although the rollout's processes are running")


def require_not_half_deleted(place: Place) -> None:
    """Raise `PermanentBackendError` if a deletion of the rollout was interrupted."""
    if is_half_deleted(place):
        raise PermanentBackendError(
            f"the deletion of {place.folder} was interrupted", remedy=f"finish it with `{delete_command(place)}`"
        )


def ensure_database(place: Place) -> None:
    """Create the database for a release if it is missing, and warn if the rollout had one before."""
    if os.path.lexists(place.database):
        return
    was_lost = has_state(place) or bool(members_of(place.folder))
    is_new = not os.path.lexists(place.database)  # another process may have just created the rollout
    database.create(place.database)
    if was_lost and is_new:
        log.warning(
            "%s is missing, so the rollout starts again without its history; "
            "running replicas keep their traffic until this release is ready",
            place.database,
        )
