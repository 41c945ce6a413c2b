"""Build an analysis from its templates: substitute arguments, validate the metrics, and apply rules like `dryRun`."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

from attrs import evolve, frozen

from bluegreen.core.placeholders import secret_refs
from bluegreen.core.spec import Analysis, Arg, PolicySource
from bluegreen.errors import did_you_mean, nearest
from bluegreen.manifests.analysis.args import Arguments, DeclaredArg, arg_value, merge_args
from bluegreen.manifests.analysis.metric import ResolvedMetric, metric
from bluegreen.manifests.analysis.metric_rules import SettingsBySource, apply_rules, report_repeated_rules
from bluegreen.manifests.analysis.result_type import check_result_types
from bluegreen.manifests.analysis.substitution import Substitution, placeholder_names
from bluegreen.manifests.analysis.templates import (
    DeclaredAnalysis,
    DeclaredTemplate,
    TemplateCollector,
    templates_by_name,
)
from bluegreen.manifests.schema.fields import Field, Unreadable
from bluegreen.manifests.syntax.nodes import CHARACTERS_MAX, TOTAL_CHARACTERS_MAX
from bluegreen.manifests.syntax.problems import ProblemList, shortened

METRICS_MAX = 100
"""Maximum number of metrics in one analysis."""
_ARGUMENT = re.compile(r"args\.([\w.-]+)")
_VISIBLE: Mapping[str, tuple[str, ...]] = {"command": ("argv", "cwd"), "job": ("metadata", "spec")}
"""For each provider, the query fields that other users of the machine or cluster can see during a measurement."""
_JOB_SECRET_ADVICE = (
    "in the cluster",
    "pass the secret in the container's env, with valueFrom: {secretKeyRef: {name: NAME, key: KEY}}",
)


@frozen(eq=False)
class ResolvedAnalysis:
    """An analysis, with the metrics and templates that it was built from.

    `analysis` is None if errors were reported. `complete` is true if every metric could be read, so all metric names
    are known.
    """

    analysis: Analysis | None = None
    metrics: tuple[ResolvedMetric, ...] = ()
    templates: tuple[DeclaredTemplate, ...] = ()
    complete: bool = False


def resolve_analysis(
    declared: DeclaredAnalysis, collector: TemplateCollector, rollout: Field, settings: SettingsBySource
) -> ResolvedAnalysis:
    """Build a Rollout's pre- or post-promotion analysis from its templates and arguments, and report its errors.

    `collector` looks up the referenced templates and remembers them, so pass a new one for each call.
    """
    collector.collect(declared.templates)
    templates = tuple(collector.templates)
    if not collector.complete or not _valid(declared, templates):
        return ResolvedAnalysis(templates=templates)
    known = merge_args(arg for template in templates for arg in template.analysis.args)
    given = _rollout_args(declared, known, rollout)
    if missing := [name for name, arg in known.items() if name not in given and not arg.given]:
        if len(missing) == 1:
            message = f"missing: the argument {missing[0]} has no value in the Rollout or in a template"
        else:
            message = f"missing: the arguments {', '.join(missing)} have no value in the Rollout or in a template"
        declared.at.child("args").error(message, f"write args: [{{name: {missing[0]}, value: ...}}]", key=True)
    arguments = _arguments({**_defaults(known, given, rollout), **given})
    if missing or not _valid(declared, templates):
        return ResolvedAnalysis(templates=templates)
    inline = (str(declared.at.path[-1]), declared)
    return _resolve(
        [*((template.name, template.analysis) for template in templates), inline], templates, arguments, settings
    )


def resolve_templates(
    templates: Sequence[DeclaredTemplate], args: Mapping[str, str], settings: SettingsBySource, problems: ProblemList
) -> ResolvedAnalysis:
    """Resolve these templates into one analysis without a rollout. `args` come from the command line."""
    collector = TemplateCollector(templates_by_name(templates), "")
    for template in templates:
        if not any(template is other for other in collector.templates):
            collector.namespace = template.namespace or "default"
            collector.templates.append(template)
            collector.collect(template.analysis.templates, (template,))
    collected = tuple(collector.templates)
    if not collector.complete or not all(template.analysis.valid for template in collected):
        return ResolvedAnalysis(templates=collected)
    known = merge_args(arg for template in collected for arg in template.analysis.args)
    _check_command_line(args, known, problems)
    for name, arg in known.items():
        remedy = f"set a value, or pass --arg {name}=VALUE"
        if name not in args and not arg.given:
            arg.at.child("name").error("this argument has no value", remedy)
        elif name not in args and arg.deferred and arg.deferred.pod_template_hash:
            arg.at.child("valueFrom").error("podTemplateHashValue cannot be resolved without a Rollout", remedy)
    arguments = _arguments({**_defaults(known, args, None), **args}, revision=False)
    if not all(template.analysis.valid for template in collected) or problems.failed:
        return ResolvedAnalysis(templates=collected)
    resolved = _resolve([(template.name, template.analysis) for template in collected], collected, arguments, settings)
    if resolved.complete:
        _report_unused_settings(settings, resolved)
    return resolved


def resolve_by_itself(template: DeclaredTemplate, collector: TemplateCollector) -> ResolvedAnalysis:
    """Build an analysis from one AnalysisTemplate's own metrics, to find its errors without a rollout.

    Three things are not reported, because they can be valid once a rollout uses the template:

    - An argument without a value. The rollout may supply the value.
    - An undeclared argument. Another template of the same analysis may declare it.
    - A `dryRun` or `measurementRetention` rule that matches no metric. Another template may have that metric.

    `collector` looks up the referenced templates and remembers them, so pass a new one for each call.
    """
    collector.templates.append(template)
    collector.collect(template.analysis.templates, (template,))
    collected = tuple(collector.templates)
    if not all(other.analysis.valid for other in collected):
        return ResolvedAnalysis(templates=collected)
    known = merge_args(arg for other in collected for arg in other.analysis.args)
    open_ = frozenset(name for name, arg in known.items() if arg.field_path or not arg.given)
    arguments = evolve(_arguments(_defaults(known, open_, None)), open=open_)
    return _resolve([(template.name, evolve(template.analysis, dry_run=(), retention=()))], collected, arguments, {})


def _check_command_line(args: Mapping[str, str], known: Mapping[str, DeclaredArg], problems: ProblemList) -> None:
    for name in args:
        arg = known.get(name)
        if arg is None:
            otherwise = f"available: {', '.join(known)}" if known else "the templates declare no arguments"
            message = f'no template declares the argument "{name}"'
            problems.whole_file("--arg", message, did_you_mean(name, known, otherwise))
        elif arg.deferred is not None and (ref := arg.deferred.secret):
            message = f'the argument "{name}" is a secret, and all users of the machine can see the command line'
            remedy = f"save the secret in DIRECTORY/{ref.name}/{ref.key} and pass --secrets DIRECTORY"
            problems.whole_file("--arg", message, remedy)


def _report_unused_settings(settings: SettingsBySource, resolved: ResolvedAnalysis) -> None:
    """Report a RolloutPolicy `metrics` key of the form `TEMPLATE/METRIC` if that template has no such metric.

    Keys that do not name one of this analysis's templates are not checked: they may refer to templates in other files.
    """
    templates = {template.name for template in resolved.templates}
    names = dict.fromkeys(f"{entry.template}/{entry.metric.name}" for entry in resolved.metrics)
    for key, setting in settings.get(PolicySource.ROLLOUT, {}).items():
        if key not in names and key.partition("/")[0] in templates and "/" in key and not setting.at.problems.full:
            remedy = did_you_mean(key, names, f"available: {shortened(', '.join(list(names)[:10]), 200)}")
            setting.at.error("the template has no such metric", remedy, key=True)


def _valid(declared: DeclaredAnalysis, templates: Sequence[DeclaredTemplate]) -> bool:
    return declared.valid and all(template.analysis.valid for template in templates)


def _rollout_args(declared: DeclaredAnalysis, known: Mapping[str, DeclaredArg], rollout: Field) -> dict[str, str | Arg]:
    """Return the values of the arguments that a Rollout passes to its analysis, by name.

    `known` holds the arguments that the templates declare. Any other argument is reported, unless a metric written
    directly in the Rollout uses it.
    """
    used_inline = {name for at in declared.metrics for name in placeholder_names(at.value)}
    given = dict[str, str | Arg]()
    for arg in declared.args:
        if arg.name not in known and arg.name not in used_inline:
            _report_undeclared(arg, known)
        elif not arg.given:
            arg.at.child("name").error("this argument has no value", "add value: ... to the argument")
        else:
            with suppress(Unreadable):
                given[arg.name] = arg_value(arg, rollout)
    return given


def _report_undeclared(arg: DeclaredArg, known: Mapping[str, DeclaredArg]) -> None:
    """Warn that the Rollout passes an argument that no template declares. As in Argo, the argument is ignored.

    If its name is close to a declared name in `known`, report it as an error instead, because it is probably a typo.
    """
    message = "no template of this analysis declares this argument"
    name_field = arg.at.child("name")
    if suggestion := nearest(arg.name, known):
        name_field.error(message, f"did you mean {suggestion}?")
    else:
        names = ", ".join(list(known)[:10])
        name_field.warn(
            f"{message}, so it has no effect",
            f"available: {names}" if names else "the templates declare no arguments",
            rule="unused-argument",
        )


def _defaults(known: Mapping[str, DeclaredArg], given: Iterable[str], rollout: Field | None) -> dict[str, str | Arg]:
    """Return the default values of the template arguments in `known`, except for the names in `given`."""
    values = dict[str, str | Arg]()
    for name, arg in known.items():
        if name not in given and arg.given:
            with suppress(Unreadable):
                values[name] = arg_value(arg, rollout)
    return values


def _arguments(values: Mapping[str, str | Arg], *, revision: bool = True) -> Arguments:
    return Arguments(
        {name: value for name, value in values.items() if isinstance(value, str)},
        {name: value for name, value in values.items() if isinstance(value, Arg)},
        revision,
    )


def _resolve(
    parts: Sequence[tuple[str, DeclaredAnalysis]],
    templates: tuple[DeclaredTemplate, ...],
    arguments: Arguments,
    settings: SettingsBySource,
) -> ResolvedAnalysis:
    """Build one analysis from the metrics of all `parts`, in order.

    Each part is a `(name, spec)` pair for one source of metrics: a template, or the Rollout's own analysis field, such
    as `prePromotionAnalysis`. The `dryRun` and `measurementRetention` rules of any part apply to all the metrics.
    """
    metric_fields = [(name, at) for name, part in parts for at in part.metrics]
    if len(metric_fields) > METRICS_MAX:
        message = f"more than {METRICS_MAX} metrics in one analysis"
        metric_fields[METRICS_MAX][1].error(message, "remove some metrics")
        return ResolvedAnalysis(templates=templates)
    if not _check_inserted_size([at for _, at in metric_fields], arguments):
        return ResolvedAnalysis(templates=templates)
    resolved = list[ResolvedMetric]()
    used = set[str]()
    for name, at in metric_fields:
        substitution = Substitution(arguments)
        with suppress(Unreadable):
            resolved.append(metric(at, name, substitution, settings))
            used |= substitution.used
    secrets_safe = [_check_secret_exposure(entry, arguments) for entry in resolved]
    complete = len(resolved) == len(metric_fields)
    valid = _check_unique_names(resolved) and complete and all(entry.valid for entry in resolved) and all(secrets_safe)
    dry_run = [rule for _, part in parts for rule in part.dry_run]
    retention = [rule for _, part in parts for rule in part.retention]
    report_repeated_rules(dry_run)
    report_repeated_rules(retention)
    metrics = tuple(apply_rules([entry.metric for entry in resolved], dry_run, retention)) if complete else ()
    valid = valid and check_result_types(zip(resolved, metrics, strict=False))
    args = (*(arg for name, arg in arguments.deferred.items() if name in used), *_secrets_in_queries(resolved))
    analysis = Analysis(metrics, args, tuple(template.name for template in templates), arguments.values)
    rules_valid = all(rule.at.valid for rule in (*dry_run, *retention))
    return ResolvedAnalysis(analysis if valid and rules_valid else None, tuple(resolved), templates, complete)


def _check_inserted_size(metrics: Sequence[Field], arguments: Arguments) -> bool:
    """Report an error and return False if substituting the arguments would make the metrics too large.

    Like a YAML alias, a short placeholder can repeat a long value any number of times.
    """
    in_analysis = 0
    for at in metrics:
        inserted = sum(len(arguments.values.get(name, "")) for name in _ARGUMENT.findall(json.dumps(at.value)))
        in_analysis += inserted
        if in_analysis > CHARACTERS_MAX:
            excess = f"{CHARACTERS_MAX} characters into one analysis"
        elif at.problems.inserted + inserted > TOTAL_CHARACTERS_MAX:
            excess = f"{TOTAL_CHARACTERS_MAX} characters into all analyses together"
        else:
            at.problems.inserted += inserted
            continue
        at.error(f"arguments insert more than {excess}", "use shorter values, or fewer placeholders")
        return False
    return True


def _check_secret_exposure(entry: ResolvedMetric, arguments: Arguments) -> bool:
    """Report secret arguments that a metric puts where other users could read them, such as on a command line.

    Return True if there are none.
    """
    places = [entry.query.child(key) for key in _VISIBLE.get(entry.metric.provider, ())]
    visible = [child for at in places for child in (at.children() if at.is_list else (at,))]
    secrets = {name for name, arg in arguments.deferred.items() if arg.secret is not None}
    exposed = [at for at in visible if not secrets.isdisjoint(placeholder_names(at.value))]
    for at in exposed:
        if entry.metric.provider == "command":
            scope, remedy = "on the machine", "pass the secret in the command's `env` instead"
        else:
            scope, remedy = _JOB_SECRET_ADVICE
        at.error(f"a secret in this field would be visible to other users {scope}", remedy)
    return not exposed


def _secrets_in_queries(metrics: Sequence[ResolvedMetric]) -> Iterator[Arg]:
    """Yield the secrets that the metrics use directly, rather than through an `{{args.NAME}}` placeholder.

    A provider reads such a secret itself, or Kubernetes passes it to a Job. They are collected so that their values can
    be masked in measurement results.
    """
    valid = [entry for entry in metrics if entry.valid]
    for ref in dict.fromkeys(ref for entry in valid for ref in (*secret_refs(entry.metric.query), *entry.secrets)):
        yield Arg(f"{ref.name}/{ref.key}", secret=ref)


def _check_unique_names(metrics: Sequence[ResolvedMetric]) -> bool:
    first = dict[str, ResolvedMetric]()
    for entry in metrics:
        if first.setdefault(entry.metric.name, entry) is not entry:
            other = first[entry.metric.name].template
            suffix = f" (the other metric is in {other})" if other != entry.template else ""
            message = f'two metrics of this analysis are named "{entry.metric.name}"{suffix}'
            entry.at.child("name").error(message, "give each metric a unique name")
    return len(first) == len(metrics)
