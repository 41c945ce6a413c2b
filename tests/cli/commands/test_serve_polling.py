"""`serve` with a store that has no files to watch, as on Kubernetes."""

import asyncio
from pathlib import Path
from unittest.mock import patch

from bluegreen.cli.commands import run
from tests.cli.in_memory import Machine, play


def test_one_store_is_asked_for_new_rollouts_every_second(tmp_path: Path) -> None:
    machine = Machine(tmp_path)

    async def serve_for_a_while() -> None:
        serving = asyncio.create_task(machine("serve"))
        await asyncio.sleep(9.5)
        serving.cancel()
        await asyncio.wait([serving])

    with (
        patch.object(run, "store_of", wraps=run.store_of) as opened,
        patch.object(Machine, "all", return_value=[]) as listed,
    ):
        play(serve_for_a_while(), machine)
    assert listed.call_count == 10
    assert opened.call_count == 1, "each store opens its own connection to a cluster"
