"""`lint`: check a manifest."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import click
from attrs import field, frozen

from bluegreen.cli.commands.preflight import listed, read_for_lint
from bluegreen.cli.options import CommonOptions, checking_command, error_text, expand_paths
from bluegreen.cli.output.annotations import annotation, log_line
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo, echo_annotations
from bluegreen.cli.output.screen import Screen
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import JSON, PolicyValue, Rollout
from bluegreen.core.spec.policy_values import policy_values
from bluegreen.core.units import plural
from bluegreen.lint import Part, name_of
from bluegreen.manifests import Loaded, ManifestError, ManifestProblem
from bluegreen.manifests.changed_files import manifest_groups
from bluegreen.manifests.syntax.problems import WARNINGS_MAX
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE
from bluegreen.manifests.warning_groups import grouped_warnings
from bluegreen.notifications.argo.names import CONFIG_MAP_NAME
from bluegreen.views.policy import policy_data, policy_lines

PARTS = ("RolloutPolicy", "Service", "AnalysisTemplate", "ClusterAnalysisTemplate", "ReleaseCalendar")
_FILE_HELP = "Manifest file or directory, or - for standard input. Can be repeated. The same as a FILE argument."
_CHANGED_HELP = (
    "Treat the files as a list of changed files, as in a Git hook. Skip those that are not part of a rollout, and "
    "check each of the others with the related files in its directory."
)


@frozen
class _Checked:
    """The result for one set of files that are read together. `text` is the summary line, or the errors."""

    text: str
    problems: Sequence[ManifestProblem] = ()
    warnings: Sequence[ManifestProblem] = ()
    notes: Sequence[ManifestProblem] = ()
    policies: Mapping[str, Mapping[str, PolicyValue]] = field(factory=dict[str, Mapping[str, PolicyValue]])


@click.command("lint")
@click.argument("paths", metavar="[FILE]...", nargs=-1)
@click.option("-f", "--file", "files", metavar="FILE", multiple=True, help=_FILE_HELP)
@click.option("--strict", is_flag=True, help="Treat warnings as errors.")
@click.option("--changed", is_flag=True, help=_CHANGED_HELP)
@click.option("--github", is_flag=True, help="Print errors and warnings as GitHub Actions annotations.")
@checking_command
async def lint(
    common: CommonOptions,
    screen: Screen,
    paths: tuple[str, ...],
    files: tuple[str, ...],
    strict: bool,
    changed: bool,
    github: bool,
) -> Exit:
    """Check a manifest without starting anything.

    All files are read together. All errors are printed, each with its line and a suggested fix. You can also check part
    of a rollout, such as a single AnalysisTemplate.

    The manifest is checked for Kubernetes, unless it has a `local` policy section, a command hook, or a container with
    a command and no image. Use --backend to override that.

    If the files include a default RolloutPolicy, the output shows where each policy value comes from.

    Argo's notification ConfigMap is checked too: each template is rendered for an example of a Rollout.

    Each warning has a name that you can use to allow it, with a reason. See docs/reference/lint.md.

    Example: bluegreen lint shop.yaml
    """
    if not (files or paths or changed):
        raise click.UsageError("no manifest was given: pass a file or a directory, as in bluegreen lint shop.yaml")
    if github and screen.output is not OutputFormat.TEXT:
        raise click.UsageError(f"--github cannot be combined with --output {screen.output}")
    files = expand_paths((*files, *paths))
    results = [_check(common, group) for group in (manifest_groups(files) if changed else [files])]
    results = results or [_Checked("nothing was checked: no changed file is part of a rollout")]
    if github:
        _print_annotations(results, strict=strict)
    elif screen.output is OutputFormat.TEXT:
        _print_text(results)
    else:
        screen.data(_all_data(results))
    return Exit.BAD_INPUT if any(result.problems or (strict and result.warnings) for result in results) else Exit.OK


def _check(common: CommonOptions, files: Sequence[str]) -> _Checked:
    try:
        loaded = read_for_lint(common, files)
    except ManifestError as error:
        return _Checked(error_text(error), error.problems, error.warnings, error.notes)
    policies = {_name(rollout): policy_values(rollout) for rollout in loaded.rollouts}
    return _Checked(f"{', '.join(files)}: {_result(loaded)}", (), loaded.warnings, loaded.notes, policies)


def _print_text(results: Sequence[_Checked]) -> None:
    # With --changed, a file may be in several sets, and many sets may have a warning of the same rule.
    for note in dict.fromkeys(note for result in results for note in result.notes):
        echo(f"note: {note}", err=True)
    for text in grouped_warnings(dict.fromkeys(warning for result in results for warning in result.warnings)):
        echo(f"warning: {text}", err=True)
    for result in results:
        echo(result.text)
        for name, values in result.policies.items():
            for line in policy_lines(values):
                echo(f"{name}: {line}")


def _print_annotations(results: Sequence[_Checked], *, strict: bool) -> None:
    lines = list[str]()
    for result in results:
        lines += [log_line("note", str(note)) for note in result.notes]
        lines += [annotation("error", problem) for problem in result.problems]
        lines += [annotation("error" if strict else "warning", warning) for warning in result.warnings]
        if not result.problems:
            lines.append(log_line("lint", result.text))
    echo_annotations(*dict.fromkeys(lines))  # a file that is in several sets is annotated once


def _all_data(results: Sequence[_Checked]) -> dict[str, JSON]:
    return {
        "problems": [_data(problem) for result in results for problem in result.problems],
        "warnings": [_data(warning) for result in results for warning in result.warnings],
        "notes": [_data(note) for result in results for note in result.notes],
        "policies": {name: policy_data(values) for result in results for name, values in result.policies.items()},
    }


def _result(loaded: Loaded) -> str:
    """Return the summary line: the rollouts or other objects that were checked, and the result."""
    objects = [(document["kind"], name_of(Part(document))) for document in loaded.objects]
    parts = [f"{kind} {name}" for kind, name in objects if (kind in PARTS and name) or name == CONFIG_MAP_NAME]
    names = [rollout.name for rollout in loaded.rollouts] or parts
    count = len(loaded.warnings)
    if not names:
        return "nothing was checked: no Rollout or related object was found"
    more = " or more" * (count >= WARNINGS_MAX)
    result = f"no errors, {plural(count, 'warning')}{more}" if count else "no problems found"
    return f"{listed(names)}: {result}"


def _name(rollout: Rollout) -> str:
    return rollout.name if rollout.namespace == DEFAULT_NAMESPACE else f"{rollout.namespace}/{rollout.name}"


def _data(problem: ManifestProblem) -> dict[str, JSON]:
    place = {"file": problem.file, "line": problem.line, "column": problem.column, "path": list(problem.path)}
    return {**place, "message": problem.message, "remedy": problem.remedy, "rule": problem.rule}
