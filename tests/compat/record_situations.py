"""Stops a simulated release in each of `SITUATIONS`, and has the real stores write it. `record.py` calls this module.

The engine is real, and so are the stores and the API server that they write to. Replicas, routers, hooks and time are
simulated, so a state directory has no replicas, and a cluster has no ReplicaSets. `record_state.py` records those.
"""

import asyncio
import json
import tempfile
from contextlib import closing
from functools import cache
from pathlib import Path

from attrs import frozen

from bluegreen import Record, Rollout, Snapshot
from bluegreen.backends.kubernetes import ConfigMapRecords
from bluegreen.backends.kubernetes.client import kinds
from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.local import LocalRecords
from bluegreen.backends.local.state.state_dir import place as place_in
from bluegreen.controller.approvals.rules import AttemptRules
from bluegreen.controller.declaration.policy_defaults import Defaults
from bluegreen.controller.install import bluegreen_crds
from bluegreen.controller.reconcilers.rollout.spec_resolver import ResolvedSpec
from bluegreen.controller.reconcilers.rollout.status_store import StatusStore
from bluegreen.controller.status.record_condition import as_stored
from bluegreen.controller.status.writer import StatusWriter
from bluegreen.manifests import load
from bluegreen.testing import virtual_time
from tests.cluster.control_plane import control_plane
from tests.cluster.network import new_network
from tests.compat import record_state, situations, stores
from tests.compat.simulation import Simulation

METRIC = {
    "name": "errors",
    "count": 4,
    "interval": "10s",
    "successCondition": "result < 1",
    "failureCondition": "result > 5",
    "provider": {"web": {"url": "https://metrics.example/errors"}},
}
KINDS = (kinds.ROLLOUT, kinds.ROLLOUT_POLICY, kinds.ANALYSIS_TEMPLATE)
"""The kinds of the objects that `_documents` returns, in the same order."""


@frozen
class StoppedRelease:
    """The values to store for one situation, and its entry in `situations.json`."""

    record: Record
    rollout: Rollout
    snapshot: Snapshot
    description: dict


def descriptions():
    """Return what the stored states must cover, what each one means, and how its release continues."""
    return {
        "notes": situations.NOTES,
        "phases": situations.PHASES,
        "approvals": situations.APPROVALS,
        "situations": {name: _stopped(name).description for name in situations.SITUATIONS},
    }


def stored_states():
    """Return a compressed tar archive with a folder for each situation, which `stores.load` can open."""
    with (
        tempfile.TemporaryDirectory() as root,
        new_network() as network,
        control_plane(network, argo=True) as cluster,
        network.entered(),
    ):
        cluster.define(bluegreen_crds())
        for name in situations.SITUATIONS:
            asyncio.run(_store(name, _stopped(name), Path(root) / name, str(cluster.kubeconfig)))
        return record_state.archive(root)


@cache
def _stopped(name):
    return virtual_time.run(_play(situations.SITUATIONS[name]))


async def _play(situation):
    """Run the whole release in one simulation, so that the recorded results do not depend on a store or a restore."""
    simulation = await Simulation.restore(load("\n".join(map(json.dumps, _documents(situation)))))
    first = await simulation.play("dependency 2.0, run 5")
    if first["phase"] == "Paused":  # Approval rules also hold the first deployment.
        await simulation.play("approver first business, approver second business")
    assert (await simulation.play("run 40"))["phase"] == "Healthy"
    await simulation.play(situation.before)
    stored = simulation.world.stored
    snapshot = simulation.snapshot
    description = {
        "meaning": situation.meaning,
        "places": situation.places,
        "environment": simulation.stop(),
        "standing": simulation.standing(),
        "continuation": [{"steps": steps, "result": await simulation.play(steps)} for steps in situation.after],
    }
    return StoppedRelease(stored.record, stored.rollout, snapshot, description)


def _documents(situation, image="shop:v1", replicas=4):
    def document(kind, name, spec):
        metadata = {"name": name, "namespace": "default"}
        return {"apiVersion": kind.version, "kind": kind.name, "metadata": metadata, "spec": spec}

    strategy = {"activeService": "shop", "previewService": "shop-preview", "scaleDownDelaySeconds": 5}
    rollout = {
        "replicas": replicas,
        "progressDeadlineSeconds": 60,
        "progressDeadlineAbort": True,
        "selector": {"matchLabels": {"app": "shop"}},
        "template": {
            "metadata": {"labels": {"app": "shop"}},
            "spec": {"containers": [{"name": "shop", "image": image}]},
        },
        "strategy": {"blueGreen": strategy | situation.strategy},
    }
    return [
        document(kinds.ROLLOUT, "shop", rollout),
        document(kinds.ROLLOUT_POLICY, "shop", {"rolloutRef": {"name": "shop"}, **situation.policy}),
        document(kinds.ANALYSIS_TEMPLATE, "errors", {"metrics": [METRIC]}),
    ]


async def _store(name, release, folder, kubeconfig):
    """Write the release to each of its places, and beside it the values that the place's reader returns."""
    situation = situations.SITUATIONS[name]
    folder.mkdir()
    async with connect(kubeconfig=kubeconfig) as api:
        for place in situation.places:
            if place == "machine":
                await _write_machine(folder / place, release)
            elif place == "configmap":
                _dump(folder / "configmap.json", await _write_configmap(api, release))
            else:
                _dump(folder / "status.json", await _write_status(api, release, situation))
            stored = await stores.load(folder, place)
            assert stored.record == (as_stored(release.record)[1] if place == "status" else release.record), name
            _dump(folder / f"{place}.fields.json", stores.public_fields(stored))


async def _write_machine(state_dir, release):
    place = place_in(state_dir, "shop")
    place.create()
    with closing(LocalRecords(place)) as records:
        await records.save(release.record, release.rollout, if_version=(await records.load()).version)


async def _write_configmap(api, release):
    records = ConfigMapRecords(api, None, "shop", "default")
    await records.save(release.record, release.rollout, if_version=(await records.load()).version)
    return [await _take(api, kinds.CONFIG_MAP, "bluegreen-shop")]


async def _write_status(api, release, situation):
    rollout = release.rollout
    record = release.record
    documents = _documents(situation, rollout.template["spec"]["containers"][0]["image"], rollout.replicas)
    objects = {kind: await api.create(kind, "default", body) for kind, body in zip(KINDS, documents, strict=True)}
    store = StatusStore(api, kinds.ROLLOUT, lambda: record.saved_at, set(), StatusWriter())
    store.track(objects[kinds.ROLLOUT])
    spec = ResolvedSpec(rollout, "", "", Defaults(), AttemptRules(rollout.policy.approvals))
    await store.save(spec, record, release.snapshot, if_version=store.version)
    return [await _take(api, kind, body["metadata"]["name"]) for kind, body in objects.items()]


async def _take(api, kind, name):
    """Return an object, and delete it to make room for the next situation."""
    body = await api.get(kind, "default", name)
    await api.delete(kind, "default", name)
    body["metadata"].pop("managedFields", None)
    return {**body, "kind": kind.name}


def _dump(path, content):
    path.write_text(json.dumps(content, indent=1))
