"""Flux and Helm wait with kstatus for a rollout of our own kind."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, Kind, Object
from bluegreen.controller.install import bluegreen_crds
from bluegreen.controller.reconcilers.rollout.status_store import StatusStore
from bluegreen.controller.status import invalid
from bluegreen.controller.status.kstatus import status_for_kind
from bluegreen.controller.status.writer import StatusWriter
from bluegreen.core import commands
from bluegreen.core.spec import Window, WindowKind
from tests.controller.objects import declared, status_now
from tests.support.waiting import until
from tests.support.worlds import Play, healthy


def verdict(one: Object) -> str:
    """What kstatus says of an object. It refuses to say anything of one whose generation is no number."""
    seen = one["status"]["observedGeneration"]
    assert type(seen) is int
    if seen != one["metadata"]["generation"]:
        return "InProgress"
    verdicts = {"Reconciling": "InProgress", "Stalled": "Failed"}
    holding = [each["type"] for each in one["status"]["conditions"] if each["status"] == "True"]
    return next((verdicts[each] for each in holding if each in verdicts), "Current")


def written(play: Play, before: Object) -> dict[str, Any]:
    """The object after the controller has written its status."""
    return {**before, "status": status_for_kind(OWN_ROLLOUT, before, status_now(play, before), play.now)}


def test_a_release_that_goes_on_one_that_failed_and_one_that_is_done_have_a_verdict_each() -> None:
    play = healthy(auto_promotion_enabled=False)
    one = written(play, declared(play.rollout, {"observedGeneration": "7"}))  # as earlier versions stored it
    assert verdict(one) == "Current"
    one["metadata"]["generation"] = 8
    play.apply("v2")
    assert verdict(written(play, one)) == "InProgress", "the controller has yet to see the template"
    verdicts = []
    for command in (None, commands.abort, commands.retry, commands.promote):
        if command:
            play.command(command)
        play.go(10)
        one = written(play, one)
        assert written(play, one) == one
        verdicts.append(verdict(one))
    assert verdicts == ["InProgress", "Failed", "InProgress", "Current"]


def test_a_release_that_a_window_holds_past_its_progress_deadline_is_in_progress_and_then_completes() -> None:
    play = healthy(progress_deadline_seconds=60, preview_replica_count=1)
    play.apply("v2", windows=(Window(WindowKind.DENY, end=play.now + timedelta(seconds=200)),))
    play.go(190)
    one = written(play, declared(play.rollout))
    assert (verdict(one), one["status"]["phase"]) == ("InProgress", "Progressing")
    assert "the window opens" in one["status"]["message"]
    play.go(30)
    assert verdict(written(play, one)) == "Current"


def test_a_rollout_that_is_paused_is_done_once_its_template_is_live() -> None:
    play = healthy()
    play.apply("v1", paused=True)
    play.go(10)
    assert verdict(written(play, declared(play.rollout))) == "Current"


def test_a_spec_that_cannot_be_used_has_failed() -> None:
    play = healthy()
    one = written(play, declared(play.rollout))
    status = status_for_kind(OWN_ROLLOUT, one, invalid(one, "spec.replicas: -1", play.now), play.now)
    assert verdict({**one, "status": status}) == "Failed"


@pytest.mark.real
@pytest.mark.cluster
async def test_a_server_has_the_generation_as_its_definition_wants_it(api: Api, namespace: str) -> None:
    """Of a kind that is like ours, with an integer there. Before anybody writes a status, nothing is done."""
    group, definitions = f"{uuid4().hex[:8]}.example", Kind("apiextensions.k8s.io/v1", "", "customresourcedefinitions")
    definition = bluegreen_crds()[0]
    version = definition["spec"]["versions"][0]
    schema = version["schema"]["openAPIV3Schema"]["properties"]["status"]
    schema["properties"] = {"observedGeneration": {"type": "integer"}}
    body = {**definition, "metadata": {"name": f"rollouts.{group}"}, "spec": {**definition["spec"], "group": group}}
    await api.create(definitions, "", body)
    kind, made = Kind(f"{group}/v1alpha1", "Rollout", "rollouts"), dict[str, Any]()

    async def created() -> bool:
        try:
            made.update(await api.create(kind, namespace, {"metadata": {"name": "shop"}, "spec": {}}))
        except NotFound:
            return False
        return True

    await until(created)
    one = await api.get(kind, namespace, "shop")
    assert verdict({**one, "status": {"conditions": [], **one["status"]}}) == "InProgress"
    store = StatusStore(api, kind, lambda: datetime.now(UTC), set(), StatusWriter())
    await store.write_status(one, {"phase": "Healthy", "observedGeneration": "1", "conditions": []})
    assert verdict(await api.get(kind, namespace, "shop")) == "Current"
    await api.delete(definitions, "", f"rollouts.{group}")
