"""A shop in a cluster, as the people who release it know it: what they ask for, and what comes of it.

    shop = await world.deploy(replicas=2, strategy={"autoPromotionEnabled": False})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]

Its versions are its images: `v2` is the revision whose pods have the image `shop:v2`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import aclosing, suppress
from itertools import groupby
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET, ROLLOUT, SERVICE, Kind, Object
from bluegreen.errors import Conflict
from tests.cluster.node.pod import PREFIX
from tests.controller.watching import There, watch_until

ACTIVE, PREVIEW = "shop", "shop-preview"
EVENT: Final = Kind("v1", "Event", "events")


def template(version: str, **script: str) -> dict[str, Any]:
    """Of pods with this version. `script` says what the node makes of them: `ready_after="2s"`, `fate="crash-loop"`."""
    notes = {PREFIX + key.replace("_", "-"): value for key, value in script.items()}
    container = {"name": "shop", "image": f"shop:{version}"}
    spec = {"containers": [container], "terminationGracePeriodSeconds": 0}
    return {"metadata": {"labels": {"app": "shop"}, "annotations": notes}, "spec": spec}


@frozen
class Shop:
    """The Rollout `shop` of a namespace, its pods and its two Services."""

    api: Api
    namespace: str
    since: str
    """The version of its active Service when that was made."""
    kind: Kind = ROLLOUT

    # What people do.

    async def release(self, version: str, **script: str) -> None:
        """Declares another image; `script`: see `template`."""
        await self.declare(template=template(version, **script))

    async def declare(self, **spec: Any) -> None:
        """Puts these fields into its spec in the place of what was there."""
        await self._put("/spec", spec)

    async def strategy(self, **blue_green: Any) -> None:
        """Puts these fields into `spec.strategy.blueGreen`."""
        await self._put("/spec/strategy/blueGreen", blue_green)

    async def _put(self, place: str, fields: Mapping[str, Any]) -> None:
        patch = [{"op": "add", "path": f"{place}/{name}", "value": value} for name, value in fields.items()]
        await self.api.patch(self.kind, self.namespace, "shop", patch)

    async def scale(self, replicas: int) -> None:
        """Scales it as an HPA does."""
        await self.api.patch(self.kind, self.namespace, "shop", {"spec": {"replicas": replicas}}, part="scale")

    async def upgrade(self, version: str) -> None:
        """Releases another version, and promotes it if it waits for that."""
        await self.release(version)
        if (await self.becomes("Healthy|Paused"))["status"]["phase"] == "Paused":
            await self.promote()
            await self.becomes("Healthy")

    async def promote(self) -> None:
        """Wait for a pause, and end it as `kubectl argo rollouts promote` does.

        That command changes nothing unless the Rollout is paused, and a Rollout leaves its pause for a moment while a
        route is repaired. So the patch is conditional on the version that showed the pause.
        """
        while True:
            found = await self.until(self.kind, _is_paused, "it has a pause condition")
            version = found["shop"]["metadata"]["resourceVersion"]
            patch = {"metadata": {"resourceVersion": version}, "status": {"pauseConditions": None}}
            with suppress(Conflict):
                await self.api.patch(self.kind, self.namespace, "shop", patch, part="status")
                return

    async def promote_fully(self) -> None:
        """`kubectl argo rollouts promote --full`."""
        await self._ask(promoteFull=True)

    async def abort(self) -> None:
        """`kubectl argo rollouts abort`."""
        await self._ask(abort=True)

    async def retry(self) -> None:
        """`kubectl argo rollouts retry rollout`."""
        await self._ask(abort=False)

    async def _ask(self, **status: Any) -> None:
        await self.api.patch(self.kind, self.namespace, "shop", {"status": status}, part="status")

    # What happens to it.

    async def befall(self, version: str, fate: str | None, pods: int | None = None) -> None:
        """Lets something happen to so many pods of this version (all): `never-ready`, `crash-loop`; None ends it."""
        for one in (await self.pods(version))[:pods]:
            notes = {"metadata": {"annotations": {f"{PREFIX}fate": fate}}}
            await self.api.patch(POD, self.namespace, one["metadata"]["name"], notes)

    async def point(self, service: str, **selector: str | None) -> None:
        """Edits a Service's selector by hand."""
        await self.api.patch(SERVICE, self.namespace, service, {"spec": {"selector": selector}})

    # What they see.

    async def get(self) -> Any:
        """The Rollout object."""
        return await self.api.get(self.kind, self.namespace, "shop")

    async def status(self) -> Any:
        """Its status."""
        return (await self.get()).get("status") or {}

    async def live(self) -> str:
        """The version that has the live traffic."""
        return await self.shown(ACTIVE)

    async def shown(self, service: str) -> str:
        """The version that a Service selects; empty when it does not say which."""
        selected = _selected(await self.api.get(SERVICE, self.namespace, service))
        return (await self.versions()).get(selected, selected)

    async def traffic(self) -> list[str]:
        """The versions that have had the live traffic, in order: each once, unless it came back."""
        newest = (await self.api.get(SERVICE, self.namespace, ACTIVE))["metadata"]["resourceVersion"]
        seen, selected, versions = self.since, [""], await self.versions()
        name = f"metadata.name={ACTIVE}"
        async with aclosing(self.api.watch(SERVICE, self.namespace, self.since, fields=name)) as changes:
            while seen != newest:
                _, one = await anext(changes)
                seen = one["metadata"]["resourceVersion"]
                selected += [_selected(one)] if "spec" in one else []  # else it is a bookmark
        return [versions.get(one, one) for one, _ in groupby(selected)][1:]

    async def versions(self) -> dict[str, str]:
        """The version of each revision, by its hash."""
        found, _ = await self.api.list(REPLICA_SET, self.namespace)
        return {(one["metadata"].get("labels") or {}).get(HASH_LABEL, ""): _version(one) for one in found}

    async def pods(self, version: str) -> list[Object]:
        """The pods of a version that are not about to go."""
        found, _ = await self.api.list(POD, self.namespace)
        return _staying(found, version)

    # What they wait for.

    async def stays(self, seconds: float) -> None:
        """Lets time pass in which nothing should happen."""
        await asyncio.sleep(seconds)

    async def tells(self, *reasons: str) -> None:
        """Waits until there are Events with these reasons."""

        def there(found: There) -> bool:
            return set(reasons) <= {one["reason"] for one in found.values() if one["involvedObject"]["name"] == "shop"}

        await self.until(EVENT, there, f"Events tell {', '.join(reasons)}")

    async def becomes(self, phase: str, message: str = "") -> Any:
        """The Rollout, once its newest spec counts and it is in this phase (or one of `A|B`), with a message that has
        these words."""

        def there(found: There) -> bool:
            one = found.get("shop", {})
            status = one.get("status", {})
            seen = str(status.get("observedGeneration")) == str(one.get("metadata", {}).get("generation"))
            return bool(seen and status.get("phase") in phase.split("|") and message in status.get("message", ""))

        return (await self.until(self.kind, there, f"it is {phase} {message}"))["shop"]

    async def runs(self, **replicas: int) -> None:
        """Waits until these versions, and no others, are to have so many replicas, and have them."""
        what = f"{replicas} run"
        await self.until(REPLICA_SET, lambda there: _asked(there) == replicas == _available(there), what)

    async def asks(self, **replicas: int) -> None:
        """Waits until these versions are to have so many replicas, whatever the others are."""
        await self.until(REPLICA_SET, lambda there: replicas.items() <= _asked(there).items(), f"{replicas} are wanted")

    async def has(self, **replicas: int) -> None:
        """Waits until so many replicas of these versions are available, and none of others."""
        await self.until(REPLICA_SET, lambda there: _available(there) == replicas, f"{replicas} are available")

    async def has_pods(self, version: str, count: int) -> None:
        """Waits until a version has so many pods, ready or not. They come and go later than any status tells of it."""
        what = f"{version} has {count} pods"
        await self.until(POD, lambda there: len(_staying(there.values(), version)) == count, what)

    async def shows(self, version: str, service: str = ACTIVE) -> None:
        """Waits until a Service selects this version."""

        async def hashes() -> set[str]:
            return {one for one, its in (await self.versions()).items() if its == version}

        wanted = await hashes()
        if not wanted:
            await self.until(REPLICA_SET, lambda found: version in map(_version, found.values()), f"{version} is there")
            wanted = await hashes()
        await self.until(SERVICE, lambda found: _selected(found[service]) in wanted, f"{service} shows {version}")

    async def until(self, kind: Kind, holds: Callable[[There], Any], what: str) -> There:
        """Watch the objects of a kind in its namespace, and return them as soon as `holds` is true for them."""
        try:
            return await watch_until(self.api, kind, self.namespace, holds, what)
        except AssertionError as error:
            error.add_note(await self._picture())
            raise

    async def _picture(self) -> str:
        """What there is, for who has to find out why a test failed."""
        status = {key: one for key, one in (await self.status()).items() if key not in ("conditions", "selector")}
        found, _ = await self.api.list(REPLICA_SET, self.namespace)
        running = {_version(one): f"{one['spec']['replicas']} {one['status']}" for one in found}
        return f"{status}, {running}, live {await self.live()!r}"


def _is_paused(rollouts: There) -> bool:
    return bool(rollouts.get("shop", {}).get("status", {}).get("pauseConditions"))


def _asked(revisions: There) -> Counter[str]:
    return +Counter({_version(one): one["spec"]["replicas"] for one in revisions.values()})


def _available(revisions: There) -> Counter[str]:
    return +Counter({_version(one): one["status"].get("availableReplicas", 0) for one in revisions.values()})


def _staying(pods: Iterable[Object], version: str) -> list[Object]:
    return [one for one in pods if _image(one["spec"]) == version and "deletionTimestamp" not in one["metadata"]]


def _version(workload: Object) -> str:
    return _image(workload["spec"]["template"]["spec"])


def _image(pod: Object) -> str:
    return str(pod["containers"][0]["image"]).removeprefix("shop:")


def _selected(service: Object) -> str:
    return str((service["spec"].get("selector") or {}).get(HASH_LABEL, ""))
