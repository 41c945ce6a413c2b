"""What a newly applied rollout may replace."""

import pytest
from attrs import evolve

from bluegreen.core.record import OwnerGeneration
from bluegreen.core.spec import BlueGreen, Dependency, Rollout, RolloutPolicy, RouterSpec
from bluegreen.core.spec.omitted_policy import require_gates_kept, require_routers_kept
from bluegreen.errors import SpecError

OMITTED = Rollout("shop", BlueGreen("shop")).policy
NGINX = RouterSpec("nginx", "edge")


@pytest.mark.parametrize("router", [NGINX, RouterSpec("service", "edge", {"active": "other"})])
def test_only_a_policy_removes_a_router(router: RouterSpec) -> None:
    require_routers_kept(RolloutPolicy(), [router])
    with pytest.raises(SpecError, match="edge"):
        require_routers_kept(OMITTED, [RouterSpec(), router])


def test_the_default_router_needs_no_policy_under_any_name() -> None:
    require_routers_kept(OMITTED, [RouterSpec(name="renamed")])


def test_generations_are_ordered_only_within_one_object() -> None:
    others = [None, OwnerGeneration("new", 3), *(OwnerGeneration("old", generation) for generation in (1, 2, 3))]
    assert [other for other in others if OwnerGeneration("old", 2).is_before(other)] == [OwnerGeneration("old", 3)]


def test_only_a_policy_removes_a_gate() -> None:
    before = RolloutPolicy(after=(Dependency("api"),))
    require_gates_kept(RolloutPolicy(), before)
    require_gates_kept(evolve(OMITTED, after=before.after), before)
    require_gates_kept(OMITTED, RolloutPolicy(settle_seconds=9))
    with pytest.raises(SpecError, match="after"):
        require_gates_kept(OMITTED, before)
