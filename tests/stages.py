"""A pytest plugin that divides the tests into the stages of `.ci/run` and of `make nightly`.

    pytest -p tests.stages --collect-only --write-stages     list the files of each stage in build/stages/
    pytest -p tests.stages --stage cluster                   run one stage, and import only its files

Importing all tests takes longer than some stages need to run theirs, and every worker process has to do it.
"""

from __future__ import annotations

import shutil
from collections.abc import Set
from functools import cache
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[1]
LISTS: Final = ROOT / "build" / "stages"
BY_MARKER: Final = {
    "pods": "pods",
    "manual": "manual",
    "alone": "alone",
    "cluster": "cluster",
    "servers": "servers",
    "search": "searches",
    "property": "searches",
    "nightly": "searches",
}
"""The first of these markers that a test has decides its stage. A test without any belongs to the stage `test`."""
STAGES: Final = ("test", *(prefix + name for name in sorted(set(BY_MARKER.values())) for prefix in ("", "nightly-")))


def stages_of(markers: Set[str]) -> set[str]:
    """Return the stages that run a test with these markers. Each test has at least one."""
    stage = next((stage for marker, stage in BY_MARKER.items() if marker in markers), "test")
    is_random = bool(markers & {"hypothesis", "property"})
    if "nightly" in markers:
        return {f"nightly-{stage}"}
    if stage == "test":
        return {"test", "searches", "nightly-searches"} if is_random else {"test"}  # with more examples each time
    if is_random or stage in ("cluster", "alone"):
        return {stage, f"nightly-{stage}"}  # with other seeds, and on the newest Kubernetes
    return {stage}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--stage", choices=STAGES, help="run only the tests of this stage")
    parser.addoption("--write-stages", action="store_true", help=f"list the files of each stage in {LISTS}")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    stage = config.getoption("stage")
    return True if stage and collection_path not in _paths(stage) else None


@pytest.hookimpl(trylast=True)  # after the plugins that add markers
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if stage := config.getoption("stage"):
        items[:] = [item for item in items if stage in _stages(item)]


def pytest_collection_finish(session: pytest.Session) -> None:
    """Write the lists, unless a file could not be imported: its tests would be missing from every stage."""
    if not session.config.getoption("write_stages"):
        return
    shutil.rmtree(LISTS, ignore_errors=True)
    if session.testsfailed:
        return
    _check_samples(session.items)
    files: dict[str, set[str]] = {stage: set() for stage in STAGES}
    for item in session.items:
        for stage in _stages(item):
            files[stage].add(item.nodeid.partition("::")[0])
    LISTS.mkdir(parents=True)
    for stage, names in files.items():
        (LISTS / stage).write_text("".join(f"{name}\n" for name in sorted(names)))


def _check_samples(items: list[pytest.Item]) -> None:
    """Refuse a `sampled` marker that names no existing case. A renamed case would leave CI unnoticed."""
    existing = {item.nodeid for item in items}
    for item in items:
        for sample in item.iter_markers("sampled"):
            named = {f"{item.nodeid.partition('[')[0]}[{case}]" for case in sample.args}
            if missing := named - existing:
                raise pytest.UsageError(f"the marker `sampled` names a case that does not exist: {min(missing)}")


def _stages(item: pytest.Item) -> set[str]:
    return stages_of({marker.name for marker in item.iter_markers()})


@cache
def _paths(stage: str) -> set[Path]:
    """Return the files of a stage, and the folders that lead to them."""
    files = [ROOT / name for name in (LISTS / stage).read_text().splitlines()]
    return {path for file in files for path in (file, *file.parents)}
