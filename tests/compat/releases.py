"""The recorded releases. Each has a folder in `released/` that is named after its commit."""

import gzip
import json
from pathlib import Path

RELEASED = Path(__file__).parent / "released"
RELEASES = sorted(path.parent.name for path in RELEASED.glob("*/names.json"))
WITHOUT_ANALYSIS = {"e6d8419"}
"""Releases whose stored state is paused for manual promotion. All others were recorded during an analysis."""


def read_json(release, name):
    """Return the content of a recorded JSON file, which may be compressed."""
    content = (RELEASED / release / name).read_bytes()
    return json.loads(gzip.decompress(content) if name.endswith(".gz") else content)
