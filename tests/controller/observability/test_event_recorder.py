"""Events as the API server has them: few, none twice, and none that a release waits for."""

import asyncio
import logging
import re
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any

import pytest
from aiohttp import ClientSession

from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, Kind, Object
from bluegreen.controller.observability import event_recorder, http_server
from bluegreen.controller.observability.event_recorder import EVENT, EventRecorder
from bluegreen.controller.observability.rollout_events import RolloutEvent
from tests.cluster.cluster import PORT, Cluster
from tests.controller.observability.test_http_server import controller, release
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
PAUSED = RolloutEvent("RolloutPaused", "Rollout is paused")
FAILED = RolloutEvent("ReconciliationError", "it does not work", warning=True, about="point")


def declared(namespace: str, name: str = "shop") -> Object:
    """A Rollout object, as far as an Event speaks of it. It need not be there."""
    return {"metadata": {"namespace": namespace, "name": name, "uid": f"uid-of-{name}"}}


async def found(api: Api, namespace: str) -> dict[str, Any]:
    """The Events of a namespace's Rollouts, by their reason. No two have the same."""
    there, _ = await api.list(EVENT, namespace, fields="involvedObject.kind=Rollout")
    by_reason = {one["reason"]: one for one in there}
    assert len(by_reason) == len(there)
    return by_reason


async def test_an_event_is_there_for_who_describes_the_rollout(api: Api, namespace: str) -> None:
    async with EventRecorder(api) as recorder:
        recorder.record(declared(namespace), PAUSED)
        recorder.record(declared(namespace), FAILED)
        await until(lambda: _count(api, namespace, 2))
    there, _ = await api.list(EVENT, namespace, fields="involvedObject.uid=uid-of-shop,type=Warning")
    assert [one["message"] for one in there] == ["it does not work"]
    assert there[0]["involvedObject"]["apiVersion"] == "argoproj.io/v1alpha1"


async def _count(api: Api, namespace: str, count: int) -> bool:
    return len(await found(api, namespace)) == count


async def test_what_happens_again_raises_a_count_also_after_a_restart(api: Api, namespace: str) -> None:
    async with EventRecorder(api) as recorder:
        for message in ("refused", "refused", "refused once more"):
            recorder.record(declared(namespace), RolloutEvent("ReconciliationError", message, about="point"))
        await until(lambda: _count(api, namespace, 1))
        recorder.record(declared(namespace), FAILED)
    async with EventRecorder(api) as next_one:
        next_one.record(declared(namespace), FAILED)
        next_one.record(declared(namespace), FAILED)
    event = (await found(api, namespace))["ReconciliationError"]
    assert (event["count"], event["message"]) == (6, "it does not work")


async def test_an_event_that_the_server_has_forgotten_is_written_anew(api: Api, namespace: str) -> None:
    async with EventRecorder(api) as recorder:
        recorder.record(declared(namespace), PAUSED)
        await until(lambda: _count(api, namespace, 1))
        await api.delete(EVENT, namespace, (await found(api, namespace))["RolloutPaused"]["metadata"]["name"])
        recorder.record(declared(namespace), PAUSED)
    assert (await found(api, namespace))["RolloutPaused"]["count"] == 2


async def test_who_may_write_none_says_once_which_right_is_missing(
    cluster: Cluster, api: Api, namespace: str, caplog: pytest.LogCaptureFixture
) -> None:
    kubeconfig = str(cluster.kubeconfig_of("engine"))
    async with connect(kubeconfig=kubeconfig) as powerless, EventRecorder(powerless) as recorder:
        for number in range(5):
            recorder.record(declared(namespace, f"shop-{number}"), PAUSED)
    assert len(caplog.messages) == 1
    assert '"resources": ["events"], "verbs": ["create"]' in caplog.text
    assert await found(api, namespace) == {}


async def test_a_namespace_that_is_deleted_is_nothing_to_complain_of(
    cluster: Cluster, api: Api, namespace: str, caplog: pytest.LogCaptureFixture
) -> None:
    held: dict[str, Any] = {"metadata": {"name": "held", "finalizers": ["test.bluegreen.dev/held"]}}
    await api.create(CONFIG_MAP, namespace, held)
    cluster.ask("DELETE", f"/api/v1/namespaces/{namespace}")
    async with EventRecorder(api) as recorder:
        recorder.record(declared(namespace), PAUSED)
    await api.patch(CONFIG_MAP, namespace, "held", {"metadata": {"finalizers": None}})
    async with EventRecorder(api) as recorder:
        recorder.record(declared("never-there"), PAUSED)
    assert caplog.messages == []


