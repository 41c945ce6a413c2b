"""One driver a rollout: commands reach it, a second run follows it, and somebody takes over when it is gone."""

import json
import signal

import pytest

from bluegreen.backends import local
from bluegreen.backends.local.state.state_dir import list_rollouts
from bluegreen.core.exit_code import Exit
from tests.cli.support import Cli, Manifest, ask, read_until
from tests.metrics.servers.running import free_port
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.search]
MANUAL = {"autoPromotionEnabled": False}


def driver_of(cli: Cli) -> int | None:
    """Who drives the one rollout there is."""
    places = list_rollouts(cli.state_dir)
    return local.DriverLock(places[0]).holder() if places else None


@pytest.mark.nightly
def test_serve_drives_what_others_declare_and_ask(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write(strategy=MANUAL))
    serve = cli.start("serve")
    until_blocking(lambda: driver_of(cli) == serve.pid)
    paused = cli("run", "-v", "-f", manifest.write("shop:v2", strategy=MANUAL), code=Exit.PAUSED).stdout
    assert f"shop is already run by process {serve.pid}. This command shows its progress." in paused
    assert "To continue: bluegreen promote shop --revision" in paused, "as where nobody drives"
    promoted = cli("promote", "-v", "--full").stdout
    assert f"Promotion requested. The supervisor (process {serve.pid}) will act on it within a second" in promoted
    assert manifest.live() == "shop:v2", "it ends once that is so"
    serve.send_signal(signal.SIGTERM)
    said, _ = serve.communicate(timeout=60)
    assert serve.returncode == 0, "being stopped is how it ends"
    assert "Replicas keep running" in said
    assert manifest.live() == "shop:v2"


@pytest.mark.nightly
@pytest.mark.search
def test_a_command_right_after_a_declaration_is_for_the_new_revision(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write(strategy=MANUAL))
    serve = cli.start("serve", "shop")
    until_blocking(lambda: driver_of(cli) == serve.pid)
    declaring = cli.start("set", "image", "shop:v2")
    read_until(declaring, "Image updated.")
    cli("approve", "--gate", "promotion")
    assert manifest.live() == "shop:v2"


def test_serve_waits_for_what_is_not_declared_yet(cli: Cli, manifest: Manifest) -> None:
    serve = cli.start("serve", "shop")
    read_until(serve, "Waiting for shop to be declared with bluegreen run -f FILE")
    cli("run", "-f", manifest.write(), "--until", "healthy")
    until_blocking(lambda: driver_of(cli) == serve.pid)


def test_who_follows_takes_over_when_the_driver_is_killed(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    serve = cli.start("serve", "shop")
    until_blocking(lambda: driver_of(cli) == serve.pid)
    slow = {"initialDelaySeconds": 2, "httpGet": {"path": "/healthz", "port": 8080}}
    run = cli.start("run", "-f", manifest.write("shop:v2", container={"readinessProbe": slow}), "--until", "healthy")
    read_until(run, "0 of 1 available")
    serve.kill()
    said, _ = run.communicate(timeout=60)
    assert f"shop is no longer run by process {serve.pid}. This command takes over." in said
    assert run.returncode == 0
    assert manifest.live() == "shop:v2"


@pytest.mark.nightly
def test_a_service_that_moves_to_another_port_moves_while_somebody_drives(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    serve = cli.start("serve", "shop")
    until_blocking(lambda: driver_of(cli) == serve.pid)
    manifest.port = free_port()
    cli("run", "-f", manifest.write(), "--timeout", "20", code=None)
    until_blocking(lambda: ask(manifest.port) == "shop:v1")


def test_status_does_not_wait_for_what_nobody_drives(cli: Cli, manifest: Manifest) -> None:
    slow = {"initialDelaySeconds": 60, "httpGet": {"path": "/healthz", "port": 8080}}
    late = manifest.write(container={"readinessProbe": slow})
    cli("run", "-f", late, "--timeout", "1", "--no-abort-on-stop", code=Exit.TIMED_OUT)
    alone = cli("status", code=Exit.TIMED_OUT).stdout
    assert alone.startswith("shop: Progressing")
    assert f"Start one with bluegreen serve shop --state-dir {cli.state_dir}" in alone


def test_ctrl_c_just_after_the_confirmation_prints_how_to_continue(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write(strategy={"autoPromotionSeconds": 600}))
    command = cli.start("set", "image", "shop:v2", "--no-abort-on-stop")
    read_until(command, "Image updated")
    command.send_signal(signal.SIGINT)
    output, _ = command.communicate(timeout=60)
    assert command.returncode == Exit.INTERRUPTED
    assert "To continue: bluegreen serve shop" in output


def test_watching_gives_each_change_as_a_line_of_data(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    watch = cli.start("get", "-w", "-o", "json")
    assert watch.stdout is not None
    assert json.loads(watch.stdout.readline())["paused"] is False
    cli("pause")
    views = [json.loads(watch.stdout.readline())]
    while not views[-1]["paused"]:
        views.append(json.loads(watch.stdout.readline()))
    watch.send_signal(signal.SIGINT)
    watch.communicate(timeout=60)
    assert watch.returncode == Exit.INTERRUPTED


@pytest.mark.nightly
@pytest.mark.search
def test_logs_are_those_of_the_current_revisions_by_time(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    cli("run", "-f", manifest.write("shop:v2"))
    current, every = cli("logs").stdout, cli("logs", "--all", "--since", "10m").stdout
    assert "shop:v2 listens on port" in current
    assert "shop:v1" not in current
    assert every.index("shop:v1 listens") < every.index("shop:v2 listens")
    assert "shop:v1 listens" in cli("logs", "--revision", "1").stdout
    assert "is not a duration" in cli("logs", "--since", "10", code=Exit.BAD_INPUT).stderr


@pytest.mark.nightly
def test_logs_are_followed_until_somebody_stops_it(cli: Cli, manifest: Manifest) -> None:
    cli("run", "-f", manifest.write())
    logs = cli.start("logs", "-f")
    first = read_until(logs, "shop:v1 listens on port")
    cli("set", "image", "shop:v2")
    second = read_until(logs, "shop:v2 listens on port")
    assert first.splitlines()[-1].startswith("revision 1  replica "), "each line names its revision"
    assert second.splitlines()[-1].startswith("revision 2  replica ")
    logs.send_signal(signal.SIGINT)
    logs.communicate(timeout=60)
    assert logs.returncode == Exit.INTERRUPTED
