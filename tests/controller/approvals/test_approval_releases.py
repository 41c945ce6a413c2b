"""Releases that need approvals, with the controller under its own account on a real API server."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

import pytest
import yaml
from attrs import evolve, frozen

import bluegreen
from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_APPROVAL, ROLLOUT_POLICY, SERVICE, Object
from bluegreen.controller.approvals import decisions, enforcement
from bluegreen.controller.approvals.admission import ADMISSION_BINDING, APPROVER_POLICY, RECORD_POLICY
from bluegreen.controller.approvals.rules import APPROVALS
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.status.parser import conditions_in
from bluegreen.controller.status.record_condition import record_in
from bluegreen.errors import SpecError
from bluegreen.manifests import load_path
from tests.controller.approvals.people import cluster_with_users, create_approval, install, logged_in
from tests.controller.installed import Kubectl, printed
from tests.controller.shop import EVENT, Shop, template
from tests.controller.world import World, beside

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent, pytest.mark.timeout(400)]

BUSINESS: Final = [{"gate": "business", "minApprovals": 2}]


@frozen
class Team:
    """The users of the rollout `shop`."""

    kubectl: Kubectl
    shop: Shop

    async def decide(self, user: str, **spec: Any) -> Object:
        """Create a RolloutApproval for the current attempt as `user`."""
        record = record_in(await self.shop.get())
        assert record is not None
        current: dict[str, Any] = {"revision": record.current, "attempt": record.attempt}
        async with logged_in(self.kubectl, user) as api:
            return await create_approval(api, **{"approver": user, **current, **spec})

    async def status_of(self, approval: Object) -> Object:
        """Wait until the controller has reported on an approval, and return its status."""
        name = approval["metadata"]["name"]
        found = await self.shop.until(ROLLOUT_APPROVAL, lambda found: "status" in found[name], f"{name} has a status")
        assert found[name]["metadata"]["ownerReferences"][0]["uid"] == (await self.shop.get())["metadata"]["uid"]
        status: Object = found[name]["status"]
        return status

    async def as_promoter(self, **status: Any) -> None:
        """Patch the status as Argo's plugin does."""
        async with logged_in(self.kubectl, "pat") as api:
            await api.patch(self.shop.kind, "shop", "shop", {"status": status}, part="status")

    async def recorded(self, what: str, count: int = 1) -> None:
        """Wait until the history has `count` entries of this kind for the current revision."""

        def is_recorded(found: Any) -> bool:
            record = record_in(found["shop"])
            assert record is not None
            return sum((entry.what, entry.revision) == (what, record.current) for entry in record.history) >= count

        await self.shop.until(self.shop.kind, is_recorded, f"the history has {what}")

    async def waits(self, message: str) -> None:
        """Wait until the Progressing condition of the latest spec has this text, and print it."""

        def text_of(found: Any) -> str:
            status = found["shop"].get("status", {})
            is_latest = str(status.get("observedGeneration")) == str(found["shop"]["metadata"]["generation"])
            texts = (entry["message"] for entry in conditions_in(found["shop"]) if entry["type"] == "Progressing")
            return f"{status['phase']}: {''.join(texts)}" if is_latest else ""

        found = await self.shop.until(self.shop.kind, lambda found: message in text_of(found), message)
        sys.stdout.write(f"{text_of(found)}\n")

    async def set_policy(self, name: str, **spec: Any) -> None:
        await self.shop.api.patch(ROLLOUT_POLICY, "shop", name, {"spec": spec})

    async def install_approvals(self) -> None:
        """Install the admission policies, and wait until new approvals count."""
        install(self.kubectl, "--with", "approvals")
        since = await enforcement.enforced_since(self.shop.api)
        while (remaining_s := since.timestamp() - time.time()) > 0:
            await asyncio.sleep(remaining_s)

    async def has_rule(self, text: str) -> None:
        """Wait until the attempt's approval rules contain this text, which shows that the controller has a policy."""

        def has(found: Any) -> bool:
            return any(
                entry["type"] == APPROVALS and text in entry["message"] for entry in conditions_in(found["shop"])
            )

        await self.shop.until(self.shop.kind, has, f"the rules have {text}")


@pytest.fixture
async def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Team]:
    """A first deployment that needs two approvals, under a controller that was installed without approvals."""
    monkeypatch.setattr(enforcement, "PROPAGATION_S", 2)
    monkeypatch.setattr(decisions, "AGAIN_S", 0.5)
    with cluster_with_users() as kubectl:
        install(kubectl)
        options = ManagerOptions(str(kubectl.login(tmp_path)), instance="test", metrics_port=0, leader_elect=False)
        async with logged_in(kubectl, "admin") as api:
            # The controller starts last, so that it cannot see the Rollout without its policy.
            shop = await World(api, "shop", "test").declare(template("v1"), policy={"approvals": BUSINESS})
            with beside(run_manager(options)):
                yield Team(kubectl, shop)


@pytest.mark.nightly
async def test_traffic_moves_only_after_verified_approvals(team: Team, monkeypatch: pytest.MonkeyPatch) -> None:
    """The steps share one test, because each needs a cluster of its own and the state that the previous one left."""
    monkeypatch.setenv("KUBECONFIG", str(team.kubectl.cluster.kubeconfig))
    await nothing_counts_until_the_policies_are_in_force(team)
    await a_first_deployment_needs_two_different_users(team)
    await promote_full_does_not_skip_and_a_rejection_aborts(team)
    await a_default_adds_and_no_policy_change_opens_the_gate(team)
    await an_edited_admission_policy_shuts_the_gate_but_not_the_way_back(team)
    await a_release_without_the_controller_changes_nothing(team)
    assert await team.shop.traffic() == ["v1", "v3", "v1"]
    sys.stdout.write(team.kubectl("-nshop", "get", "rolloutapprovals", "--sort-by=.metadata.creationTimestamp"))
    for event in (await team.shop.api.list(EVENT, "shop"))[0]:
        if event["reason"].startswith(("RolloutApprov", "RolloutRejected")):
            sys.stdout.write(f"{event['type']} {event['reason']}: {event['message']}\n")


