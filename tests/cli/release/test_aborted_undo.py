"""`abort` warns if the release that it aborts was a rollback."""

import pytest

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.release.aborted_undo import _undone_revision
from tests.cli.in_memory import Machine, play


@pytest.mark.parametrize("in_progress", [False, True])
def test_the_abort_of_an_undo_names_the_undone_revision_and_the_way_back(tmp_path, capsys, in_progress):
    machine = Machine(tmp_path)

    async def main():
        await machine("run", "-f", machine.write())
        good = machine.live().id
        await machine("set", "image", "shop:v2")
        bad = machine.live().id
        if in_progress:
            await machine("pause")
        await machine("undo", "--timeout", "10")
        assert machine.live().id == (bad if in_progress else good)
        assert _undone_revision(machine.worlds["shop"].stored.record, {}) == bad, "also while an abort is unrecorded"
        assert (await machine("abort")).code is Exit.OK
        warning = capsys.readouterr().err
        assert f"live traffic goes to revision 2 ({bad}), which had been undone" in warning
        assert f"bluegreen retry shop --revision {good}" in warning
        assert machine.live().id == bad
        assert _undone_revision(machine.worlds["shop"].stored.record, {}) == bad, "the history alone shows it too"
        await machine("resume")
        await machine("retry", "shop", "--revision", good)
        assert machine.live().id == good
        assert "warning" not in capsys.readouterr().err, "only an abort warns"

    play(main(), machine)


def test_the_abort_of_an_ordinary_release_prints_no_warning(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def main():
        await machine("run", "-f", machine.write())
        await machine("set", "image", "shop:v2")
        assert (await machine("abort")).code is Exit.OK
        assert "warning" not in capsys.readouterr().err
        assert _undone_revision(machine.worlds["shop"].stored.record, {}) is None

    play(main(), machine)
