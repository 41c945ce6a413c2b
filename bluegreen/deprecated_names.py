"""Old names of public modules, classes and functions, in one table: programs that import them keep working.

A module that is gone is imported from its new place. In a module that still exists, an old name is looked up by

    if not TYPE_CHECKING:
        __getattr__ = deprecated_names.attributes(__name__)

Either way a `DeprecationWarning` says what to import instead.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final
from warnings import warn

if TYPE_CHECKING:
    from importlib.abc import Loader
else:
    Loader = object  # importlib.abc brings importlib.resources and tempfile into every program

RENAMED: Final = {
    "bluegreen.backends.kubernetes.api:Minded": "bluegreen.backends.kubernetes.api:RequestInterceptor",
    "bluegreen.backends.layers": "bluegreen.backends.router_context",
    "bluegreen.backends.layers:Layer": "bluegreen.backends.router_context:RouterContext",
    "bluegreen.controller.elector": "bluegreen.controller.leader_election",
    "bluegreen.controller.elector:Elector": "bluegreen.controller.leader_election:LeaderElector",
    "bluegreen.controller.queue": "bluegreen.controller.workqueue",
    "bluegreen.controller.queue:Queue": "bluegreen.controller.workqueue:WorkQueue",
    "bluegreen.controller.queue:Turn": "bluegreen.controller.workqueue:WorkTiming",
    "bluegreen.controller.stores": "bluegreen.backends.kubernetes.informer",
    "bluegreen.controller.stores:Blind": "bluegreen.backends.kubernetes.informer:CacheMiss",
    "bluegreen.controller.stores:Entry": "bluegreen.backends.kubernetes.informer_entry:CachedObject",
    "bluegreen.controller.stores:Store": "bluegreen.backends.kubernetes.informer:Informer",
    "bluegreen.controller.stores:Stores": "bluegreen.backends.kubernetes.informer:Informers",
    "bluegreen.metrics.http:Request": "bluegreen.metrics.http:HttpRequest",
    "bluegreen.testing.conformance.hooks:Case": "bluegreen.testing.conformance.hooks:HooksCase",
    "bluegreen.testing.conformance.hooks:Stage": "bluegreen.testing.conformance.hooks:HooksStage",
    "bluegreen.testing.conformance.metrics:Case": "bluegreen.testing.conformance.metrics:MetricsCase",
    "bluegreen.testing.conformance.records:Case": "bluegreen.testing.conformance.records:RecordsCase",
    "bluegreen.testing.conformance.records:Stage": "bluegreen.testing.conformance.records:RecordsStage",
    "bluegreen.testing.conformance.router:Case": "bluegreen.testing.conformance.router:RouterCase",
    "bluegreen.testing.conformance.router:Stage": "bluegreen.testing.conformance.router:RouterStage",
    "bluegreen.testing.conformance.workloads:Case": "bluegreen.testing.conformance.workloads:WorkloadsCase",
    "bluegreen.testing.conformance.workloads:Stage": "bluegreen.testing.conformance.workloads:WorkloadsStage",
    "bluegreen.testing.conformance:Violation": "bluegreen.testing.conformance:ConformanceError",
    "bluegreen.testing.explorer:Progress": "bluegreen.testing.explorer:SearchProgress",
    "bluegreen.testing.simulator:LayerManners": "bluegreen.testing.simulator:LayerBehaviour",
    "bluegreen.testing.simulator:Release": "bluegreen.testing.simulator:ScheduledRelease",
    "bluegreen.testing.simulator:Witness": "bluegreen.testing.simulator:SampleResults",
    "bluegreen.testing.simulator:World": "bluegreen.testing.simulator:SimulatedWorld",
    "bluegreen.testing.simulator:witness": "bluegreen.testing.simulator:sample_results_of",
    "bluegreen.testing.soak:Found": "bluegreen.testing.soak:SoakFailure",
    "bluegreen.testing.soak:Ran": "bluegreen.testing.soak:SoakRun",
    "bluegreen.testing.soak:Scenario": "bluegreen.testing.soak:SoakScenario",
    "bluegreen.testing.soak:drawn": "bluegreen.testing.soak:draw_scenario",
    "bluegreen.testing.soak:judged": "bluegreen.testing.soak:play_and_check",
    "bluegreen.testing.soak:lines": "bluegreen.testing.soak:scenario_source",
    "bluegreen.testing.soak:python": "bluegreen.testing.soak:to_source",
    "bluegreen.testing.soak:smaller": "bluegreen.testing.soak:shrink",
    "bluegreen.testing.soak:story": "bluegreen.testing.soak:failure_context",
    "bluegreen.testing.trace:Happening": "bluegreen.testing.trace:TraceEvent",
    "bluegreen.testing.trace:brief": "bluegreen.testing.trace:format_action",
    "bluegreen.testing.trace:words": "bluegreen.testing.trace:format_moment",
    "bluegreen.testing.verifying": "bluegreen.testing.verification",
    "bluegreen.testing.verifying:Shown": "bluegreen.testing.verification:ExampleScenario",
    "bluegreen.values": "bluegreen.json_values",
    "bluegreen.values:kept": "bluegreen.json_values:truncated",
}
"""Old place to new place: a module, or a `module:name`. A name that is not listed has kept it."""


def attributes(module: str) -> Callable[[str], Any]:
    """The `__getattr__` of a module: finds what had another name there, or in its successor."""

    def find(name: str) -> Any:
        successor = RENAMED.get(module, module)
        place = RENAMED.get(f"{module}:{name}", f"{successor}:{name}")
        if (name.startswith("__") and name != "__all__") or place == f"{module}:{name}":
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        new_module, _, new_name = place.partition(":")
        found = getattr(import_module(new_module), new_name)
        warn(f"{module}.{name} is now {new_module}.{new_name}", DeprecationWarning, stacklevel=2)
        return found

    return find


class _Finder:
    """Finds the modules of the table that are no files any more. Others are found before it is asked."""

    def find_spec(
        self, name: str, _path: Sequence[str] | None = None, _target: ModuleType | None = None
    ) -> ModuleSpec | None:
        return ModuleSpec(name, _Loader(), is_package=True) if name in RENAMED else None


class _Loader(Loader):
    """Loads an old module as one that is empty, and looks everything up in its successor."""

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = attributes(module.__name__)


def install() -> None:
    """Lets `import` find the old modules. Again it changes nothing."""
    if not any(isinstance(one, _Finder) for one in sys.meta_path):
        sys.meta_path.append(_Finder())
