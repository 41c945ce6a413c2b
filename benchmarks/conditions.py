"""Benchmark compiling and evaluating conditions, and compare evaluation with Google's C++ CEL implementation."""

from __future__ import annotations

import time
from collections.abc import Callable

from cel_expr_python import cel  # type: ignore[import-untyped]

from bluegreen.core.conditions import VARIABLES
from bluegreen.core.conditions.engine import CelEngine
from bluegreen.core.spec import JSON

SECONDS = 0.5
CASES: dict[str, JSON] = {
    "result[0] >= 0.99": [0.995],
    "size(result) == 0 || result[0] >= 0.95": [0.995],
    "result.success > 0.99 && result.p99 < 250.0": {"success": 0.999, "p99": 120.5},
    "result.all(r, r >= 0.99)": [0.995] * 10,
}


def _rate(work: Callable[[], object]) -> float:
    """Return calls per second, as the best of three runs."""
    best = 0.0
    for _ in range(3):
        count = 0
        began = time.perf_counter()
        while (elapsed := time.perf_counter() - began) < SECONDS:
            work()
            count += 1
        best = max(best, count / elapsed)
    return best


def main() -> None:
    """Print the results for a few typical conditions."""
    native_env = cel.NewEnv(variables=dict.fromkeys(VARIABLES, cel.Type.DYN))
    for source, result in CASES.items():
        variables = {"result": result, "labels": {}}
        program = CelEngine().compile(source, VARIABLES)
        other = native_env.compile(source)
        rate = _rate(lambda program=program, variables=variables: program.evaluate(variables))  # type: ignore[misc]
        native = _rate(lambda other=other, variables=variables: other.eval(data=variables).value())  # type: ignore[misc]
        compiling = _rate(lambda source=source: CelEngine().compile(source, VARIABLES))  # type: ignore[misc]
        print(
            f"{source}: {rate:,.0f} evaluations/s, {native / rate:.0f} x slower than C++ ({native:,.0f}/s); "
            f"{1000 / compiling:.2f} ms to compile"
        )
