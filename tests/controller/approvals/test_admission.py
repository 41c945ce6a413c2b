"""Who is refused what by the two admission policies, and the commands of users with the smallest roles under them.

The tests share one cluster. Run with -s to print the tables.
"""

from __future__ import annotations

import asyncio
import json
import re
import sys
from collections.abc import Awaitable, Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_APPROVAL, ROLLOUT_POLICY, ROLLOUTS, Kind, Object
from bluegreen.controller.approvals import enforcement
from bluegreen.controller.approvals.admission import RECORD_POLICY
from bluegreen.controller.approvals.rules import APPROVALS
from bluegreen.controller.declaration.policy_defaults import DEFAULTS
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.status.command_requests import request_types
from bluegreen.controller.status.conditions import RECORD
from bluegreen.controller.status.record_condition import record_in, record_text
from bluegreen.errors import BackendError, Conflict
from tests.controller.approvals.people import Users, cluster_with_users, create_approval, install, logged_in
from tests.controller.install.helm_chart import chart
from tests.controller.installed import Kubectl
from tests.controller.shop import template
from tests.controller.world import World, beside
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent, pytest.mark.timeout(600)]

type Request = Callable[[Api], Awaitable[object]]
type Row = tuple[str, str, Request, str]
"""The user, a description, the request, and a part of the refusal or `ALLOWED`."""
ALLOWED: Final = "allowed"
RESERVED: Final = "only the controller may write the record"
ROBOT: Final = "system:serviceaccount:shop:robot"
FIRST, SECOND, NAMESPACED = (f"system:serviceaccount:{name}:bluegreen-controller" for name in ("one", "two", "other"))
SPEC: Final = {"selector": {"matchLabels": {"app": "cart"}}, "strategy": {"blueGreen": {"activeService": "cart"}}}


@pytest.fixture(scope="module")
def kubectl() -> Iterator[Kubectl]:
    """A cluster with three installations. The second was made without approvals."""
    with cluster_with_users() as kubectl:
        install(kubectl, "-n", "one", "--with", "approvals")
        install(kubectl, "-n", "two", "--instance-id", "two")
        namespaced = "bluegreen install -n other --namespaced --with approvals"
        kubectl.shell(f"{namespaced} | kubectl apply -f - --server-side --force-conflicts")
        yield kubectl


async def outcome(kubectl: Kubectl, user: str, request: Request) -> str:
    async with logged_in(kubectl, user) as api:
        try:
            await request(api)
        except BackendError as error:
            return str(error)
    return ALLOWED


async def check(kubectl: Kubectl, title: str, rows: Sequence[Row]) -> None:
    """Check and print each row. The first is a refusal, and is repeated until the policy has taken effect."""
    await until(lambda: outcome(kubectl, rows[0][0], rows[0][2]), holds=lambda result: rows[0][3] in result)
    sys.stdout.write(f"\n{title}\n")
    for user, what, request, expected in rows:
        result = await outcome(kubectl, user, request)
        assert expected in result if expected != ALLOWED else result == ALLOWED, f"{user} {what}: {result}"
        shown = result if expected == ALLOWED else f"refused: {result[result.index(expected) :].partition(' (')[0]}"
        sys.stdout.write(f"{user.removeprefix('system:serviceaccount:'):27} {what:50} {shown[:90]}\n")


