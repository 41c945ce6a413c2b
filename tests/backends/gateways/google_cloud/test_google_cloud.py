"""A load balancer of Google's beside what others have in its URL map; late operations, quotas, and refusals."""

import asyncio
import copy

import pytest

from bluegreen.backends.gateways.google_cloud import GoogleCloud
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Slot, Target
from bluegreen.errors import BackendError, PermanentBackendError, SpecError
from tests.backends.gateways.google_cloud.compute_server import SHOP, GoogleEdge, google_edge, options, url
from tests.support.manual import documented
from tests.support.waiting import until

pytestmark = pytest.mark.real
A, B = (Target(f"v{one}", (f"10.0.0.{one}:80",)) for one in (1, 2))


async def live(edge: GoogleEdge, target: Target) -> GoogleCloud:
    """The target's revision gets live traffic."""
    router = edge.router()
    await router.prepare([A, B])
    await router.point(Slot.ACTIVE, target.revision, if_version=(await router.observe()).version)
    return router


async def test_nothing_else_in_the_url_map_changes() -> None:
    async with google_edge() as edge:
        before = copy.deepcopy(edge.google.map)
        before["pathMatchers"][0]["pathRules"] = [{"paths": ["/static/*"], "service": url("static")}]
        edge.google.map = copy.deepcopy(before)
        assert (await edge.router().observe()).active == Foreign("backend service legacy")
        router = await live(edge, A)
        state = await router.observe()
        assert (state.active, state.preview) == (A.revision, Foreign("backend service legacy"))
        after = edge.google.map
        assert after["pathMatchers"][1:] == before["pathMatchers"][1:]
        assert after["pathMatchers"][0]["pathRules"] == before["pathMatchers"][0]["pathRules"]
        assert after["pathMatchers"][0]["description"].startswith("Shop, for everybody [bluegreen ")
        assert {key: one for key, one in after.items() if key != "pathMatchers"} == {
            key: one for key, one in before.items() if key != "pathMatchers"
        }


async def test_a_preview_that_shows_nothing_is_answered_by_the_load_balancer() -> None:
    async with google_edge() as edge:
        router = await live(edge, A)
        for revision, leads in ((A.revision, "shop-1"), (NOTHING, ""), (B.revision, "shop-2")):
            await router.point(Slot.PREVIEW, revision, if_version=(await router.observe()).version)
            assert ((await router.observe()).preview, edge.google.leads(Slot.PREVIEW)) == (revision, leads)


async def test_session_affinity_is_refused() -> None:
    async with google_edge(settings={"shop-2": {"sessionAffinity": "GENERATED_COOKIE"}}) as edge:
        with pytest.raises(PermanentBackendError, match=r"affinity GENERATED_COOKIE, .*together with weighted routes"):
            await edge.router().prepare([A])


async def test_endpoints_of_somebody_else_are_left_alone() -> None:
    async with google_edge() as edge:
        edge.google.groups["shop-3"] = {"10.9.9.9:80"}
        with pytest.raises(
            PermanentBackendError, match=r"shop-3 has endpoints that do not belong to this rollout: 10\.9"
        ):
            await edge.router().prepare([A])
        assert edge.google.groups["shop-3"] == {"10.9.9.9:80"}


async def test_no_replica_counts_before_google_has_found_it_healthy() -> None:
    async with google_edge(healthy=False) as edge:
        router = edge.router()
        await router.prepare([A])
        state = await router.observe()
        assert state.prepared == {Target(A.revision)}
        assert state.note == "Google Cloud does not report 10.0.0.1:80 of revision v1 as healthy"


async def test_an_operation_that_takes_longer_than_the_engine_waits_is_told(monkeypatch) -> None:
    async with google_edge() as edge:
        router = await live(edge, A)
        version = (await router.observe()).version
        monkeypatch.setattr("bluegreen.backends.gateways.google_cloud.client.DONE_S", 0.05)
        edge.google.late_s = 1000
        with pytest.raises(BackendError, match=r"accepted a change, but did not apply it within 0\.05 s"):
            await router.point(Slot.ACTIVE, B.revision, if_version=version)
        with pytest.raises(BackendError, match="did not apply it"):  # what a look would show is about to be replaced
            await router.observe()
        edge.google.hurry()
        assert (await router.observe()).active == B.revision


