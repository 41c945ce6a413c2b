"""Elections on a real API server, between processes that are stopped, killed and frozen."""

import asyncio
import json
import math
import os
import signal
import sys
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from itertools import pairwise
from pathlib import Path

import pytest
import yaml

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import LEASE
from bluegreen.controller.runtime.leader_election import ARGO, LeaderElector
from bluegreen.controller.runtime.lease_watch import NEVER_SEEN_S
from tests.cluster.cluster import Cluster
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.xdist_group("argo")]
LASTS_S = 6.0
ARGO_LASTS_S = 4
"""A renewal that a busy machine holds up must not pass for the end of Argo's controller."""
NAME = "bluegreen-controller"


class Candidate:
    """One process, and the moments at which it led."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process
        self.led: list[float] = []
        self._reading = asyncio.create_task(self._read())

    async def _read(self) -> None:
        assert self._process.stdout
        async for line in self._process.stdout:
            self.led.append(float(line))

    def send(self, number: signal.Signals) -> float:
        """Sends a signal; when that was."""
        self._process.send_signal(number)
        return time.monotonic()

    async def end(self) -> None:
        """Kills it, if it still runs."""
        if self._process.returncode is None:
            self.send(signal.SIGKILL)
        await self._process.wait()
        await self._reading


@asynccontextmanager
async def candidates(cluster: Cluster, namespace: str, count: int) -> AsyncGenerator[list[Candidate]]:
    """So many processes, once each of them stands."""
    command = (sys.executable, "-m", "tests.controller.candidate", str(cluster.kubeconfig), namespace, str(LASTS_S))
    started = [
        await asyncio.create_subprocess_exec(*command, stdout=asyncio.subprocess.PIPE, env=os.environ)
        for _ in range(count)
    ]
    for one in started:
        assert one.stdout
        assert await one.stdout.readline() == b"here\n"
    there = [Candidate(one) for one in started]
    try:
        yield there
    finally:
        await asyncio.gather(*(one.end() for one in there))


async def next_leader(of: list[Candidate], after: float, within_s: float) -> Candidate:
    """The first that leads after this moment, which has to be within so long."""
    leader = await until(
        lambda: next((one for one in of if any(moment > after for moment in one.led)), None), "a leader", within_s + 5
    )
    assert next(moment for moment in leader.led if moment > after) - after < within_s
    return leader


async def test_one_leads_after_the_other_when_they_end_freeze_or_are_killed(
    cluster: Cluster, api: Api, namespace: str
) -> None:
    await api.create(LEASE, namespace, {"metadata": {"name": NAME}})
    async with candidates(cluster, namespace, 3) as all_of_them:
        others = list(all_of_them)
        first = await next_leader(others, 0, math.inf)
        others.remove(first)
        await asyncio.sleep(0.5)
        second = await next_leader(others, first.send(signal.SIGTERM), within_s=LASTS_S - 0.5)
        others.remove(second)
        await asyncio.sleep(0.5)
        frozen = second.send(signal.SIGSTOP)
        third = await next_leader(others, frozen, within_s=LASTS_S + 2)
        woken = second.send(signal.SIGCONT)
        await asyncio.sleep(1)
        await next_leader([third], time.monotonic(), within_s=LASTS_S / 2)
        assert not [moment for moment in second.led if moment > woken], "it would have written after its stall"
        await next_leader([second], third.send(signal.SIGKILL), within_s=LASTS_S + 2)
    terms = sorted((moment, number) for number, one in enumerate(all_of_them) for moment in one.led)
    assert sum(one[1] != other[1] for one, other in pairwise(terms)) == 3, "two led at once"


@pytest.mark.nightly
async def test_a_lease_that_is_not_there_is_made_after_one_wait(api: Api, namespace: str) -> None:
    began = time.monotonic()
    async with asyncio.timeout(60), LeaderElector(api, namespace, lasts_s=LASTS_S) as elector:
        await elector.elected()
        assert time.monotonic() - began > NEVER_SEEN_S
        await api.delete(LEASE, namespace, NAME)
        await asyncio.sleep(LASTS_S)  # longer than the deleted one lets it lead
        assert elector.leads()
        assert (await api.get(LEASE, namespace, NAME))["spec"]["leaseDurationSeconds"] == LASTS_S
    assert "holderIdentity" not in (await api.get(LEASE, namespace, NAME))["spec"]


def account(cluster: Cluster, namespace: str, folder: Path, *, everywhere: bool) -> str:
    """A kubeconfig for an account that may do what an elector does in a namespace, and nothing else.

    It may see Argo's Lease there, or `everywhere`.
    """
    rbac = "/apis/rbac.authorization.k8s.io/v1"
    leases = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"]}
    own = {**leases, "resourceNames": [NAME], "verbs": ["get", "list", "watch", "patch"]}
    argos = {**leases, "resourceNames": [ARGO], "verbs": ["list", "watch"]}
    subject = {"kind": "ServiceAccount", "name": "elector", "namespace": namespace}
    cluster.ask("POST", f"/api/v1/namespaces/{namespace}/serviceaccounts", "{metadata: {name: elector}}")
    for kind, place, rule in (
        ("Role", f"{rbac}/namespaces/{namespace}/role", own),
        ("ClusterRole", f"{rbac}/clusterrole", argos)
        if everywhere
        else ("Role", f"{rbac}/namespaces/{namespace}/role", argos),
    ):
        metadata = {"name": f"elector-{namespace}-{rule['resourceNames'][0]}"}
        bound = {"subjects": [subject], "roleRef": {"kind": kind, **metadata}}
        cluster.ask("POST", f"{place}s", json.dumps({"metadata": metadata, "rules": [rule]}))
        cluster.ask("POST", f"{place}bindings", json.dumps({"metadata": metadata, **bound}))
    asked = f"/api/v1/namespaces/{namespace}/serviceaccounts/elector/token"
    given = cluster.ask("POST", asked, "{apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {}}")
    tree = yaml.safe_load(cluster.kubeconfig.read_text())
    tree["users"][0]["user"] = {"token": given["status"]["token"]}
    (folder / "config").write_text(yaml.safe_dump(tree))
    return str(folder / "config")


@asynccontextmanager
async def argo(api: Api, namespace: str) -> AsyncGenerator[asyncio.Task[None]]:
    """The Lease of an Argo Rollouts that is at work until the task is cancelled. In the end the Lease is gone."""

    renewed = "2020-01-01T00:00:00.000000Z"
    spec = {"holderIdentity": "argo-0_x", "leaseDurationSeconds": ARGO_LASTS_S, "renewTime": renewed}

    async def renew() -> None:
        while True:
            turn = {"annotations": {"turn": str(time.monotonic())}}
            await api.patch(LEASE, namespace, ARGO, {"metadata": turn, "spec": spec})
            await asyncio.sleep(0.2)

    await api.create(LEASE, namespace, {"metadata": {"name": ARGO}, "spec": spec})
    work = asyncio.create_task(renew())
    try:
        yield work
    finally:
        work.cancel()
        await asyncio.gather(work, return_exceptions=True)
        await api.delete(LEASE, namespace, ARGO)


@pytest.mark.nightly
@pytest.mark.parametrize("everywhere", [True, False])
async def test_argos_controller_is_seen_wherever_the_account_may_look(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path, everywhere: bool
) -> None:
    await api.create(LEASE, namespace, {"metadata": {"name": NAME}})
    config = account(cluster, namespace, tmp_path, everywhere=everywhere)
    async with (
        argo(api, "default" if everywhere else namespace) as at_work,
        connect(kubeconfig=config) as own,
        LeaderElector(own, namespace, lasts_s=1) as elector,
    ):
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(ARGO_LASTS_S + 1):
                await elector.elected()
        at_work.cancel()
        async with asyncio.timeout(60):
            await elector.elected()
