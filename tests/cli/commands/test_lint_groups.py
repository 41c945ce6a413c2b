"""The text output explains each lint rule once, and lists every place where the rule applies."""

import json
import re
from pathlib import Path

import pytest

from tests.cli.commands.test_lint_in_ci import ROLLOUT, SERVICES, commands, lint, write


@pytest.fixture(autouse=True)
def _in_an_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def applications(count: int) -> list[str]:
    """Write one file for each of several applications, which have the same warnings. Return the names."""
    return write({f"app{n}.yaml": f"{ROLLOUT}---\n{SERVICES}".replace("shop", f"app{n}") for n in range(count)})


@pytest.mark.parametrize("options", [(), ("--changed",)])
def test_each_rule_is_explained_once_and_every_place_is_listed(options: tuple[str, ...]) -> None:
    files = applications(10)
    warnings = json.loads(lint(*options, *files, "-o", "json").stdout)["warnings"]
    text = lint(*options, *files).stderr
    assert [warning["rule"] for warning in warnings].count("no-prestop") == 10
    assert text.count("warning: ") == len({warning["rule"] for warning in warnings})
    assert text.count("[no-prestop]") == 1
    places = [f"{warning['file']}:{warning['line']}:{warning['column']}" for warning in warnings]
    assert sorted(re.findall(r"\w+\.yaml:\d+:\d+", text)) == sorted(places)


def test_annotations_stay_separate() -> None:
    annotations = commands(lint("--github", *applications(3)).output)
    assert [properties["title"] for _, properties, _ in annotations].count("bluegreen lint (no-prestop)") == 3


def test_a_further_warning_keeps_a_message_and_a_remedy_that_differ() -> None:
    services = SERVICES.replace("name: shop-preview", "name: shop-previw").replace("name: shop\n", "name: other\n")
    text = lint(*write({"shop.yaml": f"{ROLLOUT}---\n{services}"})).stderr
    assert (
        "    pass all related files: -f FILE -f FILE\n"
        "    also at shop.yaml:20:23: Service shop-preview is not in these files\n"
        "        did you mean shop-previw?\n"
    ) in text
