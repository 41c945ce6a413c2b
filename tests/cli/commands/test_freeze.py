"""`bluegreen freeze` and `unfreeze` on one machine."""

import asyncio
import json
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from click.testing import CliRunner

from bluegreen.backends.local.state.calendars import CalendarFiles
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.program import program
from bluegreen.core.spec import BlueGreen, Rollout
from tests.cli.support import Cli, Manifest, eventually

HOLIDAYS = """
apiVersion: bluegreen.dev/v1alpha1
kind: ReleaseCalendar
metadata: {name: holidays}
spec: {windows: [{kind: deny, to: 2090-01-01, description: year end}]}
"""


@pytest.mark.real
@pytest.mark.search
def test_a_freeze_holds_releases_but_not_an_abort_or_an_undo(cli: Cli, manifest: Manifest) -> None:
    def message() -> str:
        return str(json.loads(cli("get", "-o", "json").stdout)["message"])

    cli("run", "-f", manifest.write("shop:v1"))
    cli("run", "-f", manifest.write("shop:v2"))
    cli("freeze", "--why", "incident [4821]")
    assert "denied by calendar bluegreen-freeze (incident [4821])" in cli("list").stderr
    cli("undo")
    assert manifest.live() == "shop:v1"

    assert "incident [4821]" in cli("run", "-f", manifest.write("shop:v3"), code=Exit.PAUSED).stdout
    cli("promote", "--full", code=Exit.PAUSED)
    cli("abort")
    cli("retry", code=Exit.PAUSED)

    cli.start("serve")
    damaged = cli.state_dir / "calendars" / "holidays.yaml"
    damaged.write_text("kind: [")
    eventually(lambda: "holidays.yaml" in message())
    assert "Still held: a calendar is invalid" in cli("unfreeze").stdout
    assert manifest.live() == "shop:v1"
    damaged.unlink()
    eventually(lambda: manifest.live() == "shop:v3")


def invoke(state_dir: Path, *words: str) -> dict[str, object]:
    result = CliRunner().invoke(program, [*words, "--state-dir", str(state_dir), "-o", "json"])
    assert result.exit_code == 0, result.output
    return dict(json.loads(result.stdout))


def test_both_commands_can_be_repeated_and_unfreeze_leaves_other_calendars(tmp_path: Path) -> None:
    state = tmp_path / "state"
    file = tmp_path / "holidays.yaml"
    file.write_text(HOLIDAYS)
    assert invoke(state, "freeze", "-f", str(file))["installed"] == ["holidays"]
    invoke(state, "freeze", "--why", "first", "--for", "2h")
    assert invoke(state, "freeze", "--why", "second", "--until", "2090-01-01")["until"] == "2090-01-02T00:00:00+00:00"
    calendars, _ = CalendarFiles(state).all()
    assert [entry.calendar.windows[0].description for entry in calendars] == ["second", "year end"]
    held = ["promotion is denied by calendar holidays (year end) until Mon 2090-01-02 00:00 UTC"]
    scope = {"scope": "machine", "namespace": None}
    assert invoke(state, "unfreeze") == {**scope, "removed": ["bluegreen-freeze"], "stillHeld": held}
    assert invoke(state, "unfreeze") == {**scope, "removed": [], "stillHeld": held}
    assert invoke(state, "unfreeze", "-f", str(file)) == {**scope, "removed": ["holidays"], "stillHeld": []}


def test_a_freeze_can_last_for_days(tmp_path: Path) -> None:
    before = datetime.now(UTC).replace(microsecond=0)
    end = datetime.fromisoformat(str(invoke(tmp_path, "freeze", "--why", "x", "--for", "2d12h")["until"]))
    assert before <= end - timedelta(hours=60) <= datetime.now(UTC)


def test_unfreeze_names_the_file_of_a_calendar_that_it_did_not_install(tmp_path: Path) -> None:
    company = tmp_path / "calendars" / "company.yaml"
    company.parent.mkdir()
    company.write_text(HOLIDAYS)
    output = CliRunner().invoke(program, ["unfreeze", "-f", str(company), "--state-dir", str(tmp_path)]).output
    assert f"Calendar holidays is in {company}" in output
    assert "There is no" not in output
    assert company.exists()


@pytest.mark.parametrize(
    ("words", "error"),
    [
        ((), "--why TEXT"),
        (("--why", "x", "--until", "2020-01-01"), "in the past"),
        (("--why", "x", "--until", "tomorrow"), "not a date or a time"),
        (("--why", "x", "--for", "2"), "write 2s"),
        (("--why", "x", "--for", "2h", "--until", "2090-01-01"), "not both"),
        (("--why", "x", "--until", "9500-01-01"), "from 1970 to 8999"),
        (("--why", "x", "--until", "9999-12-31"), "omit --until"),
    ],
)
def test_bad_options_freeze_nothing(tmp_path: Path, words: tuple[str, ...], error: str) -> None:
    result = CliRunner().invoke(program, ["freeze", *words, "--state-dir", str(tmp_path)])
    assert (result.exit_code, list(tmp_path.iterdir())) == (Exit.BAD_INPUT, [])
    assert error in result.stderr


async def test_a_waiting_supervisor_is_woken_by_a_new_calendar_and_an_idle_one_is_not(tmp_path: Path) -> None:
    waiting = CalendarFiles(tmp_path)
    idle = CalendarFiles(tmp_path)
    template = {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}}
    assert await waiting(Rollout("shop", BlueGreen("shop"), template)) == ()
    woken, sleeping = (asyncio.create_task(files.changed()) for files in (waiting, idle))
    await asyncio.sleep(0)
    assert not woken.done()
    waiting.folder.mkdir()
    (waiting.folder / "holidays.yaml").write_text(HOLIDAYS)
    await asyncio.wait_for(woken, 60)
    assert sleeping.cancel()
