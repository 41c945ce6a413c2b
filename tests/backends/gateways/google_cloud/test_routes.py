"""A switch moves every route of the application and keeps its settings. The router refuses other URL maps."""

import pytest

from bluegreen.core.snapshot import NOTHING, Foreign, Slot, Target
from bluegreen.errors import PermanentBackendError
from tests.backends.gateways.google_cloud.compute_server import API, ComputeServer, url
from tests.backends.gateways.google_cloud.load_balancer import Request
from tests.backends.gateways.google_cloud.releases import A, B, C, connected, point, refusal, release
from tests.backends.gateways.google_cloud.samples import BUCKET, HEADER_ACTION, configured, responses, weighted

SPLIT = weighted(("legacy", 9), ("other", 1))
REDIRECT = {"hostRedirect": "login.example"}


def aborting(status: int, percentage: float = 100.0) -> dict[str, object]:
    return {"faultInjectionPolicy": {"abort": {"httpStatus": status, "percentage": percentage}}}


def path_rule(path: str, service: str = "", **fields: object) -> dict[str, object]:
    return {"pathRules": [{"paths": [path], **({"service": url(service)} if service else {}), **fields}]}


def route_rule(service: str, **match: object) -> dict[str, object]:
    return {"routeRules": [{"priority": 5, "matchRules": [match], "service": url(service)}]}


def edited(name: str, fields: dict[str, object]) -> ComputeServer:
    """Return a fake with new fields in a path matcher or, if `name` is empty, in the URL map. None removes a field."""
    google = ComputeServer()
    holder = google.matcher(name) if name else google.map
    holder.update(fields)
    for key in [key for key, value in fields.items() if value is None]:
        del holder[key]
    return google


@pytest.mark.parametrize(
    "rules",
    [
        path_rule("/*", "legacy"),
        path_rule("/api/*", routeAction=weighted(("legacy", 100))),
        route_rule("legacy", prefixMatch="/"),
    ],
)
async def test_rules_that_lead_to_the_application_are_switched_with_the_default_route(rules) -> None:
    google = edited("shop", rules)
    async with connected(google) as router:
        await release(router, A, B)
        assert google.leads(Slot.ACTIVE, "/api/items") == "shop-2"
        await point(router, A)
        assert google.leads(Slot.ACTIVE, "/api/items") == "shop-1"


async def test_the_header_action_of_the_live_entry_applies_to_every_revision() -> None:
    action = weighted(("legacy", 100), headerAction=HEADER_ACTION)
    google = edited("shop", {"defaultService": None, "defaultRouteAction": action})
    async with connected(google) as router:
        await release(router, A, B)
    (outcome,) = google.send(Request("shop.example", "/", {"x-user": "forged"}))
    assert outcome.backend.endswith("shop-2")
    assert outcome.handling["request"] == {}
    assert outcome.handling["response"]["strict-transport-security"] == "max-age=600"


@pytest.mark.parametrize(
    ("matcher", "fields", "expected"),
    [
        ("shop", path_rule("/*", "other"), "the path rule /* of the path matcher shop matches every request"),
        ("shop", path_rule("/*", urlRedirect=REDIRECT), "/* of the path matcher shop matches every request"),
        ("shop", route_rule("other", prefixMatch="/"), "priority 5 of the path matcher shop matches every"),
        ("shop", route_rule("other", pathTemplateMatch="/**"), "matches every request"),
        ("shop-preview", route_rule("other", regexMatch="^/.*$"), "shop-preview matches every request"),
        ("shop", path_rule("/a", routeAction=SPLIT), "/a of the path matcher shop splits requests"),
        (
            "shop",
            {"defaultService": None, "defaultRouteAction": SPLIT},
            "route of the path matcher shop splits",
        ),
        ("shop", {"defaultService": None, "defaultUrlRedirect": REDIRECT}, "shop is a redirect"),
        ("shop", {"defaultService": BUCKET}, "shop leads to a backend bucket"),
        ("shop", path_rule("/a", "shop-1"), "/a of the path matcher shop sends requests to the backend service shop-1"),
        ("other", path_rule("/a", "legacy"), "/a of the path matcher other also sends requests to the backend"),
        ("", {"defaultService": url("legacy")}, "the default route of the URL map also sends requests"),
        ("", {"hostRules": []}, "no host rule of the URL map uses the path matcher shop"),
        ("other", {"defaultRouteAction": {"requestMirrorPolicy": {"backendService": url("shop-2")}}}, "mirrors"),
        ("shop-preview", {"defaultRouteAction": aborting(500, 5)}, "shop-preview has a faultInjectionPolicy"),
        ("", {"tests": [{"host": "shop.example", "path": "/a", "service": url("legacy")}]}, "test for shop.example/a"),
    ],
)
async def test_a_url_map_that_a_switch_would_break_or_bypass_is_refused(matcher, fields, expected) -> None:
    assert expected in await refusal(edited(matcher, fields))


