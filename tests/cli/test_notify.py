"""`notify` from the command line, with real replicas and receivers."""

import shlex
from pathlib import Path

import pytest

from bluegreen import deploy
from bluegreen.core.exit_code import Exit
from tests.cli.support import Cli, Manifest, read_until
from tests.notifications.receiver import receiving
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search, pytest.mark.timeout(180)]


@pytest.mark.nightly
def test_each_event_is_sent_once_whichever_process_runs_the_release(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    with receiving() as receiver:
        secrets = tmp_path / "keys"
        secrets.mkdir()
        (secrets / "chat.env").write_text(f"url={receiver.url}/events\n")
        (secrets / "chat.env").chmod(0o600)
        events = {"webhook": {"urlFrom": {"secretKeyRef": {"name": "chat", "key": "url"}}, "format": "event"}}
        missing = {"webhook": {"urlFrom": {"secretKeyRef": {"name": "chat", "key": "gone"}}}}
        slow = {"webhook": {"url": f"{receiver.url}/slow"}, "events": ["approvalNeeded"]}
        fields = {
            "policy": {"notify": [events, missing, slow], "settleSeconds": 0},
            "strategy": {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 600},
        }
        assert deploy(manifest.write(**fields), state_dir=cli.state_dir, secrets_dir=secrets).exit_code == Exit.OK
        assert receiver.events() == ["completed"]

        paused = cli("run", "-f", manifest.write("shop:v2", **fields), code=Exit.PAUSED)
        assert "shop cannot send notifications: secret chat/gone not found" in paused.stderr
        assert f"notify[2] of default/shop: {receiver.url.removeprefix('http://')} had not responded" in paused.stderr
        assert "/events" not in paused.stdout + paused.stderr

        _, *command, option, state_dir = shlex.split(receiver.bodies("/events")[-1]["command"])
        assert (option, state_dir) == ("--state-dir", str(cli.state_dir))
        cli(*command)
        assert receiver.events() == ["completed", "approvalNeeded", "completed"]

        supervisor = cli.start("serve")
        read_until(supervisor, "Healthy")
        cli("abort", "--why", "checkout fails")
        until_blocking(lambda: len(receiver.events()) > 3)
        supervisor.terminate()
        supervisor.wait(60)
        assert receiver.events()[3:] == ["rolledBack"]
        assert "checkout fails" in receiver.bodies("/events")[-1]["why"]
