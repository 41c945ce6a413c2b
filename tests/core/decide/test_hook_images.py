"""Hooks and gates are told the images of their own revision and of the stable revision."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy
from bluegreen.core import commands
from bluegreen.core.actions import RunHook
from bluegreen.core.decide import _decide, decide
from bluegreen.core.record import LayerMemory
from bluegreen.core.release_variables import container_images, expand_variables, hook_variables, image_variables
from bluegreen.core.snapshot import Unobserved
from bluegreen.core.spec import Hook, HookPoint, RevisionId
from tests.core.decide.test_hooks import AFTER, BEFORE, BEFORE_PREVIEW, ON_ABORT, fail_at, hook, key, releasing
from tests.support.schema_1 import migrated
from tests.support.worlds import V1, V2, Play, healthy, template

WEBHOOK = Hook("step", BEFORE_PREVIEW, "webhook", {"url": "http://127.0.0.1/"})


def next_hook(play: Play) -> RunHook:
    """Continue until a hook is requested, and start it."""
    (task,) = play.stall(RunHook, within=60)
    play.perform(task)
    return task


def images(task: RunHook) -> tuple[Any, Any]:
    """The image and the stable image that a hook is told."""
    return task.hook["release"]["image"], task.hook["release"]["stableImage"]


@pytest.mark.parametrize("point", [BEFORE_PREVIEW, BEFORE, AFTER])
def test_a_hook_gets_the_new_image_and_the_stable_image(point: HookPoint) -> None:
    play = healthy()
    play.apply("v2", hooks=(hook(point),))
    assert images(next_hook(play)) == ("v2", "v1")


def test_a_first_deployment_has_no_stable_image() -> None:
    assert images(next_hook(Play(hooks=(hook(BEFORE_PREVIEW),)))) == ("v1", None)


def test_an_abort_hook_gets_the_aborted_image_although_the_next_one_is_declared() -> None:
    play = releasing(hook(BEFORE_PREVIEW), hook(ON_ABORT))
    play.command(commands.abort)
    play.apply("v3")
    play.restart()
    assert V2 not in play.world.revisions
    task = next_hook(play)
    assert (task.key, images(task)) == (key(ON_ABORT), ("v2", "v1"))
    play.finish(task.key)
    assert images(next_hook(play)) == ("v3", "v1")


def test_an_abort_after_the_promotion_names_the_image_that_traffic_returns_to() -> None:
    play = releasing(hook(ON_ABORT))
    play.phase(Healthy)
    play.command(commands.abort)
    assert images(next_hook(play)) == ("v2", "v1")


def test_a_running_hook_keeps_its_image_when_another_is_declared_and_then_runs_for_that() -> None:
    play = releasing(hook(BEFORE_PREVIEW))
    play.apply("v3")
    play.restart()
    assert images(next_hook(play)) == ("v2", "v1")
    play.finish(key(BEFORE_PREVIEW))
    task = next_hook(play)
    assert images(task) == ("v3", "v1")
    assert play.running == {task.key}


def test_a_return_that_runs_its_hooks_gets_the_earlier_image() -> None:
    play = healthy(rollback_window_revisions=0)
    play.apply("v2")
    play.go(1000)
    play.apply("v1", hooks=(hook(BEFORE_PREVIEW),))
    assert images(next_hook(play)) == ("v1", "v2")


def test_a_hook_gets_its_images_while_the_workloads_cannot_be_read() -> None:
    play = releasing(hook(BEFORE_PREVIEW), hook(ON_ABORT))
    play.command(commands.abort)
    play.step()
    blind = evolve(play.look(), workloads=Unobserved(play.now, "connection refused"))
    actions = decide(play.rollout, play.record, blind, play.now).actions
    assert [images(task) for task in actions if isinstance(task, RunHook)] == [("v2", "v1")]


def test_the_images_of_a_referenced_workload_come_from_the_backend() -> None:
    play = healthy()
    play.apply("v2", hooks=(hook(BEFORE_PREVIEW),))
    seen = play.look()
    workloads = evolve(seen.workloads, value=evolve(seen.workloads.value, referenced_template=template("other")))
    actions = decide(play.rollout, play.record, evolve(seen, workloads=workloads), play.now).actions
    assert [images(task) for task in actions if isinstance(task, RunHook)] == [("other", "v1")]


def as_an_earlier_version_left_it(play: Play) -> None:
    """Remove the note about images from the record, and start another engine."""
    play.record = migrated(play.memory)
    play.restart()


def test_a_command_that_an_earlier_version_started_keeps_its_key() -> None:
    play = releasing(hook(BEFORE_PREVIEW))
    as_an_earlier_version_left_it(play)
    task = next_hook(play)
    assert (task.key, task.hook["resumed"], images(task)) == (key(BEFORE_PREVIEW), True, ("v2", "v1"))


def test_a_webhook_that_an_earlier_version_sent_keeps_its_body_until_the_next_attempt() -> None:
    play = releasing(WEBHOOK)
    as_an_earlier_version_left_it(play)
    sent = {"rollout": "shop", "namespace": "default", "revision": V2, "stable": V1, "attempt": 2}
    assert next_hook(play).hook["release"] == {**sent, "hook": "beforePreview/step"}
    fail_at(play, key(BEFORE_PREVIEW), "HTTP 503", retry=True)
    task = next_hook(play)
    assert "image" not in task.hook["release"]
    fail_at(play, task.key, "HTTP 403")
    play.go(5)
    play.phase(Degraded)
    play.command(commands.retry)
    assert images(next_hook(play)) == ("v2", "v1")


@pytest.mark.parametrize("text", ["{", "7", "[2,[],[]]", '[2,{"a":[1]},[]]'])
def test_an_unreadable_note_is_replaced(text: str) -> None:
    play = releasing(hook(BEFORE_PREVIEW))
    as_an_earlier_version_left_it(play)
    play.record = evolve(play.memory, layers=(*play.memory.layers, LayerMemory("images/attempt", on=RevisionId(text))))
    assert images(next_hook(play)) == ("v2", "v1")


def test_a_rollout_without_hooks_stores_no_images() -> None:
    assert healthy().memory.images is None


def test_the_first_container_comes_before_the_init_containers() -> None:
    spec = {"initContainers": [{"name": "setup", "image": "a"}], "containers": [{"name": "web", "image": "b"}, None]}
    assert list(container_images({"spec": spec}).items()) == [("web", "b"), ("setup", "a")]


def test_only_references_to_the_given_variables_are_expanded() -> None:
    variables = image_variables({"image": "$(BLUEGREEN_STABLE_IMAGE)\\1"})
    shell = "$$ $(date) $BLUEGREEN_IMAGE $(BLUEGREEN_OTHER)"
    written = {"a": ["$(BLUEGREEN_IMAGE)/x", "<$(BLUEGREEN_STABLE_IMAGE)>", "$$(BLUEGREEN_IMAGE)", shell, 7]}
    expanded = ["$(BLUEGREEN_STABLE_IMAGE)\\1/x", "<>", "$(BLUEGREEN_IMAGE)", shell, 7]
    assert expand_variables(written, variables) == {"a": expanded}


def test_a_variable_without_a_value_is_empty() -> None:
    variables = hook_variables(next_hook(Play(hooks=(hook(BEFORE_PREVIEW),))).hook["release"])
    assert (variables["BLUEGREEN_IMAGE"], variables["BLUEGREEN_STABLE_IMAGE"]) == ("v1", "")


@pytest.mark.parametrize("keeps_time", [True, False])
def test_the_images_are_stored_except_for_the_model_checker(keeps_time: bool) -> None:
    play = Play(hooks=(hook(BEFORE_PREVIEW),))
    record = _decide(play.rollout, None, play.look(), play.now, keeps_time=keeps_time).record
    assert bool(record.images) == keeps_time
