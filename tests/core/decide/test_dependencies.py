"""The `after` gate holds web until api's old revision is gone, and never holds a rollback."""

import pytest
from attrs import evolve

from bluegreen import Healthy, Paused, Promoting
from bluegreen.controller.declaration.fallback_rollout import ClosedAfterGate
from bluegreen.core import commands
from bluegreen.core.actions import Point
from bluegreen.core.gates import Stage
from bluegreen.core.record import Degraded, Reason
from bluegreen.core.restrictions.dependencies import dependency_state, older_dependencies
from bluegreen.core.snapshot import EVERYTHING, DependencyState, Unobserved
from bluegreen.core.spec import Dependency
from bluegreen.core.spec.dependencies import DEPENDENCIES_MAX, VERSION_LABEL, is_at_least
from bluegreen.errors import SpecError
from tests.support.worlds import START, V1, V2, Play, rollout, template


class Pair:
    """api 1.0 and web v1 are live. web's snapshots show api, unless `seen` replaces that."""

    def __init__(self, version="2.1", *, has_web=True):
        self.api = Play(name="api")
        self.terminating = frozenset()
        self.seen = ()
        self.release_api("1.0", 60)
        self.web = Play(name="web")
        self.web.alter = lambda snapshot: evolve(snapshot, dependencies=self._dependencies())
        if has_web:
            self.web.go(60)
        self.web.apply(after=(Dependency("api", version=version),))

    def _dependencies(self):
        return (self.state(),) if self.seen == () else self.seen

    def state(self, **changes):
        workloads = evolve(self.api.look().workloads.value, terminating=self.terminating, **changes)
        return dependency_state("api", "default", self.api.record, workloads)

    def release_api(self, version, seconds):
        labels = {"metadata": {"labels": {VERSION_LABEL: version}}} if version else {}
        self.api.rollout = self.api.rollout.with_template({**template(f"api:{version}"), **labels})
        if seconds:
            self.api.go(seconds)

    def release_web(self, image="v2"):
        self.web.apply(image)
        return self.message()

    def message(self):
        self.web.go(10)
        return self.web.memory.phase.message


def test_web_waits_through_every_step_of_the_release_of_api():
    pair = Pair()
    old = pair.api.memory.stable
    assert pair.release_web() == "waiting for api, which runs version 1.0, but 2.1 or later is needed"
    assert pair.web.phase(Paused).gate == "after/api"
    pair.api.apply(auto_promotion_enabled=False)
    pair.release_api("2.1", 0)
    assert pair.message() == "waiting for api, which has a release in progress"
    pair.api.go(10)
    assert pair.message().endswith("has a release in progress and is paused at gate promotion")
    pair.api.command(commands.promote)
    pair.api.go(10)
    assert pair.message() == f"waiting for api, which still has its old revision {old}"
    pair.api.go(60)
    pair.terminating = frozenset({old})
    assert pair.message() == f"waiting for api, which still has its old revision {old}"
    assert pair.web.live() == {"edge": V1}
    pair.terminating = frozenset()
    assert pair.message() == ""
    assert pair.web.live() == {"edge": V2}


def test_an_old_revision_that_api_may_still_roll_back_to_holds_web_even_without_replicas():
    pair = Pair()
    pair.release_api("2.1", 1)
    stable = [state for state in pair.api.look().workloads.value.revisions if state.id == pair.api.memory.stable]
    assert "still has its old revision" in pair.state(revisions=stable).obstacle


def test_an_api_that_has_failed_is_down_or_is_new_holds_web():
    pair = Pair("")
    (stable,) = pair.api.look().workloads.value.revisions
    assert pair.state().obstacle == ""
    assert pair.state(revisions=[evolve(stable, available=0)]).obstacle == "has no available replicas"
    assert pair.state(revisions=[]).obstacle == f"has lost its stable revision {stable.id}"
    pair.release_api("2.1", 1)
    pair.api.command(commands.abort)
    pair.api.go(120)
    assert pair.release_web() == "waiting for api, which is Degraded (Aborted)"
    pair.api.record = None
    assert pair.message() == "waiting for api, which has not completed a release yet"


@pytest.mark.parametrize(
    ("seen", "text"),
    [
        (None, "the backend cannot read other rollouts"),
        (Unobserved(START, "timeout"), "cannot be read: timeout"),
        ((DependencyState("api", "other", ""),), "cannot be read"),
        ((DependencyState("api", "default", "does not exist"),), "which does not exist"),
        ((DependencyState("api", "default", "", V1),), f"has no pod label {VERSION_LABEL}"),
        ((DependencyState("api", "default", "", V1, "main"),), "has 'main' as its pod label"),
        ((DependencyState("api", "default", "", waits_at="after/web"),), "which is waiting for this rollout"),
    ],
)
def test_the_gate_never_opens_on_doubt(seen, text):
    pair = Pair()
    pair.seen = seen
    assert text in pair.release_web()
    pair.web.go(86400)
    assert pair.web.live() == {"edge": V1}


def test_a_dependency_in_another_namespace_has_that_in_its_gate_name():
    pair = Pair()
    pair.web.apply(after=(Dependency("api", "billing"),))
    pair.release_web()
    assert pair.web.phase(Paused).gate == "after/billing/api"
    pair.seen = (DependencyState("api", "billing", "", V1),)
    assert pair.message() == ""


def test_promote_full_does_not_skip_the_gate_but_an_approval_does():
    pair = Pair()
    pair.release_web()
    pair.web.command(commands.promote_full)
    assert "waiting for api" in pair.message()
    pair.web.command(commands.approve, gate="after/api")
    assert "runs against an older api: it needs version 2.1 or later" in pair.message()
    assert pair.web.live() == {"edge": V2}


