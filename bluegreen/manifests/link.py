"""Links each declared rollout with its Services, its policy and the templates of its analyses."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from functools import partial
from typing import TypeAlias

from attrs import evolve, frozen

from bluegreen.core.spec import JSON, PolicySource, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.errors import Problem, SpecError, did_you_mean
from bluegreen.lint import KINDS, Finding, ObjectIndex
from bluegreen.manifests.allowance_report import report_allowances
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.metric_rules import EVERY, SettingsByMetric, SettingsBySource
from bluegreen.manifests.analysis.resolution import ResolvedAnalysis, resolve_analysis
from bluegreen.manifests.analysis.template_check import check_template
from bluegreen.manifests.analysis.templates import DeclaredTemplate, TemplateCollector, templates_by_name
from bluegreen.manifests.analysis.warnings import warn_of_analysis
from bluegreen.manifests.effective_policy import EffectivePolicy, check_defaults, effective_policy
from bluegreen.manifests.kinds.policy import DefaultFor, check_listen
from bluegreen.manifests.kinds.rollout import DeclaredRollout
from bluegreen.manifests.kinds.service import DeclaredService
from bluegreen.manifests.references import DeclaredObjects, service_names, services_of
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.syntax.problems import Path, shortened
from bluegreen.plugins import gates_of_policy

Check: TypeAlias = Callable[[Rollout], tuple[Sequence[Problem], Sequence[Problem]]]
"""A backend's check of a rollout: errors and warnings. Their paths begin with `spec`, `metadata`, or, for a Service,
with `Service` and its name."""
CheckAround: TypeAlias = Callable[[Rollout, Sequence[JSON]], tuple[Sequence[Finding], Sequence[Finding]]]
"""A backend's check of a rollout together with the objects around it: errors and warnings."""


@frozen(eq=False)
class _Linked:
    """A rollout, and the declarations that it was made of."""

    rollout: Rollout
    declared: DeclaredRollout
    services: Sequence[DeclaredService]
    policy: EffectivePolicy
    analyses: Mapping[str, ResolvedAnalysis]


def link(
    declared: DeclaredObjects,
    *,
    incomplete: bool,
    check: Check | None = None,
    check_around: CheckAround | None = None,
    elsewhere: Container[str] = (),
) -> Iterator[Rollout]:
    """The rollouts, whole. What does not fit together is reported, and so is what the checks find.

    These run when nothing else is wrong, since their findings on half a manifest would mislead. `incomplete`: part of
    the manifests was not read, so nothing is reported as missing. `elsewhere`: kinds of which objects may be declared
    in other manifests.
    """
    _report_duplicates(declared)
    check_defaults(declared.policies)
    templates = templates_by_name(declared.templates)
    used: set[int] = set()
    linked: list[_Linked] = []
    for one in declared.rollouts:
        one.at.problems.allowances.rollout = one.at.value
        services = services_of(one, declared, incomplete=incomplete, elsewhere="Service" in elsewhere)
        policy = effective_policy(one, declared.policies)
        if policy.own is not None:
            check_listen(policy.own, [name for _, name in service_names(one)])
        collector = partial(TemplateCollector, templates, one.namespace, incomplete, "AnalysisTemplate" in elsewhere)
        analyses = _analyses_of(one, collector, policy.metrics, incomplete=incomplete)
        used |= {id(service) for service in services}
        # Where another template of the analysis is in other files, nothing was checked: each is looked at by itself.
        whole = [each for each in analyses.values() if each.complete or "AnalysisTemplate" not in elsewhere]
        used |= {id(template) for each in whole for template in each.templates}
        before, after = (analyses[key].analysis if key in analyses else None for key in (PRE_ANALYSIS, POST_ANALYSIS))
        strategy = evolve(one.strategy, pre_promotion_analysis=before, post_promotion_analysis=after)
        if rollout := _build(evolve(one, strategy=strategy), services, policy, analyses):
            linked.append(_Linked(rollout, one, services, policy, analyses))
            yield rollout
    if declared.rollouts:
        declared.rollouts[0].at.problems.allowances.rollout = None  # what follows is about no rollout
    unused = [one for one in declared.templates if id(one) not in used]
    if "AnalysisTemplate" in elsewhere:
        for template in unused:
            check_template(template, TemplateCollector(templates, template.namespace, incomplete, elsewhere=True))
        unused = []
    if declared.rollouts and not incomplete:
        _report_unused(declared, used, unused)
    if (check or check_around) and not any(one.declared.at.problems.failed for one in linked):
        _report_findings(linked, declared.objects, check, check_around)


def _report_findings(
    linked: Sequence[_Linked], objects: Sequence[Field], check: Check | None, check_around: CheckAround | None
) -> None:
    places = {id(each.value): each for each in objects}
    index = ObjectIndex((each.value for each in objects), KINDS)
    for one in linked:
        one.declared.at.problems.allowances.rollout = one.declared.at.value
        errors, warnings = check(one.rollout) if check else ((), ())
        _report(errors, one.declared, one.services, one.policy)
        # Of a rollout that cannot run by itself there is no more to be said.
        around = check_around(one.rollout, index.around(one.rollout)) if check_around and not errors else ((), ())
        for found in around[0]:
            _place_of(found, one, places).error(found.problem.message, found.problem.remedy)
        for found in (*map(Finding, warnings), *around[1]):
            odd = found.problem
            _place_of(found, one, places).warn(odd.message, odd.remedy, rule=odd.rule)
    if check_around and linked:
        report_allowances(objects)


