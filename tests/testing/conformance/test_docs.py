"""The manual names every conformance suite. `tests/manual` runs the page's examples."""

import importlib
import re
from pathlib import Path

from bluegreen.testing import conformance

ROOT = Path(__file__).parents[3]
PAGE = ROOT / "docs/how-to/extend.md"
SUITES = ("workloads", "router", "records", "hooks", "metrics")


def test_every_suite_has_an_example_that_runs_all_of_its_rules() -> None:
    for name in SUITES:
        assert f'parametrize("rule", {name}.RULES)' in (ROOT / f"examples/conformance/test_{name}.py").read_text()


def test_the_page_counts_the_rules_of_every_suite() -> None:
    counts = {name: len(importlib.import_module(f"{conformance.__name__}.{name}").RULES) for name in SUITES}
    rows = re.findall(r"^\| `(\w+)` \| (\d+) \|", PAGE.read_text(), re.MULTILINE)
    assert {name: int(count) for name, count in rows} == counts
    assert f"\n{sum(counts.values())} passed" in PAGE.read_text()
