"""Resolves an analysis: collects its templates, substitutes arguments, checks every metric, applies the rules."""

from __future__ import annotations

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
from bluegreen.manifests.syntax.problems import ProblemList, shortened

METRICS_MAX = 100
"""In one analysis."""
_VISIBLE: Mapping[str, tuple[str, ...]] = {"command": ("argv", "cwd"), "job": ("metadata", "spec")}
"""The parts of a query that others can read during a measurement: on the machine, or in the cluster."""
_IN_A_JOB = ("in the cluster", "write valueFrom: {secretKeyRef: {name: NAME, key: KEY}} in its env")


@frozen(eq=False)
class ResolvedAnalysis:
    """An analysis, and what it was made of. `analysis` is None when it has errors, which were reported.

    `complete`: every metric could be read, so that all their names are known.
    """

    analysis: Analysis | None = None
    metrics: tuple[ResolvedMetric, ...] = ()
    templates: tuple[DeclaredTemplate, ...] = ()
    complete: bool = False


def resolve_analysis(
    declared: DeclaredAnalysis, collector: TemplateCollector, rollout: Field, settings: SettingsBySource
) -> ResolvedAnalysis:
    """The analysis of a Rollout's field. Its errors are reported. `collector` is new."""
    collector.collect(declared.templates)
    templates = tuple(collector.templates)
    if not collector.complete or not _valid(declared, templates):
        return ResolvedAnalysis(templates=templates)
    known = merge_args(arg for one in templates for arg in one.analysis.args)
    given = _given(declared, known, rollout)
    if missing := [name for name, one in known.items() if name not in given and not one.given]:
        who = f"argument {missing[0]} has" if len(missing) == 1 else f"arguments {', '.join(missing)} have"
        message = f"missing: the {who} no value, here or in a template"
        declared.at.child("args").error(message, f"write args: [{{name: {missing[0]}, value: ...}}]", key=True)
    arguments = _arguments({**_defaults(known, given, rollout), **given})
    if missing or not _valid(declared, templates):
        return ResolvedAnalysis(templates=templates)
    own = (str(declared.at.path[-1]), declared)
    return _resolve([*((one.name, one.analysis) for one in templates), own], templates, arguments, settings)


def resolve_templates(
    templates: Sequence[DeclaredTemplate], args: Mapping[str, str], settings: SettingsBySource, problems: ProblemList
) -> ResolvedAnalysis:
    """The analysis of all these templates for no rollout, with arguments from a command line."""
    collector = TemplateCollector(templates_by_name(templates), "")
    for one in templates:
        if not any(one is other for other in collector.templates):
            collector.namespace = one.namespace or "default"
            collector.templates.append(one)
            collector.collect(one.analysis.templates, (one,))
    found = tuple(collector.templates)
    if not collector.complete or not all(one.analysis.valid for one in found):
        return ResolvedAnalysis(templates=found)
    known = merge_args(arg for one in found for arg in one.analysis.args)
    _check_command_line(args, known, problems)
    for name, arg in known.items():
        remedy = f"write its value, or give it: --arg {name}=VALUE"
        if name not in args and not arg.given:
            arg.at.child("name").error("this argument has no value", remedy)
        elif name not in args and arg.later and arg.later.pod_template_hash:
            arg.at.child("valueFrom").error("there are no revisions here", remedy)
    arguments = _arguments({**_defaults(known, args, None), **args}, revision=False)
    if not all(one.analysis.valid for one in found) or problems.failed:
        return ResolvedAnalysis(templates=found)
    resolved = _resolve([(one.name, one.analysis) for one in found], found, arguments, settings)
    if resolved.complete:
        _report_unused_settings(settings, resolved)
    return resolved


def resolve_by_itself(one: DeclaredTemplate, collector: TemplateCollector) -> ResolvedAnalysis:
    """The analysis of one template's own metrics, for any rollout. Its errors are reported; `collector` is new.

    An argument without a value may have any. Other templates may be used beside this one, and declare more arguments
    or have the metrics that its rules are about.
    """
    collector.templates.append(one)
    collector.collect(one.analysis.templates, (one,))
    found = tuple(collector.templates)
    if not all(each.analysis.valid for each in found):
        return ResolvedAnalysis(templates=found)
    known = merge_args(arg for each in found for arg in each.analysis.args)
    open_ = frozenset(name for name, arg in known.items() if arg.place or not arg.given)
    arguments = evolve(_arguments(_defaults(known, open_, None)), open=open_)
    return _resolve([(one.name, evolve(one.analysis, dry_run=(), retention=()))], found, arguments, {})


def _check_command_line(args: Mapping[str, str], known: Mapping[str, DeclaredArg], problems: ProblemList) -> None:
    for name in args:
        arg = known.get(name)
        if arg is None:
            otherwise = f"there are: {', '.join(known)}" if known else "there are none"
            message = f'no template here has an argument "{name}"'
            problems.whole_file("--arg", message, did_you_mean(name, known, otherwise))
        elif arg.later is not None and (ref := arg.later.secret):
            message = f'the argument "{name}" is a secret, and everybody on the machine can read a command line'
            problems.whole_file("--arg", message, f"write it to DIRECTORY/{ref.name}/{ref.key}: --secrets DIRECTORY")


def _report_unused_settings(settings: SettingsBySource, found: ResolvedAnalysis) -> None:
    """A policy may have settings for metrics that are elsewhere, but for these templates only for those they have."""
    templates = {one.name for one in found.templates}
    names = dict.fromkeys(f"{one.template}/{one.metric.name}" for one in found.metrics)
    for key, setting in settings.get(PolicySource.ROLLOUT, {}).items():
        if key not in names and key.partition("/")[0] in templates and "/" in key and not setting.at.problems.full:
            remedy = did_you_mean(key, names, f"there are: {shortened(', '.join(list(names)[:10]), 200)}")
            setting.at.error("the template has no such metric", remedy, key=True)


