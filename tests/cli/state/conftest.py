"""A rollout whose state the tests damage. Its processes are stopped afterwards without the help of that state."""

import os
import signal
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.cli.state.support import Shop
from tests.cli.support import PATIENCE_S, Cli, Manifest


@pytest.fixture
def shop(tmp_path: Path, manifest: Manifest) -> Iterator[Shop]:
    """A rollout that has not been released yet."""
    used = Shop(Cli(tmp_path / "state"), manifest)
    yield used
    for command in used.cli.started:
        command.kill()
        command.communicate(timeout=PATIENCE_S)
    for pid in used.processes():
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
