"""What the router copies from the user's rules, what it refuses, and that it can always roll back."""

from types import SimpleNamespace

import pytest

from bluegreen.backends.gateways.alb import Alb
from bluegreen.core.snapshot import NOTHING, Slot, Target
from bluegreen.errors import PermanentBackendError
from tests.backends.gateways.alb import listener_rules as parts
from tests.backends.gateways.alb.direct_client import DirectClient, direct_load_balancer
from tests.backends.gateways.alb.elb_server import BALANCER, LISTENER, Group, Refused
from tests.backends.gateways.alb.listener_rules import COGNITO, OFFICE, OIDC, forward, host, ordered, path, respond
from tests.backends.gateways.alb.load_balancer import HOST, OIDC_SECRET_REF, LoadBalancer, to_group
from tests.backends.gateways.alb.matcher import Request
from tests.backends.gateways.alb.stage import PREVIEW_HOST

A, B, C = (Target(f"v{number}", (f"127.0.0.{number}:8080",)) for number in (11, 12, 13))
SHOP = host(HOST)
WWW = "www.shop.example"
APPLICATION = (2000, [SHOP], forward())
BY_HOST = {"previewHosts": [PREVIEW_HOST], "previewHeader": None}
PREVIEW = (("X-Preview", "yes"),)
OTHER_OIDC = {**OIDC, "AuthenticateOidcConfig": {**OIDC["AuthenticateOidcConfig"], "ClientId": "other"}}


@pytest.fixture
def edge(monkeypatch: pytest.MonkeyPatch) -> LoadBalancer:
    """Return a load balancer that is called without HTTP."""
    return direct_load_balancer(monkeypatch)


async def switch(router: Alb, target: Target) -> None:
    """Point both routes at a revision that is prepared."""
    for slot in (Slot.PREVIEW, Slot.ACTIVE):
        await router.point(slot, target.revision, if_version=(await router.observe()).token(slot))


async def release(router: Alb, *targets: Target) -> None:
    """Prepare the revisions, and switch to each in turn."""
    await router.prepare(targets)
    for target in targets:
        await switch(router, target)


@pytest.mark.parametrize(("login", "status"), [(OIDC, 302), (COGNITO, 401), (parts.JWT, 401)])
@pytest.mark.parametrize(("options", "preview"), [({}, {"headers": PREVIEW}), (BY_HOST, {"host": PREVIEW_HOST})])
async def test_live_and_preview_requests_need_the_applications_login(edge, login, status, options, preview) -> None:
    edge.add(2000, [SHOP], login, forward())
    before = edge.aws.route(Request(is_logged_in=True))
    await release(edge.router(**options, oidcClientSecret=OIDC_SECRET_REF), A, B)
    for request in ({}, preview):
        assert edge.aws.route(Request(**request)).status == status
        after = edge.aws.route(Request(**request, is_logged_in=True))
        assert (after.groups, after.login) == (("shop-2",), before.login)


@pytest.mark.parametrize(
    ("condition", "allowed"),
    [
        (OFFICE, {"source": "198.51.100.7"}),
        (parts.FROM_CDN, {"headers": (("x-origin", parts.HEADER_SECRET),)}),
        (parts.method("POST"), {"method": "POST"}),
        (parts.DEBUG, {"query": (("DEBUG", "on"),)}),
    ],
)
async def test_a_restricted_application_stays_restricted(edge, condition, allowed) -> None:
    edge.aws.default = ordered(respond(403))
    edge.add(2000, [SHOP, condition], forward())
    await release(edge.router(**BY_HOST), A, B)
    for name in (HOST, PREVIEW_HOST):
        assert edge.aws.route(Request(name)).status == 403
        assert edge.aws.route(Request(name, **allowed)).groups == ("shop-2",)


async def test_transforms_are_kept_even_after_the_preview_was_empty(edge) -> None:
    edge.add(*APPLICATION, transforms=[parts.STRIP_API, parts.INTERNAL_HOST])
    router = edge.router()
    await release(router, A, B)
    await router.point(Slot.PREVIEW, NOTHING, if_version=(await router.observe()).token(Slot.PREVIEW))
    edge.add(1500, [path("/admin/*")], respond(403))  # the settings can now come only from the router's own rules
    await switch(router, A)
    for headers in ((), PREVIEW):
        outcome = edge.aws.route(Request(path="/api/items", headers=headers))
        assert (outcome.groups, outcome.url) == (("shop-1",), "shop.internal/items")


