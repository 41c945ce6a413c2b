"""`undo`, `pause`, `resume` and `set image` on a Rollout object, which the controller releases."""

import asyncio
import json
import re
import shlex
from contextlib import AsyncExitStack

import pytest
import yaml
from attrs import evolve, frozen
from click.testing import CliRunner

from bluegreen.backends.kubernetes import ConfigMapRecords
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    INSTANCE,
    JOB,
    OWN_ROLLOUT,
    REPLICA_SET,
    ROLLOUT,
    Kind,
)
from bluegreen.backends.kubernetes.rollout_client import record_in
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.cli.program import program
from bluegreen.client.opening import client_of
from bluegreen.client.stores.cluster import ClusterRolloutStore
from bluegreen.client.undo import plan_undo
from bluegreen.controller.install.rbac import user_roles
from bluegreen.controller.status.command_requests import REQUEST_PREFIX, request_types
from bluegreen.core.record import has_ended
from bluegreen.core.spec import BlueGreen, Rollout
from bluegreen.dashboard.buttons import buttons_for
from bluegreen.dashboard.cluster import _of_rollout_object
from bluegreen.errors import StaleCommand
from tests.controller.pipeline import Pipeline
from tests.controller.shop import ACTIVE, PREVIEW, template
from tests.controller.world import RBAC

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
KEEP = {"scaleDownDelaySeconds": 600}
SELECTOR = {"matchLabels": {"app": "shop"}}


@frozen
class Shell:
    kubeconfig: object
    namespace: str

    async def __call__(self, *words, code=0):
        """Run a command in the test's namespace, and return all of its output."""
        return await self.run([*words, "--backend", "kubernetes", "-n", self.namespace], code)

    async def hint(self, line, verb, code=0):
        """Run the command with this verb that the line suggests, exactly as it is written."""
        return await self.run(shlex.split(re.search(rf"bluegreen ({verb} [^)\n]*?)(\)|\. |\n|$)", line)[1]), code)

    async def run(self, words, code):
        result = await asyncio.to_thread(CliRunner().invoke, program, words, env={"KUBECONFIG": str(self.kubeconfig)})
        print(f"$ bluegreen {' '.join(words)}\n{result.output}[exit {result.exit_code}]")  # noqa: T201
        assert result.exit_code == code
        return result.output


@pytest.fixture
def cli(cluster, namespace):
    return Shell(cluster.kubeconfig, namespace)


async def released(world, *versions, **declared):
    shop = await world.deploy(versions[0], **{"strategy": KEEP, **declared})
    for version in versions[1:]:
        await shop.upgrade(version)
    return shop


async def mark(shop, **metadata):
    await shop.api.patch(shop.kind, shop.namespace, "shop", {"metadata": metadata})


def first_object(output):
    return json.JSONDecoder().raw_decode(output, output.index("{\n"))[0]


async def result(cli, command):
    """Return what `status`, `get` or `list` prints in JSON for a Degraded rollout."""
    name = () if command == "list" else ("shop",)
    return first_object(await cli(command, *name, "-o", "json", code=3 if command == "status" else 0))


async def verdicts(cli, *commands):
    return {(data["phase"], data["reason"]) for data in [await result(cli, command) for command in commands]}


@pytest.mark.sampled("own")
@pytest.mark.parametrize("kind", [ROLLOUT, OWN_ROLLOUT], ids=["argo", "own"])
async def test_the_commands_change_only_their_field_and_a_second_rollback_is_refused(world, cli, kind):
    roles = {f"{role}Metadata": {"labels": {"role": role}} for role in ("active", "preview")}
    shop = await released(world, "old", "good", kind=kind, strategy={**KEEP, **roles})
    before = await shop.get()
    await cli("set", "image", "shop", "shop:bad")
    assert await shop.live() == "bad"
    await cli("pause", "shop")
    assert before["status"]["stableRS"] in (await cli("undo", "shop")).splitlines()[-1]
    assert (await shop.live(), (await shop.get())["spec"]) == ("good", {**before["spec"], "paused": True})
    await cli("resume", "shop")
    for second in ("undo", "abort"):
        assert "--to-revision" in await cli(second, "shop", code=2)
    after = await shop.get()
    assert after["spec"] == {**before["spec"], "paused": False}
    assert after["metadata"]["annotations"].keys() == before["metadata"]["annotations"].keys()
    assert (await shop.traffic(), len(await shop.versions())) == (["old", "good", "bad", "good"], 3)


