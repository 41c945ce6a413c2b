"""What an approval's status and `bluegreen approve` report when approvals stop counting, or a cache lags."""

from __future__ import annotations

from copy import deepcopy
from types import SimpleNamespace
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_APPROVAL, Kind, Object
from bluegreen.client.controlled.receipt import ApprovalReceipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.codec import dump_record
from bluegreen.controller.approvals.decisions import RolloutApprovals
from bluegreen.controller.reconcilers.rollout.cached_decision import CachedDecision
from bluegreen.controller.status.record_condition import condition_of
from bluegreen.core.decide import Decision
from bluegreen.core.record import Approval, Paused, PauseReason, Progressing, Record
from bluegreen.core.snapshot import Snapshot, Unobserved
from bluegreen.core.spec import ApprovalRule, BlueGreen, RevisionId, Rollout, RolloutPolicy
from bluegreen.errors import Conflict, IllegalCommand
from tests.controller.approvals.test_rules import BODY, METADATA, NOW, Objects
from tests.core.decide.test_restrictions import Release

NEW = RevisionId("new")
SHOP = Rollout("shop", BlueGreen("shop"), policy=RolloutPolicy(approvals=(ApprovalRule("qa"),)))


def attempt(number: int) -> Record:
    return Record(Paused(NEW, NOW, PauseReason.PERSON), current=NEW, attempt=number)


class Server(Objects):
    """Has a Rollout in attempt 3, and one approval for attempt 4."""

    def __init__(self) -> None:
        super().__init__()
        self.record = attempt(3)
        spec = {"rollout": "shop", "revision": NEW, "attempt": 4, "gate": "qa", "decision": "approve"}
        self.approval: Any = {"metadata": {**METADATA, "resourceVersion": "1"}, "spec": {**spec, "approver": "ann"}}
        self.approvals = [self.approval]

    def synced(self, kind: Kind, namespace: str) -> bool:
        return True

    async def get(self, kind: Kind, namespace: str, name: str) -> Any:
        if kind == ROLLOUT:
            return {"status": {"conditions": [condition_of(dump_record(self.record), NOW)]}}
        return self.approval if kind == ROLLOUT_APPROVAL else await super().get(kind, namespace, name)

    async def patch(self, kind: Kind, namespace: str, name: str, body: Object, part: str = "") -> Any:
        metadata = self.approval["metadata"]
        if body.get("metadata", {}).get("resourceVersion") not in (None, metadata["resourceVersion"]):
            raise Conflict("the object has been modified")
        metadata |= {**body.get("metadata", {}), "resourceVersion": str(int(metadata["resourceVersion"]) + 1)}
        if part:
            self.approval["status"] = {key: value for key, value in body["status"].items() if value}
        return self.approval


def reader(server: Any, cache: Any = None) -> RolloutApprovals:
    owner = {**BODY, "apiVersion": ROLLOUT.version, "kind": "Rollout"}
    unused: Any = None
    return RolloutApprovals(server, server, cache or server, unused, lambda *_: None, owner)


async def test_an_approval_that_was_ignored_for_naming_a_later_attempt_never_counts() -> None:
    server = Server()
    lagging = Server()
    await reader(server).sync(SHOP, server.record)
    ignored = deepcopy(server.approval["status"])
    assert ignored == {"phase": "Ignored", "message": "the current release is attempt 3, of revision new"}
    server.record = attempt(4)
    for cache in (lagging, server):
        await reader(server, cache).sync(SHOP, server.record)
        assert server.approval["status"] == ignored
    assert await reader(server).read(SHOP) == ()


async def test_an_approval_for_an_attempt_that_the_cache_lacks_is_not_lost() -> None:
    server = Server()
    server.record = attempt(4)
    assert await reader(server).sync(SHOP, attempt(3))
    assert "status" not in server.approval
    await reader(server).sync(SHOP, server.record)
    assert server.approval["status"] == {"phase": "Accepted"}
    assert await reader(server).read(SHOP)


@pytest.mark.parametrize("withdrawn", [False, True])
def test_a_withdrawal_is_not_saved_from_the_cache(withdrawn: bool) -> None:
    entry = Approval("approver/qa", NEW, 4, "ann", NOW)
    before = evolve(attempt(4), approvals=(entry,))
    after = evolve(before, phase=Progressing(NEW, NOW), approvals=(evolve(entry, again=withdrawn),))
    snapshot = Snapshot(Unobserved(NOW, ""), (), NOW, approvals=())
    look = SimpleNamespace(stored=SimpleNamespace(record=before), snapshot=snapshot)
    draft: Any = SimpleNamespace(look=look, decision=Decision(after, (), None))
    workloads: Any = SimpleNamespace(is_up_to_date=lambda: True)
    assert CachedDecision(draft, settled=False, workloads=workloads, trusted=True).can_be_saved() is not withdrawn


def approved_by_ann() -> tuple[Any, ApprovalReceipt]:
    untyped: Any = Release
    play = untyped(approvals=(ApprovalRule("business", 2),)).release("v2")
    play.vote("ann")
    play.go(10)
    return play, ApprovalReceipt(play.memory.attempt, "shop-1", "business", "ann", approved=True, needed=2)


def seen(play: Any, **status: str) -> RolloutObject:
    """Return the Rollout after the controller's next steps. The command's own RolloutApproval has `status`."""
    play.go(10)
    server: Any = Server()
    server.approval["status"] = status
    return RolloutObject(server, ROLLOUT, BODY, play.memory)


async def test_approve_reports_only_the_users_who_still_count() -> None:
    play, receipt = approved_by_ann()
    play.decisions = ()
    play.vote("ben")
    assert await evolve(receipt, approver="ben").confirmation(seen(play)) == "Gate business has 1 of 2 approvals: ben."
    assert await receipt.confirmation(seen(play, phase="Accepted")) is None
    play.vote("ann")
    assert await receipt.confirmation(seen(play)) == "Gate business has 2 of 2 approvals: ann, ben."


@pytest.mark.parametrize("fields", [{"is_repeated": True}, {"gate": "window", "approved": False}])
async def test_a_decision_that_leaves_the_record_unchanged_waits_for_its_own_status(fields: Any) -> None:
    play, receipt = approved_by_ann()
    receipt = evolve(receipt, **fields)
    assert await receipt.confirmation(seen(play)) is None
    assert await receipt.confirmation(seen(play, phase="Accepted"))
    with pytest.raises(IllegalCommand, match="does not count: too early"):
        await receipt.confirmation(seen(play, phase="Ignored", message="too early"))


async def test_approve_leads_with_the_reason_why_no_approval_counts() -> None:
    play, receipt = approved_by_ann()
    play.decisions = Unobserved(play.now, "the binding is missing")
    current = seen(play)
    assert await receipt.confirmation(current) is None
    notice = receipt.delay_notice(current)
    assert notice.startswith("The controller reports: cannot count approvals: the binding is missing.")
    assert "is running" not in notice
