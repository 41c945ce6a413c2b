"""Which revision a template declares, if it differs from the existing ones only in empty values."""

from datetime import UTC, datetime

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from bluegreen.backends.kubernetes.rollout_client import RolloutStatus
from bluegreen.backends.kubernetes.workloads.pod_template import template_text, with_anti_affinity, with_hash_label
from bluegreen.backends.kubernetes.workloads.revisions import STABLE, ReplicaSetRevision
from bluegreen.backends.kubernetes.workloads.template_match import TemplateMatch
from bluegreen.core.record import Record
from tests.backends.kubernetes import shop

REQUIRED = {"requiredDuringSchedulingIgnoredDuringExecution": {}}


def pod(**spec):
    containers = [{"name": "shop", "image": "shop:v1"}]
    return {"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": containers, **spec}}


def revision(name, template, ordinal=1, *, stored=None, marked=False):
    body = {"metadata": {"annotations": {STABLE: "true"} if marked else {}}, "spec": {"template": stored or template}}
    return ReplicaSetRevision(name, ordinal, template_text(template), body)


def declared(template, *known, **recorded):
    match = TemplateMatch(template, known)
    record = evolve(Record.new(datetime(2026, 1, 1, tzinfo=UTC)), **recorded)
    return match.revision(record if match.needs_record else None)


def test_an_exact_match_comes_first_then_the_stable_revision_and_then_the_newest():
    old, new = revision("old", pod()), revision("new", pod(priorityClassName=""), 2)
    assert declared(pod(), old, new, stable="new") == "old"
    assert declared(pod(priorityClassName=""), old, new, stable="old") == "new"
    assert declared(pod(nodeSelector={}), old, new, stable="old") == "old"
    assert declared(pod(nodeSelector={}), revision("old", pod(), marked=True), new) == "old"
    assert declared(pod(nodeSelector={}), old, new, stable="other") == "new"


def test_an_aborted_revision_is_not_released_again_under_the_id_of_a_newer_one():
    old, new = revision("old", pod()), revision("new", pod(priorityClassName=""), 2)
    assert declared(pod(nodeSelector={}), old, new, stable="other", current="old") == "old"
    assert declared(pod(nodeSelector={}), old, new, stable="new", current="old") == "new"


@pytest.mark.parametrize(
    "spec",
    [
        {"securityContext": {"runAsUser": 0}},
        {"automountServiceAccountToken": False},
        {"volumes": [{"name": "tmp", "emptyDir": {}}]},
        {"affinity": {}},
        {"nodeSelector": {"spot": ""}},
        {"imagePullSecrets": [{}]},
        {"fieldOfANewerVersion": False},
    ],
    ids=str,
)
def test_an_empty_value_that_the_server_may_keep_makes_a_revision(spec):
    assert declared(pod(**spec), revision("old", pod())) != "old"
    assert declared(pod(), revision("old", pod(**spec))) != "old"


def test_a_revision_without_a_replicaset_is_found_by_its_id_in_the_record():
    plain, padded = declared(pod()), declared(pod(hostname=""))
    assert plain != padded
    assert declared(pod(hostname=""), revision(plain, pod()), current=padded, stable=plain) == padded
    assert declared(pod(hostname=""), current=plain) == plain


@pytest.mark.parametrize("how", [None, REQUIRED])
def test_the_copy_that_argos_undo_writes_is_the_same_revision(how):
    copy = with_anti_affinity(with_hash_label(pod(affinity={}), "old"), how, {"other"})
    assert declared(copy, revision("old", pod(affinity={}, hostname=""), stored=copy)) == "old"


def test_removing_a_declared_rule_about_revisions_makes_a_revision():
    assert declared(pod(), revision("old", with_anti_affinity(pod(), REQUIRED, {"other"}))) != "old"


def test_a_waiting_client_tells_templates_apart_by_the_same_rule():
    def digest(template):
        metadata = {"generation": 1, "resourceVersion": "1", "uid": "1"}
        return RolloutStatus.of({"metadata": metadata, "spec": {"template": template}}).digest

    assert digest(pod(hostname="")) == digest(pod()) != digest(pod(securityContext={"runAsUser": 0}))
    assert digest({"metadata": {"creationTimestamp": None}, "spec": {"containers": None}}) == ""


@pytest.mark.parametrize(("reference", "default"), [("data:v1", "IfNotPresent"), ("data", "Always")])
def test_the_default_pull_policy_of_an_image_volume_makes_no_revision(reference, default):
    def mounting(policy):
        return pod(volumes=[{"name": "data", "image": {"reference": reference, "pullPolicy": policy}}])

    assert declared(mounting(""), revision("old", mounting(default))) == "old"
    assert declared(mounting(""), revision("old", mounting("Never"))) != "old"


@pytest.mark.real
@pytest.mark.cluster
async def test_adopted_pods_are_kept_although_the_server_has_dropped_their_empty_values(api, caches, namespace):
    rollout = shop.rollout(namespace, template=pod(priorityClassName=""))
    spec = {"selector": {"matchLabels": shop.LABELS}, "template": with_hash_label(rollout.template, "old")}
    await api.create(REPLICA_SET, namespace, {"metadata": {"name": "old", "labels": shop.LABELS}, "spec": spec})
    for service in ("shop", "shop-preview"):
        await shop.expose(api, namespace, service, "old")
    opened = kubernetes.Connection(api, caches)
    async with kubernetes.backend_for(rollout, opened) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy, shop.WITHIN_S)
        assert await engine.apply(rollout.with_template(pod(nodeSelector={}))) == "old"
        await engine.wait_for(Healthy, shop.WITHIN_S)
    assert [body["metadata"]["name"] for body in (await api.list(REPLICA_SET, namespace))[0]] == ["old"]