async def test_an_abort_in_the_status_after_a_revert_is_ignored_with_an_event(world, cli):
    shop = await released(world, "good", "bad", "good")
    await cli("abort", "shop", code=2)
    await shop.abort()
    await shop.tells("RolloutRequestIgnored")
    assert not (await shop.becomes("Healthy"))["status"].get("abort")
    assert await shop.traffic() == ["good", "bad", "good"]


@pytest.mark.sampled("Deployment")
@pytest.mark.parametrize("kind", ["Deployment", "PodTemplate"])
async def test_with_a_workload_ref_the_workloads_template_is_changed(world, cli, kind):
    body = {"template": template("good")}
    body = {"spec": {**body, "replicas": 0, "selector": SELECTOR}} if kind == "Deployment" else body
    await world.make(KINDS[kind], "shop", labels={"kustomize.toolkit.fluxcd.io/name": "apps"}, **body)
    ref = {"apiVersion": KINDS[kind].version, "kind": kind, "name": "shop"}
    shop = await released(world, None, workloadRef=ref, replicas=1)
    spec = (await shop.get())["spec"]
    assert f"Flux manages {kind} shop" in await cli("set", "image", "shop", "shop:bad")
    assert await shop.live() == "bad"
    assert f"Flux manages {kind} shop" in await cli("undo", "shop")
    await cli("undo", "shop", code=2)
    assert (await shop.traffic(), len((await shop.versions()).keys() - {""})) == (["good", "bad", "good"], 2)
    assert (await shop.get())["spec"] == spec
    synced = {"template": template("bad")}
    await world.api.patch(KINDS[kind], world.namespace, "shop", {"spec": synced} if kind == "Deployment" else synced)
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.runs(good=1)
    assert await shop.traffic() == ["good", "bad", "good"]


@pytest.mark.sampled("Argo")
@pytest.mark.parametrize("creator", ["Deployment", "Argo"])
async def test_a_replicaset_that_another_controller_created_gets_the_traffic_back(world, cli, creator):
    pods = template("good")
    added = {"pod-template-hash": "5d4f"} if creator == "Deployment" else {HASH_LABEL: "6c9f7b", "role": "active"}
    pods["metadata"]["labels"] |= added
    notes = {"rollout.argoproj.io/ephemeral-metadata": '{"labels":{"role":"active"}}'} if creator == "Argo" else {}
    metadata = {"name": "adopted", "labels": pods["metadata"]["labels"], "annotations": notes}
    spec = {"replicas": 1, "selector": SELECTOR, "template": pods}
    await world.api.create(REPLICA_SET, world.namespace, {"metadata": metadata, "spec": spec})
    await world.until(REPLICA_SET, lambda found: found["adopted"]["status"].get("availableReplicas"), "it serves")
    shop = await released(world, "good", "bad", strategy={**KEEP, "activeMetadata": {"labels": {"role": "active"}}})
    await cli("undo", "shop")
    assert (await shop.live(), len(await shop.versions())) == ("good", 2)


@pytest.mark.nightly
async def test_an_invalid_template_is_withdrawn_once(world, cli):
    shop = await released(world, "v1", "v2")
    await shop.declare(template={**template("v3"), "metadata": {"labels": {"app": "other"}}})
    await shop.becomes("Degraded", "InvalidSpec")
    await mark(shop, annotations={"argocd.argoproj.io/tracking-id": "shop:argoproj.io/Rollout:shop/shop"})
    assert "Argo CD manages Rollout shop" in await cli("undo", "shop")
    await cli("undo", "shop", code=2)
    assert ((await shop.status())["phase"], await shop.traffic()) == ("Healthy", ["v1", "v2"])


