"""`bluegreen freeze` and `unfreeze` on one machine."""

import asyncio
import json
import os
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bluegreen.backends.local.state.calendars import CalendarFiles
from bluegreen.cli.program import program
from bluegreen.client.stores.calendars import freeze_object
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import BlueGreen, Rollout
from tests.cli.state.test_faults import NOBODY, as_nobody
from tests.cli.support import Cli, Manifest
from tests.support.waiting import until_blocking

HOLIDAYS = """
apiVersion: bluegreen.dev/v1alpha1
kind: ReleaseCalendar
metadata: {name: holidays}
spec: {windows: [{kind: deny, to: 2090-01-01, description: year end}]}
"""


@pytest.mark.real
@pytest.mark.nightly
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
    until_blocking(lambda: "holidays.yaml" in message())
    assert "Still held: a calendar is invalid" in cli("unfreeze").stdout
    assert manifest.live() == "shop:v1"
    damaged.unlink()
    until_blocking(lambda: manifest.live() == "shop:v3")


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


def run(state_dir: Path, *words: str) -> Result:
    return CliRunner().invoke(program, [*words, "--state-dir", str(state_dir)])


@pytest.mark.parametrize(
    ("end", "shown"), [((), "with no end"), (("--until", "2090-01-01"), "until Mon 2090-01-02 00:00:00 UTC")]
)
def test_a_freeze_replaces_another_only_if_it_does_not_end_earlier(
    tmp_path: Path, end: tuple[str, ...], shown: str
) -> None:
    assert "This replaces" not in run(tmp_path, "freeze", "--why", "incident", *end).output
    refused = run(tmp_path, "freeze", "--why", "lunch", "--for", "1m")
    assert refused.exit_code == Exit.BAD_INPUT
    assert f"{shown}: incident" in refused.stderr
    assert f"then run: bluegreen unfreeze --state-dir {tmp_path}" in refused.stderr
    assert f"replaces the freeze {shown}: incident" in run(tmp_path, "freeze", "--why", "audit", *end).stdout
    assert f"{tmp_path}: audit" in run(tmp_path, "unfreeze").stdout


def test_the_advice_for_shortening_a_freeze_keeps_promotions_held(tmp_path: Path) -> None:
    run(tmp_path, "freeze", "--why", "incident")
    advice = run(tmp_path, "freeze", "--why", "incident", "--until", "2090-01-01T12:00").stderr
    window = advice[advice.index("{") : advice.index("}") + 1]
    head = "apiVersion: bluegreen.dev/v1alpha1\nkind: ReleaseCalendar\nmetadata: {name: incident}"
    (tmp_path / "shorter.yaml").write_text(f"{head}\nspec: {{windows: [{window}]}}")
    run(tmp_path, "freeze", "-f", str(tmp_path / "shorter.yaml"))
    (held,) = json.loads(run(tmp_path, "unfreeze", "-o", "json").stdout)["stillHeld"]
    assert "2090-01-01 12:00" in held


def test_an_expired_freeze_is_not_active_and_a_damaged_one_has_no_end(tmp_path: Path) -> None:
    file = tmp_path / "calendars" / "bluegreen-freeze.json"
    file.parent.mkdir()
    expired = json.dumps(freeze_object(None, "old", datetime(2020, 1, 1, tzinfo=UTC)))
    file.write_text(expired)
    assert "Removed the expired freeze" in run(tmp_path, "unfreeze").stdout
    file.write_text(expired)
    result = run(tmp_path, "freeze", "--why", "lunch", "--for", "1m")
    assert (result.exit_code, "This replaces" in result.output) == (0, False)
    file.write_text("{")
    assert "invalid or unreadable" in run(tmp_path, "freeze", "--why", "lunch", "--for", "1h").stderr
    assert "Ended the freeze" in run(tmp_path, "unfreeze").stdout


def test_root_does_not_lock_a_user_out_and_a_permission_error_has_a_remedy(tmp_path: Path) -> None:
    if os.geteuid():
        pytest.skip("only root can give a directory to another user")
    file = tmp_path / "holidays.yaml"
    file.write_text(HOLIDAYS)
    changes = (("freeze", "--why", "x"), ("unfreeze",))
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # pytest's own is private
        home = Path(directory)
        os.chown(home, NOBODY, NOBODY)
        for state in (home, home / "new" / "state"):
            for words in (*changes, ("freeze", "-f", str(file))):
                assert f"{home} belongs to user nobody, not to root" in run(state, *words).stderr
        assert list(home.iterdir()) == []

        os.chown(home, 0, 0)
        invoke(home, "freeze", "--why", "x")
        os.chown(home, NOBODY, NOBODY)
        for words in changes:
            with as_nobody():
                error = run(home, *words).stderr
            assert f"cannot write to {home}/calendars: permission denied" in error
            assert f"sudo chown -R nobody {home}/calendars" in error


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
        (("--why", "x", "--for", "2"), "needs a unit, as in 90m, 2h"),
        (("--why", "x", "--for", "99999999d"), "'99999999d' is too long"),
        (("--why", "x", "--for", "9" * 400 + "d"), "is too long"),
        (("--why", "x", "--for", "2d5"), "'2d5' is not a duration"),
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


def test_no_reason_is_refused_for_its_characters_or_its_length(tmp_path: Path) -> None:
    assert invoke(tmp_path, "freeze", "--why", "on\xa0call\n👩\u200d💻\udcff")["why"] == "on call 👩💻"
    assert invoke(tmp_path, "freeze", "--why", "a" * 600)["why"] == "a" * 499 + "…"