REFUSED = {
    "a regex path": ({}, [(1500, [path("^/admin/.*$")], respond(403)), APPLICATION], "rule 1500 matches some"),
    "a regex host": ({}, [(1500, [host("^shop")], COGNITO, forward()), APPLICATION], "rule 1500 matches some"),
    "crossing wildcards": (
        {"paths": ["/api/*"]},
        [(1500, [path("*/admin")], respond(403)), APPLICATION],
        "rule 1500 matches some.*between 1500 and",
    ),
    "a login on the second host": (
        {"hosts": [HOST, WWW]},
        [APPLICATION, (2001, [host(WWW)], COGNITO, forward())],
        "rule 2000 matches only some.*rule 2001 handles others differently",
    ),
    "a host that is not served": ({"hosts": [HOST, WWW]}, [APPLICATION], "rule 2000 matches only some"),
    "a host that is left behind": ({}, [(2000, [host(HOST, WWW)], forward())], "rule 2000 forwards other hosts"),
    "a path that is left behind": ({}, [(10, [SHOP, path("/a")], COGNITO, forward()), APPLICATION], "rule 10 and"),
    "two routes": ({}, [(1500, [SHOP, OFFICE], forward()), (2000, [SHOP], COGNITO, forward())], "rule 2000 and"),
    "an earlier address limit": ({}, [(10, [SHOP, OFFICE], forward())], "rule 10 forwards only some"),
    "an earlier rule for everything": ({}, [(10, [SHOP], forward())], "rule 10 is evaluated first"),
    "one of the router's groups": ({}, [APPLICATION, (2001, [host(WWW)], forward("shop-1"))], "rule 2001 forwards to"),
    "too many values": (
        {},
        [(2000, [SHOP, parts.source(*(f"10.{number}.0.0/16" for number in range(4)))], forward())],
        "conditions of the listener's rule 2000.*more than 5 values",
    ),
    "no OIDC secret": ({}, [(2000, [SHOP], OIDC, forward())], "rule 2000 has the action authenticate-oidc.*oidcClient"),
    "two OIDC clients": (
        {**BY_HOST, "oidcClientSecret": OIDC_SECRET_REF},
        [(2000, [SHOP], OIDC, forward()), (2001, [host(PREVIEW_HOST)], OTHER_OIDC, forward())],
        "rule 2000 and the listener's rule 2001 use different OIDC clients",
    ),
    "a guard that misses the preview": (
        BY_HOST,
        [(10, [SHOP, path("/admin/*")], respond(403)), APPLICATION],
        "rule 10 restricts requests.*not for the preview's host",
    ),
    "another application on the preview's host": (
        BY_HOST,
        [APPLICATION, (2001, [host("*.shop.example")], COGNITO, forward("blog"))],
        "rule 2001 matches some",
    ),
    "a preview for live requests": ({**BY_HOST, "previewHosts": ["*.example"]}, [APPLICATION], "take live requests"),
    "a priority in use": ({}, [(1000, [host(WWW)], forward("blog")), APPLICATION], "priority 1000 does not belong"),
}


@pytest.mark.parametrize("case", REFUSED)
async def test_a_listener_that_cannot_be_preserved_is_refused_before_any_write(edge, case) -> None:
    options, rules, message = REFUSED[case]
    for rule in rules:
        edge.add(*rule)
    with pytest.raises(PermanentBackendError, match=message):
        await edge.router(**options).prepare([A])
    assert all(call.startswith("Describe") for call in edge.aws.calls)


@pytest.mark.parametrize("actions", [[respond(403)], [parts.REDIRECT], [COGNITO, respond(200)]])
async def test_a_new_application_is_not_published_past_a_default_action_that_denies_it(edge, actions) -> None:
    edge.aws.default = ordered(*actions)
    with pytest.raises(PermanentBackendError, match="default action denies or redirects"):
        await edge.router().prepare([A])