async def test_while_the_rest_of_the_spec_is_invalid_the_refusal_names_an_abort_that_works(world, cli):
    shop = await released(world, "good", "bad")
    await shop.strategy(prePromotionAnalysis={"templates": [{"templateName": "missing"}]})
    before = await shop.becomes("Degraded", "InvalidSpec")
    refusal = await cli("undo", "shop", code=2)
    assert (await shop.get())["spec"] == before["spec"]
    await cli.hint(refusal, "abort")
    assert await shop.live() == "good"


@pytest.mark.sampled("workloadRef")
@pytest.mark.parametrize("field", ["activeService", "workloadRef"])
async def test_a_misspelled_name_is_refused_and_names_an_abort_that_works(world, cli, field):
    shop = await released(world, "good", "bad")
    if field == "activeService":
        await shop.strategy(activeService="shpo")
    else:
        await shop.declare(workloadRef={"apiVersion": "apps/v1", "kind": "Deployment", "name": "shpo"})
    before = await shop.becomes("Degraded", "InvalidSpec")
    refusal = await cli("undo", "shop", code=2)
    assert (await shop.get())["spec"] == before["spec"]
    await cli.hint(refusal, "abort")
    assert await shop.live() == "good"
    assert "bluegreen abort" not in await cli("undo", "shop", code=2)


async def test_a_template_that_came_with_an_invalid_spec_is_withdrawn(world, cli):
    shop = await released(world, "v1", "v2")
    await shop.strategy(prePromotionAnalysis={"templates": [{"templateName": "missing"}]})
    await shop.becomes("Degraded", "InvalidSpec")
    await shop.release("v3")
    await cli("undo", "shop", code=3)
    await cli("undo", "shop", code=2)
    await shop.strategy(prePromotionAnalysis=None)
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


def role_named(world, name):
    return next(role for role in user_roles(world.namespace) if role["metadata"]["name"] == name)


async def user_with(role, world, cluster, tmp_path):
    """Return the shell of a user who has only this Role."""
    await world.api.create(Kind(f"{RBAC}/v1", "Role", "roles"), world.namespace, role)
    binding = {"roleRef": {"apiGroup": RBAC, "kind": "Role", "name": role["metadata"]["name"]}}
    binding["subjects"] = [{"kind": "User", "name": "pat"}]
    await world.make(Kind(f"{RBAC}/v1", "RoleBinding", "rolebindings"), "pat", **binding)
    config = yaml.safe_load(cluster.kubeconfig.read_text())
    config["users"][0]["user"]["as"] = "pat"
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    return Shell(tmp_path / "kubeconfig", world.namespace)


async def test_a_user_who_may_not_patch_the_status_is_refused_before_any_write(world, cluster, tmp_path):
    shop = await released(world, "good", "bad")
    role = role_named(world, "rollout-editor")
    for rule in role["rules"]:
        rule["resources"] = [name for name in rule["resources"] if name != "rollouts/status"]
    role["rules"] = [rule for rule in role["rules"] if rule["resources"]]
    pat = await user_with(role, world, cluster, tmp_path)
    before = await shop.get()
    assert "rollouts/status" in await pat("undo", "shop", code=6)
    after = await shop.get()
    assert (after["spec"], request_types(after), record_in(after).rejections) == (before["spec"], [], ())
    assert await shop.traffic() == ["good", "bad"]


async def test_a_promoter_is_told_to_abort(world, cli, cluster, tmp_path):
    shop = await released(world, "good", "bad")
    pat = await user_with(role_named(world, "rollout-promoter"), world, cluster, tmp_path)
    await pat("pause", "shop", code=2)
    await pat.hint((await pat("undo", "shop", code=2)).partition("\n")[0], "abort")
    assert await shop.live() == "good"


