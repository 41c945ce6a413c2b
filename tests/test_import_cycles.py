"""No module imports itself through other modules. The contract in pyproject.toml covers only siblings."""

import tomllib
from collections.abc import Iterable
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

import grimp
import pytest

PYPROJECT = Path(__file__).parent.parent / "pyproject.toml"
SETTINGS = tomllib.loads(PYPROJECT.read_text())["tool"]["importlinter"]


def cycle_in(package: str, ignored: Iterable[str] = ()) -> set[str]:
    """Return the modules of one import cycle, or nothing. The graph is built as import-linter builds it."""
    without_types = SETTINGS.get("exclude_type_checking_imports", False)
    graph = grimp.build_graph(package, exclude_type_checking_imports=without_types, cache_dir=None)
    for expression in ignored:
        for match in graph.find_matching_direct_imports(expression):
            graph.remove_import(importer=match["importer"], imported=match["imported"])
    try:
        TopologicalSorter({name: graph.find_modules_directly_imported_by(name) for name in graph.modules}).prepare()
    except CycleError as error:
        return set(error.args[1])
    return set()


def test_the_modules_have_no_import_cycle() -> None:
    (contract,) = (contract for contract in SETTINGS["contracts"] if contract["type"] == "acyclic_siblings")
    assert cycle_in("bluegreen", contract.get("ignored_imports", ())) == set()


@pytest.mark.parametrize("place", ["def function():", "if TYPE_CHECKING:"])
def test_a_cycle_through_a_deferred_import_is_found(
    place: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "planted").mkdir()
    (tmp_path / "planted" / "__init__.py").write_text("import planted.inner\n")
    (tmp_path / "planted" / "inner.py").write_text(f"{place}\n    import planted\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert cycle_in("planted") == {"planted", "planted.inner"}
    assert cycle_in("planted", ["planted.inner -> planted"]) == set()
