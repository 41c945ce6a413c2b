"""Check that a metric's conditions match the result type of its provider."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from attrs import evolve

from bluegreen.core.conditions import VARIABLES, ConditionError, compiled
from bluegreen.core.conditions.functions import ValueType
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node, error_at
from bluegreen.core.conditions.type_check import check
from bluegreen.core.spec import Metric
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.substitution import CONDITIONS
from bluegreen.manifests.syntax.problems import shortened
from bluegreen.plugins import METRICS, find


def check_result_types(metrics: Iterable[tuple[ResolvedMetric, Metric]]) -> bool:
    """Report metric conditions that treat a list as a single value, or that misread the result of named queries.

    Such a condition can never be evaluated, so it is an error. For a dry-run metric it is only a warning. Return True
    if no error was reported.

    Each item of `metrics` is a pair: the metric as read from the manifest, and the same metric after the `dryRun` rules
    were applied.
    """
    # A list, to report every error.
    results = [_check_metric(resolved, metric) for resolved, metric in metrics if resolved.valid and not metric.both]
    return all(results)


def _check_metric(resolved: ResolvedMetric, metric: Metric) -> bool:
    sources = zip(CONDITIONS, (metric.success_condition, metric.failure_condition), strict=True)
    faults = {key: fault for key, source in sources if source and (fault := _fault(resolved, source))}
    for key, (message, remedy) in faults.items():
        condition = resolved.at.child(key)
        if metric.dry_run:
            condition.warn(message, remedy, rule="list-for-value")
        else:
            condition.error(message, remedy)
    return metric.dry_run or not faults


def _fault(resolved: ResolvedMetric, source: str) -> tuple[str, str] | None:
    """Return the message and the remedy if a condition cannot be evaluated on the metric's result."""
    metric = resolved.metric
    if resolved.gives_list and compiled(source).list_fault:
        return "the query returns a list, but the condition expects a single value", "write result[0] instead of result"
    if metric.provider != "prometheus" or not metric.query.get("queries"):
        return None
    gives_list = find(METRICS, metric.provider).gives_list
    is_list = {
        name: gives_list({**metric.query, "queries": None, "query": query})
        for name, query in metric.query["queries"].items()
    }
    try:
        check(_with_lists(parse(source, VARIABLES), source, is_list), source, ValueType.MAP)
    except ConditionError as error:
        names = shortened(", ".join(is_list), 100)
        return (
            f"the condition does not fit the result of the named queries: {error.message}",
            f"write result.NAME[0] or sum(result.NAME), where NAME is one of {names}",
        )
    return None


def _with_lists(node: Node, source: str, is_list: Mapping[str, bool]) -> Node:
    """Replace each `result.NAME` that is known to be a list with a list literal, so that the type check sees its type.

    Raises `ConditionError` for a name that no query has.
    """
    if node.op in ("field", "index") and (node.args[0].op, node.args[0].value) == ("name", "result"):
        key = node.args[-1]
        name = node.value if node.op == "field" else key.value if key.op == "literal" else None
        if isinstance(name, str) and name not in is_list:
            raise error_at(source, node.at, f'no query is named "{shortened(name)}"')
        if isinstance(name, str) and is_list[name]:
            return Node("list", node.at)
    return evolve(node, args=tuple(_with_lists(arg, source, is_list) for arg in node.args))
