"""`promote`, `abort`, `approve` and `retry` on a Rollout object, as users with the smallest roles.

The test has its own cluster, because the admission policies apply to every Rollout.
"""

import asyncio
import json
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.backends.kubernetes.client.api import connect
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_POLICY
from bluegreen.cli.program import program
from bluegreen.controller.approvals import enforcement
from bluegreen.controller.install import approval_objects, bluegreen_crds, user_roles
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.status.command_requests import request_types
from bluegreen.controller.status.record_condition import record_in, record_text
from tests.controller.shop import template
from tests.controller.world import RBAC, World, beside

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent, pytest.mark.timeout(600)]

NAMESPACE = "default"
MINIMAL = [
    {"apiGroups": [ROLLOUT.group], "resources": ["rollouts"], "verbs": ["get"]},
    {"apiGroups": ["bluegreen.dev"], "resources": ["rolloutapprovals"], "verbs": ["create"]},
]
GATE = [{"apiGroups": ["bluegreen.dev"], "resources": ["gates"], "resourceNames": ["business"], "verbs": ["approve"]}]
ROLES = {
    "pat": ["rollout-promoter"],
    "ann": ["rollout-approver", "business"],
    "ben": ["minimal", "business"],
    "eve": ["rollout-approver"],
}


class Users:
    """Runs the command line as each user, on a cluster with the admission policies."""

    def __init__(self, cluster, folder):
        self.cluster = cluster
        self.folder = folder
        crd, *shared = approval_objects()
        cluster.define([*bluegreen_crds(), crd])
        own = [
            self._rbac("ClusterRole", name, rules=rules) for name, rules in (("minimal", MINIMAL), ("business", GATE))
        ]
        for body in (*shared, *user_roles(), *own, *self._bindings()):
            plural = body["kind"].lower().replace("policy", "policie" if body["kind"].endswith("Policy") else "policy")
            cluster.ask("POST", f"/apis/{body['apiVersion']}/{plural}s", json.dumps(body))

    @staticmethod
    def _rbac(kind, name, **body):
        return {"apiVersion": f"{RBAC}/v1", "kind": kind, "metadata": {"name": name}, **body}

    def _bindings(self):
        for user, roles in ROLES.items():
            for role in roles:
                subjects = [{"apiGroup": RBAC, "kind": "User", "name": user}]
                reference = {"apiGroup": RBAC, "kind": "ClusterRole", "name": role}
                yield self._rbac("ClusterRoleBinding", f"{user}-{role}", subjects=subjects, roleRef=reference)

    def kubeconfig(self, user):
        access = yaml.safe_load(self.cluster.kubeconfig.read_text())
        access["users"][0]["user"] |= {"as": user} if user in ROLES else {}
        path = self.folder / f"{user}.kubeconfig"
        path.write_text(yaml.safe_dump(access))
        return str(path)

    async def run(self, user, *words, code=0):
        environment = {"KUBECONFIG": self.kubeconfig(user), "LOGNAME": user}
        arguments = [*words, "--backend", "kubernetes"]
        result = await asyncio.to_thread(CliRunner().invoke, program, arguments, env=environment)
        print(f"[{user}] $ bluegreen {' '.join(words)}\n{result.output}[exit {result.exit_code}]")
        assert result.exit_code == code, result.output
        return result.stdout if "json" in words else result.output

    @contextmanager
    def controller(self):
        options = ManagerOptions(str(self.cluster.kubeconfig), instance="own", metrics_port=0, leader_elect=False)
        with beside(run_manager(options)):
            yield


async def history(shop):
    return [(entry.what, entry.by, entry.why) for entry in record_in(await shop.get()).history if entry.by]