async def test_without_an_answer_from_the_controller_undo_never_goes_further_back(world, cli, monkeypatch):
    monkeypatch.setattr("bluegreen.client.controlled.client.NOTICE_S", 0)
    monkeypatch.setattr("bluegreen.client.controlled.undo.CATCH_UP_S", 0)
    monkeypatch.setattr("bluegreen.client.unstarted.BEGIN_S", 0)
    shop = await released(world, "v1", "v2")
    await mark(shop, labels={INSTANCE: "no-controller"})
    for version in ("v3", "v2"):  # a revert in Git
        await shop.release(version)
    await cli("undo", "shop", code=2)
    await shop.release("v3")
    assert "Waiting. No controller" in await cli("undo", "shop", "--timeout", "1", code=5)
    await cli("undo", "shop", code=2)
    await cli("abort", "shop", "--timeout", "1", code=2)
    await mark(shop, labels={INSTANCE: world.instance})
    await shop.becomes("Healthy")
    await cli("undo", "shop", code=2)
    assert await shop.traffic() == ["v1", "v2"]


async def test_status_waits_for_the_controller_to_observe_a_new_rollout(world, cli):
    shop = await evolve(world, instance="no-controller").declare(template("v1"))
    assert first_object(await cli("status", "shop", "--timeout", "0", "-o", "json", code=5))["phase"] == "Unknown"
    status = asyncio.create_task(cli("status", "shop"))
    await shop.stays(1)
    assert not status.done()
    await mark(shop, labels={INSTANCE: world.instance})
    assert "Healthy" in await status
    assert await shop.live() == "v1"


async def test_a_new_rollout_with_an_invalid_spec_is_degraded_and_every_command_names_the_cause(world, cli):
    shop = await world.declare(template("v1"), strategy={"previewService": ACTIVE})
    for command, code in (("status", 3), ("undo", 2), ("abort", 2)):
        assert "previewService" in await cli(command, "shop", code=code)
    assert await verdicts(cli, "status", "list") == {("Degraded", "InvalidSpec")}
    body = await shop.get()
    assert _of_rollout_object(body).row.message == body["status"]["message"]


async def test_every_command_shows_the_controllers_verdict_on_a_missing_service(world, cli):
    await world.declare(template("v1"), strategy={"activeService": "missing"})
    assert await verdicts(cli, "status", "list", "get") == {("Degraded", "InvalidSpec")}
    assert f"{world.namespace}/missing" in await cli("abort", "shop", code=2)


@pytest.mark.nightly
async def test_only_a_full_promotion_passes_the_gates_that_an_invalid_spec_hides(world, cli):
    shop = await released(world, "v1", strategy={**KEEP, "autoPromotionEnabled": False})
    await cli("set", "image", "shop", "shop:v2", code=4)
    await shop.strategy(previewService=ACTIVE)
    gate = "declaration/prePromotion"
    found = await shop.until(
        ROLLOUT, lambda found: getattr(record_in(found["shop"]).phase, "gate", "") == gate, "the gate holds it"
    )
    assert [button.name for button in buttons_for(record_in(found["shop"]))] == ["abort"]
    assert re.findall(r": bluegreen (\w+)", await cli("status", "shop", code=3)) == ["abort"]
    assert "--full" in await cli("approve", "shop", "--gate", gate, code=2)
    await cli("promote", "shop", "--no-abort-on-stop", code=3)
    assert await shop.live() == "v1"
    last_line = (await cli("promote", "shop", "--full", code=3)).splitlines()[-1]
    assert (await shop.status())["currentPodHash"] in last_line
    await shop.shows("v2")
    await shop.until(ROLLOUT, lambda found: has_ended(record_in(found["shop"])), "the release completes")
    assert dict(re.findall(r"gate (\S+)  (\w+)", await cli("get", "shop"))) == {"promotion": "stopped", gate: "stopped"}


@pytest.mark.nightly
async def test_status_suggests_no_command_that_must_wait_for_a_valid_spec(world, cli):
    shop = await released(world, "v1", strategy={**KEEP, "autoPromotionEnabled": False})
    await cli("set", "image", "shop", "shop:v2", code=4)
    await shop.strategy(previewService=ACTIVE)
    await shop.becomes("Degraded")
    await cli("abort", "shop")
    assert "bluegreen undo" not in await cli("status", "shop", code=3)
    outputs = [await cli("retry", "shop", "--no-abort-on-stop", code=3), await cli("get", "shop")]
    for output in (*outputs, _of_rollout_object(await shop.get()).row.message):
        assert ("Use retry" in output, "new attempt was requested" in output) == (False, True)
    await shop.strategy(previewService=PREVIEW)
    await shop.becomes("Paused")