ACCEPTED = {
    "a guard for both hosts": (BY_HOST, [(10, [host(HOST, PREVIEW_HOST), path("^/admin")], respond(403)), APPLICATION]),
    "a redirect from another host": (BY_HOST, [(1500, [host(WWW)], parts.REDIRECT), APPLICATION]),
    "a rule for the preview's host": (BY_HOST, [(2000, [host(HOST, PREVIEW_HOST)], forward())]),
    "a rule for everything else": (BY_HOST, [APPLICATION, (3000, [path("*")], respond(404))]),
    "a rule for each host": ({"hosts": [HOST, WWW]}, [APPLICATION, (2001, [host(WWW)], forward())]),
    "a regex for other hosts": ({}, [(1500, [host(r"^(.*)\.blog\.example$")], forward("blog")), APPLICATION]),
    "the ledger of another rollout": ({}, [(1502, [parts.source("192.0.2.1/32")], forward("blog")), APPLICATION]),
    "a denial of other addresses": (
        {},
        [(1500, [OFFICE], respond(403)), (2000, [SHOP, parts.source("203.0.113.0/24")], forward())],
    ),
}


@pytest.mark.parametrize("case", ACCEPTED)
async def test_rules_that_lose_no_request_are_accepted(edge, case) -> None:
    options, rules = ACCEPTED[case]
    for rule in rules:
        edge.add(*rule)
    await release(edge.router(**options), A, B)
    assert edge.aws.route(Request()).groups == ("shop-2",)


async def test_a_switch_checks_the_listener_again_before_it_creates_a_rule(edge) -> None:
    edge.add(*APPLICATION)
    router = edge.router()
    await router.prepare([A])
    edge.add(1500, [path("/admin/*")], respond(403))
    for slot in Slot:
        with pytest.raises(PermanentBackendError, match="rule 1500"):
            await router.point(slot, A.revision, if_version="none")


async def test_an_open_rule_from_an_earlier_version_gets_the_login_at_the_next_release(edge) -> None:
    edge.add(2000, [SHOP, OFFICE], COGNITO, forward())
    router = edge.router()
    await router.prepare([A])
    tags = [{"Key": "bluegreen.dev/rollout", "Value": "default/shop/edge"}]
    edge.aws.create_rule(LISTENER, 1001, [SHOP], [to_group(Group("shop-1"))], Tags=tags)
    state = await router.observe()
    assert (state.active, state.converged) == (A.revision, True)
    assert state.note.startswith("the listener's rule 2000 has settings that are not in effect")
    await release(router, A, B)
    assert [edge.aws.route(Request(source=source)).status for source in ("203.0.113.9", "198.51.100.7")] == [404, 401]
    assert (await router.observe()).note == ""


async def test_a_rollback_does_not_copy_new_settings(edge) -> None:
    arn = edge.add(*APPLICATION)
    router = edge.router()
    await release(router, A, B)
    edge.aws.modify_rule(arn, Conditions=[SHOP, OFFICE])
    await switch(router, A)
    assert edge.aws.route(Request()).groups == ("shop-1",)


async def test_a_login_added_to_the_routers_rule_survives_a_rollback_and_stops_the_next_release(edge) -> None:
    edge.add(*APPLICATION)
    router = edge.router()
    await release(router, A, B)
    rule = edge.rule_at(1001)
    edge.aws.modify_rule(rule["RuleArn"], Actions=ordered(OIDC, *rule["Actions"]))
    before = edge.aws.route(Request(is_logged_in=True))
    await switch(router, A)
    after = edge.aws.route(Request(is_logged_in=True))
    assert (after.groups, after.login) == (("shop-1",), before.login)
    with pytest.raises(PermanentBackendError, match="rule 1001, which the router owns, has the setting authenticate"):
        await router.prepare([A, B, C])


async def test_the_login_stays_after_the_users_rule_is_deleted(edge) -> None:
    arn = edge.add(2000, [SHOP], COGNITO, forward())
    await release(edge.router(), A)
    edge.aws.delete_rule(arn)
    await release(edge.router(), A, B)
    assert [edge.aws.route(Request(headers=headers)).status for headers in ((), PREVIEW)] == [401, 401]


