"""The cluster's own machinery: it says why it does not start, leaves nothing behind, and uses nothing half built."""

from __future__ import annotations

import re
import socket
import subprocess
import sys
import time
from collections.abc import Generator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import IO

import pytest

from tests.cluster.cache import Missing, kept, once
from tests.cluster.network import NODE, Network, new_network
from tests.cluster.process import Processes, mentioned
from tests.cluster.programs import MODULES, find, on_path
from tests.cluster.skipping import skipping
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.real, pytest.mark.cluster]

ORPHANS = """
import sys, time
from pathlib import Path
from tests.cluster.network import new_network
from tests.cluster.process import Processes

with new_network() as network, Processes(network, Path(sys.argv[1])) as processes:
    processes.start("orphan", ["sleep", sys.argv[2]])
    print("started", flush=True)
    time.sleep(60)
"""


@contextmanager
def python(*arguments: str) -> Generator[tuple[subprocess.Popen[str], IO[str]]]:
    """A Python of its own, killed at the end, and what it prints."""
    with subprocess.Popen([sys.executable, *arguments], stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        try:
            yield process, process.stdout
        finally:
            process.kill()


def test_a_program_that_ends_early_tells_why(network: Network, tmp_path: Path) -> None:
    with Processes(network, tmp_path) as processes:
        processes.start("server", ["sh", "-c", "echo no such flag: --prot >&2; exit 3"])
        with pytest.raises(RuntimeError, match="server has ended with 3: no such flag: --prot"):
            processes.wait_for("server", lambda: False)


def test_a_program_that_is_late_tells_how_far_it_came(network: Network, tmp_path: Path) -> None:
    with Processes(network, tmp_path) as processes:
        processes.start("server", ["sh", "-c", "echo waiting for the database; exec sleep 60"])
        until_blocking(lambda: (tmp_path / "server.log").read_text() != "")
        with pytest.raises(RuntimeError, match="server is not ready after 0 s: waiting for the database"):
            processes.wait_for("server", lambda: False, within_s=0.1)


@pytest.mark.usefixtures("network")
def test_what_is_started_ends_with_whoever_started_it_even_if_that_is_killed(tmp_path: Path) -> None:
    seconds = f"6{time.time_ns() % 10**9}"
    with python("-c", ORPHANS, str(tmp_path), seconds) as (parent, told):
        assert told.readline() == "started\n"
        until_blocking(lambda: f"sleep {seconds} " in mentioned(seconds))
        parent.kill()
        until_blocking(lambda: mentioned(seconds) == [])


@pytest.mark.nightly
@pytest.mark.usefixtures("network")
def test_a_cluster_to_play_with_ends_without_a_trace(tmp_path: Path) -> None:
    with skipping():
        kubectl = str(find("kubectl"))
    with python("-m", "tests.cluster", "up") as (up, told):
        said = dict(re.findall(r"(KUBECONFIG|BLUEGREEN_CLUSTER)=(\S+)", "".join(iter(told.readline, "\n"))))
        folder = said["BLUEGREEN_CLUSTER"]
        env = {"KUBECONFIG": said["KUBECONFIG"], "HOME": str(tmp_path)}
        asked = ["nsenter", f"--net={folder}/network", kubectl, "get", "nodes", "--output=name"]
        nodes = subprocess.run(asked, env=env, capture_output=True, text=True, check=True)
        assert nodes.stdout == "node/node-0\n"
        assert len(mentioned(folder)) >= 5
        up.terminate()
        up.wait()
        assert mentioned(folder) == []
        assert not Path(folder).exists()


@pytest.mark.nightly
@pytest.mark.timeout(180)
def test_the_processes_of_one_command_share_a_cluster_which_ends_with_it() -> None:
    with skipping():
        find("kube-apiserver")
    ask = 'test -e "$BLUEGREEN_CLUSTER/admin.kubeconfig" && echo "$BLUEGREEN_CLUSTER" && exit 7'
    lent = subprocess.run(
        [sys.executable, "-m", "tests.cluster", "lend", "sh", "-c", ask], capture_output=True, text=True, check=False
    )
    assert lent.returncode == 7, lent.stderr
    assert not Path(lent.stdout.strip()).exists()
    assert mentioned(lent.stdout.strip()) == []


def test_nothing_half_built_is_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    where = kept("istiod", MODULES / "istiod")

    def broken(folder: Path) -> None:
        (folder / "istiod").write_text("half a program")
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        once(where, broken)
    with pytest.raises(Missing, match=r"istiod is not built yet: type .* -m tests\.cluster build"):
        find("istiod")
    once(where, lambda folder: (folder / "kubectl").touch())
    assert [path.name for path in where.iterdir()] == ["kubectl"]


def test_two_who_build_at_once_build_once(tmp_path: Path) -> None:
    builds = list[Path]()

    def slow(folder: Path) -> None:
        builds.append(folder)
        time.sleep(0.2)

    with ThreadPoolExecutor(2) as both:
        found = list(both.map(lambda _: once(tmp_path / "istiod", slow), range(2)))
    assert found == [tmp_path / "istiod"] * 2
    assert len(builds) == 1


def test_programs_that_the_environment_names_come_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "etcd").touch()
    monkeypatch.setenv("KUBEBUILDER_ASSETS", str(tmp_path))
    assert find("etcd") == tmp_path / "etcd"


def test_who_asked_for_a_service_too_early_reaches_it_later_from_the_same_port() -> None:
    def lead(service: str) -> None:
        rule = f"-t nat -A OUTPUT -d {service} -p tcp -j DNAT --to 10.244.0.7:8080"
        subprocess.run([on_path("iptables", "iptables"), *rule.split()], check=True)

    def ask() -> None:
        socket.create_connection(("10.0.0.9", 80), timeout=10, source_address=(NODE, 20000)).close()

    with skipping(), new_network() as apart, apart.entered(), socket.create_server(("10.244.0.7", 8080)):
        lead("10.0.0.1")  # from now on connections are tracked
        with pytest.raises(ConnectionRefusedError):
            ask()
        lead("10.0.0.9")
        ask()
