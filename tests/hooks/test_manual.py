"""The policies on the manual's page about hooks are valid. tests/manual runs the page's commands."""

import re

import yaml

from bluegreen import load
from bluegreen.core.gates import HookGate
from tests.cli.conftest import manifest
from tests.cli.support import ROOT, Manifest

__all__ = ["manifest"]

PAGE = (ROOT / "docs" / "reference" / "hooks.md").read_text()


def test_the_example_policies_declare_the_documented_gates(manifest: Manifest) -> None:
    examples = re.findall(r"^```yaml[^\n]*\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)
    policies = [example for example in examples if "kind: AnalysisTemplate" not in example]
    rollouts = [load(manifest.write(policy=yaml.safe_load(policy)["spec"])) for policy in policies]
    gates = [HookGate(hook) for rollout in rollouts for hook in rollout.policy.hooks]
    assert [(gate.name, gate.deadline_seconds) for gate in gates] == [
        ("beforePreview/migrate", 900),
        ("afterRetirement/contract", 600),
        ("beforePromotion/change-ticket", 600),
        ("beforePreview/migrate", 600),
    ]
