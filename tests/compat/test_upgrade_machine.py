"""The previous release starts a release on one machine, and this version finishes it. No request may fail.

`tests/pods/test_upgrade.py` does the same with the controller.
"""

import subprocess

import pytest

from bluegreen.core.exit_code import Exit
from tests.cli.conftest import manifest
from tests.cli.state.conftest import shop
from tests.cli.support import PATIENCE_S, environment
from tests.compat.releases import PREVIOUS_RELEASE, command_of
from tests.compat.scenario import assert_release_completed, machine_record
from tests.support.waiting import until_blocking

__all__ = ["manifest", "shop"]

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.timeout(400)]


def start_previous(shop, file):
    """Start the previous release's `run`, and return it with the file that gets its output."""
    cli = shop.cli
    output = shop.root / f"output-{len(cli.started)}"
    command = [*command_of(PREVIOUS_RELEASE), "run", "-f", file, "--state-dir", cli.state_dir]
    with output.open("w") as stream:
        cli.started.append(subprocess.Popen(command, env=environment(), stdout=stream, stderr=stream))
    return cli.started[-1], output


def test_this_version_finishes_a_release_of_the_previous_one(shop):
    hooked = shop.root / "hooked"
    may_end = shop.root / "may-end"
    script = f"echo $BLUEGREEN_IMAGE >> {hooked}; until test -e {may_end}; do sleep 0.1; done"
    hooks = {"beforePromotion": [{"name": "work", "command": ["sh", "-c", script]}]}
    run, output = start_previous(shop, shop.file(policy={"settleSeconds": 0}))
    assert run.wait(PATIENCE_S) == Exit.OK, output.read_text()

    with shop.under_load() as answers:
        file = shop.file("shop:v2", policy={"settleSeconds": 0, "hooks": hooks})
        run, output = start_previous(shop, file)
        until_blocking(hooked.exists, output.read_text)
        run.kill()
        run.wait()
        before = machine_record(shop.cli.state_dir)
        replicas = shop.replicas()
        assert (shop.manifest.live(), len(replicas)) == ("shop:v1", 2)

        run, output = shop.start("run", "-f", file)
        shop.wait_for_supervisor(run)
        may_end.touch()
        assert run.wait(PATIENCE_S) == Exit.OK, output.read_text()
        assert shop.manifest.live() == "shop:v2"
    assert set(answers) == {"shop:v1", "shop:v2"}
    assert_release_completed(before, machine_record(shop.cli.state_dir))
    assert hooked.read_text().split() == ["shop:v2"], "the new version must not run the hook again"
    assert shop.replicas() <= replicas
