"""`ObjectClient` with sequences of statuses that a real controller shows too briefly to test, in virtual time."""

import asyncio
from copy import deepcopy
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, Job, JobOptions
from bluegreen.client.opening import client_of
from bluegreen.client.output import LoggedProgress
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.cluster import ControlledRollout
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import DependencyState
from bluegreen.core.spec import WorkloadRef
from bluegreen.core.verdict import Goal, Until
from bluegreen.errors import BackendError
from bluegreen.testing.virtual_time import run
from tests.backends.kubernetes import shop
from tests.controller.objects import declared, status_now
from tests.core.decide.test_dependencies import Pair
from tests.support.readings import seen
from tests.support.worlds import V1, V2, healthy

STALL = {"phase": "Degraded", "message": "ProgressDeadlineExceeded: no progress"}
ABORTED = {"phase": "Degraded", "message": "RolloutAborted: given up", "abort": True}
HEALTHY = {"phase": "Healthy", "stableRS": "v2", "blueGreen": {"activeSelector": "v2"}}
ON_V1 = {"blueGreen": {"activeSelector": "v1"}}
ON_V2 = {"blueGreen": {"activeSelector": "v2"}}


def template(image="v2", **pod):
    return {"spec": {"containers": [{"name": "shop", "image": image}], **pod}}


async def object_job(api, kind, document, rollout, options, output):
    """Return the job that applies `document`, as `run` does once it has checked the files."""
    opened = SimpleNamespace(api=api, caches=Informers(api))
    store = SimpleNamespace(secrets=None, home=None, connection=AsyncMock(return_value=opened))
    client = client_of(ControlledRollout(store, kind, rollout.name, rollout.namespace))
    rollout = evolve(rollout, template=document["spec"].get("template") or rollout.template)
    if ref := document["spec"].get("workloadRef"):
        rollout = evolve(rollout, template={}, workload_ref=WorkloadRef(ref["name"]))
    await client.prepare(store, rollout, [{"kind": "Rollout", **document}], (), has_check=False)
    return Job(client, rollout, options, output)


def published(play):
    """Return the status that bluegreen's controller writes for a moment of a `Play`, for `Scripted`."""
    body = declared(play.rollout)
    body["metadata"]["generation"] = 2
    return seen(play, {**body, "status": status_now(play, body)}).body["status"]


class Scripted:
    """An API server with one Rollout, whose release of v2 is in progress, and a Deployment."""

    live = True

    def __init__(self, *, ref=False):
        spec = {"workloadRef": {"kind": "Deployment", "name": "shop"}} if ref else {"template": template()}
        self.status = {"phase": "Progressing", "observedGeneration": "2", "currentPodHash": "v2", "stableRS": "v1"}
        self.status |= ON_V1 | ({"workloadObservedGeneration": "2"} if ref else {})
        self.metadata = {"name": "shop", "namespace": "default", "generation": 2, "resourceVersion": "1", "uid": "a"}
        self.rollout = {"apiVersion": ROLLOUT.version, "metadata": self.metadata, "spec": spec, "status": self.status}
        self.workload = {"metadata": {"generation": 2}, "spec": {"template": template()}}
        self.document = self.rollout
        self.errors = {}
        self.applied = False
        self.took_s = 0

    def _raise(self, what):
        if self.errors.get(what):
            raise self.errors[what]

    async def get(self, kind, namespace, name):
        self._raise(kind.name)
        return deepcopy(self.rollout if kind is ROLLOUT else self.workload)

    async def apply(self, kind, namespace, name, body):
        self.applied = True
        return deepcopy(self.rollout)

    async def list(self, kind, *_, **__):
        raise Forbidden(f"this account cannot list {kind.name}", remedy="none")

    async def patch(self, kind, namespace, name, body, part="", dry_run=False):
        self._raise("patch")
        if part:
            self.status |= body["status"]
        else:
            self.rollout["spec"]["template"] = body[-1]["value"]

    def release(self, *changes, timeout_s=1000, received=None, **options):
        """Return the job's report. Each change is a time in seconds, a dict, and the fields to set in it then."""

        async def job():
            loop = asyncio.get_running_loop()
            started_s = loop.time()
            for at_s, target, fields in changes:
                loop.call_later(at_s, target.update, fields)
            rollout = shop.rollout("default")
            release = await object_job(self, ROLLOUT, self.document, rollout, JobOptions(**options), LoggedProgress())
            with StopSignal(timeout_s, ()) as stop:
                if received:
                    stop.receive(received)
                ending = await release.run(stop, release.apply)
            report = release.report()
            assert ending.code == report.exit_code
            self.took_s = loop.time() - started_s
            return report

        return run(job())


