"""The marker in a replica's environment, by which its processes are found without the database."""

from __future__ import annotations

import time

from bluegreen.backends.local.state.members import marker_suffix
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import ReplicaRow


def new_marker(place: Place, replica: ReplicaRow) -> str:
    """Return a unique marker for one start of a replica: `REVISION-NUMBER.TIME@FOLDER`."""
    return f"{replica.revision}-{replica.number}.{time.time_ns():x}{marker_suffix(place.folder)}"
