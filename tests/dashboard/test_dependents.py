"""The confirmation of an undo has the command's warning about rollouts that need the newer revision."""

from bluegreen.dashboard.commands import plan_of
from bluegreen.dashboard.local import LocalSource
from bluegreen.dashboard.undo_page import undo_page
from bluegreen.reports.html import page_text
from tests.cli.dashboard.support import text_of
from tests.cli.release.test_dependents import Machine, play, start


def test_the_confirmation_has_the_revision_and_the_warning_of_the_command(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def main():
        await start(machine)
        plan = await plan_of(LocalSource(machine, tmp_path), "default", "api", 1, "")
        text = text_of(page_text(undo_page(plan, "/key/rollouts/default/api", "/key/", "here")))
        assert machine.live("api").ordinal == 2, "the confirmation changes nothing"
        assert f"Revision 1 ({plan.choice.revision.id}) Images shop:v1 Outcome was stable" in text
        capsys.readouterr()
        await machine("undo", "api")
        (warning,) = capsys.readouterr().err.splitlines()
        assert "web depends on api" in warning
        assert warning.removeprefix("warning: ").removesuffix(".") in text

    play(main(), machine)
