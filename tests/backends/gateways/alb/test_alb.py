"""An ALB beside what people and Terraform have there; health, draining, and what AWS refuses."""

import logging

import pytest

from bluegreen.backends.gateways.alb import Alb
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Foreign, Slot, Target
from bluegreen.errors import BackendError, PermanentBackendError, SpecError
from bluegreen.ports import Conflict
from tests.backends.gateways.alb.elb_server import BALANCER
from tests.backends.gateways.alb.listener_rules import FROM_CDN, HEADER_SECRET, OIDC, OIDC_SECRET, forward, host
from tests.backends.gateways.alb.load_balancer import HOST, OIDC_SECRET_REF, SHOP, LoadBalancer, load_balancer, options
from tests.support.manual import documented
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.filterwarnings("ignore::DeprecationWarning:botocore")]
A, B, C = (Target(f"v{one}", (f"127.0.0.{one}:8080",)) for one in (11, 12, 13))


async def live(router: Alb, target: Target, *others: Target) -> None:
    """The target's revision gets live traffic."""
    await router.prepare([target, *others])
    await router.point(Slot.ACTIVE, target.revision, if_version=(await router.observe()).version)


async def test_the_rule_that_served_stays_behind_ours_as_the_way_out(edge: LoadBalancer) -> None:
    own = edge.add_rule(2000)
    for number in range(10):
        edge.add(3000 + number, [host("other.example")], forward("blog"))  # so that AWS answers by pages
    before = dict(edge.aws.rules[own])
    router = edge.router()
    assert (await router.observe()).active == Foreign("the listener's rule 2000")
    for target in (A, B, A):
        await live(router, target, A, B)
        assert (await router.observe()).active == target.revision
        assert edge.aws.rules[own] == before
    assert {one["Priority"] for one in edge.aws.rules.values() if one["Priority"] < 2000} == {1001, 1002}
    edge.aws.delete_rule(edge.rule_at(1001)["RuleArn"])
    assert (await router.observe()).active == Foreign("the listener's rule 2000")


async def test_a_rule_of_somebody_elses_at_our_priority_is_never_replaced(edge: LoadBalancer) -> None:
    theirs = edge.add_rule(1001, host="other.example")
    with pytest.raises(PermanentBackendError, match=r"1001 does not belong to default/shop/edge \(move that rule"):
        await live(edge.router(), A)
    assert theirs in edge.aws.rules


@pytest.mark.parametrize("tag", ["elbv2.k8s.aws/cluster", "eks:eks-cluster-name", "ingress.eks.amazonaws.com/stack"])
async def test_a_listener_whose_controller_deletes_the_rules_of_others_is_refused(edge: LoadBalancer, tag) -> None:
    edge.aws.tags[BALANCER] = [{"Key": tag, "Value": "production"}]
    for call in (edge.router().observe(), edge.router().prepare([A])):
        with pytest.raises(PermanentBackendError, match=r"deletes rules that it did not create \(replace the alb"):
            await call
    assert edge.aws.rules == {}


async def test_a_rule_that_comes_before_ours_is_told(edge: LoadBalancer) -> None:
    router = edge.router()
    await live(router, A)
    edge.add_rule(10, path="/static/*")
    assert (await router.observe()).converged
    edge.add_rule(11, host="*.EXAMPLE")
    state = await router.observe()
    assert state.settle_s == 20
    assert (state.converged, state.note) == (
        False,
        "the listener's rule 11 is evaluated first and takes the rollout's requests",
    )


async def test_target_groups_that_somebody_else_uses_are_left_alone(edge: LoadBalancer) -> None:
    edge.aws.groups["shop-2"].registered["10.0.0.9:80"] = 0
    with pytest.raises(
        PermanentBackendError, match=r"shop-2 has targets that do not belong to this rollout: 10\.0\.0\.9:80"
    ):
        await edge.router().prepare([A, B, C])
    assert list(edge.aws.groups["shop-2"].registered) == ["10.0.0.9:80"]
    edge.aws.groups["shop-2"].kind = "instance"
    with pytest.raises(PermanentBackendError, match="shop-2 has target type instance"):
        await edge.router().prepare([A])


async def test_a_lost_ledger_is_written_again_from_what_the_groups_have(edge: LoadBalancer) -> None:
    router = edge.router()
    await live(router, A, B)
    edge.aws.delete_rule(edge.rule_at(1002)["RuleArn"])
    assert (await router.observe()).prepared == frozenset()
    await router.prepare([A, B])
    state = await router.observe()
    assert (state.active, state.prepared) == (A.revision, {A, B})


async def test_no_replica_counts_before_aws_has_found_it_healthy(monkeypatch) -> None:
    monkeypatch.setattr("bluegreen.backends.gateways.alb.target_groups.MOVING_S", 0.01)
    async with load_balancer(healthy_s=1000) as edge:
        router = edge.router()
        await router.prepare([A])
        state = await router.observe()
        assert state.prepared == {Target(A.revision)}
        assert (
            state.note == "AWS is not routing to 127.0.0.11:8080 of revision v11: initial (Elb.InitialHealthChecking)"
        )
        edge.aws.healthy_s = 0
        await until(router.observe, holds=lambda state: state.prepared == {A})


async def test_a_revision_whose_replicas_drain_is_in_use(monkeypatch) -> None:
    async with load_balancer(drain_s=1000) as edge:
        router = edge.router()
        await live(router, A, B)
        await live(router, B, A)
        assert (await router.observe()).drained
        await router.prepare([B, Target(A.revision)])
        state = await router.observe()
        assert (state.drained, state.busy(A.revision), state.busy(B.revision)) == (False, True, False)