def test_a_template_that_differs_only_in_a_false_field_supersedes_the_release():
    api = Scripted()
    other = (5, api.rollout["spec"], {"template": template(automountServiceAccountToken=False)})
    report = api.release(other, (5, api.status, {"currentPodHash": "v3"}))
    assert (report.reason, report.revision) == ("superseded", "v2")


@pytest.mark.parametrize("phase", ["Healthy", "Progressing"])
def test_another_revision_of_an_unreadable_workload_is_neither_reported_as_released_nor_aborted(phase):
    api = Scripted(ref=True)
    api.errors["Deployment"] = Forbidden("no", remedy="ask")
    report = api.release((5, api.status, {"phase": phase, "currentPodHash": "v3"}), abort_on_stop=True)
    assert (report.reason, report.revision, report.exit_code) == ("superseded", "v2", 3)
    assert "abort" not in api.status


def test_the_status_of_an_earlier_generation_of_the_workload_does_not_count():
    api = Scripted(ref=True)
    api.status |= {"phase": "Healthy", "currentPodHash": "v1", "workloadObservedGeneration": "1"}
    report = api.release((5, api.status, {**HEALTHY, "currentPodHash": "v2", "workloadObservedGeneration": "2"}))
    assert (report.ok, report.revision) == (True, "v2")


def test_a_workload_that_changes_before_the_first_status_supersedes_the_release():
    api = Scripted(ref=True)
    api.status["observedGeneration"] = "1"
    other = (5, api.workload["spec"], {"template": template("v3")})
    report = api.release(other, (6, api.status, {**HEALTHY, "observedGeneration": "2"}))
    assert (report.reason, report.revision) == ("superseded", None)


def test_scaling_late_in_a_release_is_not_taken_for_a_missing_controller():
    api = Scripted()
    scaled = (100, api.metadata, {"generation": 3})
    assert api.release(scaled, (200, api.status, {**HEALTHY, "observedGeneration": "3"})).ok


def test_a_failed_release_is_reported_when_the_traffic_is_back():
    api = Scripted()
    report = api.release((5, api.status, ABORTED | ON_V2), (20, api.status, ON_V1))
    assert (report.result, report.reason, report.live) == ("refused", "aborted", "v1")


@pytest.mark.parametrize(
    ("options", "took_s"),
    [({"rollback_timeout_s": 60}, 60), ({}, ROLLBACK_TIMEOUT_S), ({"timeout_s": 9}, 9)],
)
def test_the_wait_for_a_rollback_is_limited(options, took_s):
    api = Scripted()
    api.status |= ABORTED | ON_V2
    report = api.release(**options)
    assert (report.reason, report.exit_code, report.live) == ("rollback_incomplete", 3, "v2")
    assert api.took_s == pytest.approx(took_s, abs=1)


def test_a_timeout_during_the_rollback_of_a_failed_release_does_not_hide_the_failure():
    api = Scripted()
    api.status |= ABORTED | ON_V2
    report = api.release((20, api.status, ON_V1), timeout_s=10, abort_on_stop=True)
    assert (report.reason, report.exit_code) == ("aborted", 3)


@pytest.mark.parametrize("message", [STALL["message"], "BackendError: the cluster refuses"])
def test_a_stalled_release_is_aborted_and_the_job_waits_for_the_controller(message):
    api = Scripted()
    api.status |= {**STALL, "message": message}
    report = api.release((20, api.status, {"message": ABORTED["message"]}), abort_on_stop=True)
    assert (report.result, report.reason, report.exit_code, report.why) == ("refused", "stalled", 3, message)
    assert api.status["abort"]
    assert api.took_s == pytest.approx(20, abs=1)