async def test_the_result_of_a_rollout_that_became_invalid_has_the_fields_of_get(world, cli):
    shop = await released(world, "v1")
    await shop.strategy(previewService=ACTIVE)
    assert (await result(cli, "status")).keys() == (await result(cli, "get")).keys()


async def test_a_new_object_with_an_invalid_spec_does_not_hide_the_rollout_that_runs_without_it(world, cli):
    shop = await world.declare(template("v1"), strategy={"previewService": ACTIVE})
    await shop.becomes("Degraded")
    rollout = Rollout("shop", BlueGreen(ACTIVE), template("v1"), namespace=world.namespace)
    records = ConfigMapRecords(world.api, None, "shop", world.namespace)
    await records.save(None, rollout, if_version=(await records.load()).version)
    assert (await result(cli, "list"))["driver"] is None


async def test_an_aborted_return_is_started_again_by_naming_its_revision(world, cli):
    shop = await released(world, "good", "bad")
    good = next(revision for revision, version in (await shop.versions()).items() if version == "good")
    await shop.befall("good", "never-ready")
    await shop.has(bad=1)
    await shop.release("good")
    await shop.becomes("Progressing")
    await cli("abort", "shop", code=2)
    await shop.abort()
    await shop.tells("RolloutRequestIgnored")
    await cli("abort", "shop", "--revision", good)
    await shop.becomes("Degraded")
    await shop.befall("good", None)
    await cli("undo", "shop", code=2)
    await cli("undo", "shop", "--to-revision", "1")
    assert await shop.traffic() == ["good", "bad", "good"]


async def test_a_conflict_is_decided_again_and_a_newer_template_is_kept(world, cluster, monkeypatch):
    shop = await released(world, "good", "bad")
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    patch = Api.patch
    rivals = []

    async def after_a_rival(api, *arguments, **options):
        is_request = REQUEST_PREFIX in json.dumps(arguments[-1])
        if rivals and (is_request if rivals[0][0] == "request" else "dry_run" in options):
            await rivals.pop()[1]()
        return await patch(api, *arguments, **options)

    monkeypatch.setattr(Api, "patch", after_a_rival)
    async with AsyncExitStack() as closing:
        handle = await ClusterRolloutStore(closing, namespace=world.namespace).controlled("shop")
        plan = await plan_undo(client_of(handle))
        assert (await shop.get())["spec"]["template"] == template("bad"), "a plan changes nothing"
        rivals.append(("request", lambda: shop.release("fix", fate="never-ready")))
        with pytest.raises(StaleCommand):
            await plan.send()
        assert (await shop.get())["spec"]["template"] == template("fix", fate="never-ready")
        plan = await plan_undo(client_of(handle), 1)
        rivals.append(("edit", lambda: shop.declare(replicas=2)))
        await plan.send()
    spec = (await shop.becomes("Healthy"))["spec"]
    assert (await shop.live(), spec["replicas"]) == ("good", 2)


async def test_a_push_between_the_request_and_the_edit_is_kept_and_the_undo_completes(world, cli, monkeypatch):
    shop = await released(world, "good", "bad")
    fix = template("fix", fate="never-ready")
    patch = Api.patch

    async def before_a_push(api, kind, namespace, name, change, **options):
        body = await patch(api, kind, namespace, name, change, **options)
        if REQUEST_PREFIX in json.dumps(change):
            await patch(api, kind, namespace, name, {"spec": {"template": fix}})
        return body

    monkeypatch.setattr(Api, "patch", before_a_push)
    await cli("undo", "shop", "--timeout", "100")
    assert ((await shop.get())["spec"]["template"], await shop.traffic()) == (fix, ["good", "bad", "good"])