def _valid(declared: DeclaredAnalysis, templates: Sequence[DeclaredTemplate]) -> bool:
    return declared.valid and all(one.analysis.valid for one in templates)


def _given(declared: DeclaredAnalysis, known: Mapping[str, DeclaredArg], rollout: Field) -> dict[str, str | Arg]:
    """The Rollout's arguments. For metrics of its own they need not be declared."""
    own = {name for at in declared.metrics for name in placeholder_names(at.value)}
    given = dict[str, str | Arg]()
    for arg in declared.args:
        if arg.name not in known and arg.name not in own:
            _report_undeclared(arg, known)
        elif not arg.given:
            arg.at.child("name").error("this argument has no value", "write value: ... beside it")
        else:
            with suppress(Unreadable):
                given[arg.name] = arg_value(arg, rollout)
    return given


def _report_undeclared(arg: DeclaredArg, known: Mapping[str, DeclaredArg]) -> None:
    """An argument that no template declares is left out, as in Argo; one that is nearly declared was meant to be."""
    message = "no template of this analysis has such an argument"
    here = arg.at.child("name")
    if near := nearest(arg.name, known):
        here.error(message, f"did you mean {near}?")
    else:
        names = ", ".join(list(known)[:10])
        here.warn(
            f"{message}, so it changes nothing",
            f"they have: {names}" if names else "they have none",
            rule="unused-argument",
        )


def _defaults(known: Mapping[str, DeclaredArg], given: Iterable[str], rollout: Field | None) -> dict[str, str | Arg]:
    """The templates' own values, for arguments that are not given."""
    found = dict[str, str | Arg]()
    for name, arg in known.items():
        if name not in given and arg.given:
            with suppress(Unreadable):
                found[name] = arg_value(arg, rollout)
    return found


def _arguments(found: Mapping[str, str | Arg], *, revision: bool = True) -> Arguments:
    return Arguments(
        {name: value for name, value in found.items() if isinstance(value, str)},
        {name: value for name, value in found.items() if isinstance(value, Arg)},
        revision,
    )


def _resolve(
    parts: Sequence[tuple[str, DeclaredAnalysis]],
    templates: tuple[DeclaredTemplate, ...],
    arguments: Arguments,
    settings: SettingsBySource,
) -> ResolvedAnalysis:
    """The metrics of all parts, in their order, with the rules of all parts applied to all of them."""
    places = [(name, at) for name, one in parts for at in one.metrics]
    if len(places) > METRICS_MAX:
        places[METRICS_MAX][1].error(f"more than {METRICS_MAX} metrics in one analysis", "leave some out")
        return ResolvedAnalysis(templates=templates)
    found = list[ResolvedMetric]()
    used = set[str]()
    for name, at in places:
        substitution = Substitution(arguments)
        with suppress(Unreadable):
            found.append(metric(at, name, substitution, settings))
            used |= substitution.used
    hidden = [_hides_secrets(one, arguments) for one in found]
    complete = len(found) == len(places)
    fine = _differ_in_name(found) and complete and all(one.fine for one in found) and all(hidden)
    dry_run = [rule for _, one in parts for rule in one.dry_run]
    retention = [rule for _, one in parts for rule in one.retention]
    report_repeated_rules(dry_run)
    report_repeated_rules(retention)
    metrics = tuple(apply_rules([one.metric for one in found], dry_run, retention)) if complete else ()
    fine = fine and check_result_types(zip(found, metrics, strict=False))
    args = (*(arg for name, arg in arguments.later.items() if name in used), *_secrets_in_queries(found))
    analysis = Analysis(metrics, args, tuple(one.name for one in templates), arguments.values)
    rules_fine = all(rule.at.valid for rule in (*dry_run, *retention))
    return ResolvedAnalysis(analysis if fine and rules_fine else None, tuple(found), templates, complete)


def _hides_secrets(one: ResolvedMetric, arguments: Arguments) -> bool:
    """Whether no secret is where others can read it."""
    places = [one.query.child(key) for key in _VISIBLE.get(one.metric.provider, ())]
    visible = [below for at in places for below in (at.children() if at.is_list else (at,))]
    secrets = {name for name, arg in arguments.later.items() if arg.secret is not None}
    bare = [at for at in visible if not secrets.isdisjoint(placeholder_names(at.value))]
    for at in bare:
        where, remedy = ("on the machine", "put it in env") if one.metric.provider == "command" else _IN_A_JOB
        at.error(f"a secret in it could be read by everybody {where}", remedy)
    return not bare


def _secrets_in_queries(several: Sequence[ResolvedMetric]) -> Iterator[Arg]:
    """The secrets that a provider reads itself, or that the cluster gives to a Job: never substituted, but masked in
    what comes back."""
    fine = [one for one in several if one.fine]
    for ref in dict.fromkeys(ref for one in fine for ref in (*secret_refs(one.metric.query), *one.secrets)):
        yield Arg(f"{ref.name}/{ref.key}", secret=ref)


def _differ_in_name(several: Sequence[ResolvedMetric]) -> bool:
    first = dict[str, ResolvedMetric]()
    for one in several:
        if first.setdefault(one.metric.name, one) is not one:
            other = first[one.metric.name].template
            where = f", the other in {other}" if other != one.template else ""
            message = f'two metrics of this analysis are named "{one.metric.name}"{where}'
            one.at.child("name").error(message, "name each of them differently")
    return len(first) == len(several)
