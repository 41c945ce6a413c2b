"""The `approvals` of a policy: how they are read and combined, and where they are refused."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from bluegreen import Engine, deploy
from bluegreen.backends import memory
from bluegreen.core.record import Healthy
from bluegreen.core.spec import ApprovalRule, OnDeadline, Rollout
from bluegreen.manifests import load_path, read_objects
from bluegreen.testing.simulator.simulation import simulate
from bluegreen.testing.verification.report import Verdict
from bluegreen.testing.verification.verify import verify
from tests.manifests.problems import refused

SHOP = Path(__file__).parents[1] / "controller" / "approvals" / "shop.yaml"


def read(own: Any, **defaults: Any) -> Rollout:
    """Read a rollout with these approvals of its own, and those of the default policies `namespace` and `cluster`."""
    rollout, service = yaml.safe_load_all(SHOP.read_text())
    rollout["spec"]["policy"]["approvals"] = own
    head = {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "RolloutPolicy"}
    policies = [
        {**head, "metadata": {"name": scope}, "spec": {"defaultFor": scope, "approvals": rules}}
        for scope, rules in defaults.items()
    ]
    return read_objects([rollout, service, *policies]).rollouts[0]


def test_defaults_add_approvals_and_the_stricter_values_win() -> None:
    rollout = read(
        [{"gate": "business", "deadlineSeconds": 5}, {"gate": "qa", "minApprovals": 3}],
        namespace=[{"gate": "business", "minApprovals": 2, "deadlineSeconds": 90, "onDeadline": "abort"}],
        cluster=[{"gate": "security"}, {"gate": "qa"}],
    )
    business = ApprovalRule("business", 2, 90, OnDeadline.ABORT)
    assert rollout.policy.approvals == (business, ApprovalRule("qa", 3), ApprovalRule("security"))


def test_an_empty_list_does_not_remove_a_default() -> None:
    assert read([], cluster=[{"gate": "security"}]).policy.approvals == (ApprovalRule("security"),)


@pytest.mark.parametrize(
    ("rule", "expected"),
    [
        ({}, "gate"),
        ({"gate": "qa", "minApprovals": 0}, "minApprovals | 0"),
        ({"gate": "qa", "onDeadline": "continue"}, "onDeadline | hold | abort"),
        ({"gate": "qa", "people": 2}, "people"),
    ],
)
def test_an_invalid_rule_is_an_error_even_if_a_default_has_the_same_gate(rule: Any, expected: str) -> None:
    with refused(f"approvals[0].{expected}"):
        read([rule], cluster=[{"gate": "qa"}])


def test_the_local_backend_refuses_approvals_before_it_creates_anything(tmp_path: Path) -> None:
    with refused("approvals | Kubernetes", others=True):
        deploy(SHOP, state_dir=tmp_path)
    assert not list(tmp_path.iterdir())


async def test_an_engine_refuses_approvals_if_its_backend_cannot_verify_users() -> None:
    rollout = load_path(SHOP)
    async with memory.connect(rollout) as backend:
        with refused("approvals | Kubernetes", others=True):
            await Engine(rollout, backend).apply(rollout)
        assert (await backend.records.load()).rollout is None


def test_simulated_users_approve_each_gate() -> None:
    record = simulate(load_path(SHOP)).moments[-1].truth.record
    assert record is not None
    assert isinstance(record.phase, Healthy)
    assert record.attempt == 2
    assert sorted(entry.gate for entry in record.approvals) == [*["approver/business"] * 2, "approver/security"]


@pytest.mark.nightly
def test_verify_finds_no_fault_and_knows_that_approvals_are_not_skipped() -> None:
    report = verify(load_path(SHOP))
    text = " ".join(answer.says for answer in report.answers)
    assert not report.of(Verdict.FAULT)
    assert "waits indefinitely until gate security is approved" in text
    assert "until gate business" not in text
    assert "can skip all gates" not in text
