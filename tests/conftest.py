"""How much the property tests try, and what continuous integration does not let pass.

    BLUEGREEN_EXAMPLES=5000 .venv/bin/pytest tests/engine/test_properties_engine.py

tries so many scenarios of each property, for as long as that takes. Every run tries the same scenarios, unless
`BLUEGREEN_NIGHTLY` is set, as `make nightly` does.
"""

from __future__ import annotations

import gc
import os
from collections.abc import Generator
from contextlib import contextmanager, nullcontext
from importlib import import_module
from pkgutil import walk_packages

import pytest
from coverage import Coverage
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

# Some folders import this plugin before others load it, depending on the order in which they are named.
pytest.register_assert_rewrite("tests.cluster.fixtures")

# Only `make mutants` collects this folder: a planted bug that no longer fits the code must not block a change.
collect_ignore = ["mutants"]

USUAL = 40
EXAMPLES = int(os.environ.get("BLUEGREEN_EXAMPLES") or USUAL)
MANY = EXAMPLES > USUAL
CORES_TESTS = tuple(f"tests/{one}" for one in ("core/", "engine/", "manifests/", "backends/memory/", "test_"))
IN_CI = os.environ.get("CI") == "true"
NIGHTLY = bool(os.environ.get("BLUEGREEN_NIGHTLY"))
NO_HISTORY = "the checkout lacks the Git history"
"""The only reason for which a `real` test may be skipped in CI. No installation can bring back a released version."""

settings.register_profile(
    "bluegreen",
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.data_too_large],
    max_examples=EXAMPLES,
    derandomize=not NIGHTLY,
    print_blob=NIGHTLY,
)
settings.load_profile("bluegreen")
if not NIGHTLY:
    # Hypothesis also draws the literals of every module that the process has imported so far. With those, a seed gives
    # other examples whenever other tests ran before. It has no setting for that.
    providers._get_local_constants = providers.Constants
for variable in ("BLUEGREEN_BACKEND", "GITHUB_ACTIONS"):  # they change what commands act on, and what they print
    os.environ.pop(variable, None)
if "PYTEST_XDIST_WORKER" in os.environ:
    os.environ.pop("COVERAGE_PROCESS_START", None)  # this process is measured, and none that a test starts


def pytest_configure() -> None:
    """Imports the core while it is measured: a line that runs at another time would count as one that never does."""
    if measured := Coverage.current():
        for source in measured.get_option("run:source") or []:
            core = import_module(str(source).replace("/", "."))
            for one in walk_packages(getattr(core, "__path__", []), f"{core.__name__}."):
                import_module(one.name)


@contextmanager
def _unmeasured() -> Generator[None]:
    """Pause the coverage measurement, if there is one."""
    measured = Coverage.current()
    if measured:
        measured.stop()
    try:
        yield
    finally:
        if measured:
            measured.start()


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Collect the tests without measuring coverage or looking for garbage, which would double the time."""
    gc.disable()
    with _unmeasured():
        return (yield)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Where processes share the tests, those of a file stay together, since what they share is started once; and the
    files whose tests may take longest come first, so that nobody waits for them at the end.

    With more examples than usual a property may take its time, and so may the whole session. So may a nightly one.
    """
    for item in items:
        if not item.get_closest_marker("xdist_group"):
            item.add_marker(pytest.mark.xdist_group(item.nodeid.partition("::")[0]))
        if MANY and item.get_closest_marker("hypothesis"):
            item.add_marker(pytest.mark.timeout(0))
    if hasattr(config, "workerinput"):
        items.sort(key=_may_take_s, reverse=True)
    if MANY or NIGHTLY:
        config.option.session_timeout = 0


def pytest_itemcollected(item: pytest.Item) -> None:
    """Leave the cases of a `sampled` test that its marker does not name to `make nightly`."""
    sample = item.get_closest_marker("sampled")
    if sample and item.callspec.id not in sample.args:
        item.add_marker(pytest.mark.nightly)


def pytest_collection_finish() -> None:
    """What is there now stays to the end. Looking through it for garbage would stop some test for a second or more."""
    gc.freeze()
    gc.enable()


def _may_take_s(item: pytest.Item) -> float:
    own = item.get_closest_marker("timeout")
    return float(own.args[0]) if own else 0


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Only the core's own tests count for what is covered of it: what others come through is not what they check."""
    with nullcontext() if item.nodeid.startswith(CORES_TESTS) else _unmeasured():
        return (yield)


def pytest_sessionfinish() -> None:
    """Saves what was covered: a process that shares the tests is killed soon after it has said that it is done."""
    if measured := Coverage.current():
        measured.stop()
        measured.save()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """In continuous integration a test with a real server that skips has failed: the server has to be there."""
    report = yield
    if item.config.get_verbosity() < 1:  # the built-in adapters lack abilities on purpose, so only -v lists the rules
        vars(report).pop("bluegreen_untested", None)
    skipped = report.skipped and not hasattr(report, "wasxfail")
    if skipped and item.get_closest_marker("real") and IN_CI:
        why = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
        if NO_HISTORY not in why:
            report.outcome = "failed"
            report.longrepr = f"under CI=true nothing real is skipped: {why}"
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the requests of each scenario on real pods. xdist's main process loads no conftest of a subfolder."""
    lines = [
        f"{report.head_line.partition('@')[0]}: {value}"
        for reports in terminalreporter.stats.values()
        for report in reports
        for name, value in getattr(report, "user_properties", ())
        if name == "requests"
    ]
    if lines:
        terminalreporter.section("requests on real pods, on new and on kept connections, by revision")
        terminalreporter.line("\n".join(sorted(lines)))


@pytest.fixture(autouse=True)
def _no_wait_for_the_commit(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a controller in this process start a release at once. `tests/contract` and the real programs do wait."""
    if request.node.nodeid.startswith(("tests/controller/", "tests/compat/")):
        monkeypatch.setattr("bluegreen.backends.kubernetes.workloads.release_hold.QUIET_S", 0.0)
