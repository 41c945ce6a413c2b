"""The cluster of the tests that ask for one: one for all of them, and in it a namespace for each.

A pytest plugin. The conftest of a folder whose tests need it loads it, and however many do, there is one cluster.
It is started when the first test asks for it. `BLUEGREEN_CLUSTER` names one that runs already, which
`python -m tests.cluster up` starts. A test that asks for it runs in its network, and so do the fixtures of its module.
"""

from __future__ import annotations

import json
import os
from collections.abc import AsyncGenerator, Generator, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.controller.install import calendar_readers
from tests.cluster.cache import Missing
from tests.cluster.cluster import Cluster
from tests.cluster.control_plane import ControlPlane, control_plane
from tests.cluster.mesh import Mesh
from tests.cluster.mesh import mesh as istio
from tests.cluster.network import Network, new_network
from tests.cluster.skipping import skipping
from tests.cluster.traefik import Traefik
from tests.cluster.traefik import traefik as running_traefik

RUNNING: Final = os.environ.get("BLUEGREEN_CLUSTER")
NETWORK: Final = pytest.StashKey[Network]()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """The tests with Istio are for one process, and so are those with Traefik: a cluster has one of each.
    Neither of them runs on an old Kubernetes."""
    for item in items:
        for gateway in {"mesh", "traefik"}.intersection(getattr(item, "fixturenames", ())):
            item.add_marker(pytest.mark.xdist_group(gateway))
            item.add_marker(pytest.mark.recent)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, bool, bool]:
    """All of a test, from the first fixture to the last, happens in the cluster's network."""
    with ExitStack() as stack:
        if "cluster" in getattr(item, "fixturenames", ()):
            with suppress(Missing):  # the fixture tells what is
                stack.enter_context(network(item.config).entered())
        return (yield)


def network(config: pytest.Config) -> Network:
    """The network of the session's cluster, which is there before the cluster is."""
    if NETWORK not in config.stash:
        if RUNNING:
            there = Path(RUNNING) / "network"
            if not there.exists():
                raise Missing(f"BLUEGREEN_CLUSTER names {RUNNING}, where no cluster runs: leave it out, or start one")
            config.stash[NETWORK] = Network(there)
        else:
            stack = ExitStack()
            config.stash[NETWORK] = stack.enter_context(new_network())
            config.add_cleanup(stack.close)
    return config.stash[NETWORK]


@pytest.fixture(scope="session")
def cluster(pytestconfig: pytest.Config) -> Iterator[Cluster]:
    """The cluster that all tests share, which knows Argo's kinds. Whoever wants to break it takes `own_cluster`."""
    with skipping(), ExitStack() as stack:
        there = network(pytestconfig)
        shared = Cluster(Path(RUNNING), there) if RUNNING else stack.enter_context(control_plane(there, argo=True))
        # Any test may install the CRD of the calendars, and an account that may not list them then promotes nothing.
        for body in calendar_readers("tests"):
            path = f"/apis/{body['apiVersion']}/{body['kind'].lower()}s/{body['metadata']['name']}?fieldManager=tests"
            shared.ask("PATCH", path, json.dumps(body), content="application/apply-patch+yaml")
        yield shared


@pytest.fixture
def own_cluster() -> Iterator[ControlPlane]:
    """A cluster for this test alone, which runs in its network. Its API server may be killed."""
    with skipping(), new_network() as apart, control_plane(apart, argo=True) as cluster, apart.entered():
        yield cluster


@pytest.fixture(scope="session")
def mesh(cluster: Cluster) -> Iterator[Mesh]:
    """Istio in the shared cluster, from the first test on that asks for it."""
    with skipping(), istio(cluster) as mesh:
        yield mesh


@pytest.fixture(scope="session")
def traefik(cluster: Cluster) -> Iterator[Traefik]:
    """Traefik in the shared cluster, from the first test on that asks for it."""
    with skipping(), running_traefik(cluster) as gateway:
        yield gateway


@pytest.fixture
def namespace(cluster: Cluster) -> Iterator[str]:
    """A new namespace. At the test's end it is deleted, with everything in it, and nobody waits for that."""
    with new_namespace(cluster, f"test-{uuid4().hex[:8]}") as name:
        yield name


@contextmanager
def new_namespace(cluster: Cluster, name: str) -> Generator[str]:
    """A namespace of this name, for as long as the block lasts."""
    cluster.ask("POST", "/api/v1/namespaces", f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}")
    try:
        yield name
    finally:
        cluster.ask("DELETE", f"/api/v1/namespaces/{name}")


@pytest.fixture
async def api(cluster: Cluster) -> AsyncGenerator[Api]:
    """A connection that may do everything."""
    async with connect(kubeconfig=str(cluster.kubeconfig)) as api:
        yield api


@pytest.fixture
async def caches(api: Api) -> AsyncGenerator[Informers]:
    """The caches of that connection."""
    async with Informers(api) as caches:
        yield caches
