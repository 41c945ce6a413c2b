"""Reads AnalysisTemplates, AnalysisRuns and a Rollout's analysis fields, and collects the templates that they name."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import define, field, frozen

from bluegreen.manifests.analysis.args import DeclaredArg, args
from bluegreen.manifests.analysis.metric import METRIC, known_fields
from bluegreen.manifests.analysis.metric_rules import MetricRule, dry_runs, retentions
from bluegreen.manifests.schema.fields import TOGETHER, Field, Reader, Unreadable, fields, items, meant_object
from bluegreen.manifests.schema.object_meta import name_and_namespace
from bluegreen.manifests.schema.readers import boolean, name, seconds, string_map
from bluegreen.manifests.syntax.problems import shortened

TEMPLATES_MAX = 100
"""In one analysis."""


@frozen(eq=False)
class TemplateRef:
    """A reference to a template by its name."""

    at: Field
    name: str
    cluster: bool = False

    @property
    def kind(self) -> str:
        """The kind of the template."""
        return "ClusterAnalysisTemplate" if self.cluster else "AnalysisTemplate"


@frozen(eq=False)
class DeclaredAnalysis:
    """The spec of a template, or an analysis field of a Rollout: nothing is resolved yet."""

    at: Field
    metrics: Sequence[Field] = ()
    args: Sequence[DeclaredArg] = ()
    dry_run: Sequence[MetricRule] = ()
    retention: Sequence[MetricRule] = ()
    templates: Sequence[TemplateRef] = ()

    @property
    def valid(self) -> bool:
        """Whether its arguments and template references have no errors."""
        return self.at.child("args").valid and self.at.child("templates").valid


@frozen(eq=False)
class DeclaredTemplate:
    """An AnalysisTemplate, or a ClusterAnalysisTemplate, whose namespace is empty."""

    at: Field
    kind: str
    name: str
    namespace: str
    analysis: DeclaredAnalysis


def template(at: Field, kind: str) -> DeclaredTemplate:
    """The template of a document. Its errors are reported."""
    name, namespace = name_and_namespace(at)
    spec = at.child("spec")
    analysis = DeclaredAnalysis(spec)
    if spec.value is None:
        spec.error("missing: what is measured", "write spec: with args and metrics")
    try:
        analysis = _analysis(spec, fields(spec, RUN if kind == "AnalysisRun" else TEMPLATE, elsewhere=_OF_A_METRIC))
    except Unreadable:
        pass
    else:
        if not spec.child("metrics").value and not spec.child("templates").value and spec.valid:
            spec.child("metrics").error("missing: nothing is measured", "write at least one metric")
    return DeclaredTemplate(at, kind, name, "" if kind.startswith("Cluster") else namespace, analysis)


def rollout_analysis(at: Field) -> DeclaredAnalysis:
    """A Rollout's prePromotionAnalysis or postPromotionAnalysis. Raises `Unreadable` when it is none."""
    found = fields(at, {**TEMPLATE, "analysisRunMetadata": _run_metadata}, elsewhere=_OF_A_METRIC)
    if not at.child("templates").value and not at.child("metrics").value and at.valid:
        at.error("missing: nothing is measured", "write templates: [{templateName: NAME}]", key=True)
    return _analysis(at, found)


def _run_metadata(at: Field) -> None:
    """Only checked: the controller reads it from the Rollout object when it creates an AnalysisRun."""
    fields(at, {"labels": string_map, "annotations": string_map})


def _analysis(at: Field, found: Mapping[str, Any]) -> DeclaredAnalysis:
    names = {"measurementRetention": "retention", "dryRun": "dry_run"}
    return DeclaredAnalysis(at, **{names.get(key, key): value for key, value in found.items() if key in TEMPLATE})


def _reference(at: Field) -> TemplateRef:
    if isinstance(at.value, str):
        at.type_error("a mapping", f"write {{templateName: {shortened(at.value)}}}")
    required = {"templateName": ("which template?", "write templateName: NAME")}
    found = fields(at, {"templateName": name, "clusterScope": boolean}, required)
    return TemplateRef(at.child("templateName"), found["templateName"], found.get("clusterScope", False))