async def test_sessions_never_stay_with_the_old_revision(edge: LoadBalancer) -> None:
    """Targets may be sticky: our rule leads to one group alone. A rule that is made sticky by hand is not ours."""
    for one in edge.aws.groups.values():
        one.sticky = True
    router = edge.router()
    await live(router, A, B)
    version = (await router.observe()).version
    rule = edge.rule_at(1001)
    rule["Actions"][0]["ForwardConfig"]["TargetGroupStickinessConfig"] = {"Enabled": True, "DurationSeconds": 60}
    assert (await router.observe()).active == Foreign("the listener's rule 1001")
    with pytest.raises(Conflict):
        await router.point(Slot.ACTIVE, B.revision, if_version=version)


async def test_aws_is_left_alone_once_it_has_refused_requests_for_their_rate(edge: LoadBalancer) -> None:
    router = edge.router()
    await live(router, A, B)
    version = (await router.observe()).version
    edge.aws.refuse["DescribeRules"] = "Throttling"
    with pytest.raises(BackendError, match="rate limit exceeded") as refused:
        await router.observe()
    assert refused.value.retry_after_s == 1
    del edge.aws.refuse["DescribeRules"]
    asked = len(edge.aws.calls)
    for look in (router.observe, lambda: router.prepare([A])):
        with pytest.raises(BackendError, match="retrying in"):
            await look()
    assert len(edge.aws.calls) == asked
    await router.point(Slot.ACTIVE, B.revision, if_version=version)  # which may be the way back
    assert await edge.router().observe()


@pytest.mark.parametrize(
    ("operation", "code", "kind", "said"),
    [
        (
            "DescribeRules",
            "AccessDenied",
            PermanentBackendError,
            "AccessDenied .grant these credentials the permissions",
        ),
        ("DescribeRules", "ExpiredToken", PermanentBackendError, "ExpiredToken .check the AWS credentials"),
        ("DescribeRules", "InternalFailure", BackendError, "AWS rejected the request: InternalFailure$"),
        ("CreateRule", "TooManyRules", PermanentBackendError, "TooManyRules.*request a higher quota of rules"),
    ],
)
async def test_refusals_say_what_to_do(operation, code, kind, said) -> None:
    async with load_balancer(refuse={operation: code}) as edge:
        with pytest.raises(kind, match=said):
            await live(edge.router(), A)


async def test_secrets_reach_neither_a_debug_log_nor_a_tag(edge: LoadBalancer, caplog) -> None:
    caplog.set_level(logging.DEBUG)
    edge.add(2000, [host(HOST), FROM_CDN], OIDC, forward())
    router = edge.router(oidcClientSecret=OIDC_SECRET_REF)
    await live(router, A)
    output = f"{caplog.text} {edge.aws.tags} {await router.observe()}"
    assert [secret for secret in (OIDC_SECRET, HEADER_SECRET) if secret in output] == []
    logging.getLogger("botocore.endpoint").debug("a request of another client")
    assert "a request of another client" in caplog.text


async def test_a_listener_that_is_not_there_is_told(edge: LoadBalancer) -> None:
    with pytest.raises(PermanentBackendError, match=r"ListenerNotFound.*set `listener` to the listener's current ARN"):
        await edge.router(listener=options()["listener"][:-1] + "0").observe()


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"listener": "edge"}, ["listener: expected the ARN of an Application Load Balancer listener"]),
        ({"hosts": None}, ["hosts: hosts or paths is required"]),
        ({"hosts": [], "weight": 1}, ["hosts: expected a list of 1 to 5 hosts", "weight: unknown field"]),
        ({"priorities": 50_000}, ["priorities: expected the first of 20 consecutive listener priorities"]),
        ({"targetGroups": ["shop-1"]}, ["targetGroups: expected the names of two to five target groups"]),
        ({"targetGroups": ["a", "a"]}, ["targetGroups.1: a is listed twice (remove the duplicate)"]),
        (
            {"previewHeader": {"name": "X-Preview"}},
            ["previewHeader.value: required field is missing: expected a header value"],
        ),
        ({"paths": ["/a", "/b", "/c", "/d"]}, ["hosts: an ALB rule allows at most 5 hosts, paths and headers"]),
        (
            {"hosts": [HOST, "a.example", "b.example"], "paths": ["/a", "/b", "/c"], "previewHosts": ["c.example"]},
            ["hosts: an ALB rule allows at most 5 hosts, paths and headers"],
        ),
        ({"credentials": {"accessKeyId": "AKIA1"}}, ["credentials.accessKeyId: expected a reference to a Secret"]),
        ({"credentials": {}}, ["credentials.accessKeyId: required field is missing"]),
        ({"settleSeconds": "20s"}, ["settleSeconds: expected a number of seconds"]),
        ({"endpoint": "http://me:pass@aws.example"}, ["endpoint: expected the URL of the AWS API"]),
    ],
)
def test_wrong_options_are_told_with_their_place_before_anything_is_asked(changes, said) -> None:
    with pytest.raises(SpecError) as caught:
        Alb(RouterContext("edge", SHOP, options(**changes)))
    found = [str(one) for one in caught.value.problems]
    assert [one[: len(wanted)] for one, wanted in zip(found, said, strict=True)] == said
    assert not any(secret in str(caught.value) for secret in ("AKIA1", "pass@"))


def test_the_options_in_the_manual_are_right() -> None:
    (given,) = documented("alb")
    assert Alb(RouterContext("edge", SHOP, given)).name == "edge"