async def test_only_a_person_with_permission_for_the_gate_can_approve_in_their_own_name(kubectl: Kubectl) -> None:
    def creates(approver: str, **spec: Any) -> Request:
        return lambda api: create_approval(api, approver, rollout="cart", **spec)

    def patches(change: Object, part: str = "") -> Request:
        return lambda api: api.patch(ROLLOUT_APPROVAL, "shop", name, change, part=part)

    async with logged_in(kubectl, "ann") as api:
        name = (await create_approval(api, "ann", rollout="cart"))["metadata"]["name"]
    rows: list[Row] = [
        ("ann", "approves as ben", creates("ben"), "spec.approver must be your own user name: ann"),
        ("ann", "approves business", creates("ann"), ALLOWED),
        ("ben", "rejects business", creates("ben", decision="reject"), ALLOWED),
        ("ann", "approves security", creates("ann", gate="security"), "ann may not approve gate security"),
        ("sam", "rejects business", creates("sam", decision="reject"), "sam may not approve gate business"),
        ("ann", "approves in another namespace", creates("ann", namespace="other"), "ann may not approve gate"),
        ("admin", "approves as ann", creates("ann"), "spec.approver must be your own user name: admin"),
        (ROBOT, "approves with ann's roles", creates(ROBOT), "only a person can approve"),
        ("pat", "approves as a promoter", creates("pat"), "cannot create resource"),
        ("eve", "approves as an editor", creates("eve"), "cannot create resource"),
        (FIRST, "approves as ann", creates("ann"), "cannot create resource"),
        ("ann", "writes a reason of 1,025 characters", creates("ann", reason="x" * 1025), "Too long"),
        ("ann", "changes her approval", patches({"spec": {"attempt": 2}}), "cannot patch resource"),
        ("ben", "deletes ann's approval", lambda api: api.delete(ROLLOUT_APPROVAL, "shop", name), "cannot delete"),
        ("admin", "changes the approver", patches({"spec": {"approver": "ben"}}), "cannot be changed"),
        (FIRST, "changes the decision", patches({"spec": {"decision": "reject"}}), "cannot be changed"),
        (FIRST, "writes the status", patches({"status": {"phase": "Accepted"}}, "status"), ALLOWED),
    ]
    await check(kubectl, "Policy rolloutapprovals.bluegreen.dev", rows)


def condition(kind: str, message: str, at: str = "2026-01-01T00:00:00Z") -> Object:
    times = {"lastTransitionTime": at, "lastUpdateTime": at}
    return {"type": kind, "status": "True", "reason": "Saved", "message": message, **times}