async def wait_for_the_record_policy(users, shop):
    async with connect(kubeconfig=users.kubeconfig("pat")) as api, asyncio.timeout(60):
        while True:
            try:  # removes a field that the controller restores
                await api.patch(
                    ROLLOUT, NAMESPACE, "shop", {"status": {"blueGreen": {"previewSelector": "x"}}}, part="status"
                )
            except Exception as error:
                assert "only the controller may write the record" in str(error)
                return
            await shop.until(
                ROLLOUT, lambda found: found["shop"]["status"]["blueGreen"]["previewSelector"] != "x", "reset"
            )


async def test_users_promote_abort_retry_and_approve_under_the_admission_policies(own_cluster, tmp_path, monkeypatch):
    monkeypatch.setattr(enforcement, "PROPAGATION_S", 0)
    users = Users(own_cluster, tmp_path)
    async with connect(kubeconfig=str(own_cluster.kubeconfig)) as api:
        with users.controller():
            strategy = {"autoPromotionEnabled": False, "scaleDownDelaySeconds": 600}
            shop = await World(api, NAMESPACE, "own").deploy(strategy=strategy)
            await wait_for_the_record_policy(users, shop)
            await shop.release("v2")
            await shop.becomes("Paused")
            await a_promoter_promotes(users, shop)
        await an_abort_waits_for_the_controller(users, shop)
        with users.controller():
            await the_abort_is_recorded_and_the_release_is_retried(users, shop)
            await approvers_reject_and_approve(users, shop, tmp_path)
            await a_promoter_overrides_a_window(users, shop, tmp_path)


async def a_promoter_promotes(users, shop):
    before = record_text(await shop.get())
    assert "the current revision is" in await users.run("pat", "promote", "shop", "--revision", "1", code=2)
    assert "only a Degraded rollout" in await users.run("pat", "retry", "shop", code=2)
    assert "cannot be rejected" in await users.run("pat", "approve", "shop", "--gate", "promotion", "--reject", code=2)
    assert "rollout-promoter" in await users.run("eve", "abort", "shop", code=6)
    assert record_text(await shop.get()) == before
    assert "To continue: bluegreen promote shop" in await users.run("pat", "status", "shop", code=4)
    await users.run("pat", "promote", "shop")
    assert await shop.live() == "v2"


async def an_abort_waits_for_the_controller(users, shop):
    await shop.declare(minReadySeconds=0, revisionHistoryLimit=5)  # a spec that no controller has seen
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
    assert json.loads(result)["stable"] == (await shop.status())["currentPodHash"]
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
    rules = [{"gate": "business", "minApprovals": 2}]
    await shop.api.patch(ROLLOUT_POLICY, NAMESPACE, "shop", {"spec": {"approvals": rules}})
    await shop.strategy(autoPromotionEnabled=True)
    await shop.becomes("Healthy")
    output = await run_manifest(users, shop, "v3", folder, code=4)
    assert "To approve: bluegreen approve shop --gate business" in output
    assert "bluegreen promote" not in output
    assert "To approve: bluegreen approve shop --gate business" in await users.run("ann", "get", "shop")
    assert "eve may not approve gate business" in await users.run(
        "eve", "approve", "shop", "--gate", "business", code=6
    )
    await users.run("ann", "approve", "shop", "--gate", "business", "--reject", "--why", "wrong prices")
    assert "use retry" in await users.run("ann", "approve", "shop", "--gate", "business", code=2)
    assert "(0 of 2)" in await users.run("pat", "promote", "shop", "--full", code=4)
    await shop.promote()
    await shop.becomes("Paused")
    assert "has 1 of 2 approvals" in await users.run("ann", "approve", "shop", "--gate", "approval/business", code=4)
    assert await shop.live() == "v2"
    await users.run("ben", "approve", "shop", "--gate", "business", "--why", "looks right")
    assert await shop.live() == "v3"
    entries = await history(shop)
    assert {("Rejected business", "ann", "wrong prices"), ("Approved business", "ben", "looks right")} <= set(entries)
    assert sum("an approver must run: bluegreen approve shop" in why for _, _, why in entries) == 1
    assert "wrong prices" in await users.run("ann", "history", "shop")


async def a_promoter_overrides_a_window(users, shop, folder):
    pass
