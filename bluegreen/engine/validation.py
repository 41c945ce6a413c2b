"""Validates a rollout before it is applied, with the checks that a manifest gets when it is loaded.

These checks are not in the constructor of `Rollout`, because a stored rollout must open even if it fails them.
"""

from __future__ import annotations

import inspect
import logging
from collections.abc import Iterator, Mapping
from contextlib import suppress
from difflib import get_close_matches
from typing import Any, Final

from bluegreen.core.gates import Stage
from bluegreen.core.placeholders import filled, unfilled
from bluegreen.core.python_gates import FunctionGate
from bluegreen.core.spec import Analysis, Metric, OnDeadline, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.core.spec.identity import unverifiable_approvals
from bluegreen.engine.providers import FUNCTION, ProviderMissing, find_provider
from bluegreen.errors import Problem, SpecError, did_you_mean
from bluegreen.plugins import METRICS, NoSuchPlugin, find, installed
from bluegreen.ports import Backend, Stored
from bluegreen.ports.abilities import ListProvider, check_of, has_ability
from bluegreen.ports.functions import FunctionProvider, is_callable_with_one_argument_or_none

log = logging.getLogger("bluegreen")

Path = tuple[str | int, ...]

_TYPO_SIMILARITY: Final = 0.88
"""Minimum similarity, from 0 to 1, at which an unknown provider name counts as a misspelling of a known one."""


def validate(rollout: Rollout, backend: Backend, *, running: bool) -> None:
    """Raise `SpecError` if the rollout is invalid. `running` is True if this process reconciles the rollout.

    A process that does not reconcile may lack a metric's provider, because the process that does may have it.
    """
    problems = [*_template_problems(rollout), *_policy_problems(rollout), *_gate_problems(rollout)]
    if backend._approvals is None:
        problems += unverifiable_approvals(rollout)
    if rollout.policy.after and backend._dependencies is None:
        message = "this backend cannot read other rollouts, so the promotion would wait for ever"
        remedy = "remove after, and check the other rollout in a gate or a beforePromotion hook"
        problems.append(Problem(("spec", "policy", "after"), message, remedy))
    strategy = rollout.strategy
    analyses = {PRE_ANALYSIS: strategy.pre_promotion_analysis, POST_ANALYSIS: strategy.post_promotion_analysis}
    for key, analysis in analyses.items():
        if analysis is None:
            continue
        for index, metric in enumerate(analysis.metrics):
            path = ("spec", "strategy", "blueGreen", key, "metrics", index)
            problems += _under(path, _metric_problems(metric, analysis, backend, running))
    if problems:
        raise SpecError(problems)


class InitialCheck:
    """Keeps an engine from starting the rollout that it was constructed with, if that rollout is invalid."""

    def __init__(self, rollout: Rollout, backend: Backend) -> None:
        self.rejected: tuple[Rollout, SpecError] | None = None
        """The initial rollout and its problems, if `check` or `Engine.apply` has found any."""
        self.unchecked: Rollout | None = rollout
        self._backend = backend

    def check(self, stored: Stored, *, running: bool) -> None:
        """Validate the rollout once, unless something is stored. A rollout that has started must keep running."""
        rollout = self.unchecked
        if rollout is not None and stored.record is None and stored.rollout is None:
            try:
                validate(rollout, self._backend, running=running)
                if self._backend._problems and (problems := self._backend._problems(rollout)):
                    raise SpecError(list(problems))
            except SpecError as error:
                log.warning("%s is invalid, and is not started: %s", rollout.name, error)
                self.rejected = (rollout, error)
        self.unchecked = None

    def error(self, rollout: Rollout, stored: Stored) -> SpecError | None:
        """Return why `rollout`, which is in effect while none is stored, must not be started. Otherwise return None."""
        if stored.record is not None or self.rejected is None:
            return None
        rejected, error = self.rejected
        return SpecError(error.problems) if rejected is (stored.rollout or rollout) else None

    def require_valid(self, rollout: Rollout, stored: Stored) -> None:
        """Raise the result of `error`, if there is one."""
        if error := self.error(rollout, stored):
            raise error


def _under(path: Path, problems: Iterator[Problem]) -> list[Problem]:
    return [Problem((*path, *problem.path), problem.message, problem.remedy) for problem in problems]


def _json_problems(value: object, path: Path) -> Iterator[Problem]:
    if isinstance(value, Mapping):
        for key, item in value.items():
            yield from _json_problems(item, (*path, str(key)))
    elif isinstance(value, list | tuple):
        for index, item in enumerate(value):
            yield from _json_problems(item, (*path, index))
    elif not isinstance(value, str | int | float | None):
        remedy = "use only dictionaries, lists, strings, numbers, booleans and None"
        yield Problem(path, f"a value of type {type(value).__name__} cannot be stored", remedy)


def _template_problems(rollout: Rollout) -> list[Problem]:
    path = ("spec", "template")
    template: object = rollout.template
    if not isinstance(template, Mapping):
        message = f"expected a pod template, found a value of type {type(template).__name__}"
        return [Problem(path, message, "pass a dictionary or a V1PodTemplateSpec")]
    if problems := list(_json_problems(template, path)):
        return problems
    spec = template.get("spec")
    if not isinstance(spec, Mapping) or "containers" not in spec:
        return []  # a custom backend may define its own kind of template
    from bluegreen.manifests.schema.pod import template_problems  # slow to import, and few commands need it

    return template_problems(template, path)