def _place_of(found: Finding, one: _Linked, places: Mapping[int, Field]) -> Field:
    """The field that a finding is about; for a metric, that in its template."""
    path = found.problem.path
    if (owner := places.get(id(found.owner))) is not None:
        return owner.descend(path)
    analysis = one.analyses.get(str(path[3])) if path[4:5] == ("metrics",) else None
    if analysis is not None and isinstance(index := path[5], int):
        return analysis.metrics[index].at
    return _place(one.declared, one.services, one.policy, path)


def _report_duplicates(declared: DeclaredObjects) -> None:
    seen: set[tuple[str, str, str]] = set()
    named = [("rollouts", one.at, one.namespace, one.name) for one in declared.rollouts]
    named += [("Services", one.at, one.namespace, one.service.name) for one in declared.services]
    for what, at, namespace, name in named:
        if name and (what, namespace, name) in seen:
            at.child("metadata").child("name").error(f'two {what} are named "{name}"', "keep one of them")
        seen.add((what, namespace, name))


def _where_else(name: str, places: Sequence[tuple[str, str]], what: str) -> str:
    """A remedy for an object that is missing in a namespace. `places`: all names with their namespaces."""
    for known, namespace in places:
        if known == name:
            return f"it is in namespace {namespace}"
    names = dict.fromkeys(known for known, _ in places if known)
    return did_you_mean(name, names, f"the {what} are {', '.join(list(names)[:10])}" if names else "")


def _analyses_of(
    one: DeclaredRollout, collector: Callable[[], TemplateCollector], settings: SettingsBySource, *, incomplete: bool
) -> Mapping[str, ResolvedAnalysis]:
    """The rollout's analyses, by the names of their fields. `settings`: its policies' for metrics."""
    found = {key: resolve_analysis(declared, collector(), one.at, settings) for key, declared in one.analyses.items()}
    if not incomplete and all(each.complete for each in found.values()) and one.at.valid:
        own = settings.get(PolicySource.ROLLOUT, {})
        _report_unused_settings(own, [metric for each in found.values() for metric in each.metrics])
    if not one.at.problems.failed:
        for key, each in found.items():
            warn_of_analysis(one.analyses[key], each, one.strategy, one.namespace)
    return found


def _report_unused_settings(settings: SettingsByMetric, metrics: Sequence[ResolvedMetric]) -> None:
    """Settings for a metric that does not exist were meant for another."""
    names = dict.fromkeys(name for one in metrics for name in (one.metric.name, f"{one.template}/{one.metric.name}"))
    there = f"there are: {shortened(', '.join(list(names)[:10]), 200)}" if names else "this rollout measures nothing"
    for key, setting in settings.items():
        if key not in names and not (key == EVERY and names) and not setting.at.problems.full:
            setting.at.error("no metric of this rollout's analyses", did_you_mean(key, names, there), key=True)


def _build(
    one: DeclaredRollout,
    services: Sequence[DeclaredService],
    policy: EffectivePolicy,
    analyses: Mapping[str, ResolvedAnalysis],
) -> Rollout | None:
    try:
        settings = policy.resolve({key: each.metrics for key, each in analyses.items()})
        home = one.at.document.source.folder
        return Rollout(
            name=one.name,
            namespace=one.namespace,
            strategy=one.strategy,
            template=one.pod.template if one.pod else {},
            policy=evolve(settings, local=evolve(settings.local, folder=home)),
            gates=gates_of_policy(settings),
            services=tuple(service.service for service in services),
            **one.values,
        )
    except SpecError as error:
        _report(error.problems, one, services, policy)
        return None


def _report(
    errors: Sequence[Problem], one: DeclaredRollout, services: Sequence[DeclaredService], policy: EffectivePolicy
) -> None:
    """Reports errors at their places, unless something that holds the place has one already."""
    for error in errors:
        at = _place(one, services, policy, error.path)
        if not any(at.path[:length] in at.document.reported for length in range(1, len(at.path) + 1)):
            at.error(error.message, error.remedy)


def _place(one: DeclaredRollout, services: Sequence[DeclaredService], policy: EffectivePolicy, path: Path) -> Field:
    """The field of the manifests for the path of a `Problem`."""
    if path[:2] == ("spec", "policy") and (found := policy.place(path[2:])):
        return found
    if path[:1] == ("Service",):
        at = next((service.at for service in services if service.service.name == path[1]), one.at)
        return at.descend(path[2:])
    return one.at.descend(path)


def _report_unused(declared: DeclaredObjects, used: set[int], templates: Sequence[DeclaredTemplate]) -> None:
    """A policy for no rollout is an error, since its settings would be lost; a Service or template only a note."""
    places = [(one.name, one.namespace) for one in declared.rollouts]
    for policy in declared.policies:
        if policy.rollout and any(name for name, _ in places) and (policy.rollout, policy.namespace) not in places:
            message = f"no rollout {policy.rollout} in namespace {policy.namespace}"
            remedy = _where_else(policy.rollout, places, "rollouts")
            policy.at.child("rolloutRef").child("name").error(message, remedy)
        if policy.default_for is DefaultFor.NAMESPACE and policy.namespace not in [inside for _, inside in places]:
            _note(policy.at, f"RolloutPolicy {policy.name} is the default for a namespace without a rollout here")
    for service in declared.services:
        if id(service) not in used and not service.at.problems.failed:
            _note(service.at, f"Service {service.service.name} is the active or preview Service of no rollout here")
    for template in templates:
        if template.name and not template.at.problems.failed:
            message = f"{template.kind} {template.name} is used by no rollout here, so little of it was checked"
            _note(template.at, message)


def _note(at: Field, message: str) -> None:
    at.problems.note(at.document.source.name, message)
