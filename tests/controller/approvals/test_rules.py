"""The approval rules of an attempt, and the approvals that are trusted, from objects in an informer cache."""

from __future__ import annotations

import json
from datetime import UTC, datetime
from hashlib import sha256
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informer
from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY, Kind, Object
from bluegreen.controller.approvals.admission import admission_objects
from bluegreen.controller.approvals.decisions import RolloutApprovals
from bluegreen.controller.approvals.enforcement import enforced_since
from bluegreen.controller.approvals.rules import UNKNOWN, AttemptRules, attempt_rules, remembered_rules
from bluegreen.core.record import Healthy, Progressing, Record
from bluegreen.core.spec import ApprovalRule, BlueGreen, OnDeadline, RevisionId, Rollout
from bluegreen.errors import PermanentBackendError

NOW = datetime(2026, 1, 1, tzinfo=UTC)
QA = ApprovalRule("qa", 2, 60, OnDeadline.ABORT)
RECORD = Record(Progressing(RevisionId("new"), NOW), attempt=2)
METADATA = {"name": "shop", "namespace": "shop", "uid": "1", "creationTimestamp": "2026-01-01T00:01:00Z"}
BODY: Object = {"metadata": METADATA, "spec": {}}
FORBIDDEN = Forbidden("no", remedy="")


class Objects:
    """Serves as the API client and as its informers. The admission policies were created at `NOW`."""

    namespace = "bluegreen"

    def __init__(self, *policies: Object) -> None:
        self.approvals: list[Object] | Exception = []
        self.policies = Informer(ROLLOUT_POLICY)
        bodies = ({"metadata": {**METADATA}, "spec": spec} for spec in policies)
        self.policies.listed([self.policies.kept(body) for body in bodies], "1")
        self.admission: list[Any] = [
            {**body, "metadata": {**body["metadata"], "creationTimestamp": NOW.isoformat()}}
            for body in admission_objects()
        ]

    def of(self, kind: Kind) -> Informer:
        return self.policies

    async def get(self, kind: Kind, namespace: str, name: str) -> Any:
        return next(body for body in self.admission if (body["kind"], body["metadata"]["name"]) == (kind.name, name))

    async def list(self, kind: Kind, namespace: str, labels: str = "") -> Any:
        if isinstance(self.approvals, Exception):
            raise self.approvals
        return self.approvals, "1"


async def declared(objects: Any) -> tuple[ApprovalRule, ...]:
    """Return the rules for a Rollout whose spec is invalid."""
    return (await attempt_rules(objects, objects, set(), BODY, None, RECORD)).declared


@pytest.mark.parametrize("scope", [{"rolloutRef": {"name": "shop"}}, {"defaultFor": "namespace"}])
async def test_an_invalid_policy_keeps_its_approvals(scope: Object) -> None:
    assert await declared(Objects({**scope, "typo": 1})) == ()
    assert await declared(Objects({**scope, "typo": 1, "approvals": [{"gate": "qa"}]})) == (ApprovalRule("qa"),)
    for invalid in ("qa", ["qa"], [{"gate": "qa", "minApprovals": 0}], [{"gate": "qa", "people": 2}], {"gate": "qa"}):
        assert await declared(Objects({**scope, "approvals": invalid})) == (UNKNOWN,)


async def test_policies_that_cannot_be_listed_hold_a_release_only_where_approvals_are_installed() -> None:
    objects = Objects()
    objects.policies.failed(FORBIDDEN)
    assert await declared(objects) == (UNKNOWN,)
    objects.approvals = FORBIDDEN
    assert await declared(objects) == ()


def test_a_removed_rule_applies_until_the_attempt_ends() -> None:
    def stored(rules: AttemptRules, record: Record) -> AttemptRules:
        return remembered_rules({"status": {"conditions": rules.update_conditions([], record, NOW)}}, record)

    removed = stored(AttemptRules(declared=(QA,)), RECORD)
    assert stored(removed, RECORD).remembered == (QA,)
    assert stored(removed, evolve(RECORD, attempt=3)).remembered == ()
    assert stored(removed, evolve(RECORD, phase=Healthy(RevisionId("new"), NOW))).remembered == ()


def test_a_changed_admission_policy_has_a_new_name() -> None:
    """An upgrade that updates a policy in place, even only its message, shuts every approval gate."""
    policies = (body for body in admission_objects() if body["kind"] == "ValidatingAdmissionPolicy")
    digests = {body["metadata"]["name"]: sha256(json.dumps(body).encode()).hexdigest()[:12] for body in policies}
    assert digests == {"rolloutapprovals.bluegreen.dev": "0ca8f728aa67", "records.bluegreen.dev": "7216ae2b4419"}


async def test_an_admission_policy_that_was_created_with_an_exception_is_not_trusted() -> None:
    objects: Any = Objects()
    objects.admission[1]["spec"]["matchResources"] = {"namespaceSelector": {"matchLabels": {"checked": "yes"}}}
    with pytest.raises(PermanentBackendError, match="has been edited"):
        await enforced_since(objects)


@pytest.mark.parametrize(
    ("installed_at", "created_at", "owner", "counts"),
    [
        ("02:00", "02:09", "1", False),
        ("02:00", "02:10", "1", True),
        ("00:00", "00:59", "1", False),
        ("00:00", "01:00", "deleted", False),
    ],
)
async def test_an_approval_must_be_younger_than_the_admission_policies_and_the_rollout(
    installed_at: str, created_at: str, owner: str, counts: bool
) -> None:
    objects: Any = Objects()
    objects.admission[2]["metadata"]["creationTimestamp"] = f"2026-01-01T00:{installed_at}Z"
    owners = [{"kind": "Rollout", "uid": owner}]
    metadata = {"name": "a", "creationTimestamp": f"2026-01-01T00:{created_at}Z", "ownerReferences": owners}
    spec = {"rollout": "shop", "revision": "new", "attempt": 2, "gate": "qa", "decision": "approve", "approver": "ann"}
    objects.approvals = [{"metadata": metadata, "spec": spec}]
    unused: Any = None
    reader = RolloutApprovals(objects, objects, unused, unused, unused, BODY)
    assert bool(await reader.read(Rollout("shop", BlueGreen("shop")))) is counts
