"""Opens a recorded state with the reader for its place: a state directory, a ConfigMap or a Rollout's status."""

import json
from contextlib import closing

from bluegreen.backends.kubernetes import ConfigMapRecords
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.backends.local import LocalRecords
from bluegreen.backends.local.state.state_dir import place as place_in
from bluegreen.controller.reconcilers.rollout.status_records import read_only_records
from tests.compat import scenario, values

PLACES = ("machine", "configmap", "status")


class RecordedApi:
    """Answers reads with the objects that a real API server returned. There is at most one object of each kind."""

    def __init__(self, objects):
        self.objects = objects

    async def list(self, kind, _namespace, **_selectors):
        return [body for body in self.objects if body["kind"] == kind.name], "1"

    async def get(self, kind, namespace, _name):
        (body,), _ = await self.list(kind, namespace)
        return body


async def load(folder, place):
    """Return the `Stored` value that the reader for `place` finds in the folder of a recorded state."""
    if place == "machine":
        with closing(LocalRecords(place_in(folder / place, "shop"))) as records:
            return await records.load()
    api = RecordedApi(_objects(folder, place))
    if place == "configmap":
        return await ConfigMapRecords(api, None, "shop", "default").load()
    return await read_only_records(api, ROLLOUT, "default", "shop").load()


def raw_record(folder, place):
    """Return the record of a recorded state as JSON data, without using the package."""
    if place == "machine":
        return scenario.machine_record(folder / place)
    return scenario.cluster_record(_objects(folder, place)[0])


def public_fields(stored):
    """Return every field of the rollout and the record, except the notes, whose place depends on the schema."""
    record = values.whole(stored.record)
    record["layers"] = [entry for entry in record["layers"] if is_route(entry["name"])]
    return {"record": record, "rollout": values.whole(stored.rollout)}


def is_route(name):
    """Return True if this entry of `Record.layers` is a route of the recorded rollouts' router, and not a note."""
    return name in ("service", "service/preview")


def _objects(folder, place):
    return json.loads((folder / f"{place}.json").read_text())