@asynccontextmanager
async def reached(cluster: Cluster, folder: Path) -> AsyncGenerator[tuple[Api, asyncio.Event]]:
    """A connection to the API server that works only while the event is set."""
    works = asyncio.Event()

    async def passed(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if not works.is_set():
            return writer.close()

        async def pump(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
            with closing(sink):
                while data := await source.read(65536):
                    sink.write(data)

        with closing(writer):
            server_reader, server_writer = await asyncio.open_connection("127.0.0.1", PORT)
            await asyncio.gather(pump(reader, server_writer), pump(server_reader, writer), return_exceptions=True)

    async with await asyncio.start_server(passed, "127.0.0.1", 0) as listening:
        port = listening.sockets[0].getsockname()[1]
        config = folder / "kubeconfig"
        config.write_text(cluster.kubeconfig.read_text().replace(f":{PORT}", f":{port}"))
        async with connect(kubeconfig=str(config)) as api:
            yield api, works


async def test_events_wait_for_a_server_that_is_away_but_not_without_end(
    cluster: Cluster,
    api: Api,
    namespace: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(event_recorder, "RETRY_S", 0.1)
    monkeypatch.setattr(event_recorder, "QUEUED_MAX", 5)
    monkeypatch.setattr(event_recorder, "PER_RELEASE", 0)
    async with reached(cluster, tmp_path) as (shaky, works), EventRecorder(shaky) as recorder:
        for number in range(50):
            recorder.record(declared(namespace), RolloutEvent(f"Reason{number}", "it happened"))
        await asyncio.sleep(0.5)
        assert await found(api, namespace) == {}
        works.set()
        await until(lambda: _count(api, namespace, 5))
    assert await _count(api, namespace, 5)
    assert [one.levelno for one in caplog.records] == [logging.WARNING]


async def test_no_event_of_three_thousand_releases_at_once_is_dropped() -> None:
    written = []

    class Server:
        async def create(self, _kind, _namespace, body) -> None:
            written.append(body["reason"])

    reasons = [f"Reason{number}" for number in range(6 * 3000)]
    async with EventRecorder(Server()) as recorder:
        for reason in reasons:
            recorder.record(declared("shop"), RolloutEvent(reason, "it happened"))
    assert written == reasons


@pytest.mark.xdist_group("argo")
@pytest.mark.timeout(300)
async def test_an_ordinary_release_makes_six_events_whoever_leads(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(http_server, "CACHED_S", 0)
    async with controller(cluster, namespace, tmp_path) as session:
        await release(api, namespace, "shop:v1")
        await until(lambda: _completed(api, namespace, 1))
        first = await _names(api, namespace)
        await release(api, namespace, "shop:v2")
        await until(lambda: _completed(api, namespace, 2))
        assert await _counted_releases(session) == "2"
    second = await _names(api, namespace) - first
    begun = {"RolloutUpdated", "NewReplicaSetCreated", "RolloutNotCompleted", "ScalingReplicaSet"}
    assert {reason for _, reason in second} == begun | {"SwitchService", "RolloutCompleted"}
    assert len(second) == 6
    async with controller(cluster, namespace, tmp_path) as session:
        await release(api, namespace, "shop:v2", replicas=3)
        assert await _counted_releases(session) == "0"
    scaled = await _names(api, namespace) - first - second
    assert {reason for _, reason in scaled} <= {"ScalingReplicaSet"}


async def _counted_releases(session: ClientSession) -> str:
    """Return the counter of completed releases from the second scrape that has it. The first always shows 0."""
    found = []
    async with asyncio.timeout(60):
        while len(found) < 2:
            async with session.get("/metrics") as reply:
                found += re.findall(r'^bluegreen_releases_total{.*"completed"} (.+)', await reply.text(), re.MULTILINE)
    return found[-1]


async def _completed(api: Api, namespace: str, releases: int) -> bool:
    """Whether the last Event of so many releases is there. That of a first deployment tells of its switch."""
    reasons = [reason for _, reason in await _names(api, namespace)]
    return reasons.count("RolloutCompleted") == reasons.count("SwitchService") == releases


async def _names(api: Api, namespace: str) -> set[tuple[str, str]]:
    """The name and reason of each Event of a Rollout."""
    there, _ = await api.list(EVENT, namespace, fields="involvedObject.kind=Rollout")
    return {(one["metadata"]["name"], one["reason"]) for one in there}


@pytest.mark.xdist_group("argo")
@pytest.mark.timeout(300)
async def test_a_rollout_that_cannot_be_minded_says_why(
    cluster: Cluster, api: Api, namespace: str, tmp_path: Path
) -> None:
    """To whoever declared it, who does not see the controller's log."""
    allowed = [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list", "watch"]}]
    allowed += [{"apiGroups": ["*"], "resources": ["events", "leases"], "verbs": ["create", "patch"]}]
    group, named = "rbac.authorization.k8s.io", {"metadata": {"name": "reader"}}
    role, subject = {"apiGroup": group, "kind": "Role", "name": "reader"}, {"apiGroup": group, "kind": "User"}
    roles, bindings = Kind(f"{group}/v1", "Role", "roles"), Kind(f"{group}/v1", "RoleBinding", "rolebindings")
    await api.create(roles, namespace, {**named, "rules": allowed})
    await api.create(bindings, namespace, {**named, "roleRef": role, "subjects": [{**subject, "name": "engine"}]})
    async with controller(cluster, namespace, tmp_path, "engine") as asking:
        with pytest.raises(AssertionError, match="still waiting"):
            await release(api, namespace, "shop:v1", within_s=2)
        await until(lambda: _count(api, namespace, 1))
        async with asking.get("/metrics") as reply:
            assert "\nrollout_reconcile_error{" in await reply.text()
    event = (await found(api, namespace))["ReconciliationError"]
    assert '"resources": ["rollouts/status"], "verbs": ["patch"]' in event["message"]
