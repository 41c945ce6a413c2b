"""What is said of a manifest before a cluster is touched: what cannot run there, and what loses requests."""

from attrs import evolve

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.preflight import in_series
from bluegreen.core.spec import Hook, HookPoint, RolloutPolicy, RouterSpec
from tests.backends.kubernetes import shop

ISTIO = {"virtualService": {"name": "edge"}, "destinationRule": {"name": "shop"}}


def routed_to(host: str) -> dict[str, object]:
    """A VirtualService whose only route leads there."""
    spec = {"hosts": ["shop.example"], "http": [{"route": [{"destination": {"host": host}}]}]}
    return {"kind": "VirtualService", "metadata": {"name": "edge"}, "spec": spec}


def test_a_virtual_service_before_a_service_that_moves_too_is_told_with_what_to_write_instead() -> None:
    policy = RolloutPolicy((RouterSpec(), RouterSpec("istio", "mesh", ISTIO)))
    rollout = evolve(shop.rollout("default"), policy=policy)
    (problem,) = in_series(rollout, [routed_to("shop")])
    assert problem.path == ("VirtualService", "edge", "spec", "http", 0)
    assert "whose selector the `service` router already switches" in problem.message
    assert "remove the `istio` router" in problem.remedy
    assert "host: shop-all" in problem.remedy
    assert in_series(rollout, [routed_to("shop-all")]) == []


def test_all_that_cannot_run_in_a_cluster_is_told_at_once() -> None:
    routers = (RouterSpec(), RouterSpec("haproxi", "edge"), RouterSpec("haproxy", "outside", {"sockets": "/x"}))
    hook = Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["./migrate"]})
    rollout = evolve(shop.rollout("default"), policy=RolloutPolicy(routers, hooks=(hook,)))
    problems, warnings = kubernetes.check(rollout)
    said = [str(one) for one in problems]
    assert said[0].startswith("spec.policy.routers.1.haproxi: unknown router haproxi")
    assert "the pods declare no port" in said[1]
    assert said[2].startswith(
        "spec.policy.hooks.0: hook migrate is a command, which would run on whichever machine runs"
    )
    assert len(said) == 3
    assert "no preStop" in warnings[0].message


def test_a_layer_in_series_is_found_among_the_objects_around_a_rollout() -> None:
    policy = RolloutPolicy((RouterSpec(), RouterSpec("istio", "mesh", ISTIO)))
    rollout = evolve(shop.rollout("default"), policy=policy)
    elsewhere = {**routed_to("shop"), "metadata": {"name": "edge", "namespace": "staging"}}
    ((wrong,), _) = kubernetes.check_around(rollout, [elsewhere, here := routed_to("shop")])
    assert (wrong.owner, wrong.problem.path) == (here, ("spec", "http", 0))
    assert kubernetes.check_around(rollout, [elsewhere, {**here, "spec": {"http": [7]}}])[0] == []


def test_a_container_without_an_image_is_for_one_machine_only() -> None:
    bare = {"spec": {"containers": [{"name": "shop", "command": ["./shop"]}]}}
    problems, _ = kubernetes.check(evolve(shop.rollout("default"), template=bare))
    assert [(one.path[-3:], one.message) for one in problems] == [
        (("containers", 0, "image"), "the container has no image, which Kubernetes requires")
    ]