@pytest.mark.parametrize("kind", ROLLOUTS, ids=lambda kind: kind.group)
async def test_only_controllers_can_write_the_record(kubectl: Kubectl, kind: Kind) -> None:
    def writes(namespace: str = "shop", name: str = "cart", **status: Any) -> Request:
        return lambda api: api.patch(kind, namespace, name, {"status": status}, part="status")

    def adds(*conditions: Object) -> Request:
        return writes(conditions=[record, *conditions])

    async def forges_a_changed_record(api: Api) -> None:
        await writes(conditions=[condition(RECORD, str(asyncio.get_running_loop().time()))])(api)

    async def replaces(api: Api) -> None:
        await api.update(kind, "shop", "cart", {**await api.get(kind, "shop", "cart"), "status": {}}, part="status")

    async def aborts_from_a_stale_copy(api: Api) -> None:
        status = {"abort": True, "conditions": [condition(RECORD, "first")]}
        change = {"metadata": {"resourceVersion": "1"}, "status": status}
        with pytest.raises(Conflict):  # which `bluegreen abort` retries, unlike a refusal
            await api.patch(kind, "shop", "cart", change, part="status")

    async def restores(api: Api) -> None:
        body = {"metadata": {"name": "copy"}, "spec": SPEC, "status": {"conditions": [record]}}
        assert "conditions" not in (await api.create(kind, "shop", body)).get("status", {})

    record = condition(RECORD, "real")
    later = "2030-01-01T00:00:00Z"
    async with logged_in(kubectl, "admin") as api:
        for namespace, name in (("shop", "cart"), ("shop", "new"), ("other", "cart")):
            await api.create(kind, namespace, {"metadata": {"name": name}, "spec": SPEC})
    rows: list[Row] = [
        ("pat", "changes the record", forges_a_changed_record, RESERVED),
        (FIRST, "writes the record", writes(conditions=[condition(RECORD, "first")]), ALLOWED),
        (SECOND, "writes it, installed without approvals", writes(conditions=[record], stableRS="old"), ALLOWED),
        (NAMESPACED, "writes it in its own namespace", writes("other", conditions=[record]), ALLOWED),
        (NAMESPACED, "writes it in another namespace", writes(conditions=[]), "cannot patch resource"),
        ("pat", "forges the first record", writes(name="new", conditions=[record]), RESERVED),
        ("pat", "drops the record", writes(conditions=None), RESERVED),
        ("pat", "replaces the whole status", replaces, "cannot update resource"),
        ("pat", "adds a second record", adds(condition(RECORD, "forged")), RESERVED),
        ("pat", "changes the record's time", writes(conditions=[condition(RECORD, "real", later)]), RESERVED),
        ("pat", "forges the attempt's default policies", adds(condition(DEFAULTS, "{}")), RESERVED),
        ("pat", "forges the attempt's approval rules", adds(condition(APPROVALS, "{}")), RESERVED),
        ("pat", "poses as Argo's controller", adds(condition("Progressing", "", later)), RESERVED),
        ("pat", "declares a revision stable", writes(stableRS="new"), RESERVED),
        ("pat", "declares a revision current", writes(currentPodHash="new"), RESERVED),
        ("pat", "declares a revision active", writes(blueGreen={"activeSelector": "new"}), RESERVED),
        ("eve", "changes the record as an editor", forges_a_changed_record, RESERVED),
        ("eve", "creates a Rollout with a record, which is dropped", restores, ALLOWED),
        ("eve", "edits the spec", lambda api: api.patch(kind, "shop", "cart", {"spec": {"replicas": 2}}), ALLOWED),
        ("pat", "promotes like Argo's plugin", writes(pauseConditions=None, controllerPause=False), ALLOWED),
        ("pat", "promotes fully like Argo's plugin", writes(promoteFull=True), ALLOWED),
        ("pat", "aborts like Argo's plugin", writes(abort=True), ALLOWED),
        ("pat", "gets a conflict for an abort with an old record", aborts_from_a_stale_copy, ALLOWED),
        ("pat", "retries like Argo's plugin", writes(abort=False), ALLOWED),
        ("pat", "adds a condition of another type", adds(condition("example.com/Checked", "")), ALLOWED),
        ("admin", "restores a record, as a backup tool does", writes(name="copy", conditions=[record]), ALLOWED),
    ]
    await check(kubectl, f"Policy records.bluegreen.dev, for rollouts.{kind.group}", rows)


async def history(shop):
    return [(entry.what, entry.by, entry.why) for entry in record_in(await shop.get()).history if entry.by]


@pytest.mark.nightly
async def test_users_promote_abort_retry_and_approve_under_the_admission_policies(kubectl, tmp_path, monkeypatch):
    """The steps share one test, because each needs the state that the previous one left."""
    monkeypatch.setattr(enforcement, "PROPAGATION_S", 0)
    # On a busy machine, the commands would give up on the user's name and on the hints after `run`.
    monkeypatch.setattr("bluegreen.client.controlled.send.USER_NAME_S", 60)
    monkeypatch.setattr("bluegreen.client.unstarted.BEGIN_S", 60)
    users = Users(kubectl)
    users.add_minimal_approver()
    login = str(kubectl.login(tmp_path, namespace="one"))
    options = ManagerOptions(login, instance="test", metrics_port=0, leader_elect=False)
    async with logged_in(kubectl, "admin") as api:
        with beside(run_manager(options)):
            strategy = {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 600}
            shop = await World(api, "shop", "test").deploy(strategy=strategy)
            await users.wait_until_the_record_is_protected()
            await shop.release("v2")
            await shop.becomes("Paused")
            await a_promoter_promotes(users, shop)
        await an_abort_waits_for_the_controller(users, shop)
        with beside(run_manager(options)):
            await the_abort_is_recorded_and_the_release_is_retried(users, shop)
        rules = [{"gate": "business", "minApprovals": 2}, {"gate": "window"}]
        policy = {"approvals": rules, "windows": [{"kind": "deny", "from": "2020-01-01"}]}
        await api.patch(ROLLOUT_POLICY, "shop", "shop", {"spec": policy})  # between controllers, so that no cache lags
        with beside(run_manager(options)):
            await approvers_reject_and_approve(users, shop, tmp_path)
            await only_an_approver_overrides_the_window(users, shop)
            await an_abort_works_while_the_spec_is_invalid(users, shop)
            await kubectl_and_argos_plugin_retry_and_abort(users, shop)
            await the_abort_of_a_revert_is_refused(users, shop)


