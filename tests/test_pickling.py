"""Exceptions and results survive pickling, as process pools and task queues require."""

import inspect
import pickle
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, get_args

import pytest

from bluegreen import Degraded, Phase, release
from bluegreen.backends.local import place
from bluegreen.core.gates import No, Stage
from bluegreen.core.record import Reason
from bluegreen.engine.events import Failed
from bluegreen.errors import BluegreenError, PermanentBackendError, Problem
from bluegreen.manifests import ManifestError, read_text
from bluegreen.notifications.templates import TemplateError
from bluegreen.testing.simulator import simulate
from bluegreen.testing.verification import verify
from tests.manual.api_reference import exported
from tests.support.engines import Told, driving, virtual
from tests.support.worlds import V2, Says, rollout

ARGUMENTS = {
    "problems": [Problem(("spec", "replicas"), "is negative", "use 1")],
    "phase": Degraded(V2, datetime(2026, 1, 1, tzinfo=UTC), Reason.ABORTED, "aborted", "it was aborted"),
    "path": Path("shop.trace"),
    "place": place(Path("state"), "shop"),
    "line": 1,
    "column": 2,
    "offset": 3,
}
"""Constructor arguments by name. Any other parameter gets a string."""
MANIFEST = """
apiVersion: argoproj.io/v1alpha1
kind: Rollout
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec: {containers: [{name: shop, image: "shop:v1"}]}
  strategy:
    blueGreen: {activeService: shop}
"""


def subclasses(kind: type) -> Iterator[type]:
    for subclass in kind.__subclasses__():
        yield subclass
        yield from subclasses(subclass)


def exception_classes() -> set[type]:
    """Return the public exception classes, and the other subclasses of `BluegreenError` that their modules load."""
    values = [name.value() for name in exported()]
    public = {value for value in values if isinstance(value, type) and issubclass(value, BaseException)}
    return public | {kind for kind in subclasses(BluegreenError) if kind.__module__.startswith("bluegreen.")}


def example(kind: type) -> BaseException:
    """Return an instance with a value for every parameter of the constructor."""
    if not inspect.isfunction(kind.__init__):
        return kind("it failed")
    names = list(inspect.signature(kind).parameters)
    return kind(**{name: ARGUMENTS.get(name, f"the {name}") for name in names})


def copied(value: Any) -> Any:
    return pickle.loads(pickle.dumps(value))


def described(error: BaseException) -> tuple[object, ...]:
    return type(error), str(error), error.args, vars(error)


def test_every_public_exception_keeps_its_type_message_and_attributes() -> None:
    kinds = exception_classes()
    assert {"PermanentBackendError", "Forbidden", "Violation", "ScriptError"} <= {kind.__name__ for kind in kinds}
    for kind in kinds | {TemplateError}:
        error = example(kind)
        error.add_note("a note")
        assert described(copied(error)) == described(error)


def test_a_real_manifest_error_and_a_loaded_manifest_survive() -> None:
    with pytest.raises(ManifestError) as raised:
        read_text(MANIFEST.replace("activeService", "activeServise"))
    assert described(copied(raised.value)) == described(raised.value)
    assert copied(read_text(MANIFEST)) == read_text(MANIFEST)


@virtual
async def test_the_results_and_events_of_an_engine_survive() -> None:
    told = Told()
    declared = rollout(auto_promotion_enabled=False, gates=(Says("errors", No("too many"), Stage.POST_PROMOTION),))
    async with driving(declared, told) as (engine, world):
        results: list[object] = [await release(engine, declared.with_image("v2")), await engine.status()]
        await engine.promote(V2, by="ann")
        results += [await engine.wait_until_retired(), await engine.status(), world.record]
    results += [await engine.step(), *told.events]
    assert {type(event.record.phase) for event in told.events if getattr(event, "record", None)} == {*get_args(Phase)}
    assert copied(results) == results
    failed = copied(Failed("switch", PermanentBackendError("forbidden", remedy="allow it"), 1.0, rollout_name="shop"))
    assert (failed.error.remedy, failed.rollout_name) == ("allow it", "shop")


def test_the_results_of_the_simulator_survive() -> None:
    trace = simulate(rollout())
    copy = copied(trace)
    assert (str(copy), copy.live("next"), copy.promotions) == (str(trace), trace.live("next"), trace.promotions)
    report = verify(rollout(replicas=0))
    assert copied(report) == report
