"""Checks AnalysisTemplates by themselves."""

from collections.abc import Sequence

from bluegreen.manifests import ManifestProblem
from bluegreen.manifests.analysis.template_check import check_template
from bluegreen.manifests.analysis.templates import TemplateCollector, template, templates_by_name
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.syntax.files import from_text
from bluegreen.manifests.syntax.nodes import documents
from bluegreen.manifests.syntax.problems import ManifestError, ProblemList
from bluegreen.manifests.syntax.values import DocumentReader


def checked(text: str) -> tuple[Sequence[ManifestProblem], Sequence[ManifestProblem]]:
    """The errors and the warnings of the templates in a text, each checked by itself."""
    problems = ProblemList()
    source = from_text(text, "template.yaml", problems)
    assert source is not None
    reader = DocumentReader(source, problems)
    found = [reader.document(one) for one in documents(source, problems)]
    templates = [template(Field(one, (), one.value, problems), one.value["kind"]) for one in found if one]
    for one in templates:
        check_template(one, TemplateCollector(templates_by_name(templates), one.namespace, quiet=True))
    try:
        problems.raise_if_failed()
    except ManifestError as error:
        return error.problems, error.warnings
    return (), problems.warnings()
