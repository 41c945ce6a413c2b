"""`after`, `closePreview` and `afterRetirement` hooks in simulations, trace scripts, manifests and `verify`."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from bluegreen.core.record import Healthy
from bluegreen.core.retirement import failed_hook
from bluegreen.core.spec import BlueGreen, Dependency, Hook, HookPoint, Rollout, RolloutPolicy
from bluegreen.manifests import load
from bluegreen.testing import invariants
from bluegreen.testing.scripts.initial_scene import DEFAULT, fields_text, with_fields
from bluegreen.testing.simulator import Build, SimulatedWorld, simulate
from bluegreen.testing.verification import verify
from tests.support.plants import plant
from tests.testing.strategies.manifests import manifest

POLICY = RolloutPolicy(
    hooks=(Hook("contract", HookPoint.AFTER_RETIREMENT, "command", {"argv": ["migrate"]}),),
    after=(Dependency("api", version="2.1"), Dependency("auth", "other")),
    close_preview=True,
)
TEMPLATE = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "web", "image": "web:v1"}]}}
WEB = Rollout("web", BlueGreen("web", preview_service="web-preview"), TEMPLATE, policy=POLICY)
ASSUMPTION = "the rollouts in `after` (api, auth) are not simulated, and are assumed to be ready"


@pytest.mark.parametrize("hooks_fail", [False, True])
def test_a_simulated_release_completes_and_says_what_it_assumes(hooks_fail: bool) -> None:
    trace = simulate(WEB, SimulatedWorld.of(WEB, Build("next", hooks_fail=hooks_fail)))
    invariants.check(trace)
    record = trace.moments[-1].truth.record
    assert isinstance(trace.phase, Healthy)
    assert len(trace.promotions) == 1
    assert trace.downtime == timedelta(0)
    assert (failed_hook(record) is not None) == hooks_fail
    assert ASSUMPTION in str(trace)


def _never_closed(original: Callable[..., Any], *args: Any) -> str | None:
    target = original(*args)
    return target if isinstance(target, str) else None


RETIREMENT_AND_PREVIEW_BUGS: list[tuple[int, str, Callable[..., Any], str]] = [
    (13, "retirement_hooks._only_stable_remains", lambda *_: True, "has replicas"),
    (13, "retirement_hooks._mark_unfit", lambda *_: None, "was not marked as unfit"),
    (14, "preview_route._release_or_nothing", lambda _, plan, shown: plan.record.stable, "is not being released"),
    (14, "preview_route._release_or_nothing", _never_closed, "no release is in progress"),
]
"""The invariant, the function to replace, its replacement, and what the invariant's check reports."""


@pytest.mark.search
@pytest.mark.parametrize(("number", "function", "broken", "report"), RETIREMENT_AND_PREVIEW_BUGS)
def test_a_planted_bug_is_reported(number: int, function: str, broken: Callable[..., Any], report: str) -> None:
    with plant(function, broken):
        trace = simulate(WEB, for_s=90)
    assert any(report in message for message in invariants.violations(trace, number))


def test_the_manifest_of_such_a_rollout_loads_into_the_same_policy() -> None:
    assert load(manifest(WEB)).policy == POLICY


def test_a_trace_script_can_set_the_fields() -> None:
    rollout = with_fields(DEFAULT, "after api auth, closePreview true")
    assert rollout.policy.after == (Dependency("api"), Dependency("auth"))
    assert rollout.policy.close_preview
    assert with_fields(DEFAULT, fields_text(rollout)) == rollout


@pytest.mark.nightly
def test_verify_says_what_it_assumes_and_that_the_hook_ends_undo() -> None:
    report = verify(WEB)
    text = str(report.answers)
    assert {answer.fault for answer in report.answers if answer.verdict.name == "FAULT"} == set()
    assert "undo-refused" in {answer.fault for answer in report.answers}
    assert ASSUMPTION in text
    assert "with undo --force and promote --full" in text