def _not_ended(at: Field) -> None:
    if boolean(at):
        at.error("this run is to be ended, so there is nothing to measure", "remove it")


TemplatesByName = Mapping[tuple[str, str, str], DeclaredTemplate]
"""Templates by kind, namespace (empty for those of the cluster) and name."""


def templates_by_name(templates: Sequence[DeclaredTemplate]) -> TemplatesByName:
    """The templates by their names. Two with one name are an error."""
    found = dict[tuple[str, str, str], DeclaredTemplate]()
    for one in templates:
        if not one.name:
            continue
        if found.setdefault((one.kind, one.namespace, one.name), one) is not one:
            here = one.at.child("metadata").child("name")
            here.error(f'two {one.kind}s are named "{one.name}"', "keep one of them")
    return found


@define(eq=False)
class TemplateCollector:
    """Collects referenced templates, each once, in the order of the references. `complete`: none is missing.

    `quiet`: a missing one is not reported; `elsewhere`: it is a warning, since it may be declared in other manifests.
    """

    known: TemplatesByName
    namespace: str
    quiet: bool = False
    elsewhere: bool = False
    templates: list[DeclaredTemplate] = field(factory=list[DeclaredTemplate])
    complete: bool = True

    def collect(self, references: Sequence[TemplateRef], above: tuple[DeclaredTemplate, ...] = ()) -> None:
        """Adds the templates of these references, and those that they refer to. `above` are the referring ones."""
        for reference in references:
            key = (reference.kind, "" if reference.cluster else self.namespace, reference.name)
            found = self.known.get(key)
            if found is None:
                self._missing(reference)
            elif any(one is found for one in above):
                self._cycle(reference, found, above)
            elif len(self.templates) >= TEMPLATES_MAX:
                reference.at.error(f"more than {TEMPLATES_MAX} templates in one analysis", "leave some out")
                self.complete = False
                return
            elif not any(one is found for one in self.templates):
                self.templates.append(found)
                self.collect(found.analysis.templates, (*above, found))

    def _missing(self, reference: TemplateRef) -> None:
        self.complete = False
        if self.quiet or reference.at.problems.full:
            return
        same = [one for one in self.known.values() if one.name == reference.name]
        message = f"no {reference.kind} {reference.name}"
        message += "" if reference.cluster else f" in namespace {self.namespace}"
        if any(one.kind != reference.kind for one in same):
            remedy = "remove clusterScope" if reference.cluster else "write clusterScope: true beside it"
        elif same:
            remedy = f"it is in namespace {same[0].namespace}"
        else:
            names = [one.name for one in self.known.values() if one.kind == reference.kind]
            message = f"{reference.kind} {reference.name} is not in these files"
            remedy = meant_object(reference.name, names, TOGETHER)
        if self.elsewhere:
            reference.at.warn(message, remedy, rule="not-in-files")
        else:
            reference.at.error(message, remedy)

    def _cycle(self, reference: TemplateRef, found: DeclaredTemplate, above: tuple[DeclaredTemplate, ...]) -> None:
        self.complete = False
        begin = next(at for at, one in enumerate(above) if one is found)
        names = [one.name for one in (*above[begin:], found)]
        shown = names if len(names) <= 12 else [*names[:6], "...", *names[-5:]]
        reference.at.error(f"a template that names itself: {' -> '.join(shown)}", "remove one of these names")


TTL = ("secondsAfterCompletion", "secondsAfterSuccess", "secondsAfterFailure")
"""When a finished run is deleted. The last two override the first."""
_OF_A_METRIC: Mapping[str, str] = {
    **dict.fromkeys(METRIC, "metrics, in each of them"),
    **dict.fromkeys(("templateName", "clusterScope"), "templates: [{templateName: NAME}]"),
}
TEMPLATE: Mapping[str, Reader] = {
    "args": args,
    "metrics": lambda at: items(at, known_fields),
    "dryRun": dry_runs,
    "measurementRetention": retentions,
    "templates": lambda at: items(at, _reference),
}
RUN: Mapping[str, Reader] = {
    **{key: reader for key, reader in TEMPLATE.items() if key != "templates"},
    "terminate": _not_ended,
    "ttlStrategy": lambda at: fields(at, dict.fromkeys(TTL, seconds)),
}