@pytest.mark.parametrize("abort_on_stop", [False, True])
def test_a_stalled_release_continues_without_the_option_or_the_permission_to_abort(abort_on_stop):
    api = Scripted()
    api.status |= STALL
    api.errors["patch"] = Forbidden("no", remedy="ask")
    report = api.release(abort_on_stop=abort_on_stop)
    assert (report.result, report.reason, report.exit_code) == ("late", "stalled", 3)
    assert ("cannot abort" in report.why) == abort_on_stop


@pytest.mark.parametrize("code", [Exit.INTERRUPTED, Exit.TERMINATED])
def test_nothing_is_applied_after_a_signal(code):
    api = Scripted()
    report = api.release(received=code, abort_on_stop=True)
    assert (report.reason, report.exit_code, api.applied) == ("cancelled", code, False)


def test_a_release_that_is_aborted_but_still_paused_is_in_progress():
    api = Scripted()
    paused = (10.2, api.status, {"phase": "Paused"})
    report = api.release(paused, (20, api.status, ABORTED), timeout_s=10, abort_on_stop=True)
    assert (report.result, report.reason, report.exit_code) == ("refused", "timed_out", 5)


def test_an_abort_is_repeated_after_a_transient_error():
    api = Scripted()
    api.errors["patch"] = BackendError("503")
    answer = (20, api.status, {"phase": "Degraded"})
    report = api.release((15, api.errors, {"patch": None}), answer, timeout_s=10, abort_on_stop=True)
    assert (report.result, report.reason, api.status["abort"]) == ("refused", "timed_out", True)


@pytest.mark.parametrize("fields", [{"Rollout": NotFound("gone")}, {"uid": "b"}, {"deletionTimestamp": "now"}])
def test_a_deleted_rollout_fails_the_job(fields):
    api = Scripted()
    report = api.release((5, api.errors if "Rollout" in fields else api.metadata, fields), abort_on_stop=True)
    assert (report.ok, report.reason, report.exit_code, report.live) == (False, "deleted", 3, None)


def test_a_restarting_api_server_is_not_taken_for_a_deletion():
    api = Scripted()
    restart = (5, api.errors, {"Rollout": NotInstalled("starting")})
    assert api.release(restart, (9, api.errors, {"Rollout": None}), (9, api.status, HEALTHY)).ok


@pytest.mark.parametrize(
    ("until", "timeout_s", "waits"), [(Until.RETIRED, 99, True), (Until.HEALTHY, 99, False), (Until.RETIRED, 9, False)]
)
def test_until_retired_waits_for_the_old_replicas(until, timeout_s, waits):
    api = Scripted()
    api.status |= {**HEALTHY, "replicas": 4, "updatedReplicas": 2}
    options = {"goal": Goal(until), "timeout_s": timeout_s, "abort_on_stop": True}
    report = api.release((60, api.status, {"replicas": 2}), **options)
    assert (report.ok, api.took_s >= 60, "abort" in api.status) == (True, waits, False)


@pytest.mark.parametrize(
    ("obstacle", "clears_in_s", "code", "took_s"),
    [
        ("still has its old revision", 100, Exit.OK, 350),
        ("still has its old revision", 0, Exit.PAUSED, 300),
        ("has a release in progress", None, Exit.PAUSED, 0),
    ],
)
def test_the_job_waits_for_a_dependency_that_makes_progress(obstacle, clears_in_s, code, took_s):
    pair = Pair()
    pair.release_web()
    web = pair.web

    def status(dependency):
        web.look = lambda: evolve(type(web).look(web), dependencies=(dependency,))
        web.go(20)
        return published(web)

    api = Scripted()
    api.status |= status(DependencyState("api", "default", obstacle, V2, "2.1", clears_in_s=clears_in_s))
    report = api.release((350, api.status, status(DependencyState("api", "default", "", V2, "2.1"))))
    assert (report.exit_code, api.took_s) == (code, pytest.approx(took_s, abs=1))