async def test_the_preview_header_can_be_changed(edge) -> None:
    edge.add(*APPLICATION)
    await release(edge.router(), A)
    await release(edge.router(previewHeader={"name": "X-Next", "value": "1"}), A, B)
    assert edge.aws.route(Request(headers=(("X-Next", "1"),))).priority == 1000
    await release(edge.router(**BY_HOST), A, B, C)
    assert edge.aws.route(Request(PREVIEW_HOST)).priority == 1000


async def test_a_secret_header_added_to_the_preview_rule_is_not_dropped(edge) -> None:
    edge.add(*APPLICATION)
    router = edge.router(**BY_HOST)
    await release(router, A, B)
    edge.aws.modify_rule(edge.rule_at(1000)["RuleArn"], Conditions=[host(PREVIEW_HOST), parts.FROM_CDN])
    await switch(router, A)
    assert edge.aws.route(Request(PREVIEW_HOST)).status == 404
    with pytest.raises(PermanentBackendError, match="rule 1000, which the router owns, has the setting http-header"):
        await router.prepare([A, B, C])


@pytest.mark.parametrize("group", ["shop-1", "shop-2", "shop-3"])
async def test_a_rule_that_stays_on_the_old_revision_blocks_a_release_but_not_a_rollback(edge, group) -> None:
    edge.add(*APPLICATION)
    router = edge.router()
    await router.prepare([A, B, C])
    await switch(router, A)
    edge.add(10, [SHOP, path("/cart")], forward(group))
    assert (await router.observe()).converged  # an abort before the switch writes nothing
    for _ in range(2):
        await switch(router, B)
        state = await router.observe()
        assert state.converged is (group != "shop-1")
        assert ("rule 10 still forwards requests to revision" in state.note) is (group != "shop-2")
        await switch(router, A)
        await switch(router, A)
        assert (await edge.router().observe()).converged


@pytest.mark.parametrize(
    ("options", "rules", "default", "is_reported"),
    [
        ({}, [], forward(), True),
        ({}, [APPLICATION], forward(), True),
        ({}, [APPLICATION], forward("blog"), False),
        ({"hosts": None, "paths": ["/*"]}, [], forward(), False),
        (BY_HOST, [(2000, [host(HOST, PREVIEW_HOST)], forward())], respond(404), False),
    ],
)
async def test_the_status_names_a_default_action_that_stays_on_the_old_target_group(
    edge, options, rules, default, is_reported, caplog
) -> None:
    edge.aws.default = ordered(default)
    for rule in rules:
        edge.add(*rule)
    router = edge.router(**options)
    note = (
        "the listener's default action forwards some requests to target group legacy, and a switch does not move them"
    )
    for _ in ("before the first switch", "after it"):
        state = await router.observe()
        assert (state.converged, state.note) == (True, note if is_reported else "")
        assert state._warning == state.note
        await release(router, A)
    assert [record.levelname for record in caplog.records if note in record.message] == ["WARNING"] * is_reported


async def test_the_status_names_a_later_rule_for_the_old_target_group(edge) -> None:
    edge.add(*APPLICATION)
    router = edge.router()
    await release(router, A)
    edge.add(2001, [host(WWW)], forward())
    assert "rule 2001 forwards some requests to target group legacy" in (await router.observe()).note


async def test_an_open_rule_that_could_not_be_deleted_blocks_a_release_but_not_a_rollback(edge) -> None:
    arn = edge.add(*APPLICATION)
    router = edge.router(previewHeader=None)

    async def switch_live(target: Target) -> bool:
        await router.point(Slot.ACTIVE, target.revision, if_version=(await router.observe()).version)
        return (await router.observe()).converged

    await router.prepare([A, B, C])
    edge.aws.refuse["DeleteRule"] = "InternalFailure"
    assert [await switch_live(A), await switch_live(B)] == [True, True]  # the new rule hides the old one
    edge.aws.modify_rule(arn, Conditions=[SHOP, OFFICE])
    assert not await switch_live(C)
    outcome = edge.aws.route(Request())
    assert outcome.status == 200
    assert f"rule {outcome.priority} is left over from a switch" in (await router.observe()).note
    assert await switch_live(B)


async def test_a_rollback_without_the_oidc_secret_converges(edge) -> None:
    edge.add(2000, [SHOP], OIDC, forward())
    await release(edge.router(oidcClientSecret=OIDC_SECRET_REF), A, B)
    edge.add(10, [SHOP], respond(503))
    router = edge.router()
    for target, is_converged in ((A, True), (B, False), (A, True)):
        await switch(router, target)
        assert [(await item.observe()).converged for item in (router, edge.router())] == [is_converged] * 2


