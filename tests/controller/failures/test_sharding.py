"""Controllers with different instance IDs share a cluster, and each watches and changes only its own Rollouts."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.api import Api, RequestInterceptor
from bluegreen.backends.kubernetes.client.kinds import INSTANCE, LEASE, ROLLOUT, SERVICE
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.cli.commands.controller import controller as controller_command
from bluegreen.cli.commands.controller import install
from bluegreen.controller.controller import Controller
from bluegreen.controller.observability.http_server import serve
from bluegreen.errors import PermanentBackendError
from tests.cluster.cluster import Cluster
from tests.cluster.process import Processes
from tests.controller.installed import ROOT, Kubectl
from tests.controller.program import bluegreen
from tests.controller.shop import ACTIVE
from tests.controller.world import World

pytestmark = pytest.mark.nightly

real_cluster = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


def on_cluster(test):
    """Mark a test that needs the real control plane."""
    for mark in real_cluster:
        test = mark(test)
    return test


class Requests(RequestInterceptor):
    """Collects the requests of one connection."""

    def __init__(self) -> None:
        self.sent: list[ApiRequest] = []

    def sends(self, ask: ApiRequest) -> None:
        """Remember a request."""
        self.sent.append(ask)


@asynccontextmanager
async def shard(access: Path, namespace: str, instance: str) -> AsyncGenerator[list[ApiRequest]]:
    """Run a controller with this instance ID, and yield the list of its requests."""
    requests = Requests()
    async with kubernetes.connection(kubeconfig=str(access), interceptor=requests) as opened:
        controller = Controller(opened, namespace=namespace, instance=instance)
        async with controller.watching():
            leading = asyncio.create_task(controller.lead())
            try:
                yield requests.sent
            finally:
                leading.cancel()
                await asyncio.wait([leading])


async def relabel(world: World, instance: str) -> None:
    """Move the Rollout to another controller."""
    await world.api.patch(ROLLOUT, world.namespace, "shop", {"metadata": {"labels": {INSTANCE: instance}}})


@on_cluster
async def test_a_rollout_moves_between_shards_in_mid_release_and_only_its_shard_touches_it(
    api: Api, namespace: str, access: Path
) -> None:
    world = World(api, namespace, "east")
    async with shard(access, namespace, "east") as east:
        shop = await world.deploy(replicas=1, strategy={"autoPromotionEnabled": False})
        await shop.release("v2")
        await shop.becomes("Paused")
        await shop.stays(1)
        await relabel(world, "west")
        await shop.stays(1)
        assert (await shop.live(), await shop.shown("shop-preview")) == ("v1", "v2")
        await shop.runs(v1=1, v2=1)
        lists = [ask for ask in east if ask.verb == "list" and ask.kind.plural == "rollouts"]
        assert {ask.query["labelSelector"] for ask in lists} == {f"{INSTANCE}=east"}
        east.clear()
        async with shard(access, namespace, "west"):
            await shop.promote()
            await shop.becomes("Healthy")
        assert {(ask.verb, ask.kind.plural) for ask in east if ask.verb != "watch"} <= {("get", "rollouts")}
        await relabel(world, "east")
        await shop.upgrade("v3")
        assert await shop.traffic() == ["v1", "v2", "v3"]
        await api.delete(ROLLOUT, namespace, "shop", propagation="Background")
        await shop.until(SERVICE, lambda found: found[ACTIVE]["spec"]["selector"] == {"app": "shop"}, "it is released")


def test_a_response_that_the_watch_will_never_deliver_does_not_make_the_cache_lag() -> None:
    informer = Informer(ROLLOUT, labels=f"{INSTANCE}=east")
    informer.listed([], "1")
    for name in ("east", "west"):
        metadata = {"namespace": "shops", "name": name, "resourceVersion": "2", "labels": {INSTANCE: name}}
        informer.answered({"metadata": metadata})
    assert [informer.lags([informer.mark("shops", name)]) for name in ("east", "west")] == [True, False]


def printed(*options: str) -> list[dict]:
    """Return the objects that `bluegreen install` prints."""
    result = CliRunner().invoke(install, options, catch_exceptions=False)
    return list(yaml.load_all(result.stdout, getattr(yaml, "CSafeLoader", yaml.SafeLoader)))


def container_in(objects: list[dict]) -> dict:
    """Return the controller's container."""
    (deployment,) = (body for body in objects if body and body["kind"] == "Deployment")
    return deployment["spec"]["template"]["spec"]["containers"][0]


