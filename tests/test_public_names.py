"""What `import bluegreen` gives, and what it does not cost."""

import json
import subprocess
import sys

import pytest

import bluegreen

HEAVY = ("aiohttp", "celpy", "cattrs", "yaml", "click", "rich", "hypothesis", "kubernetes_asyncio", "sqlite3")


def fresh(program: str) -> dict[str, list[str]]:
    """What a new interpreter prints, as JSON."""
    run = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=150, check=True)
    answer: dict[str, list[str]] = json.loads(run.stdout)
    return answer


def test_every_exported_name_can_be_imported() -> None:
    assert [name for name in bluegreen.__all__ if not hasattr(bluegreen, name)] == []


def test_a_name_that_is_not_there_is_an_attribute_error() -> None:
    with pytest.raises(AttributeError, match="'bluegreen' has no attribute 'Canary'"):
        _ = bluegreen.Canary


def test_deciding_loads_no_adapter_and_nothing_heavy() -> None:
    program = "import json, sys; from bluegreen import decide; print(json.dumps({'loaded': sorted(sys.modules)}))"
    loaded = fresh(program)["loaded"]
    assert "bluegreen.core.decide" in loaded, "the list is that of the new interpreter"
    assert [one for one in loaded if one.split(".")[0] in HEAVY] == []
    parts = ("backends", "metrics", "controller", "cli", "testing", "manifests", "engine")
    assert [one for one in loaded if one.startswith(tuple(f"bluegreen.{part}" for part in parts))] == []


def test_the_engine_on_the_memory_backend_needs_nothing_heavy_either() -> None:
    program = (
        "import json, sys; from bluegreen import Engine; from bluegreen.backends import memory; "
        "print(json.dumps({'loaded': sorted(sys.modules)}))"
    )
    loaded = fresh(program)["loaded"]
    assert "bluegreen.engine.engine" in loaded
    assert [one for one in loaded if one.split(".")[0] in HEAVY] == []