def test_a_retry_is_sent_until_the_timeout_and_its_old_failure_is_not_reported():
    api = Scripted()
    api.status |= ABORTED
    api.errors["patch"] = BackendError("unavailable")
    assert api.release(retry=True, timeout_s=10).reason == "timed_out"
    report = api.release((5, api.errors, {"patch": None}), (20, api.status, HEALTHY), retry=True)
    assert (report.reason, api.status["abort"]) == ("released", False)


@pytest.mark.parametrize(("back_at_s", "code", "took_s"), [(60, Exit.PAUSED, 60), (200, Exit.TIMED_OUT, 100)])
def test_a_pause_is_no_result_until_the_live_revision_is_available(back_at_s, code, took_s, caplog):
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(10)
    available = published(play)
    play.world.fail(play.memory.stable)
    play.go(1)
    api = Scripted()
    api.status |= published(play)
    with caplog.at_level("INFO"):
        report = api.release((back_at_s, api.status, available), timeout_s=100)
    assert (report.exit_code, api.took_s) == (code, pytest.approx(took_s, abs=1))
    assert play.memory.phase.message in caplog.text
    assert (play.memory.phase.message in report.why) == (code is Exit.TIMED_OUT)


@pytest.mark.parametrize(("second_route", "code", "live"), [(V1, Exit.OK, V1), (V2, Exit.TIMED_OUT, None)])
def test_a_release_has_succeeded_only_if_every_router_confirms_it(second_route, code, live):
    play = healthy(layers=("edge", "mesh"))
    play.world.layers["mesh"].active = second_route
    api = Scripted()
    api.status |= published(play)
    report = api.release(timeout_s=5)
    assert (report.exit_code, report.live, api.status["phase"] == "Healthy") == (code, live, live is not None)


def with_new_template(api):
    """Let the apply replace v1, whose release Argo has completed. Its next status has only the new generation."""
    applied = deepcopy(api.rollout["spec"])
    api.status |= {"phase": "Healthy", "currentPodHash": "v1", "observedGeneration": "1"}
    api.metadata["generation"] = 1
    document = {**api.rollout, "spec": applied}
    api.rollout["spec"] = {"template": template("v1")}

    async def apply(*_):
        api.rollout["spec"] = applied
        api.metadata["generation"] = 2
        api.status["observedGeneration"] = "2"
        return deepcopy(api.rollout)

    api.apply = apply
    api.document = document


def test_argos_status_for_a_scaled_rollout_is_not_taken_for_that_of_the_new_template():
    api = Scripted()
    with_new_template(api)
    report = api.release((5, api.status, {**ABORTED, "currentPodHash": "v2"}))
    assert (report.revision, report.exit_code) == ("v2", 3)


def test_a_replicaset_that_argo_cannot_create_is_a_failure():
    api = Scripted()
    with_new_template(api)
    refusal = {"type": "Progressing", "reason": "ReplicaSetCreateError", "message": "exceeded quota"}
    api.status["conditions"] = [refusal]
    report = api.release(abort_on_stop=True)
    assert (report.exit_code, "exceeded quota" in report.why, "abort" in api.status) == (3, True, False)
    assert api.rollout["spec"]["template"] == template("v1"), "it must not go live once the quota allows that"


def test_a_release_whose_spec_becomes_invalid_under_argo_is_aborted():
    api = Scripted()
    invalid = {"phase": "Degraded", "message": "InvalidSpec: no such AnalysisTemplate"}
    assert api.release((5, api.status, invalid), abort_on_stop=True).exit_code == 3
    assert api.status["abort"]


@pytest.mark.parametrize(
    ("spec", "status", "code"),
    [
        ({}, {"pauseConditions": [{"reason": "BlueGreenPause"}]}, Exit.OK),
        ({"paused": True}, {"pauseConditions": [{"reason": "BlueGreenPause"}]}, Exit.PAUSED),
        ({"strategy": {"blueGreen": {"autoPromotionEnabled": False}}}, {"controllerPause": True}, Exit.OK),
    ],
    ids=["timed", "timed, and paused by hand", "just promoted"],
)
def test_a_pause_of_argos_ends_the_job_only_if_it_needs_an_operator(spec, status, code):
    api = Scripted()
    api.rollout["spec"] |= spec
    api.status |= {"phase": "Paused", **status}
    assert api.release((20, api.status, HEALTHY)).exit_code == code
