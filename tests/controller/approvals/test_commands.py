"""`promote`, `abort`, `approve` and `retry` on a Rollout object, as users with the smallest roles."""

import asyncio
import json
import sys

import pytest
import yaml
from attrs import frozen
from click.testing import CliRunner

from bluegreen.backends.kubernetes.client.errors import Refused
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_POLICY
from bluegreen.cli.program import program
from bluegreen.controller.approvals import enforcement
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.status.command_requests import request_types
from bluegreen.controller.status.record_condition import record_in, record_text
from tests.controller.approvals.people import cluster_with_users, install, logged_in
from tests.controller.installed import Kubectl
from tests.controller.shop import template
from tests.controller.world import World, beside

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent, pytest.mark.timeout(600)]


@frozen
class Users:
    """Runs the command line as any user of the cluster."""

    kubectl: Kubectl

    async def run(self, user, *words, code=0):
        async with logged_in(self.kubectl, user):
            environment = {"KUBECONFIG": str(self.kubectl.cluster.folder / f"as-{user}.kubeconfig"), "LOGNAME": user}
        arguments = [*words, "--backend", "kubernetes", "-n", "shop"]
        result = await asyncio.to_thread(CliRunner().invoke, program, arguments, env=environment)
        sys.stdout.write(f"[{user}] $ bluegreen {' '.join(words)}\n{result.output}[exit {result.exit_code}]\n")
        assert result.exit_code == code, result.output
        return result.stdout if "json" in words else result.output

    def add_minimal_approver(self):
        """Let min get the Rollout, create approvals and approve the gate `business`, and nothing else."""
        for name, verb, resource in (("get", "get", "rollouts.argoproj.io"), ("add", "create", "rolloutapprovals")):
            self.kubectl("-n", "shop", "create", "role", name, "--verb", verb, "--resource", resource)
            self.kubectl("-n", "shop", "create", "rolebinding", name, "--role", name, "--user", "min")
        self.kubectl("-n", "shop", "create", "rolebinding", "min", "--clusterrole", "approve-business", "--user", "min")

    async def wait_until_the_record_is_protected(self):
        """Try to write a protected field as the promoter, until that is refused. The controller removes it again."""
        patch = {"status": {"blueGreen": {"scaleUpPreviewCheckPoint": True}}}
        async with logged_in(self.kubectl, "pat") as api, asyncio.timeout(100):
            with pytest.raises(Refused, match="only the controller may write the record"):  # noqa: PT012
                while True:
                    await api.patch(ROLLOUT, "shop", "shop", patch, part="status")
                    await asyncio.sleep(0.2)


async def history(shop):
    return [(entry.what, entry.by, entry.why) for entry in record_in(await shop.get()).history if entry.by]


async def test_users_promote_abort_retry_and_approve_under_the_admission_policies(tmp_path, monkeypatch):
    """The steps share one test, because they need a cluster of their own."""
    monkeypatch.setattr(enforcement, "PROPAGATION_S", 0)
    with cluster_with_users() as kubectl:
        install(kubectl, "--with", "approvals")
        users = Users(kubectl)
        users.add_minimal_approver()
        options = ManagerOptions(str(kubectl.login(tmp_path)), instance="test", metrics_port=0, leader_elect=False)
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
            rules = [{"gate": "business", "minApprovals": 2}]  # set between controllers, so that no cache lags
            await api.patch(ROLLOUT_POLICY, "shop", "shop", {"spec": {"approvals": rules}})
            with beside(run_manager(options)):
                await approvers_reject_and_approve(users, shop, tmp_path)
                await an_abort_works_while_the_spec_is_invalid(users, shop)


async def a_promoter_promotes(users, shop):
    before = record_text(await shop.get())
    assert "the current revision is" in await users.run("pat", "promote", "shop", "--revision", "1", code=2)
    assert "only a Degraded rollout" in await users.run("pat", "retry", "shop", code=2)
    assert "cannot be rejected" in await users.run("pat", "approve", "shop", "--gate", "promotion", "--reject", code=2)
    assert "rollout-promoter" in await users.run("sam", "abort", "shop", code=6)
    assert record_text(await shop.get()) == before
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
    assert "To approve: bluegreen approve shop/shop --gate business" in await users.run("ann", "get", "shop")
    assert "sam may not approve gate business" in await users.run(
        "sam", "approve", "shop", "--gate", "business", code=6
    )
    await users.run("ann", "approve", "shop", "--gate", "business", "--reject", "--why", "wrong prices")
    assert "use retry" in await users.run("ann", "approve", "shop", "--gate", "business", code=2)
    assert "(0 of 2)" in await users.run("pat", "promote", "shop", "--full", code=4)
    await shop.promote()
    await shop.becomes("Paused")
    assert "has 1 of 2 approvals" in await users.run("ann", "approve", "shop", "--gate", "approval/business", code=4)
    assert await shop.live() == "v2"
    await users.run("min", "approve", "shop", "--gate", "business", "--why", "looks right")
    assert await shop.live() == "v3"
    entries = await history(shop)
    assert {("Rejected business", "ann", "wrong prices"), ("Approved business", "min", "looks right")} <= set(entries)
    assert sum("an approver must run: bluegreen approve shop" in why for _, _, why in entries) == 1
    assert "wrong prices" in await users.run("ann", "history", "shop")


async def an_abort_works_while_the_spec_is_invalid(users, shop):
    await shop.strategy(prePromotionAnalysis={"templates": [{"templateName": "missing"}]})
    await shop.becomes("Degraded", "InvalidSpec")
    result = await users.run("pat", "abort", "shop", "-o", "json")
    assert json.loads(result)["stable"] == (await shop.status())["blueGreen"]["activeSelector"]
    assert await shop.live() == "v2"
