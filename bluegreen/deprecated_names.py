"""Old names of public modules, classes, functions, members and parameters. Programs that use them keep working.

Every use of an old name gives a `DeprecationWarning` that names its successor.

- A module that moved has a row in `RENAMED`. Importing the old path returns the new module itself, so `import *`,
  `mock.patch` and submodules work. A package's row also covers the modules below it.
- A module-level name has a row in `RENAMED` too. Its module, like the parent package of a moved module, ends with:

      if not TYPE_CHECKING:
          __getattr__ = deprecated_names.attributes(__name__)

- Methods and properties use the class decorator `members`, and keyword parameters use the decorator `parameters`.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import wraps
from importlib import import_module
from importlib.machinery import ModuleSpec
from operator import attrgetter
from types import FrameType, ModuleType
from typing import TYPE_CHECKING, Any, Final, TypeVar, cast
from warnings import warn_explicit

if TYPE_CHECKING:
    from importlib.abc import Loader
else:
    Loader = object  # importlib.abc would import importlib.resources and tempfile into every program

_Class = TypeVar("_Class", bound=type)
_Function = TypeVar("_Function", bound=Callable[..., Any])

RENAMED: Final = {
    "bluegreen.actions": "bluegreen.core.actions",
    "bluegreen.analysis": "bluegreen.core.analysis",
    "bluegreen.backends.alb": "bluegreen.backends.gateways.alb",
    "bluegreen.backends.envoy": "bluegreen.backends.gateways.envoy",
    "bluegreen.backends.google_cloud": "bluegreen.backends.gateways.google_cloud",
    "bluegreen.backends.haproxy": "bluegreen.backends.gateways.haproxy",
    "bluegreen.backends.kong": "bluegreen.backends.gateways.kong",
    "bluegreen.backends.kubernetes.api": "bluegreen.backends.kubernetes.client.api",
    "bluegreen.backends.kubernetes.client.api:Minded": "bluegreen.backends.kubernetes.client.api:RequestInterceptor",
    "bluegreen.backends.kubernetes.gateway_api": "bluegreen.backends.kubernetes.routers.gateway_api",
    "bluegreen.backends.kubernetes.informer": "bluegreen.backends.kubernetes.cache.informer",
    "bluegreen.backends.kubernetes.istio": "bluegreen.backends.kubernetes.routers.istio",
    "bluegreen.backends.kubernetes.kinds": "bluegreen.backends.kubernetes.client.kinds",
    "bluegreen.backends.kubernetes:over": "bluegreen.backends.kubernetes:backend_for",
    "bluegreen.backends.layers": "bluegreen.backends.router_context",
    "bluegreen.backends.layers:Layer": "bluegreen.backends.router_context:RouterContext",
    "bluegreen.backends.local.process": "bluegreen.backends.local.runtime.process",
    "bluegreen.backends.memory:over": "bluegreen.backends.memory:backend_for",
    "bluegreen.backends.nginx": "bluegreen.backends.gateways.nginx",
    "bluegreen.backends.traefik": "bluegreen.backends.gateways.traefik",
    "bluegreen.backends.webhook": "bluegreen.backends.gateways.webhook",
    "bluegreen.commands": "bluegreen.core.commands",
    "bluegreen.conditions": "bluegreen.core.conditions",
    "bluegreen.controller.elector": "bluegreen.controller.runtime.leader_election",
    "bluegreen.controller.elector:Elector": "bluegreen.controller.runtime.leader_election:LeaderElector",
    "bluegreen.controller.install:argos": "bluegreen.controller.install:argo_crds",
    "bluegreen.controller.install:ours": "bluegreen.controller.install:bluegreen_crds",
    "bluegreen.controller.install:people": "bluegreen.controller.install:user_roles",
    "bluegreen.controller.leader_election": "bluegreen.controller.runtime.leader_election",
    "bluegreen.controller.queue": "bluegreen.controller.runtime.workqueue",
    "bluegreen.controller.queue:Queue": "bluegreen.controller.runtime.workqueue:WorkQueue",
    "bluegreen.controller.queue:Turn": "bluegreen.controller.runtime.workqueue:WorkTiming",
    "bluegreen.controller.stores": "bluegreen.backends.kubernetes.cache.informer",
    "bluegreen.controller.stores:Blind": "bluegreen.backends.kubernetes.cache.informer:CacheMiss",
    "bluegreen.controller.stores:Entry": "bluegreen.backends.kubernetes.cache.entry:CachedObject",
    "bluegreen.controller.stores:Store": "bluegreen.backends.kubernetes.cache.informer:Informer",
    "bluegreen.controller.stores:Stores": "bluegreen.backends.kubernetes.cache.informer:Informers",
    "bluegreen.controller.workqueue": "bluegreen.controller.runtime.workqueue",
    "bluegreen.core.analysis:About": "bluegreen.core.analysis:RunContext",
    "bluegreen.core.analysis:known_of": "bluegreen.core.analysis:resolve_args",
    "bluegreen.core.record:FAST_TRACK": "bluegreen.core.record:WaiverKind.FAST_TRACK",
    "bluegreen.core.record:FIRST_DEPLOYMENT": "bluegreen.core.record:WaiverKind.FIRST_DEPLOYMENT",
    "bluegreen.core.runs:Came": "bluegreen.core.runs:ResultKind",
    "bluegreen.core.snapshot:Trouble": "bluegreen.core.snapshot:ActionFailure",
    "bluegreen.decide": "bluegreen.core.decide",
    "bluegreen.engine.events:Looked": "bluegreen.engine.events:SnapshotTaken",
    "bluegreen.gates": "bluegreen.core.gates",
    "bluegreen.history": "bluegreen.core.history",
    "bluegreen.hooks:beside": "bluegreen.hooks:with_webhooks",
    "bluegreen.json_values": "bluegreen.core.json_values",
    "bluegreen.metrics.http:Request": "bluegreen.metrics.http:HttpRequest",
    "bluegreen.record": "bluegreen.core.record",
    "bluegreen.runs": "bluegreen.core.runs",
    "bluegreen.snapshot": "bluegreen.core.snapshot",
    "bluegreen.spec": "bluegreen.core.spec",
    "bluegreen.testing.conformance.hooks:Case": "bluegreen.testing.conformance.hooks:HooksCase",
    "bluegreen.testing.conformance.hooks:Stage": "bluegreen.testing.conformance.hooks:HooksStage",
    "bluegreen.testing.conformance.metrics:AT_ONCE": "bluegreen.testing.conformance.metrics:CONCURRENCY",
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
    "bluegreen.values": "bluegreen.core.json_values",
    "bluegreen.values:kept": "bluegreen.core.json_values:truncated",
}
"""Maps an old location to the new one. A location is a module or a `module:name`, where a new name may be dotted."""


def attributes(module: str) -> Callable[[str], Any]:
    """Return a module's `__getattr__`, which resolves its old names and its moved submodules.

    The old names are added to the module's `__all__`, so that `import *` still provides them.
    """
    namespace = vars(sys.modules[module])
    old_names = [place.partition(":")[2] for place in RENAMED if place.startswith(f"{module}:")]
    if "__all__" in namespace:
        namespace["__all__"] = [*namespace["__all__"], *old_names]
    successor = RENAMED.get(module, module)

    def resolve(name: str) -> Any:
        if name == "__all__" and old_names:
            current = vars(import_module(successor))
            return [*current.get("__all__", [key for key in current if not key.startswith("_")]), *old_names]
        if f"{module}.{name}" in RENAMED:
            return import_module(f"{module}.{name}")
        place = RENAMED.get(f"{module}:{name}", f"{successor}:{name}")
        if name.startswith("__") or place == f"{module}:{name}":
            raise AttributeError(f"module {module!r} has no attribute {name!r}")
        new_module, _, new_name = place.partition(":")
        value = attrgetter(new_name)(import_module(new_module))
        _warn(f"{module}.{name}", f"{new_module}.{new_name}")
        return value

    return resolve


def members(**renamed: str) -> Callable[[_Class], _Class]:
    """Return a class decorator that keeps the old names of renamed methods and properties working.

    Pass each rename as a keyword argument: `@members(old_name="new_name")`. If a user's subclass overrides the method
    under its old name, that override still runs when the library calls the new name.
    """

    def decorate(cls: _Class) -> _Class:
        def redirect_overrides(subclass: type) -> None:
            for old, new in renamed.items():
                if old in vars(subclass) and new not in vars(subclass):
                    _warn(f"{cls.__name__}.{old}", f"{cls.__name__}.{new}")
                    setattr(subclass, new, vars(subclass)[old])

        for old, new in renamed.items():
            setattr(cls, old, _OldMember(cls, old, new))
        cls.__init_subclass__ = classmethod(redirect_overrides)  # type: ignore[assignment]
        return cls

    return decorate


def parameters(**renamed: str) -> Callable[[_Function], _Function]:
    """Return a decorator that keeps the old names of a function's renamed optional keyword parameters working.

    Pass each rename as a keyword argument: `@parameters(old_name="new_name")`.
    """
    from inspect import signature  # slow to import, and `import bluegreen` does not need it

    def decorate(function: _Function) -> _Function:
        @wraps(function)
        def call(*args: Any, **kwargs: Any) -> Any:
            for old, new in renamed.items():
                if old not in kwargs:
                    continue
                if new in kwargs:
                    raise TypeError(f"{function.__qualname__}() got both {new} and its old name, {old}")
                _warn(f"{function.__qualname__}({old}=)", f"{function.__qualname__}({new}=)")
                kwargs[new] = kwargs.pop(old)
            return function(*args, **kwargs)

        # The old names stay in the signature, for `mock.create_autospec` and other tools that check calls.
        current = signature(function)
        accepted = []
        for parameter in current.parameters.values():
            accepted.append(parameter)
            accepted += [parameter.replace(name=old) for old, new in renamed.items() if new == parameter.name]
        vars(call)["__signature__"] = current.replace(parameters=accepted)
        return cast("_Function", call)

    return decorate


def install() -> None:
    """Make the old module paths importable. Calling it again has no effect."""
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        # First, because a leftover `__pycache__` folder at an old path would be found as a namespace package.
        sys.meta_path.insert(0, _Finder())


class _OldMember:
    """A deprecated alias that forwards the old name of a renamed method or property to the new name."""

    def __init__(self, cls: type, old: str, new: str) -> None:
        self._names = (f"{cls.__name__}.{old}", f"{cls.__name__}.{new}")
        self._member = vars(cls)[new]  # not looked up on the instance: an override may call the old name on `super()`

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        if instance is not None:  # tools that inspect a class read all of its attributes
            _warn(*self._names)
        return self._member.__get__(instance, owner)


class _Finder:
    """An import finder that handles the deprecated module paths listed in `RENAMED`, and their submodules."""

    def find_spec(
        self, name: str, _path: Sequence[str] | None = None, _target: ModuleType | None = None
    ) -> ModuleSpec | None:
        old = name if name.startswith("bluegreen.") else ""
        while old and old not in RENAMED:
            old = old.rpartition(".")[0]
        return ModuleSpec(name, _Loader(RENAMED[old] + name.removeprefix(old)), is_package=True) if old else None


class _Loader(Loader):
    """An import loader that makes a deprecated module path return the module at its new path."""

    def __init__(self, successor: str) -> None:
        self._successor = successor

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        old = module.__name__
        if any(place.startswith(f"{old}:") for place in RENAMED):
            # Its names changed with the move, so it needs a stand-in that translates them.
            vars(module)["__getattr__"] = attributes(old)
            return
        import_module(self._successor)
        _warn(old, self._successor)
        # Alias the loaded submodules too. Importing one later would bind it in its package again, and so replace
        # a function of the same name, such as `core.analysis.verdict`.
        for name, loaded in list(sys.modules.items()):
            if name == self._successor or name.startswith(f"{self._successor}."):
                sys.modules[old + name.removeprefix(self._successor)] = loaded


def _warn(old: str, new: str) -> None:
    """Emit a `DeprecationWarning` that `old` was renamed to `new`, attributed to the line that used the old name.

    By default, Python shows the warning only if that line is in `__main__`.
    """
    frame: FrameType = sys._getframe()
    machinery = ("importlib", "_frozen_importlib", "pkgutil", "unittest.mock", __name__)
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(machinery):
        frame = frame.f_back
    if frame.f_back and frame.f_globals.get("__name__") == "bluegreen":  # the package's lazy `__getattr__`
        frame = frame.f_back
    warn_explicit(
        f"{old} is now {new}",
        DeprecationWarning,
        frame.f_code.co_filename,
        frame.f_lineno,
        module=frame.f_globals.get("__name__", "<unknown>"),
        registry=frame.f_globals.setdefault("__warningregistry__", {}),
    )
