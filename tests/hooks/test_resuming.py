"""A hook that may have started is never retried under a new key, which would run it a second time."""

import asyncio
import errno
from pathlib import Path
from typing import Any

import pytest

from bluegreen.core.actions import RunHook
from bluegreen.errors import BackendError
from bluegreen.hooks import LocalHooks
from bluegreen.hooks.command import runner
from bluegreen.io.processes import Process, session_members
from tests.engine.test_engine_secrets import KEY, SECRET, TOKEN, Echo, Safe, outcome_of
from tests.hooks.support import key, mark_of, run, shell
from tests.support.waiting import until


class Unreachable(Safe):
    """A source of secrets that fails twice."""

    failures = 2

    async def read(self, name: str, key: str) -> str:
        self.failures -= 1
        if self.failures >= 0:
            raise BackendError("connection refused")
        return await super().read(name, key)


def test_a_resumed_hook_waits_for_its_secret() -> None:
    echo = Echo()
    task = RunHook(KEY, {"kind": "echo", "resumed": True, "token": "{{args.token}}"}, 600, TOKEN)
    outcome = outcome_of(task, echo, safe=Unreachable())
    assert (outcome.error, outcome.value) == ("", {"output": "used ***"})
    assert [hook["token"] for hook in echo.asked] == [SECRET]


def test_a_resumed_hook_whose_secret_stays_unreadable_is_stopped_at_its_timeout() -> None:
    echo, safe = Echo(), Unreachable()
    safe.failures = 10_000
    outcome = outcome_of(RunHook(KEY, {"kind": "echo", "resumed": True}, 60, TOKEN), echo, safe=safe)
    assert (outcome.retry, echo.cancelled) == (False, [KEY])


@pytest.mark.real
async def test_a_result_that_cannot_be_written_to_a_full_disk_is_no_reason_to_retry(
    steps: LocalHooks, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(*_arguments: Any) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    await run(steps, shell("true"))
    next(folder.glob(f"*/{runner.END}")).unlink()
    with monkeypatch.context() as patch:
        patch.setattr(runner, "write_end", full)
        patch.setattr("bluegreen.hooks.command.alive", lambda _process: False)
        assert await steps.poll(key()) is None
    ended = await run(steps, shell("true"))
    assert "interrupted" in ended.error
    assert not ended.retry


@pytest.mark.real
async def test_a_repeated_cancellation_stops_the_children_of_a_program_that_has_exited(
    steps: LocalHooks, folder: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    began = tmp_path / "began"
    await steps.start(key(), shell(f"(trap '' TERM; touch {began}; sleep 100) & wait"))
    await until(began.exists)
    monkeypatch.setattr("bluegreen.hooks.command.GRACE_S", 100)
    first = asyncio.create_task(steps.cancel(key()))
    await until(lambda: list(folder.glob(f"*/{runner.END}")))
    first.cancel()
    await asyncio.wait([first])

    monkeypatch.setattr("bluegreen.hooks.command.GRACE_S", 0)
    await steps.cancel(key())
    mark = mark_of(folder)
    assert session_members(Process(mark["pid"], mark["started"])) == []