@pytest.mark.parametrize("is_exposed", [False, True])
def test_a_first_deployment_does_not_skip_the_gate(is_exposed):
    pair = Pair(has_web=False)
    if is_exposed:
        pair.web.world.layers["edge"].active = EVERYTHING
    assert "waiting for api" in pair.message()
    assert pair.web.wanted() == ({} if is_exposed else {V1: 2})
    pair.release_api("2.1", 60)
    pair.message()
    assert pair.web.live() == {"edge": V1}


def test_the_gate_is_evaluated_again_until_the_first_router_has_moved():
    pair = Pair()
    pair.release_api("2.1", 60)
    pair.web.apply("v2")
    (late,) = pair.web.stall(Point, within=10)
    pair.web.phase(Promoting)
    pair.release_api("1.0", 0)
    assert "has a release in progress" in pair.message()
    pair.web.perform(late)
    assert pair.web.live() == {"edge": V1}


@pytest.mark.parametrize(
    ("version", "old", "needed"), [("2.1", "1.0", "version 2.1 or later"), ("", "1.0", "revision"), ("2.1", "", "vers")]
)
@pytest.mark.parametrize("seconds", [0, 120])
def test_after_an_undo_of_api_web_warns_until_it_is_undone_too(version, old, needed, seconds):
    pair = Pair(version)
    pair.release_api(old, 60)
    pair.release_api("2.1", 60)
    pair.web.apply(scale_down_delay_seconds=100)
    assert pair.release_web() == ""
    pair.web.go(seconds)
    pair.release_api(old, 60)
    assert pair.message().startswith(f"revision {V2} runs against an older api: it needs {needed}")
    pair.web.phase(Healthy)
    pair.web.apply("v1")
    pair.web.go(10)
    assert pair.message() == ""
    assert pair.web.live() == {"edge": V1}


def test_web_warns_if_api_is_deleted_but_not_if_it_cannot_be_read():
    pair = Pair("")
    pair.release_web()
    pair.seen = (DependencyState("api", "default", "does not exist", is_missing=True),)
    assert pair.message() == f"revision {V2} depends on api, which does not exist"
    pair.seen = (DependencyState("api", "default", "cannot be read"),)
    assert pair.message() == ""


def test_there_is_no_warning_while_api_has_the_version_that_the_live_revision_needs():
    pair = Pair()
    pair.release_api("2.1", 60)
    pair.release_api("2.2", 60)
    pair.release_web()
    pair.release_api("2.1", 60)
    pair.web.apply(after=(Dependency("api", version="3"),))
    assert pair.message() == ""


def test_an_undo_keeps_what_the_revision_needed_when_it_was_released():
    pair = Pair()
    pair.release_api("2.1", 60)
    pair.release_web()
    pair.release_api("3", 60)
    pair.web.apply(after=(Dependency("api", version="3"),))
    pair.release_web("v3")
    pair.web.go(25 * 3600)  # too late for the fast track
    pair.release_web("v2")
    pair.release_api("2.1", 60)
    assert pair.message() == ""
    pair.release_api("1.0", 60)
    assert "it needs version 2.1 or later" in pair.message()


def test_versions_are_ordered_as_in_semantic_versioning():
    ordered = ["0", "0.9", "v1-alpha", "1.0.0-alpha.2", "1-alpha.10", "1-alpha.beta", "1-rc1", "1", "1.9", "1.10", "2"]
    for index, version in enumerate(ordered):
        assert [is_at_least(version, other) for other in ordered] == [n <= index for n in range(len(ordered))]
    assert is_at_least("2.1", "v2.1.0_build.7")
    assert is_at_least("latest", "1") is is_at_least("1" * 64, "1") is None


@pytest.mark.parametrize(
    ("after", "text"),
    [
        ([Dependency("shop")], "cannot wait for itself"),
        ([Dependency("api"), Dependency("api", "default")], "listed twice"),
        ([Dependency("../api")], "invalid rollout name"),
        ([Dependency("api", "A")], "invalid namespace"),
        ([Dependency("api", version=2.1)], "not a version"),
        ([Dependency("api", version=">=2")], "not a version"),
        ([Dependency(f"api{n}") for n in range(DEPENDENCIES_MAX + 1)], "too many"),
    ],
)
def test_an_invalid_dependency_is_refused(after, text):
    with pytest.raises(SpecError, match=text):
        rollout(after=tuple(after))


def test_a_failed_first_deployment_keeps_its_traffic_and_so_warns_of_an_older_api():
    pair = Pair(has_web=False)
    pair.release_api("2.1", 60)
    pair.message()
    pair.release_api("1.0", 60)
    failed = evolve(pair.web.memory, stable=None, phase=Degraded(V1, START, Reason.LAYER_DEADLINE, "too slow"))
    snapshot = evolve(pair.web.look(), dependencies=(pair.state(),))
    (warning,) = older_dependencies(pair.web.rollout, failed, snapshot).values()
    assert warning.startswith(f"revision {V1} runs against an older api")


def test_a_gate_that_replaces_the_after_list_holds_a_full_promotion():
    pair = Pair()
    pair.web.apply(after=())
    pair.web.rollout = evolve(pair.web.rollout, gates=(ClosedAfterGate(Stage.PRE_PROMOTION),))
    pair.release_web()
    pair.web.command(commands.promote_full)
    assert "invalid spec" in pair.message()
    assert pair.web.live() == {"edge": V1}
