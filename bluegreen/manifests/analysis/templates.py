"""Read AnalysisTemplates, AnalysisRuns and a Rollout's analysis fields, and collect the templates they refer to."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from attrs import define, field, frozen

from bluegreen.manifests.analysis.args import DeclaredArg, args
from bluegreen.manifests.analysis.metric import METRIC, known_fields
from bluegreen.manifests.analysis.metric_rules import RETENTION, MetricRule, dry_runs, retentions
from bluegreen.manifests.schema.fields import TOGETHER, Field, Unreadable, meant_object
from bluegreen.manifests.schema.object_meta import added_metadata, name_and_namespace
from bluegreen.manifests.schema.readers import boolean, name, seconds
from bluegreen.manifests.schema.table import BOOLEAN, FieldRow, Table, list_of, reads
from bluegreen.manifests.syntax.problems import dotted, shortened

TEMPLATES_MAX = 100
"""Maximum number of templates in one analysis."""


@frozen(eq=False)
class TemplateRef:
    """A reference to an AnalysisTemplate, or to a ClusterAnalysisTemplate if `cluster` is true."""

    at: Field
    name: str
    cluster: bool = False

    @property
    def kind(self) -> str:
        """The Kubernetes kind of the referenced template."""
        return "ClusterAnalysisTemplate" if self.cluster else "AnalysisTemplate"


@frozen(eq=False)
class DeclaredAnalysis:
    """The spec of a template, or an analysis field of a Rollout, before references and arguments are resolved."""

    at: Field
    metrics: Sequence[Field] = ()
    args: Sequence[DeclaredArg] = ()
    dry_run: Sequence[MetricRule] = ()
    retention: Sequence[MetricRule] = ()
    templates: Sequence[TemplateRef] = ()

    @property
    def valid(self) -> bool:
        """Whether the arguments and template references have no errors."""
        return self.at.child("args").valid and self.at.child("templates").valid


@frozen(eq=False)
class DeclaredTemplate:
    """An AnalysisTemplate as read from a manifest, or a ClusterAnalysisTemplate, whose `namespace` is empty."""

    at: Field
    kind: str
    name: str
    namespace: str
    analysis: DeclaredAnalysis


_REFERENCE = Table(
    FieldRow(
        "templateName",
        name,
        "The name of the template.",
        required=("a template name is required", "write templateName: NAME"),
        attribute="name",
    ),
    FieldRow("clusterScope", boolean, "If true, the template is a ClusterAnalysisTemplate.", attribute="cluster"),
    model=TemplateRef,
)


@reads(_REFERENCE.schema)
def _reference(at: Field) -> TemplateRef:
    if isinstance(at.value, str):
        at.type_error("a mapping", f"write {{templateName: {shortened(at.value)}}}")
    beside = f"{dotted(at.path[:-2])}, beside templates and not inside one of its entries"
    elsewhere = {
        **{key: "an item of the template's metrics" for key in METRIC.readers if key != "name"},
        **dict.fromkeys(("args", "metrics", "dryRun", "measurementRetention", "analysisRunMetadata"), beside),
    }
    return TemplateRef(at.child("templateName"), **_REFERENCE.attributes(_REFERENCE.read(at, elsewhere)))


@reads(BOOLEAN)
def _reject_terminate(at: Field) -> None:
    if boolean(at):
        at.error("the run is set to terminate, so there is nothing to measure", "remove this field")


_MEASUREMENTS = (
    FieldRow("args", args, "Arguments, which metrics use as {{args.NAME}}."),
    FieldRow("metrics", list_of(known_fields), "The metrics to measure."),
    FieldRow("dryRun", dry_runs, "Metrics that are measured but do not affect the verdict."),
    FieldRow(
        "measurementRetention",
        retentions,
        "How many measurements to keep for each metric.",
        attribute="retention",
        default=str(RETENTION),
    ),
)
TEMPLATE = Table(
    *_MEASUREMENTS,
    FieldRow("templates", list_of(_reference), "The templates whose metrics are included."),
    description="Metrics that decide whether a revision is good.",
)
_TTL = Table(
    FieldRow(
        "secondsAfterCompletion", seconds, "Seconds to keep a finished run, unless one of the other fields applies."
    ),
    FieldRow("secondsAfterSuccess", seconds, "Seconds to keep a successful run."),
    FieldRow("secondsAfterFailure", seconds, "Seconds to keep a failed run."),
)
RUN = Table(
    *_MEASUREMENTS,
    FieldRow("terminate", _reject_terminate, "If true, the controller stops the run."),
    FieldRow("ttlStrategy", _TTL, "When the controller deletes the finished run."),
    description="One run of an analysis.",
)
_IN_ROLLOUT = Table(
    *TEMPLATE.rows,
    FieldRow("analysisRunMetadata", added_metadata, "Metadata for the AnalysisRuns that the controller creates."),
)
_MISPLACED_FIELDS: Mapping[str, str] = {
    **dict.fromkeys(METRIC.readers, "an item of metrics"),
    **dict.fromkeys(_REFERENCE.readers, "templates: [{templateName: NAME}]"),
}


def template(at: Field, kind: str) -> DeclaredTemplate:
    """Read an AnalysisTemplate, ClusterAnalysisTemplate or AnalysisRun document, and report its errors."""
    name, namespace = name_and_namespace(at)
    spec = at.child("spec")
    analysis = DeclaredAnalysis(spec)
    if spec.value is None:
        spec.error("missing: a spec is required", "add spec: with args and metrics")
    try:
        analysis = _analysis(spec, (RUN if kind == "AnalysisRun" else TEMPLATE).read(spec, _MISPLACED_FIELDS))
    except Unreadable:
        pass
    else:
        if not spec.child("metrics").value and not spec.child("templates").value and spec.valid:
            spec.child("metrics").error("missing: the analysis has no metrics", "add at least one metric")
    return DeclaredTemplate(at, kind, name, "" if kind.startswith("Cluster") else namespace, analysis)


@reads(_IN_ROLLOUT.schema)
def rollout_analysis(at: Field) -> DeclaredAnalysis:
    """Read a Rollout's prePromotionAnalysis or postPromotionAnalysis. Raises `Unreadable` if it is not a mapping."""
    values = _IN_ROLLOUT.read(at, _MISPLACED_FIELDS)
    if not at.child("templates").value and not at.child("metrics").value and at.valid:
        at.error(
            "missing: the analysis has no templates or metrics", "write templates: [{templateName: NAME}]", key=True
        )
    return _analysis(at, values)


