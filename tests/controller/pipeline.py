"""A repository's manifests, which a pipeline gives to `kubectl apply` or to `deploy()`."""

import asyncio
import subprocess

import pytest
import yaml

from bluegreen import deploy_async
from bluegreen.backends.kubernetes.client.kinds import INSTANCE, ROLLOUT, ROLLOUT_POLICY, SERVICE
from bluegreen.errors import CommandError
from tests.cluster import conda
from tests.controller.shop import ACTIVE, Shop, template
from tests.controller.world import AT_ONCE


def pods(version, *ports, **spec):
    """Return a pod template with these container ports, and more fields in its spec."""
    result = template(version, ready_after="0s")
    result["spec"]["containers"][0]["ports"] = list(ports or [{"containerPort": 8000}])
    result["spec"] |= spec
    return result


class Pipeline:
    """`spec`, `service` and `policy` are the specs of the objects, for a test to edit."""

    def __init__(self, world, cluster, folder, kind=ROLLOUT):
        self.world = world
        self.shop = Shop(world.api, world.namespace, "", kind)
        self.objects = []
        self._cluster = cluster
        self._path = folder / "shop.yaml"
        self.service = self.add(SERVICE, ACTIVE, selector={"app": "shop"}, ports=[{"port": 80, "targetPort": 8000}])
        self.policy = self.add(ROLLOUT_POLICY, "shop", rolloutRef={"name": "shop"}, **AT_ONCE)
        self.strategy = {"activeService": ACTIVE, "scaleDownDelaySeconds": 0}
        self.spec = self.add(kind, "shop", selector={"matchLabels": {"app": "shop"}}, template=pods("v1"))
        self.spec["strategy"] = {"blueGreen": self.strategy}

    def add(self, kind, name, **spec):
        metadata = {"name": name, "labels": {INSTANCE: self.world.instance}}
        self.objects.append({"apiVersion": kind.version, "kind": kind.name, "metadata": metadata, "spec": spec})
        return spec

    def write(self):
        self._path.write_text(yaml.safe_dump_all(sorted(self.objects, key=lambda obj: obj["kind"] == "Rollout")))
        return str(self._path)

    async def kubectl(self, *words, stdin=None):
        command = [conda.required("kubectl"), f"--kubeconfig={self._cluster.kubeconfig}", "-n", self.world.namespace]
        done = await asyncio.to_thread(subprocess.run, [*command, *words], input=stdin, capture_output=True, text=True)
        assert done.returncode == 0, done.stderr

    async def apply(self, *options):
        await self.kubectl("apply", "--validate=false", "-f", self.write(), *options)

    async def deploy(self, **options):
        options = {"namespace": self.world.namespace, "timeout_s": 120, **options}
        return await deploy_async(self.write(), backend="kubernetes", **options)

    async def releases(self, version, **options):
        assert ((await self.deploy(**options)).ok, await self.shop.live()) == (True, version)

    async def refusal(self):
        with pytest.raises(CommandError) as raised:
            await self.deploy()
        return str(raised.value)
