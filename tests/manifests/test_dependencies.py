"""The `after` list of a policy: how it is read and validated, alone and together with other rollouts."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner

from bluegreen.cli.program import program
from bluegreen.core.spec import Dependency
from bluegreen.core.spec.dependencies import DEPENDENCIES_MAX, VERSION_LABEL
from bluegreen.manifests import read_objects
from tests.manifests.problems import mentions, refused

API = {"name": "api", "version": "2.1"}


def rollout(name: str, *after: Any, version: str = "", **metadata: Any) -> dict[str, Any]:
    labels = {"app": name, **({VERSION_LABEL: version} if version else {})}
    container = {"name": name, "image": f"{name}:v1", "lifecycle": {"preStop": {"sleep": {"seconds": 5}}}}
    spec = {
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [container]}},
        "strategy": {"blueGreen": {"activeService": name}},
        "policy": {"after": list(after)},
    }
    metadata = {"name": name, **metadata}
    return {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "Rollout", "metadata": metadata, "spec": spec}


def lint(folder: Path, *objects: dict[str, Any]) -> dict[str, Any]:
    """Lint the objects, each in its own file. Return the output, without the warnings about missing Services."""
    for index, document in enumerate(objects):
        (folder / f"{index}.yaml").write_text(yaml.safe_dump(document))
    result = json.loads(CliRunner().invoke(program, ["lint", str(folder), "-o", "json"]).stdout)
    return {**result, "warnings": [warning for warning in result["warnings"] if warning["rule"] != "not-in-files"]}


def test_the_entries_are_read_in_order() -> None:
    loaded = read_objects([rollout("web", API, {"name": "auth", "namespace": "id"})], elsewhere=["Service"])
    assert loaded.rollouts[0].policy.after == (Dependency("api", version="2.1"), Dependency("auth", "id"))


@pytest.mark.parametrize(
    ("after", "expected"),
    [
        (["api"], "[0] | {name: NAME}"),
        ([{"version": "1"}], "[0].name"),
        ([{"name": "API"}], "[0].name | api"),
        ([{"name": "api", "version": 2.10}], "[0].version | quote"),
        ([{"name": "api", "version": ">=2"}], "[0].version | >=2"),
        ([{"name": "api", "verison": "2"}], "[0].verison | version"),
        ([{"name": "web"}], "[0].name"),
        ([API, {"name": "api", "namespace": "default"}], "[1].name | api"),
        ([{"name": f"api{number}"} for number in range(DEPENDENCIES_MAX + 1)], f" | {DEPENDENCIES_MAX}"),
    ],
)
def test_an_invalid_entry_is_an_error_at_its_field(after: list[Any], expected: str) -> None:
    with refused(f"spec.policy.after{expected}"):
        read_objects([rollout("web", *after)], elsewhere=["Service"])


def test_a_default_policy_cannot_have_dependencies(tmp_path: Path) -> None:
    policy = {**rollout("defaults"), "kind": "RolloutPolicy", "spec": {"defaultFor": "namespace", "after": [API]}}
    assert [problem["path"] for problem in lint(tmp_path, policy)["problems"]] == [["spec", "after"]]


def test_each_cycle_is_an_error_that_names_its_rollouts_and_their_lines(tmp_path: Path) -> None:
    edges = {"a": "b", "b": "c", "c": "a", "outside": "a", "left": "right", "right": "left"}
    first, second = lint(tmp_path, *(rollout(name, {"name": other}) for name, other in edges.items()))["problems"]
    assert re.search(r"\ba \S+ b \S+ c \S+ a$", first["message"])
    assert first["remedy"].endswith(", ".join(f"{tmp_path}/{index}.yaml:{first['line']}" for index in range(3)))
    assert (tmp_path / "0.yaml").read_text().splitlines()[first["line"] - 1].strip() == "- name: b"
    assert re.search(r"left \S+ right \S+ left$", second["message"])


def test_rollouts_with_the_same_names_in_another_namespace_are_no_cycle(tmp_path: Path) -> None:
    assert lint(tmp_path, rollout("web", API), rollout("api", {"name": "web"}, namespace="other"))["problems"] == []


@pytest.mark.parametrize(
    ("entry", "api", "rule", "fact"),
    [
        (API, rollout("api", version="v2.10.0"), None, ""),
        ({"name": "api"}, rollout("api"), "together", "api"),
        (API, rollout("api", version="2.1.0-rc.1"), "after-version", "2.1.0-rc.1"),
        (API, rollout("api", version="main"), "after-version", "main"),
        (API, rollout("api"), "after-version", VERSION_LABEL),
        (API, rollout("api", labels={VERSION_LABEL: "2.1"}), "after-version", "Rollout"),
        ({**API, "name": "apis"}, rollout("api"), "after-unknown", "api"),
        ({**API, "name": "aip"}, rollout("api"), "after-unknown", "api"),
        (API, rollout("api", namespace="core"), "after-unknown", "namespace: core"),
        ({**API, "namespace": "core"}, rollout("api", version="2.1", namespace="core"), None, ""),
    ],
)
def test_lint_warns_about_a_gate_that_passes_too_early_or_never(
    tmp_path: Path, entry: dict[str, str], api: dict[str, Any], rule: str | None, fact: str
) -> None:
    result = lint(tmp_path, rollout("web", entry), api)
    assert (result["problems"], [warning["rule"] for warning in result["warnings"]]) == ([], [rule] if rule else [])
    for warning in result["warnings"]:
        assert warning["path"][:4] == ["spec", "policy", "after", 0]
        assert mentions(f"{warning['message']} {warning['remedy']}", fact)


def test_a_dependency_in_other_files_is_only_noted(tmp_path: Path) -> None:
    result = lint(tmp_path, rollout("web", API), rollout("billing"))
    assert result["warnings"] == []
    assert any(mentions(note["message"], "api") for note in result["notes"])


def test_the_version_of_a_referenced_workload_counts_if_it_is_in_the_files(tmp_path: Path) -> None:
    api = rollout("api", version="2.0")
    spec = {"selector": api["spec"]["selector"], "template": api["spec"].pop("template")}
    reference = {"apiVersion": "apps/v1", "kind": "Deployment"}
    api["spec"]["workloadRef"] = {**reference, "name": "api"}
    assert lint(tmp_path, rollout("web", API), api)["warnings"] == []
    result = lint(tmp_path, rollout("web", API), api, {**reference, "metadata": {"name": "api"}, "spec": spec})
    assert [warning["rule"] for warning in result["warnings"]] == ["after-version"]


def test_a_warning_about_a_dependency_can_be_suppressed(tmp_path: Path) -> None:
    allowed = {"bluegreen.dev/allow": "after-version: the pipeline sets the label"}
    assert lint(tmp_path, rollout("web", API, annotations=allowed), rollout("api"))["warnings"] == []