async def a_promoter_promotes(users, shop):
    before = record_text(await shop.get())
    assert "the current revision is" in await users.run("pat", "promote", "shop", "--revision", "1", code=2)
    assert "nothing to retry" in await users.run("pat", "retry", "shop", code=2)
    assert "cannot be rejected" in await users.run("pat", "approve", "shop", "--gate", "promotion", "--reject", code=2)
    assert "rollout-promoter" in await users.run("sam", "abort", "shop", code=6)
    assert record_text(await shop.get()) == before
    output = await users.run("ann", "list")
    assert re.search("shop/shop +Paused", output)
    assert "cannot see rollouts that run without the controller" in output
    for words in (("list",), ("undo", "shoop")):  # min may list nothing, which is not the same as no rollouts
        assert "cannot list resource" in await users.run("min", *words, code=6)
    assert "no image was given" in await users.run("admin", "set", "image", "shop", code=2)
    assert "bluegreen abort shop/shop" in await users.run("pat", "undo", "shop", code=2)
    output = await users.run("pat", "abort", "shoop", code=6)
    assert re.search("choose from: .*shop/shop", output)
    assert "bluegreen rbac" not in output
    assert "To continue: bluegreen promote shop/shop" in await users.run("pat", "status", "shop", code=4)
    await users.run("pat", "promote", "shop")
    assert await shop.live() == "v2"


async def an_abort_waits_for_the_controller(users, shop):
    await shop.declare(revisionHistoryLimit=5)  # a spec that no controller has seen
    for _ in range(2):
        output = await users.run("pat", "abort", "shop", "--why", "errors", "--timeout", "0", code=5)
        assert "No controller has recorded the request" in output
    assert "an abort was requested first" in await users.run("pat", "retry", "shop", code=2)
    assert (len(request_types(await shop.get())), await shop.live()) == (1, "v2")


async def the_abort_is_recorded_and_the_release_is_retried(users, shop):
    await users.run("pat", "abort", "shop")
    assert (request_types(await shop.get()), await shop.live()) == ([], "v1")
    await users.run("pat", "retry", "shop", code=4)
    result = await users.run("pat", "approve", "shop", "--gate", "promotion", "--why", "tested", "-o", "json")
    assert json.loads(result)["phase"] == "Healthy"
    assert await history(shop) == [
        ("Promoted", "pat (unverified)", ""),
        ("Aborted", "pat (unverified)", "errors"),
        ("Retried", "pat (unverified)", ""),
        ("Promoted", "pat (unverified)", "tested"),
    ]


async def run_manifest(users, shop, version, folder, *options, code):
    body = await shop.get()
    spec = {**body["spec"], "template": template(version)}
    manifest = {"apiVersion": ROLLOUT.version, "kind": "Rollout", "metadata": {"name": "shop"}, "spec": spec}
    (folder / "shop.yaml").write_text(yaml.safe_dump(manifest))
    return await users.run("admin", "run", "-f", str(folder / "shop.yaml"), *options, code=code)


