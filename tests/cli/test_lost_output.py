"""A `run` whose terminal or pipe goes away rolls its release back, unless it was started to outlive that."""

import json
import os
import pty
import signal
import subprocess

import pytest

from bluegreen.core.exit_code import Exit
from tests.cli.support import BLUEGREEN, ROOT, environment, read_until
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search]


@pytest.fixture
def words(cli, manifest):
    """The command for a release of v2, which stays unverified for some seconds."""
    cli("run", "-f", manifest.write())
    hooks = {"afterPromotion": [{"name": "smoke", "command": ["sleep", "8"]}]}
    path = manifest.write("shop:v2", policy={"hooks": hooks}, strategy={"scaleDownDelaySeconds": 30})
    return [*BLUEGREEN, "run", "-f", path, "--until", "healthy", "--state-dir", str(cli.state_dir)]


def result(cli, manifest, run):
    return run.wait(60), json.loads(cli("get", "-o", "json").stdout)["phase"], manifest.live()


@pytest.mark.sampled("default")
@pytest.mark.parametrize(
    ("handling", "expected"),
    [("default", (Exit.TERMINATED, "Degraded", "shop:v1")), ("ignore", (Exit.OK, "Healthy", "shop:v2"))],
    ids=["default", "nohup"],
)
def test_a_terminal_hangs_up(cli, manifest, words, handling, expected):
    terminal, device = pty.openpty()
    command = ["env", f"--{handling}-signal=HUP", *words]  # the tests themselves may run under nohup
    run = subprocess.Popen(command, cwd=ROOT, env=environment(), stdin=device, stdout=device, stderr=device)
    cli.started.append(run)
    os.set_blocking(terminal, False)

    def is_promoted():
        with open(terminal, "rb", closefd=False) as screen:
            screen.read()  # a full terminal would block the command
        return manifest.live() == "shop:v2"

    until_blocking(is_promoted)
    run.send_signal(signal.SIGSTOP)  # so that both happen at once, as they do to a session's leader
    os.close(terminal)
    os.close(device)
    run.send_signal(signal.SIGHUP)
    run.send_signal(signal.SIGCONT)
    assert result(cli, manifest, run) == expected


def test_a_pipe_is_closed(cli, manifest, words):
    run = subprocess.Popen([*words, "-v"], cwd=ROOT, env=environment(), stdout=subprocess.PIPE, text=True)
    cli.started.append(run)
    read_until(run, "Progressing")
    run.stdout.close()
    assert result(cli, manifest, run) == (Exit.INTERRUPTED, "Degraded", "shop:v1")