@on_cluster
async def test_two_installed_controllers_lead_in_one_namespace_with_their_own_leases(
    cluster: Cluster, api: Api, namespace: str, access: Path, tmp_path: Path
) -> None:
    kubectl = Kubectl(cluster)
    with Processes(cluster.network, tmp_path) as east, Processes(cluster.network, tmp_path / "west") as west:
        (tmp_path / "west").mkdir(exist_ok=True)
        for instance, processes in (("east", east), ("west", west)):
            options = f"--lease-name={instance}", "--lease-duration=50", "--metrics-address=127.0.0.1"
            objects = printed("--namespaced", "-n", namespace, *options)
            kept = [body for body in objects if body["kind"] in ("ServiceAccount", "Role", "RoleBinding")]
            text = yaml.safe_dump_all(kept).replace("bluegreen-controller", f"controller-{instance}")
            await asyncio.to_thread(kubectl, "apply", "-f-", given=text)
            free = {"metadata": {"name": instance}, "spec": {}}  # a missing Lease is taken only after its duration
            await api.create(LEASE, namespace, free)
            login = kubectl.login(tmp_path, f"controller-{instance}", namespace)
            program = bluegreen(processes, login, instance, *container_in(objects)["args"][1:])
            await asyncio.to_thread(program.start)
        world = World(api, namespace, "east")
        shop = await world.deploy(replicas=1)
        await relabel(world, "west")
        await shop.upgrade("v2")
        assert await shop.live() == "v2"
        leases, _ = await api.list(LEASE, namespace)
        assert {lease["metadata"]["name"]: lease["spec"]["leaseDurationSeconds"] for lease in leases} == {
            "east": 50,
            "west": 50,
        }


@on_cluster
@pytest.mark.parametrize("address", ["", "0.0.0.0", "127.0.0.1"])
def test_the_chart_passes_the_same_options_as_the_install_command(cluster: Cluster, address: str) -> None:
    values = f"--set instanceId=east,leaseName=east,leaseDuration=20,metricsAddress={address}"
    text = Kubectl(cluster).shell(f"helm template bluegreen {ROOT}/deploy/chart {values}", "helm")
    charted = [body for body in yaml.safe_load_all(text) if body]
    options = "--instance-id=east", "--lease-name=east", "--lease-duration=20", f"--metrics-address={address}"
    assert container_in(charted) == container_in(printed(*options))
    (role,) = (body for body in charted if body["kind"] == "Role")
    assert role["rules"][-1]["resourceNames"] == ["east"]


@pytest.mark.parametrize(("address", "probed"), [("0.0.0.0", True), ("127.0.0.1", False), ("::1", False)])
def test_pods_get_no_probes_that_the_kubelet_could_not_reach(address: str, probed: bool) -> None:
    container = container_in(printed("--namespaced", f"--metrics-address={address}"))
    assert [probe in container for probe in ("startupProbe", "livenessProbe", "readinessProbe")] == [probed] * 3


def test_a_controller_that_starts_slowly_has_five_minutes_before_its_liveness_probe_applies() -> None:
    container = container_in(printed("--namespaced"))
    startup = container["startupProbe"]
    assert startup["httpGet"] == container["livenessProbe"]["httpGet"]
    assert startup["periodSeconds"] * startup["failureThreshold"] == 300


@pytest.mark.parametrize("command", [install, controller_command])
@pytest.mark.parametrize(
    "option", ["--instance-id=a,b", "--lease-name=East", "--lease-name=", "--lease-duration=0", "--metrics-address=a:1"]
)
def test_an_invalid_option_is_refused_by_name(command, option: str) -> None:
    result = CliRunner().invoke(command, [option])
    assert result.exit_code == 2
    assert option.partition("=")[0] in result.stderr


@pytest.mark.parametrize("port", ["-1", "70000"])
def test_a_port_out_of_range_is_refused(port: str) -> None:
    result = CliRunner().invoke(controller_command, [f"--metrics-port={port}"])
    assert result.exit_code == 2
    assert "use a number from 0 to 65535" in result.stderr


async def _page() -> bytes:
    return b""


async def test_metrics_are_served_only_on_the_given_address() -> None:
    async with serve(0, address="127.0.0.1", ready=bool, alive=bool, metrics=_page) as port:
        socket.create_connection(("127.0.0.1", port), timeout=30).close()
        socket.create_server(("127.0.0.2", port)).close()  # this would fail beside a server on all addresses
        with pytest.raises(PermanentBackendError, match=f"cannot listen on port {port} of 127.0.0.1"):
            async with serve(port, address="127.0.0.1", ready=bool, alive=bool, metrics=_page):
                pass
