"""The ConfigMaps of a pod template, and how they enter an `undo` and a rejection."""

from copy import deepcopy

import pytest
from attrs import evolve

from bluegreen.core.record import Rejection
from bluegreen.core.rejections import declared_rejection, with_digests
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec.config_maps import (
    application_of,
    config_maps_in,
    mark_in,
    originals_at_undo,
    with_config_maps,
    with_mark,
)
from bluegreen.core.undo import config_warnings, refusal, require_corrected, rolled_back
from bluegreen.errors import IllegalCommand
from tests.support.worlds import V1, V2, V3, healthy, released


def container(prefix):
    return {
        "env": [
            {"name": "A", "value": "x"},
            {"name": "B", "valueFrom": {"configMapKeyRef": {"name": f"{prefix}-env"}}},
        ],
        "envFrom": [{"secretRef": {"name": "secret"}}, {"configMapRef": {"name": f"{prefix}-from", "optional": True}}],
    }


TEMPLATE = {
    "metadata": {"labels": {"app": "shop"}},
    "spec": {
        "initContainers": [container("init")],
        "containers": [container("main")],
        "volumes": [
            {"configMap": {"name": "volume"}},
            {"configMap": {"name": "main-env", "optional": True}},
            {"projected": {"sources": [{"secret": {"name": "secret"}}, {"configMap": {"name": "projected"}}]}},
        ],
    },
}


def test_every_reference_is_found_and_renamed_and_no_secret():
    names = {
        "init-env": True,
        "init-from": False,
        "main-env": True,
        "main-from": False,
        "volume": True,
        "projected": True,
    }
    before = deepcopy(TEMPLATE)
    assert config_maps_in(TEMPLATE) == names
    renamed = with_config_maps(TEMPLATE, str.upper)
    assert config_maps_in(renamed) == {name.upper(): is_required for name, is_required in names.items()}
    assert with_config_maps(renamed, str.lower) == before == TEMPLATE
    assert with_config_maps(TEMPLATE, str) is TEMPLATE


def test_a_reference_that_an_alias_repeats_is_renamed_once():
    shared = container("main")
    template = {"spec": {"containers": [shared, shared]}}
    assert set(config_maps_in(with_config_maps(template, lambda name: f"{name}2"))) == {"main-env2", "main-from2"}


@pytest.mark.parametrize("spec", [None, 7, {"volumes": "x"}, {"volumes": [None, {"configMap": {"name": 7}}]}])
def test_an_invalid_template_names_nothing(spec):
    assert config_maps_in({"spec": spec}) == {}


def test_objects_belong_together_only_with_the_same_release_and_instance():
    def of(release, instance):
        annotations = {"meta.helm.sh/release-name": release} if release else None
        return application_of(
            {"metadata": {"annotations": annotations, "labels": {"app.kubernetes.io/instance": instance}}}
        )

    assert of("", "") == application_of({"metadata": {}}) == ""
    assert len({of(release, instance) for release in ("", "a", "b") for instance in ("", "a", "b")}) == 9


def test_each_undo_leaves_its_own_mark_and_a_repeated_one_keeps_it():
    play = released()
    target = RevisionState(V1, 1, 0, 0, "", template=TEMPLATE, _config={"volume": "good"})

    def undone(rollout, declared):
        return rolled_back(rollout, target, play.memory, WorkloadsState(declared, (target,)))

    first = undone(play.rollout, V2)
    assert mark_in(first.template).startswith(V1)
    assert with_mark(first.template, "") == TEMPLATE
    assert undone(first, V1).template == first.template != undone(first, V3).template


@pytest.mark.parametrize(("values", "is_rejected"), [("bad", True), ("fixed", False)])
def test_a_rejection_outlasts_a_new_chart_version_unless_a_config_map_is_corrected(values, is_rejected):
    def chart(version):
        return {"metadata": {"labels": {"helm.sh/chart": version}, "annotations": {"checksum/config": version}}}

    play = healthy()
    bad = RevisionState(V2, 2, 0, 0, "", template=chart("2"), _config={"settings": "bad"})
    workloads = WorkloadsState(V3, (bad,), _config={"settings": values})
    rollout = play.rollout.with_template(chart("3"))
    record = with_digests(evolve(play.memory, rejections=(Rejection(V2),)), rollout, workloads)
    assert (declared_rejection(record, rollout, workloads) is not None) is is_rejected


def test_an_undo_refuses_a_stopped_revision_that_has_lost_its_values_and_warns_of_a_running_one():
    record = released().memory
    stopped = RevisionState(V1, 1, 0, 0, "", template=TEMPLATE)
    workloads = WorkloadsState(V1, (stopped,), _lost_copies=("settings.copy",))
    with pytest.raises(IllegalCommand, match=r"settings\.copy"):
        config_warnings(workloads, stopped, record)
    (warning,) = config_warnings(workloads, evolve(stopped, replicas=1, available=1), record)
    assert "settings.copy" in warning


def test_an_undo_notes_the_values_that_it_overrules_and_they_hold_back_a_new_image():
    play = released()
    target = RevisionState(V1, 1, 0, 0, "", template=TEMPLATE, _config={"volume": "good"})
    workloads = WorkloadsState(V2, (target,), _originals={"volume": "bad", "main-env": "x", "unread": "y"})
    template = rolled_back(play.rollout, target, play.memory, workloads).template
    assert (originals_at_undo(template), originals_at_undo(TEMPLATE)) == ({"volume": "bad", "main-env": "x"}, {})
    undone = evolve(workloads, template=V1, _config=target._config)
    with pytest.raises(IllegalCommand, match="ConfigMap volume "):
        require_corrected(undone)
    assert len(config_warnings(undone, target, play.memory)) == 1
    require_corrected(evolve(undone, _originals={"volume": "good"}))


def test_a_refused_undo_tells_revisions_with_the_same_image_apart():
    states = tuple(
        RevisionState(revision, number, 0, 0, "", template=TEMPLATE, _config={"volume": revision})
        for number, revision in enumerate((V1, V2), 1)
    )
    _, newer, older = str(refusal("no", released().memory, WorkloadsState(V2, states))).splitlines()
    assert ("ConfigMap volume" in newer, "ConfigMap" in older) == (True, False)