@pytest.mark.parametrize("pattern", [r".*\..*", "/[a-z0-9]{2}/.*", "/[^.]*"])
async def test_a_regular_expression_for_some_paths_is_accepted(pattern) -> None:
    google = edited("shop", route_rule("other", regexMatch=pattern))
    async with connected(google) as router:
        await release(router, A)
    assert {google.leads(Slot.ACTIVE, path) for path in ("/cart", "/en/a.css")} == {"shop-1", "other"}


async def test_routes_that_no_request_can_reach_are_ignored() -> None:
    google = edited("", {"defaultService": url("legacy")})
    google.map["hostRules"][0]["hosts"].append("*")
    google.map["pathMatchers"].append({"name": "unused", "defaultService": url("legacy")})
    async with connected(google) as router:
        await release(router, A)
    assert google.send(Request("203.0.113.7"))[0].backend.endswith("shop-1")


async def test_a_service_with_the_same_name_in_another_project_is_not_switched() -> None:
    rules = [{"paths": ["/a"], "service": f"{API}/projects/partner/global/backendServices/shop-1"}]
    google = edited("shop", {"pathRules": rules})
    async with connected(google) as router:
        await release(router, A, B)
    assert google.matcher()["pathRules"] == rules


async def test_the_options_may_name_the_project_by_its_number() -> None:
    google = ComputeServer()
    async with connected(google, urlMap="projects/4711/global/urlMaps/edge") as router:
        await release(router, A, B)
        assert (await router.observe()).active == B.revision


async def test_the_first_switch_checks_what_changed_since_the_revision_was_added() -> None:
    google = ComputeServer()
    async with connected(google) as router:
        await router.prepare([A])
        google.settings["legacy"] = {"iap": {"enabled": True}}
        with pytest.raises(PermanentBackendError, match="differs in iap"):
            await point(router, A)
    assert google.leads(Slot.ACTIVE) == "legacy"


async def test_a_route_to_an_older_revision_keeps_a_release_from_converging_but_not_its_rollback() -> None:
    google = ComputeServer()
    async with connected(google) as router:
        await release(router, A)
        await router.prepare([A, B])
        google.matcher("other").update(path_rule("/a", "shop-1"))
        state = await point(router, B)
        assert not state.converged
        assert state.note == "the path rule /a of the path matcher other still sends requests to revision v3"
        assert state._warning == state.note
        assert (await point(router, A)).converged


async def test_a_route_to_the_failed_revision_is_reported_and_does_not_hold_up_the_rollback() -> None:
    google = ComputeServer()
    async with connected(google) as router:
        await release(router, A, B)
        google.matcher("other").update(path_rule("/a", "shop-2"))
        state = await point(router, A)
    assert state.converged
    assert state.note.endswith("still sends requests to revision v2")
    assert google.matcher("other")["pathRules"][0]["service"] == url("shop-2")


async def test_a_route_to_a_revision_before_the_stable_one_does_not_hold_up_the_rollback() -> None:
    google = ComputeServer()
    async with connected(google) as router:
        await release(router, A, B, C)
        google.matcher("other").update(path_rule("/a", "shop-1"))
        assert not (await router.observe()).converged
        state = await point(router, B)
    assert state.converged
    assert state.note.endswith("still sends requests to revision v3")


