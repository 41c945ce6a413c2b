"""Who is refused what by the two admission policies, on a real API server. Run with -s to print the tables."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable, Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final, TypeAlias

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, ROLLOUTS, Kind, Object
from bluegreen.controller.approvals.admission import RECORD_POLICY
from bluegreen.controller.approvals.enforcement import enforced_since
from bluegreen.controller.approvals.rules import APPROVALS
from bluegreen.controller.declaration.policy_defaults import DEFAULTS
from bluegreen.controller.status import RECORD
from bluegreen.errors import BackendError
from tests.controller.approvals.people import cluster_with_users, create_approval, install, logged_in
from tests.controller.install.helm_chart import chart
from tests.controller.installed import Kubectl

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent, pytest.mark.timeout(400)]

Request: TypeAlias = Callable[[Api], Awaitable[object]]
Row: TypeAlias = tuple[str, str, Request, str]
"""The user, a description, the request, and a part of the refusal or `ALLOWED`."""
ALLOWED: Final = "allowed"
RESERVED: Final = "only the controller may write the record"
ROBOT: Final = "system:serviceaccount:shop:robot"
FIRST, SECOND, NAMESPACED = (f"system:serviceaccount:{name}:bluegreen-controller" for name in ("one", "two", "other"))
SPEC: Final = {"selector": {"matchLabels": {"app": "shop"}}, "strategy": {"blueGreen": {"activeService": "shop"}}}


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
    async with asyncio.timeout(100):
        while rows[0][3] not in await outcome(kubectl, rows[0][0], rows[0][2]):
            await asyncio.sleep(0.2)
    sys.stdout.write(f"\n{title}\n")
    for user, what, request, expected in rows:
        result = await outcome(kubectl, user, request)
        assert expected in result if expected != ALLOWED else result == ALLOWED, f"{user} {what}: {result}"
        shown = result if expected == ALLOWED else f"refused: {result[result.index(expected) :].partition(' (')[0]}"
        sys.stdout.write(f"{user.removeprefix('system:serviceaccount:'):27} {what:50} {shown[:90]}\n")


async def test_only_a_person_with_permission_for_the_gate_can_approve_in_their_own_name(kubectl: Kubectl) -> None:
    def creates(approver: str, **spec: Any) -> Request:
        return lambda api: create_approval(api, approver, **spec)

    def patches(change: Object, part: str = "") -> Request:
        return lambda api: api.patch(ROLLOUT_APPROVAL, "shop", name, change, part=part)

    async with logged_in(kubectl, "ann") as api:
        name = (await create_approval(api, "ann"))["metadata"]["name"]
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
    def writes(namespace: str = "shop", name: str = "shop", **status: Any) -> Request:
        return lambda api: api.patch(kind, namespace, name, {"status": status}, part="status")

    def adds(*conditions: Object) -> Request:
        return writes(conditions=[record, *conditions])

    async def forges_a_changed_record(api: Api) -> None:
        await writes(conditions=[condition(RECORD, str(asyncio.get_running_loop().time()))])(api)

    async def replaces(api: Api) -> None:
        await api.update(kind, "shop", "shop", {**await api.get(kind, "shop", "shop"), "status": {}}, part="status")

    async def restores(api: Api) -> None:
        body = {"metadata": {"name": "copy"}, "spec": SPEC, "status": {"conditions": [record]}}
        assert "conditions" not in (await api.create(kind, "shop", body)).get("status", {})

    record = condition(RECORD, "real")
    later = "2030-01-01T00:00:00Z"
    async with logged_in(kubectl, "admin") as api:
        for namespace, name in (("shop", "shop"), ("shop", "new"), ("other", "shop")):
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
        ("eve", "edits the spec", lambda api: api.patch(kind, "shop", "shop", {"spec": {"replicas": 2}}), ALLOWED),
        ("pat", "promotes like Argo's plugin", writes(pauseConditions=None, controllerPause=False), ALLOWED),
        ("pat", "promotes fully like Argo's plugin", writes(promoteFull=True), ALLOWED),
        ("pat", "aborts like Argo's plugin", writes(abort=True), ALLOWED),
        ("pat", "retries like Argo's plugin", writes(abort=False), ALLOWED),
        ("pat", "adds a condition of another type", adds(condition("example.com/Checked", "")), ALLOWED),
        ("admin", "restores a record, as a backup tool does", writes(name="copy", conditions=[record]), ALLOWED),
    ]
    await check(kubectl, f"Policy records.bluegreen.dev, for rollouts.{kind.group}", rows)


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
        assert await enforced_since(api)
        kubectl("delete", "validatingadmissionpolicy,validatingadmissionpolicybinding", RECORD_POLICY)
        for command in (f"upgrade {options} -n three", f"install {options} -n four", "uninstall bluegreen -n three"):
            kubectl.shell(f"helm {command}", "helm")
        assert await enforced_since(api)