async def test_a_login_on_only_the_preview_gets_a_rotated_secret(edge, monkeypatch) -> None:
    edge.add(*APPLICATION)
    edge.add(2001, [host(PREVIEW_HOST)], OIDC, forward())
    router = edge.router(**BY_HOST, oidcClientSecret=OIDC_SECRET_REF)
    await release(router, A)
    monkeypatch.setattr("tests.backends.gateways.alb.load_balancer.OIDC_SECRET", "rotated")
    await release(router, A, B)
    assert edge.rule_at(1000)["Actions"][0]["AuthenticateOidcConfig"]["ClientSecret"] == "rotated"
    assert "ModifyRule" not in edge.aws.calls


async def test_a_restricted_application_beside_a_forwarding_default_action_is_refused_with_a_remedy(edge) -> None:
    edge.aws.default = ordered(forward("blog"))
    edge.add(2000, [SHOP, OFFICE], forward())
    with pytest.raises(PermanentBackendError, match="add a fixed response for the rollout's hosts and paths after"):
        await edge.router().prepare([A])
    edge.add(2001, [SHOP], respond(403))
    await release(edge.router(), A)


async def test_a_controllers_tag_stops_new_revisions_but_not_a_rollback(edge) -> None:
    await release(edge.router(), A, B)
    edge.aws.tags[BALANCER] = [{"Key": "eks:eks-cluster-name", "Value": "production"}]
    router = edge.router()
    await switch(router, A)
    with pytest.raises(PermanentBackendError, match="EKS Auto Mode manages"):
        await router.prepare([A, B, C])


async def test_an_error_from_aws_does_not_repeat_secrets(edge) -> None:
    edge.add(2000, [parts.FROM_CDN], OIDC, forward())
    router = edge.router(hosts=None, paths=["/*"], oidcClientSecret=OIDC_SECRET_REF)
    await router.prepare([A])

    def reject(**rule) -> None:
        secret = rule["Actions"][0]["AuthenticateOidcConfig"]["ClientSecret"]
        raise Refused("ValidationError", f"{secret} or {rule['Conditions'][-1]} is not valid")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(type(edge.aws), "create_rule", staticmethod(reject))
        with pytest.raises(PermanentBackendError, match=r"\*\*\* or .*\['\*\*\*'\].* is not valid"):
            await router.point(Slot.ACTIVE, A.revision, if_version="none")


async def test_a_botocore_that_cannot_see_transforms_is_refused(edge, monkeypatch) -> None:
    model = SimpleNamespace(shape_for=lambda _: SimpleNamespace(members={"Conditions": None, "Actions": None}))
    monkeypatch.setattr(DirectClient, "meta", SimpleNamespace(service_model=model))
    with pytest.raises(PermanentBackendError, match="botocore cannot read the transforms"):
        await edge.router().prepare([A])


@pytest.mark.parametrize("inside", [(), ("127.0.0.11:8080", "127.0.0.12:8080")])
async def test_replicas_outside_the_vpc_are_registered_and_removed(edge, inside) -> None:
    addresses = ("10.9.0.1:8080", "10.9.0.2:8080", *inside, "192.168.0.1:8080")
    router = edge.router()
    for kept in (addresses, addresses[1:-2]):
        await router.prepare([Target(A.revision, kept)])
        assert (await router.observe()).prepared == {Target(A.revision, kept)}


async def test_a_preview_without_its_rule_does_not_count_as_closed(edge) -> None:
    edge.add(*APPLICATION)
    router = edge.router()
    await router.prepare([A])
    await router.point(Slot.ACTIVE, A.revision, if_version=(await router.observe()).version)
    assert edge.aws.route(Request(headers=PREVIEW)).groups == ("shop-1",)
    state = await router.observe()
    assert state.preview != NOTHING
    await router.point(Slot.PREVIEW, NOTHING, if_version=state.token(Slot.PREVIEW))
    assert (edge.aws.route(Request(headers=PREVIEW)).status, edge.aws.route(Request()).groups) == (503, ("shop-1",))