@pytest.mark.search
@pytest.mark.parametrize("call", ["urlMaps.patch", "networkEndpointGroups.detachNetworkEndpoints"])
async def test_what_a_cancelled_prepare_has_begun_does_not_undo_the_next_one(call) -> None:
    async with google_edge() as edge:
        router = await live(edge, A)
        edge.google.late_s = 0.2
        edge.google.calls.clear()
        cancelled = asyncio.create_task(router.prepare([A]))
        await until(lambda: f"compute.{call}" in edge.google.calls, every_s=0.001)
        cancelled.cancel()
        await router.prepare([A, B])
        edge.google.hurry()
        assert (await edge.router().observe()).prepared == {A, B}


async def test_a_403_for_a_quota_passes_and_another_is_for_a_person() -> None:
    async with google_edge() as edge:
        router = edge.router()
        edge.google.refuse["compute.urlMaps.get"] = (403, "rateLimitExceeded")
        with pytest.raises(BackendError, match="rate limit exceeded") as refused:
            await router.observe()
        assert (refused.value.permanent, refused.value.retry_after_s) == (False, 30)
        asked = len(edge.google.calls)
        with pytest.raises(BackendError, match="retrying in 30 s"):
            await router.observe()
        assert len(edge.google.calls) == asked
        edge.google.refuse["compute.urlMaps.get"] = (403, "forbidden")
        with pytest.raises(PermanentBackendError, match=r"returned HTTP 403 forbidden \(grant these credentials"):
            await edge.router().observe()


@pytest.mark.parametrize("key", ["sesame", '{"type": "service_account", "private_key": "sesame"}'])
async def test_a_wrong_key_is_told_without_its_text(key) -> None:
    async with google_edge() as edge:
        edge.key = key
        with pytest.raises(PermanentBackendError, match="not a valid service account key") as told:
            await edge.router().observe()
        assert "sesame" not in str(told.value)


async def test_a_path_matcher_that_is_not_there_is_told() -> None:
    async with google_edge() as edge:
        with pytest.raises(
            PermanentBackendError, match=r"edge has no path matcher shops .*an existing one: \['shop', 'shop-pre"
        ):
            await edge.router(pathMatcher="shops").observe()


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"urlMap": "edge"}, ["urlMap: expected the path of the load balancer's URL map"]),
        (
            {"urlMap": "projects/acme/global/urlMaps/k8s2-um-4x8"},
            ["urlMap: the name of this URL map shows that GKE manages it"],
        ),
        (
            {"pathMatcher": None, "hosts": []},
            [
                "pathMatcher: required field is missing: expected the name of the path matcher for live",
                "hosts: unknown field",
            ],
        ),
        ({"previewPathMatcher": "shop"}, ["previewPathMatcher: must differ from pathMatcher"]),
        ({"backendServices": ["shop"]}, ["backendServices: expected the names of two to ten backend services"]),
        ({"credentials": "{private_key: sesame}"}, ["credentials: expected a reference to a Secret"]),
    ],
)
def test_wrong_options_are_told_with_their_place_before_anything_is_asked(changes, said) -> None:
    with pytest.raises(SpecError) as caught:
        GoogleCloud(RouterContext("edge", SHOP, options(**changes)))
    found = [str(one) for one in caught.value.problems]
    assert [one[: len(wanted)] for one, wanted in zip(found, said, strict=True)] == said
    assert "sesame" not in str(caught.value)


def test_the_options_in_the_manual_are_right() -> None:
    (given,) = documented("googleCloud")
    assert GoogleCloud(RouterContext("edge", SHOP, given)).name == "edge"