async def nothing_counts_until_the_policies_are_in_force(team: Team) -> None:
    await team.waits("approvals are not installed for this controller (apply the output of bluegreen install --with")
    objects = yaml.safe_load_all(printed("--with", "approvals"))
    kinds = ("CustomResourceDefinition", "ClusterRole")
    team.kubectl("apply", "-f-", given=yaml.safe_dump_all(body for body in objects if body["kind"] in kinds))
    await team.waits(f"ValidatingAdmissionPolicy {APPROVER_POLICY} is missing")
    forged = [await team.decide("sam", approver=name) for name in ("ann", "ben")]
    await team.install_approvals()
    for approval in forged:
        assert "when the admission policies took effect" in (await team.status_of(approval))["message"]
    await team.shop.tells("RolloutApprovalIgnored")


async def a_first_deployment_needs_two_different_users(team: Team) -> None:
    await team.waits("gate business (0 of 2)")
    await team.decide("ben", rollout="another")
    for _ in range(2):
        assert await team.status_of(await team.decide("ann", reason="looks good")) == {"phase": "Accepted"}
    assert "is attempt 1" in (await team.status_of(await team.decide("ben", attempt=7)))["message"]
    assert "gates are business" in (await team.status_of(await team.decide("sam", gate="security")))["message"]
    await team.waits("gate business (1 of 2, by ann)")
    assert await team.shop.pods("v1") == [], "the Service would send live traffic to them"
    await team.decide("ben")
    await team.shop.becomes("Healthy")
    await team.shop.tells("RolloutApproved")


async def promote_full_does_not_skip_and_a_rejection_aborts(team: Team) -> None:
    await team.shop.release("v2")
    await team.waits("gate business (0 of 2)")
    await team.as_promoter(pauseConditions=None)
    await team.as_promoter(promoteFull=True)
    await team.recorded("PromotedFully")
    await team.decide("ann")
    await team.waits("gate business (1 of 2, by ann)")
    await team.decide("ben", decision="reject", reason="the prices are wrong")
    await team.waits("rejected by ben: the prices are wrong")
    await team.shop.tells("RolloutRejected")
    await team.as_promoter(abort=False)
    await team.waits("gate business (0 of 2)")
    await team.as_promoter(abort=True)
    await team.shop.becomes("Degraded")


async def a_default_adds_and_no_policy_change_opens_the_gate(team: Team) -> None:
    shop = team.shop
    await team.set_policy("shop", approvals=[{"gate": "business", "deadlineSeconds": 90000}])
    await team.has_rule("90000")
    await shop.release("v3")
    await team.waits("gate business (0 of 1)")
    default = {"defaultFor": "namespace", "approvals": [*BUSINESS, {"gate": "security"}]}
    await shop.api.create(ROLLOUT_POLICY, "shop", {"metadata": {"name": "default"}, "spec": default})
    await team.waits("gate business (0 of 2)")
    await team.decide("ann")
    await team.waits("gate business (1 of 2, by ann)")

    await team.set_policy("shop", approvals=[{"gate": "business", "minApprovals": "none"}])
    await shop.becomes("Degraded", "minApprovals")
    await team.as_promoter(promoteFull=True)
    await team.recorded("PromotedFully")
    await shop.api.delete(ROLLOUT_POLICY, "shop", "default")
    await shop.api.delete(ROLLOUT_POLICY, "shop", "shop")
    await team.waits("gate business (1 of 2, by ann)")
    await team.decide("ben")
    await team.waits("gate security (0 of 1)")
    default = {"defaultFor": "cluster", "approvals": [{**BUSINESS[0], "deadlineSeconds": 80000}]}
    await shop.api.create(ROLLOUT_POLICY, "bluegreen", {"metadata": {"name": "default"}, "spec": default})
    await team.has_rule("80000")
    assert await shop.live() == "v1"
    await team.decide("sam", gate="security")
    await shop.becomes("Healthy")


async def an_edited_admission_policy_shuts_the_gate_but_not_the_way_back(team: Team) -> None:
    shop = team.shop
    await shop.release("v4")
    await team.waits("gate business (0 of 2)")
    for action in ("Audit", "Deny"):
        await shop.api.patch(ADMISSION_BINDING, "", RECORD_POLICY, {"spec": {"validationActions": [action]}})
    for user in ("ann", "ben"):
        await team.decide(user)
    await team.waits(f"ValidatingAdmissionPolicyBinding {RECORD_POLICY} has been edited (delete it")
    await shop.release("v1")
    await shop.becomes("Healthy")


async def a_release_without_the_controller_changes_nothing(team: Team) -> None:
    rollout = load_path(Path(__file__).with_name("shop.yaml"))
    with pytest.raises(SpecError, match="approvals need the Kubernetes controller"):
        await bluegreen.deploy_async(rollout, backend="kubernetes", namespace="other")
    with pytest.raises(SpecError, match="approvals need the Kubernetes controller"):
        async with kubernetes.connect(evolve(rollout, namespace="other")):
            pass
    assert [(await team.shop.api.list(kind, "other"))[0] for kind in (SERVICE, REPLICA_SET)] == [[], []]
