"""Runs the `hooks` conformance suite on `LocalHooks`, with real processes. Put your own adapter in its place."""

import asyncio
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from bluegreen.hooks import LocalHooks
from bluegreen.testing.conformance import hooks


def shell(script: str) -> dict:
    return {"kind": "command", "argv": ["sh", "-c", script]}


@pytest.mark.parametrize("rule", hooks.RULES)
def test_conformance(rule: str, tmp_path: Path) -> None:
    def times(mark: str) -> int:
        file = tmp_path / mark
        return len(file.read_text().splitlines()) if file.exists() else 0

    @asynccontextmanager
    async def fresh():
        yield hooks.HooksStage(
            hooks=LocalHooks(tmp_path / "state"),
            another=LocalHooks(tmp_path / "state"),
            quick=lambda mark: shell(f"echo ran >> {tmp_path / mark}"),
            times=times,
            endless=lambda mark: shell("exec sleep 60"),
            failing={"a command that fails": shell("echo no such table; exit 3")},
            wrong={"an empty command": {"kind": "command", "argv": []}},
        )

    asyncio.run(hooks.check(rule, hooks.HooksCase(fresh)))
