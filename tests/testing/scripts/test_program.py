"""The program that plays scripts, and the page about them."""

import re
import shutil
from pathlib import Path

import pytest

from bluegreen.testing import scripts
from bluegreen.testing.scripts.__main__ import main
from bluegreen.testing.scripts.grammar import FORMS, parse_commands
from bluegreen.testing.scripts.initial_scene import scene
from bluegreen.testing.scripts.parser import read

pytestmark = pytest.mark.property

ROOT = Path(__file__).parents[3]
TRACE = ROOT / "tests" / "traces" / "an_undo_inside_the_window_goes_back_without_asking_anybody.txt"
PAGE = (ROOT / "docs" / "reference" / "verify.md").read_text()


def documented(heading: str) -> list[str]:
    """Return the code spans in the first column of the tables in one section of the page."""
    section = PAGE.partition(f"\n### {heading}\n")[2].partition("\n##")[0]
    cells = [row.split("|")[1] for row in section.splitlines() if row.startswith("| ")]
    return [span for cell in cells for span in re.findall(r"`([^`]+)`", cell)]


@pytest.fixture
def wrong(tmp_path: Path) -> Path:
    """A script of which one line is not what happens."""
    path = tmp_path / "wrong.txt"
    path.write_text(TRACE.read_text().replace("0:35  Healthy v1", "0:36  Healthy v1"))
    return path


def test_a_script_that_is_right_is_silent(capsys: pytest.CaptureFixture[str]) -> None:
    assert main([str(TRACE)]) == 0
    assert capsys.readouterr().out == ""


def test_a_difference_is_shown_and_nothing_is_written(wrong: Path, capsys: pytest.CaptureFixture[str]) -> None:
    before = wrong.read_text()
    assert main([str(wrong)]) == 1
    output = capsys.readouterr().out
    assert "-  0:36  Healthy v1\n+  0:35  Healthy v1\n" in output
    assert wrong.read_text() == before


def test_rewriting_prints_what_changed_and_writes_it(wrong: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--rewrite", str(wrong)]) == 0
    assert "+  0:35  Healthy v1" in capsys.readouterr().out
    assert wrong.read_text() == TRACE.read_text()


def test_what_cannot_be_played_is_left_alone_and_the_others_are_played(
    wrong: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    broken = tmp_path / "broken.txt"
    broken.write_text("> promte\n")
    assert main(["--rewrite", str(broken), str(tmp_path / "none.txt"), str(wrong)]) == 2
    assert f"{broken}:1: unknown command 'promte'" in capsys.readouterr().err
    assert broken.read_text() == "> promte\n"
    assert wrong.read_text() == TRACE.read_text()


def test_check_says_how_to_accept_what_differs(wrong: Path) -> None:
    with pytest.raises(scripts.Differs, match=f"python -m bluegreen.testing.scripts --rewrite {wrong}"):
        scripts.check(wrong)


def test_every_setting_on_the_page_is_valid(tmp_path: Path) -> None:
    (tmp_path / "rollouts").mkdir()
    (tmp_path / "traces").mkdir()
    shutil.copy(ROOT / "examples" / "minimal.yaml", tmp_path / "rollouts" / "shop.yaml")
    settings = documented("Settings")
    assert len(settings) >= 8
    for setting in settings:
        scene(read(tmp_path / "traces" / "page.txt", setting))


def test_every_command_on_the_page_is_valid() -> None:
    commands = documented("Commands")
    assert len(commands) > 40
    settings = "rollout: layers edge service\nprePromotionAnalysis: errors < 1\nhook: migrate onAbort\n"
    script = read(Path("page.txt"), settings + "".join(f"> {command}\n" for command in commands))
    parse_commands(script, scene(script).rollout)


def test_the_page_lists_every_kind_of_command() -> None:
    commands = documented("Commands")
    keywords = {form.usage.partition("{")[0] for form in FORMS}
    keywords |= {form.usage.partition("} ")[2].partition("{")[0] for form in FORMS if form.usage.startswith("{")}
    assert [keyword for keyword in keywords if not any(keyword.strip() in command for command in commands)] == []


def test_rewriting_a_violation_is_no_success(wrong: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bluegreen.testing.invariants.violations", lambda _trace: ["invariant 1 is broken"])
    assert main(["--rewrite", str(wrong)]) == 1
    assert "invariant 1 is broken" in wrong.read_text()