def _analysis(at: Field, values: Mapping[str, Any]) -> DeclaredAnalysis:
    # The other fields, such as ttlStrategy, are only validated. The controller reads them from the object.
    kept = {key: value for key, value in values.items() if key in TEMPLATE.readers}
    return DeclaredAnalysis(at, **TEMPLATE.attributes(kept))


TemplatesByName = Mapping[tuple[str, str, str], DeclaredTemplate]
"""Templates keyed by kind, namespace (empty for a ClusterAnalysisTemplate) and name."""


def templates_by_name(templates: Sequence[DeclaredTemplate]) -> TemplatesByName:
    """Index templates by kind, namespace and name, and report duplicates as errors."""
    by_name = dict[tuple[str, str, str], DeclaredTemplate]()
    for declared in templates:
        if not declared.name:
            continue
        if by_name.setdefault((declared.kind, declared.namespace, declared.name), declared) is not declared:
            name_field = declared.at.child("metadata").child("name")
            name_field.error(f'two {declared.kind}s are named "{declared.name}"', "rename or remove one of the two")
    return by_name


@define(eq=False)
class TemplateCollector:
    """Collects the templates that an analysis refers to, once each, in order of reference.

    If a referenced template cannot be found, `complete` becomes False and an error is reported. Two options change the
    report. `quiet` suppresses it. `elsewhere` makes it a warning, for when the template may be in other files.
    """

    known: TemplatesByName
    namespace: str
    quiet: bool = False
    elsewhere: bool = False
    templates: list[DeclaredTemplate] = field(factory=list[DeclaredTemplate])
    complete: bool = True

    def collect(self, references: Sequence[TemplateRef], ancestors: tuple[DeclaredTemplate, ...] = ()) -> None:
        """Add the referenced templates to this collector, then the templates that they refer to, and so on.

        `ancestors` is the chain of templates that led to these references, used to detect cycles.
        """
        for reference in references:
            key = (reference.kind, "" if reference.cluster else self.namespace, reference.name)
            target = self.known.get(key)
            if target is None:
                self._report_missing(reference)
            elif any(other is target for other in ancestors):
                self._report_cycle(reference, target, ancestors)
            elif len(self.templates) >= TEMPLATES_MAX:
                reference.at.error(f"more than {TEMPLATES_MAX} templates in one analysis", "remove some of them")
                self.complete = False
                return
            elif not any(other is target for other in self.templates):
                self.templates.append(target)
                self.collect(target.analysis.templates, (*ancestors, target))

    def _report_missing(self, reference: TemplateRef) -> None:
        self.complete = False
        if self.quiet or reference.at.problems.full:
            return
        search = reference.at.problems.may_search()
        same = [other for other in self.known.values() if other.name == reference.name] if search else []
        message = f"no {reference.kind} {reference.name}"
        message += "" if reference.cluster else f" in namespace {self.namespace}"
        if not search:
            remedy = TOGETHER
        elif any(other.kind != reference.kind for other in same):
            remedy = "remove clusterScope" if reference.cluster else "add clusterScope: true to the reference"
        elif same:
            remedy = f"move the template from namespace {same[0].namespace} to namespace {self.namespace}"
        else:
            names = [other.name for other in self.known.values() if other.kind == reference.kind]
            in_cluster = reference.at.problems.from_cluster
            message = message if in_cluster else f"{reference.kind} {reference.name} is not in these files"
            remedy = meant_object(reference.name, names, "create it with kubectl apply" if in_cluster else TOGETHER)
        if self.elsewhere:
            reference.at.warn(message, remedy, rule="not-in-files")
        else:
            reference.at.error(message, remedy)

    def _report_cycle(
        self, reference: TemplateRef, target: DeclaredTemplate, ancestors: tuple[DeclaredTemplate, ...]
    ) -> None:
        self.complete = False
        begin = next(index for index, other in enumerate(ancestors) if other is target)
        names = [other.name for other in (*ancestors[begin:], target)]
        chain = names if len(names) <= 12 else [*names[:6], "...", *names[-5:]]
        reference.at.error(f"circular template reference: {' -> '.join(chain)}", "remove one of these references")