async def test_a_revision_from_before_a_retirement_hook_needs_force(world, cli):
    pod = {"restartPolicy": "Never", "containers": [{"name": "drop", "image": "shop:v2", "command": ["true"]}]}
    pods = {"metadata": {"annotations": {"test.bluegreen.dev/run": "true"}}, "spec": pod}
    hooks = {"afterRetirement": [{"name": "drop", "job": {"spec": {"template": pods}}}]}
    shop = await world.deploy("v1", kind=OWN_ROLLOUT, strategy={"scaleDownDelaySeconds": 0})
    await shop.declare(policy={**(await shop.get())["spec"]["policy"], "hooks": hooks})
    await cli("set", "image", "shop", "shop:v2", "--until", "retired")
    assert "--force" in await cli("undo", "shop", code=2)
    await shop.befall("v2", "never-ready")
    await shop.has()
    await cli("undo", "shop", "--force")
    assert await shop.traffic() == ["v1", "v2", "v1"]


@pytest.mark.nightly
async def test_a_retry_does_not_pass_over_a_release_that_waits_for_an_abort_hook(world, cli):
    pod = {"restartPolicy": "Never", "containers": [{"name": "revert", "image": "shop:v2"}]}
    pods = {"metadata": {"annotations": {"test.bluegreen.dev/after": "600s"}}, "spec": pod}
    hooks = {"onAbort": [{"name": "revert", "job": {"spec": {"template": pods}}}]}
    shop = await released(world, "v1", "v2", kind=OWN_ROLLOUT)
    await shop.declare(policy={**(await shop.get())["spec"]["policy"], "hooks": hooks})
    await shop.abort()
    await shop.becomes("Degraded", "onAbort/revert")
    await shop.release("v3")
    refusal = await cli("retry", "shop", code=2)
    await cli("undo", "shop", "--timeout", "1", code=5)
    await cli.hint(refusal, "approve")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_an_abort_rolls_back_while_a_push_waits_for_a_hook_and_stops_that_push(world, cli):
    def job(duration):
        pod = {"restartPolicy": "Never", "containers": [{"name": "step"}]}
        return {
            "spec": {"template": {"metadata": {"annotations": {"test.bluegreen.dev/after": duration}}, "spec": pod}}
        }

    hooks = [{"name": "purge", "always": True, "job": job("0s")}, {"name": "smoke", "job": job("600s")}]
    shop = await released(world, "v1", kind=OWN_ROLLOUT)
    await shop.declare(policy={**(await shop.get())["spec"]["policy"], "hooks": {"afterPromotion": hooks}})
    await shop.release("v2")
    await shop.becomes("Progressing", "afterPromotion/smoke")
    await shop.release("v3")
    await cli("abort", "shop")
    await cli("status", "shop", code=3)
    jobs, _ = await world.api.list(JOB, world.namespace)
    purges = [job["spec"]["template"]["spec"] for job in jobs if "purge" in job["metadata"]["name"]]
    assert sorted(pod["containers"][0]["image"] for pod in purges) == ["shop:v1", "shop:v2"]
    assert await shop.traffic() == ["v1", "v2", "v1"]


@pytest.mark.sampled("operator")
@pytest.mark.parametrize("by", ["stopped job", "operator"])
async def test_the_abort_of_a_waiting_revision_spares_the_hook(world, cli, cluster, tmp_path, monkeypatch, by):
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    job = Pipeline(world, cluster, tmp_path)
    pod = {"restartPolicy": "Never", "containers": [{"name": "migrate"}]}
    pods = {"metadata": {"annotations": {"test.bluegreen.dev/after": "600s"}}, "spec": pod}
    job.policy["hooks"] = {"beforePromotion": [{"name": "migrate", "job": {"spec": {"template": pods}}}]}
    await job.apply()
    await job.shop.becomes("Healthy")
    await job.shop.release("v2")
    await job.shop.until(JOB, bool, "the hook runs")
    job.spec["template"]["spec"]["containers"][0]["image"] = "shop:v3"
    if by == "operator":
        await job.shop.release("v3")
        while not (queued := record_in(await job.shop.get()).queued):
            await asyncio.sleep(0.05)
        await cli("abort", "shop", "--revision", queued)
    else:
        report = await job.deploy(timeout_s=1)
        assert (report.result, report.reason) == ("refused", "timed_out")
    assert not has_ended(record_in(await job.shop.get()))
    await cli("approve", "shop", "--gate", "beforePromotion/migrate", code=3)
    await job.shop.becomes("Degraded", "RolloutAborted")
    assert (await job.shop.live(), len(await job.shop.versions())) == ("v1", 2)