async def test_a_rollback_keeps_the_share_that_somebody_gave_to_another_service() -> None:
    google = ComputeServer()
    async with connected(google) as router:
        await release(router, A, B)
        google.matcher()["defaultRouteAction"] = weighted(("shop-2", 75), ("other", 25), ("shop-1", 0))
        state = await point(router, A)
    assert (state.active, state.converged) == (A.revision, True)
    shares = {outcome.backend.rpartition("/")[2]: outcome.share for outcome in google.send(Request("shop.example"))}
    assert shares == {"shop-1": 0.75, "other": 0.25}


async def test_a_test_that_was_added_later_does_not_block_a_rollback() -> None:
    google = ComputeServer()
    google.map["hostRules"][0]["hosts"].append("*.shop.example")
    async with connected(google) as router:
        await release(router, A, B)
        hosts = ("www.shop.example", "preview.shop.example")
        google.map["tests"] = [{"host": host, "path": "/", "service": url("shop-2")} for host in hosts]
        assert (await point(router, A)).active == A.revision
    assert [test["service"] for test in google.map["tests"]] == [url("shop-1"), url("shop-2")]


async def test_a_removed_preview_matcher_does_not_block_a_rollback() -> None:
    google = ComputeServer()
    async with connected(google) as router:
        await release(router, A, B)
        del google.map["pathMatchers"][1], google.map["hostRules"][1]
        state = await point(router, A)
    assert (state.active, state.preview) == (A.revision, Foreign("the missing path matcher shop-preview"))


async def test_a_closed_preview_reaches_no_replica_and_reopens_with_its_own_settings() -> None:
    google = ComputeServer(**configured())
    preview = google.matcher("shop-preview")
    preview["defaultRouteAction"] = {"faultInjectionPolicy": {"delay": {"percentage": 5.0}}}
    preview["routeRules"][0]["matchRules"] = [{"prefixMatch": "/cart"}]
    preview["routeRules"][1]["routeAction"] = aborting(503)
    async with connected(google) as router:
        await release(router, A)
        before = await responses(google)
        assert (await point(router, NOTHING, Slot.PREVIEW)).preview == NOTHING
        assert [google.leads(Slot.PREVIEW, path) for path in ("/", "/cart", "/api/items")] == ["", "", ""]
        await point(router, A, Slot.PREVIEW)
    assert await responses(google) == before
    assert [google.leads(Slot.PREVIEW, path) for path in ("/", "/cart", "/api/items")] == ["shop-1", "shop-1", ""]


async def test_a_switch_keeps_a_block_on_the_live_default_route() -> None:
    google = edited("shop", {"defaultRouteAction": aborting(503), **path_rule("/api/*", "legacy")})
    async with connected(google) as router:
        await release(router, A)
        assert (await router.observe()).active == A.revision
    assert (google.leads(Slot.ACTIVE), google.leads(Slot.ACTIVE, "/api/items")) == ("", "shop-1")


async def test_a_url_map_written_by_an_earlier_version_is_rolled_back_although_new_revisions_are_refused() -> None:
    written = {
        "description": "Shop [bluegreen 1f0c9a52 shop-1=v3 shop-2=v2]",
        "defaultService": None,
        "defaultRouteAction": weighted(("shop-1", 0), ("shop-2", 517), ("shop-3", 0)),
    }
    google = edited("shop", {**written, **path_rule("/*", "legacy")})
    google.groups.update({"shop-1": set(A.addresses), "shop-2": set(B.addresses)})
    async with connected(google) as router:
        state = await point(router, A)
        assert state.converged
        assert state.note.startswith("the path rule /* of the path matcher shop matches every request")
        with pytest.raises(PermanentBackendError, match="matches every request"):
            await router.prepare([Target(A.revision, ("10.0.1.1:80",)), C])
    assert google.groups == {"shop-1": {"10.0.1.1:80"}, "shop-2": set(), "shop-3": set()}
