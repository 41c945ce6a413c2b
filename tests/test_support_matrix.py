"""Every built-in router and metric provider has a section in the reference and a row in the support matrix."""

import re
import tomllib

import pytest

from bluegreen.backends.kubernetes.routers.factory import _BUILT_IN, problems_of
from bluegreen.manifests import load
from bluegreen.manifests.analysis.provider import FUNCTION
from bluegreen.plugins import METRICS, ROUTERS
from tests.support.manual import DOCS, ROUTER_PAGES, router_blocks, router_page, router_section

ENTRY_POINTS = tomllib.loads((DOCS.parent / "pyproject.toml").read_text())["project"]["entry-points"]
ROUTER_KINDS = sorted({*_BUILT_IN, *ENTRY_POINTS[ROUTERS]})
PROVIDER_KINDS = sorted({FUNCTION, *ENTRY_POINTS[METRICS]})
MATRIX = DOCS / "reference" / "limits.md"


def linked_rows(text: str, pages: str) -> set[tuple[str, str]]:
    """Return the name and target of each link that starts a table row and leads to a page that matches `pages`."""
    return set(re.findall(rf"^\| \[`(\w+)`\]\(((?:{pages})\.md#\w+)\) \|", text, re.MULTILINE))


def router_link(kind: str) -> str:
    return f"{router_page(kind).name}#{kind.lower()}"


def provider_page(kind: str) -> str:
    return "hooks.md" if kind == "job" else "providers.md"


def test_the_matrix_links_to_the_section_of_every_router() -> None:
    expected = {(kind, f"routers/{router_link(kind)}") for kind in ROUTER_KINDS}
    assert linked_rows(MATRIX.read_text(), r"routers/\w+") == expected


def test_the_matrix_links_to_the_section_of_every_metric_provider() -> None:
    expected = {(kind, f"{provider_page(kind)}#{kind.lower()}") for kind in PROVIDER_KINDS}
    assert linked_rows(MATRIX.read_text(), "providers|hooks") == expected


def test_the_router_overview_has_a_settle_time_for_every_router() -> None:
    overview = (ROUTER_PAGES / "README.md").read_text()
    rows = re.findall(r"\| \[`(\w+)`\]\((\S+)\)[^|]* \| [\d.]+ s \|$", overview, re.MULTILINE)
    assert dict(rows) == {kind: router_link(kind).removeprefix("README.md") for kind in ROUTER_KINDS}


@pytest.mark.parametrize("kind", ROUTER_KINDS)
def test_every_router_has_a_section_with_the_standard_parts(kind: str) -> None:
    assert "kind: RolloutPolicy" in router_section(kind)
    assert "| Option | Default | Description |" in router_section(kind)
    assert "(../known-limits.md#routers)" in router_page(kind).read_text()


@pytest.mark.parametrize("kind", ROUTER_KINDS)
def test_the_example_policy_of_every_router_is_valid(kind: str) -> None:
    manifests = (DOCS.parent / "examples" / "minimal.yaml").read_text().rpartition("---\n")[0]
    policy = router_blocks(kind, "yaml")[0]
    rollout = load(f"{manifests}---\n{policy}")
    assert kind in {router.kind for router in rollout.policy.routers}
    assert problems_of(rollout) == []


@pytest.mark.parametrize("kind", PROVIDER_KINDS)
def test_every_metric_provider_has_a_section(kind: str) -> None:
    page = (DOCS / "reference" / provider_page(kind)).read_text()
    assert re.search(rf"^## `?{kind}`?$", page, re.MULTILINE | re.IGNORECASE)
