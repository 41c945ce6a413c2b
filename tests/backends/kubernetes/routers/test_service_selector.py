"""What may be written under `service`, and when a selector is in force; no cluster is asked."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL
from bluegreen.backends.kubernetes.routers.marks import ARGO_MARK
from bluegreen.backends.kubernetes.routers.service_router import services_of
from bluegreen.backends.kubernetes.routers.service_selector import (
    NO_PODS,
    UnusableService,
    endpoint_problem,
    label_changes,
    selected_revision,
)
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Slot
from bluegreen.core.spec import PodMetadata, RevisionId, RolloutPolicy, RouterSpec
from bluegreen.errors import SpecError
from tests.backends.kubernetes import shop


def services(**options: Any) -> dict[Slot, str]:
    """The Services of a layer with these options."""
    policy = RolloutPolicy(routers=(RouterSpec(), RouterSpec(name="outside", options={"active": "outside"})))
    return dict(services_of(RouterContext("service", shop.rollout("default", policy=policy), options)))


def test_a_layer_has_the_rollouts_services_or_those_that_it_names() -> None:
    assert services() == {Slot.ACTIVE: "shop", Slot.PREVIEW: "shop-preview"}
    assert services(active="shop-internal") == {Slot.ACTIVE: "shop-internal"}
    assert services(active="inside", preview="inside-preview") == {
        Slot.ACTIVE: "inside",
        Slot.PREVIEW: "inside-preview",
    }


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"activ": "shop"}, ["activ: unknown field: the `service` router has only", "active: the name of the Service"]),
        (
            {"preview": "shop-preview"},
            ["active: the name of the Service for live traffic is required (write active: NAME)"],
        ),
        ({"active": 8080}, ["active: 8080 is not the name of a Service"]),
        ({"active": "inside", "preview": "inside"}, ["preview: this Service has live traffic"]),
        ({"active": "inside", "preview": "shop"}, ["preview: this Service has live traffic"]),
        ({"active": "inside", "preview": "outside"}, ["preview: this Service has live traffic"]),
    ],
)
def test_all_that_is_wrong_is_told_at_once(options: dict[str, Any], said: list[str]) -> None:
    with pytest.raises(SpecError) as refused:
        services(**options)
    problems = [str(one) for one in refused.value.problems]
    assert len(problems) == len(said)
    assert all(problem.startswith(start) for problem, start in zip(problems, said, strict=True))


@pytest.mark.parametrize(
    ("selector", "shown"),
    [
        ({HASH_LABEL: "6d4f"}, RevisionId("6d4f")),
        ({HASH_LABEL: NO_PODS}, NOTHING),
        ({}, EVERYTHING),
    ],
)
def test_a_selector_shows_what_its_pods_are(selector: dict[str, str], shown: object) -> None:
    """A pod without the label is not selected by an empty value either: the key has to be there."""
    service = {"metadata": {"name": "shop", "namespace": "default"}, "spec": {"selector": {**shop.LABELS, **selector}}}
    assert selected_revision(service, shop.rollout("default")) == shown


def service_with(*, switched: bool = True, **labels: str) -> dict[str, Any]:
    metadata = {"name": "shop", "namespace": "default", "annotations": {ARGO_MARK: "shop"} if switched else {}}
    return {"metadata": metadata, "spec": {"selector": labels | ({HASH_LABEL: "6d4f"} if switched else {})}}


def test_a_switched_selector_is_compared_with_its_revisions_pods_and_not_with_the_template() -> None:
    rollout = shop.rollout("default")
    assert selected_revision(service_with(app="old"), rollout, {"app": "old"}) == "6d4f"
    assert selected_revision(service_with(app="old"), rollout, None) == "6d4f"
    assert selected_revision(service_with(app="shop"), rollout, {"app": "old"}) == Foreign("pods with app: shop")


def test_a_label_that_pods_get_with_their_role_is_not_a_mismatch() -> None:
    rollout = shop.rollout("default")
    rollout = evolve(rollout, strategy=evolve(rollout.strategy, active_metadata=PodMetadata({"role": "active"})))
    assert selected_revision(service_with(role="active"), rollout, {"role": "preview"}) == "6d4f"


def test_a_switch_replaces_or_removes_the_labels_that_the_revision_lacks() -> None:
    labels = {"app": "shop", "version": "2", "tier": "web"}
    changes = label_changes(service_with(**labels), shop.rollout("default"), labels, {"app": "shop", "version": "1"})
    assert changes == {"version": "1", "tier": None}


def test_a_switch_does_not_take_a_service_away_from_other_pods() -> None:
    rollout = evolve(shop.rollout("default"), template={})  # as with workloadRef
    with pytest.raises(UnusableService, match="selects app: cart, but the rollout's pods have app: shop"):
        label_changes(service_with(switched=False, app="cart"), rollout, {"app": "cart"}, {"app": "shop"})


def pods(*names: str) -> list[dict[str, Any]]:
    """Pods of the revision."""
    return [{"metadata": {"name": name, "uid": f"uid-{name}"}} for name in names]


def part(*names: str, **conditions: bool) -> dict[str, Any]:
    """A slice with the addresses of these pods."""
    return {"endpoints": [{"targetRef": {"uid": f"uid-{name}"}, "conditions": conditions} for name in names]}


def test_it_is_when_every_ready_address_is_one_of_the_revisions_pods() -> None:
    assert endpoint_problem([part("a", ready=True), part("b")], pods("a", "b", "c")) == ""
    leaving = part("old", ready=False, serving=True, terminating=True)
    assert endpoint_problem([part("a", ready=True), leaving], pods("a")) == ""


def test_it_is_not_while_other_pods_are_behind_it_in_any_slice() -> None:
    said = endpoint_problem([part("a", "b", ready=True), part("old", ready=True)], pods("a", "b"))
    assert said == "1 of 3 ready endpoints still belong to pods outside the selected revision"
    assert endpoint_problem([{"endpoints": [{"addresses": ["10.0.0.1"]}]}], pods("a")).startswith("1 of 1 ready")


def kept_by(manager: str | None, slice_: dict[str, Any], *, owned: bool = True) -> dict[str, Any]:
    """The slice with the label of who keeps it, and the Service as its owner."""
    owners = [{"apiVersion": "v1", "kind": "Service", "name": "shop", "controller": True}] if owned else []
    labels = {"endpointslice.kubernetes.io/managed-by": manager} if manager else {}
    return {**slice_, "metadata": {"name": "by-hand", "labels": labels, "ownerReferences": owners}}


KUBERNETES, CILIUM = "endpointslice-controller.k8s.io", "endpointslice-mesh-controller.cilium.io"


@pytest.mark.parametrize("own", [KUBERNETES, None], ids=["", "of an old server"])
@pytest.mark.parametrize(("other", "owned", "name"), [(CILIUM, True, CILIUM), (None, False, "by-hand")])
def test_addresses_that_others_add_to_it_do_not_count(
    own: str | None, other: str | None, owned: bool, name: str
) -> None:
    added = kept_by(other, {"endpoints": [{"addresses": ["10.9.0.1"]}]}, owned=owned)
    assert endpoint_problem([kept_by(own, part("a")), added], pods("a")) == ""
    said = f"(EndpointSlices from {name} are ignored)"
    found = endpoint_problem([kept_by(own, part("a", "old")), added], pods("a"))
    assert found == f"1 of 2 ready endpoints still belong to pods outside the selected revision {said}"
    found = endpoint_problem([kept_by(own, part()), added], pods("a"))
    assert found == f"no endpoint is ready yet {said}"


def test_addresses_count_whoever_keeps_them_where_kubernetes_keeps_none() -> None:
    assert endpoint_problem([kept_by("other.example", part("a"))], pods("a")) == ""
    assert endpoint_problem([kept_by("other.example", part("old"))], pods("a")).startswith("1 of 1 ready")


def test_it_is_when_nobody_is_wanted_and_nobody_else_is_behind_it() -> None:
    assert (
        endpoint_problem([], pods(), wanted=False)
        == endpoint_problem([part("a", ready=False)], pods("a"), wanted=False)
        == ""
    )
    assert endpoint_problem([part("old", ready=True)], pods(), wanted=False) != ""


def test_it_is_not_while_nobody_is_ready() -> None:
    for slices in ([], [{"endpoints": None}], [part("a", ready=False)]):
        assert endpoint_problem(slices, pods("a")) == "no endpoint is ready yet"
