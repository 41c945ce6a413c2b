"""The bundled pytest plugin. It provides virtual time, and prints a simulation's timeline when a test fails.

It also lists the conformance rules that tested nothing.

pytest loads the plugin wherever bluegreen is installed, so it defers its imports until a test needs them.
Disable it with `-p no:bluegreen`.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Coroutine, Generator, Iterator
from typing import Any

import pytest

type RunInVirtualTime = Callable[[Coroutine[Any, Any, Any]], Any]
"""The type of the `virtual_time` fixture: a function that runs a coroutine to completion and returns its result."""
_NO_FAULTY_BUILD = "no build is faulty, so"
"""The start of the warning that a `Trace` logs for a level that may have been meant as a real value."""
_UNTESTED = "bluegreen_untested"
"""The attribute of a test's report that lists its untested rules. pytest-xdist sends it to the main process."""


@pytest.fixture(scope="session")
def virtual_time() -> RunInVirtualTime:
    """Return a function that runs a coroutine to completion in virtual time: `virtual_time(main())`.

    Each call uses a new event loop, so no state is shared between tests or between the examples of `@given`.
    """
    from bluegreen.testing.virtual_time import run

    return run


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    call: pytest.CallInfo[None],
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the timeline of a simulated release to the report of a test that fails on `assert condition, trace`.

    Without this hook, pytest would print only the one-line repr of the `Trace` object.
    """
    report = yield
    if call.excinfo is not None and report.failed:
        report.sections += [(f"timeline of {name}", text.lstrip("\n")) for name, text in _named_traces(call.excinfo)]
    if untested := sys.modules.get("bluegreen.testing.conformance.untested"):
        vars(report)[_UNTESTED] = untested.take_untested()
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """List the untested conformance rules, and the passed tests that timed a faulty build although there was none."""
    for report in terminalreporter.stats.get("passed", ()):
        notes = [line for line in getattr(report, "caplog", "").splitlines() if _NO_FAULTY_BUILD in line]
        if notes:
            terminalreporter.line(f"{report.nodeid}: {notes[0][notes[0].index(_NO_FAULTY_BUILD) :]}", yellow=True)
    lines = [
        f"{report.nodeid}{'' if rule in report.nodeid else f' [{rule}]'}: needs {needs}"
        for reports in terminalreporter.stats.values()
        for report in reports
        for rule, needs in getattr(report, _UNTESTED, ())
    ]
    if lines:
        terminalreporter.section("conformance rules that tested nothing", yellow=True)
        terminalreporter.line("\n".join(sorted(lines)))


def _named_traces(failure: pytest.ExceptionInfo[BaseException]) -> Iterator[tuple[str, str]]:
    """Yield (variable name, timeline text) for each `Trace` or `OutcomeRates` that a test's failure message mentions.

    Traces are found among the local variables in the traceback. Each is yielded only once.
    """
    if "bluegreen.testing.trace.recorder" not in sys.modules:
        return
    from bluegreen.testing.simulator import OutcomeRates
    from bluegreen.testing.trace import Trace

    message = str(failure.value)
    seen = set[int]()
    for entry in failure.traceback:
        for name, value in entry.locals.items():
            if isinstance(value, Trace | OutcomeRates) and id(value) not in seen and repr(value) in message:
                seen.add(id(value))
                yield name, str(value)