def _policy_problems(rollout: Rollout) -> Iterator[Problem]:
    policy = rollout.policy
    for hook in policy.hooks:
        yield from _json_problems(hook.options, ("spec", "policy", "hooks", str(hook.point), hook.name))
    names = {gate.name for gate in rollout.gates}
    for index, spec in enumerate(policy.declared_gates):
        if spec.name not in names:
            message = f"the policy declares the gate {spec.name!r}, but Rollout.gates lacks it, so it would never run"
            yield Problem(("spec", "policy", "gates", index), message, "add the gate, or remove its declaration")


def _gate_problems(rollout: Rollout) -> Iterator[Problem]:
    for index, gate in enumerate(rollout.gates):
        path = ("gates", index)
        answer = getattr(gate, "answer", None)
        if isinstance(gate, FunctionGate) and not is_callable_with_one_argument_or_none(gate.function):
            yield Problem(path, f"the function {gate.name} needs several arguments", "take only the release")
        if not callable(answer) or inspect.iscoroutinefunction(answer):
            remedy = "define answer(release, now) without async, or pass a function as the gate"
            yield Problem(path, f"gate {gate.name} has no synchronous answer method", remedy)
        if getattr(gate, "stage", None) not in tuple(Stage):
            yield Problem(path, f"gate {gate.name} has no valid stage", "set stage, such as Stage.PRE_PROMOTION")
        deadline = getattr(gate, "deadline_seconds", "")
        if not isinstance(deadline, int | float | None):
            yield Problem(path, f"gate {gate.name} has no valid deadline_seconds", "set it to a number or None")
        elif deadline is not None and getattr(gate, "on_deadline", None) not in tuple(OnDeadline):
            yield Problem(path, f"gate {gate.name} has no valid on_deadline", "set it, such as OnDeadline.ABORT")


def _metric_problems(metric: Metric, analysis: Analysis, backend: Backend, running: bool) -> Iterator[Problem]:
    given: object = metric.provider
    if not isinstance(given, str):
        remedy = 'write provider="NAME", and connect with metrics={"NAME": provider}'
        yield Problem(("provider",), f"expected a name, found a value of type {type(given).__name__}", remedy)
        return
    path = ("provider", metric.provider)
    if problems := list(_json_problems(metric.query, path)):
        yield from problems
        return
    arguments = dict.fromkeys(("revision", *(f"args.{arg.name}" for arg in analysis.args)), "")
    if name := unfilled(filled(metric.query, arguments)):
        yield Problem(path, f"{{{{{name}}}}} has no value", "add an Arg to the analysis, or write the value itself")
    provider: Any = None
    try:
        provider = find_provider(backend.metrics, metric.provider, metric.query)
    except ProviderMissing as error:
        if remedy := _missing_provider_remedy(metric, backend, running):
            yield Problem(path, str(error), remedy)
        with suppress(NoSuchPlugin):
            provider = find(METRICS, metric.provider)
    if isinstance(provider, FunctionProvider) and not is_callable_with_one_argument_or_none(provider.function):
        yield Problem(path, f"the function {provider.name} needs several arguments", "take only the query")
    gives_list = False
    if metric.provider != FUNCTION or (running and not unfilled(metric.query.get("name"))):
        with suppress(Exception):  # `check` and `gives_list` are optional, so a provider may use the names otherwise
            check = check_of(provider)
            if check and not inspect.iscoroutinefunction(check):
                yield from _under(path, iter(check(metric.query)))
            gives_list = has_ability(provider, ListProvider) and provider.gives_list(metric.query) is True
    yield from _condition_problems(metric, gives_list=gives_list)


def _missing_provider_remedy(metric: Metric, backend: Backend, running: bool) -> str:
    """Return the remedy for a provider that this process lacks, or "" if another process may have the provider."""
    name = metric.provider
    if name == FUNCTION:
        is_known = running and not unfilled(metric.query.get("name"))
        return 'connect with metrics={"NAME": function}' if is_known else ""
    known = (*backend.metrics, *installed(METRICS), FUNCTION)
    others = [other for other in known if other != name]
    if running:
        otherwise = f'connect with metrics={{"{name}": provider}}'
        return otherwise if name in known else did_you_mean(name, dict.fromkeys(others), otherwise)
    if name in known or any(name.startswith(other) for other in others):  # such as prometheus2
        return ""
    near = get_close_matches(name, others, 1, _TYPO_SIMILARITY)
    return f"did you mean {near[0]}?" if near else ""


def _condition_problems(metric: Metric, *, gives_list: bool) -> Iterator[Problem]:
    from bluegreen.core.conditions import ConditionError, compiled  # slow to import, and few commands need it

    conditions: dict[str, object] = {
        "successCondition": metric.success_condition,
        "failureCondition": metric.failure_condition,
    }
    for key, source in conditions.items():
        if not source:
            continue
        if not isinstance(source, str):
            message = f"expected a string, found a value of type {type(source).__name__}"
            yield Problem((key,), message, 'write an expression such as "result < 0.01", or use a function as a gate')
            continue
        try:
            program = compiled(source)
        except ConditionError as error:
            yield Problem((key,), error.message, error.remedy)
            continue
        if gives_list and program.list_fault and not metric.both and not metric.dry_run:
            message = "the query returns a list, but the condition expects a single value"
            yield Problem((key,), message, "write result[0] instead of result")