@pytest.mark.sampled("own")
@pytest.mark.parametrize("kind", [OWN_ROLLOUT, KINDS["Deployment"]], ids=["own", "Deployment"])
async def test_a_server_side_apply_after_an_undo_has_no_conflict_and_leaves_nothing_of_it(world, cli, cluster, kind):
    def apply(version):
        pods = template(version)
        if version == "good":
            pods["metadata"]["labels"]["legacy"] = "yes"
            pods["spec"]["containers"][0]["env"] = [{"name": "LEGACY", "value": "yes"}]
        spec = {"selector": SELECTOR, "template": pods}
        body = {"apiVersion": kind.version, "kind": kind.name, "metadata": {"name": "shop"}, "spec": spec}
        path = f"/apis/{kind.version}/namespaces/{world.namespace}/{kind.plural}/shop?fieldManager=helm"
        force = "&force=true" if version == "good" else ""  # to take the template over from the fixture
        cluster.ask("PATCH", path + force, yaml.dump(body), content="application/apply-patch+yaml")

    if kind is OWN_ROLLOUT:
        shop = await released(world, "first", kind=kind)
        apply("good")
    else:
        apply("good")
        shop = await released(world, None, workloadRef={"apiVersion": kind.version, "kind": kind.name, "name": "shop"})
    for version in ("good", "bad"):
        apply(version)
        await cli("status", "shop")
    await cli("undo", "shop")
    assert await shop.live() == "good"
    apply("fix")
    pods = (await world.api.get(kind, world.namespace, "shop"))["spec"]["template"]
    container = pods["spec"]["containers"][0]
    assert (container["image"], container.get("env"), pods["metadata"]["labels"]) == ("shop:fix", None, {"app": "shop"})


async def test_a_tool_that_applies_only_an_annotation_is_not_given_the_containers(world, cli, cluster):
    def annotate(value):
        spec = {"template": {"metadata": {"annotations": {"restartedAt": value}}}}
        body = {"apiVersion": OWN_ROLLOUT.version, "kind": "Rollout", "metadata": {"name": "shop"}, "spec": spec}
        path = f"/apis/{OWN_ROLLOUT.version}/namespaces/{world.namespace}/rollouts/shop?fieldManager=restarter"
        return cluster.ask("PATCH", path, yaml.dump(body), content="application/apply-patch+yaml")

    await released(world, "v1", kind=OWN_ROLLOUT)
    annotate("1")
    await cli("set", "image", "shop", "shop:v2")
    assert annotate("2")["spec"]["template"]["spec"]["containers"][0]["image"] == "shop:v2"


@pytest.mark.nightly
async def test_a_command_names_the_namespace_of_the_object_that_it_changes(world, cluster):
    shop = await released(world, "v1", "v2")
    elsewhere = Shell(cluster.kubeconfig, "default")
    for command in ("pause", "resume", "restart", "abort"):
        output = await elsewhere(command, f"{world.namespace}/shop")
        assert re.findall(r"Using backend .* namespace (\S+)", output) == [world.namespace]
    assert await shop.live() == "v1"


async def test_the_name_of_a_rollout_object_without_a_record_is_no_image(world, cli):
    spec = {"selector": SELECTOR, "template": template("v1"), "strategy": {"blueGreen": {"activeService": ACTIVE}}}
    await world.make(ROLLOUT, "shop", labels={INSTANCE: f"not-{world.instance}"}, spec=spec)
    for name in ("shop", f"{world.namespace}/shop"):
        assert f"set image {name} IMAGE" in await cli("set", "image", name, code=2)
    assert "Rollout object" in await cli("set", "image", "shop:v2", code=2)