async def approvers_reject_and_approve(users, shop, folder):
    await shop.strategy(autoPromotionEnabled=True)
    await shop.becomes("Healthy")
    output = await run_manifest(users, shop, "v3", folder, code=4)
    assert "To approve: bluegreen approve shop/shop --gate business" in output
    assert "bluegreen promote" not in output
    output = await users.run("ann", "get", "shop")
    assert "To approve: bluegreen approve shop/shop --gate business" in output
    assert "cannot be observed" not in output
    assert "sam may not approve gate business" in await users.run(
        "sam", "approve", "shop", "--gate", "business", code=6
    )
    await users.run("ann", "approve", "shop", "--gate", "business", "--reject", "--why", "wrong prices")
    assert "use retry" in await users.run("ann", "approve", "shop", "--gate", "business", code=2)
    assert "(0 of 2)" in await users.run("pat", "promote", "shop", "--full", code=4)
    output = await users.run("pat", "promote", "shop", "--full", code=4)
    assert "The request has no effect" in output
    assert "Sent the" not in output
    await shop.promote()
    await shop.becomes("Paused")
    assert "has 1 of 2 approvals" in await users.run("ann", "approve", "shop", "--gate", "approval/business", code=4)
    assert "ann has already approved" in await users.run("ann", "approve", "shop", "--gate", "business", code=4)
    message = "Paused - BlueGreenPause: waiting for approval of gate business (1 of 2, by ann)"
    assert message in users.plugin("ann", "status", "shop", "--watch=false")
    assert await shop.live() == "v2"
    await users.run("min", "approve", "shop", "--gate", "business", "--why", "looks right", code=4)
    entries = await history(shop)
    assert {("Rejected business", "ann", "wrong prices"), ("Approved business", "min", "looks right")} <= set(entries)
    assert sum("an approver must run: bluegreen approve shop" in why for _, _, why in entries) == 1
    assert "wrong prices" in await users.run("ann", "history", "shop")


async def only_an_approver_overrides_the_window(users, shop):
    assert "cannot create resource" in await users.run("pat", "approve", "shop", "--gate", "window", code=6)
    assert "ann may not approve gate window" in await users.run("ann", "approve", "shop", "--gate", "window", code=6)
    assert await shop.live() == "v2"
    await users.run("sam", "approve", "shop", "--gate", "window", "--why", "urgent fix")
    assert await shop.live() == "v3"
    assert ("Approved window", "sam", "urgent fix") in await history(shop)


async def an_abort_works_while_the_spec_is_invalid(users, shop):
    await shop.strategy(prePromotionAnalysis={"templates": [{"templateName": "missing"}]})
    await shop.becomes("Degraded", "InvalidSpec")
    result = await users.run("pat", "abort", "shop", "-o", "json")
    assert json.loads(result)["stable"] == (await shop.status())["blueGreen"]["activeSelector"]
    assert await shop.live() == "v2"
    assert "all traffic is on revision" in await users.run("pat", "status", "shop", code=3)


async def kubectl_and_argos_plugin_retry_and_abort(users, shop):
    await shop.strategy(prePromotionAnalysis=None)
    await shop.becomes("Degraded", "RolloutAborted")
    patch = ("patch", "rollouts.argoproj.io", "shop", "--subresource", "status", "--type", "merge")
    users.kubectl("-n", "shop", *patch, "-p", '{"status": {"abort": false}}', as_="pat")
    await shop.becomes("Paused")
    users.plugin("pat", "abort", "shop")
    await shop.becomes("Degraded", "RolloutAborted")


async def the_abort_of_a_revert_is_refused(users, shop):
    await shop.release("v1")
    await shop.becomes("Healthy|Paused")
    before = await shop.live()
    await users.run("pat", "abort", "shop", code=2)
    assert await shop.live() == before


@pytest.mark.nightly
async def test_installing_again_with_kubectl_or_helm_does_not_count_as_an_edit(
    kubectl: Kubectl, tmp_path: Path
) -> None:
    for name, text in chart().items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    options = f"bluegreen {tmp_path} --create-namespace --skip-crds --set roles=false,features.approvals=true"
    kubectl.shell("bluegreen install -n one --with approvals | kubectl apply -f -")
    kubectl.shell(f"helm install {options} -n three", "helm")
    async with logged_in(kubectl, NAMESPACED) as api:
        assert await enforcement.enforced_since(api)
        kubectl("delete", "validatingadmissionpolicy,validatingadmissionpolicybinding", RECORD_POLICY)
        for command in (f"upgrade {options} -n three", f"install {options} -n four", "uninstall bluegreen -n three"):
            kubectl.shell(f"helm {command}", "helm")
        assert await enforcement.enforced_since(api)
