"""Canary Rollouts beside blue-green Rollouts are skipped, together with the objects that only they use."""

import json
import re
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from bluegreen.manifests import load, read, read_text
from tests.manifests.problems import assert_exactly, refused
from tests.manifests.test_manifests_errors import MINIMAL, said_of

CANARY = """\
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: cart}
spec:
  replicas: many
  paused: no
  strategy:
    canary:
      stableService: cart
      steps:
      - analysis: {templates: [{templateName: outer}]}
"""
PARTS = """\
apiVersion: argoproj.io/v1alpha1
kind: AnalysisTemplate
metadata: {name: outer}
spec: {templates: [{templateName: inner, clusterScope: true}]}
---
apiVersion: argoproj.io/v1alpha1
kind: ClusterAnalysisTemplate
metadata: {name: inner}
spec: {metrics: [{name: judge, misspelled: on, provider: {kayenta: {}}}]}
---
apiVersion: v1
kind: Service
metadata: {name: cart}
spec: {prots: []}
---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: of-cart}
spec: {rolloutRef: {name: cart}}
"""
ALL = f"{CANARY}---\n{PARTS}---\n{MINIMAL}"
UNSUPPORTED = "spec.strategy.canary | blueGreen"


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A working directory with a canary Rollout, its objects and a blue-green Rollout in separate files."""
    for name, text in {"cart.yaml": CANARY, "parts.yaml": PARTS, "shop.yaml": MINIMAL}.items():
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_an_invalid_canary_and_its_objects_are_skipped_with_one_note() -> None:
    loaded = read_text(ALL, "all.yaml")
    assert loaded.rollouts == (load(MINIMAL),) == (load(ALL),)
    assert (loaded.objects, loaded.warnings) == (read_text(MINIMAL).objects, ())
    skipped = "RolloutPolicy of-cart | Service cart | AnalysisTemplate outer | ClusterAnalysisTemplate inner"
    assert_exactly(loaded.notes, f"8:5 spec.strategy.canary | Rollout cart | {skipped}")


def test_a_canary_in_a_list_from_kubectl_is_skipped() -> None:
    text = json.dumps({"apiVersion": "v1", "items": list(yaml.safe_load_all(ALL)), "kind": "List"})
    assert load(text) == load(MINIMAL)


@pytest.mark.parametrize("strategy", ["{canary: {}}", "{canary: {}, blueGreen: null}", "{<<: {canary: {}}}"])
def test_each_spelling_of_a_canary_is_skipped(strategy: str) -> None:
    assert load(f"{CANARY.partition('  strategy')[0]}  strategy: {strategy}\n---\n{MINIMAL}") == load(MINIMAL)


@pytest.mark.parametrize("reference", ["{templateName: outer}", "{<<: {templateName: inner}, clusterScope: true}"])
def test_a_template_that_a_blue_green_rollout_also_uses_is_validated(reference: str) -> None:
    text = ALL.replace(
        "    blueGreen:\n", f"    blueGreen:\n      prePromotionAnalysis: {{templates: [{reference}]}}\n"
    )
    assert "spec.metrics[0].misspelled" in said_of(text)


def test_a_template_of_the_same_name_in_another_namespace_is_validated() -> None:
    assert "misspelled" in said_of(ALL.replace("{name: outer}", "{name: outer, namespace: other}"))


@pytest.mark.parametrize(
    "text",
    [
        CANARY,
        f"{CANARY}---\n{CANARY.replace('cart', 'search')}",
        ALL.replace("metadata: {name: cart}", "metadata: {name: shop}", 1),
        ALL.replace("    canary:", "    blueGreen: {activeService: cart}\n    canary:"),
    ],
    ids=["alone", "only canaries", "the name of a blue-green Rollout", "both strategies"],
)
def test_a_canary_that_cannot_be_skipped_is_an_error(text: str) -> None:
    with refused(UNSUPPORTED, others=True):
        read_text(text)


@pytest.mark.parametrize("name", ["cart", "default/cart"])
def test_selecting_the_canary_is_an_error(name: str, folder: Path) -> None:
    with refused(UNSUPPORTED, others=True):
        read(folder, selected=name)


def test_a_name_selects_the_blue_green_rollout_if_a_canary_in_another_namespace_has_it_too(folder: Path) -> None:
    (folder / "parts.yaml").write_text(CANARY.replace("{name: cart}", "{name: shop, namespace: other}"))
    assert [rollout.name for rollout in read(folder, selected="shop").rollouts] == ["shop"]


@pytest.mark.usefixtures("folder")
@pytest.mark.parametrize("command", ["lint .", "rbac -f .", "simulate -f . --name shop"])
def test_commands_continue_and_say_what_they_skipped(command: str) -> None:
    result = CliRunner().invoke(program, command.split())
    assert result.exit_code == 0, result.output
    assert "note: cart.yaml:8:5: spec.strategy.canary: " in result.stderr


@pytest.mark.usefixtures("folder")
@pytest.mark.parametrize("command", ["run -f . cart --state-dir state", "simulate -f . --name cart"])
def test_commands_reject_the_canary_by_name(command: str) -> None:
    result = CliRunner().invoke(program, command.split())
    assert result.exit_code == Exit.BAD_INPUT
    assert "error: cart.yaml:8:5: spec.strategy.canary: " in result.output


def test_a_changed_service_is_checked_with_a_file_that_has_both_strategies(folder: Path) -> None:
    rollout, services = MINIMAL.split("---\n", 1)
    (folder / "cart.yaml").write_text(f"{CANARY}---\n{rollout}")
    (folder / "shop.yaml").write_text(services.replace("app: shop", "app: web"))
    result = CliRunner().invoke(program, ["lint", "--changed", "shop.yaml"])
    assert result.exit_code == Exit.BAD_INPUT
    assert set(re.findall(r"^error: ([\w.]+):\S+ (\S+):", result.stdout, re.MULTILINE)) == {
        ("shop.yaml", "spec.selector.app")
    }
