"""`lint`: check a manifest."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import click

from bluegreen.cli.commands.preflight import read_for_lint
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.core.spec import JSON, PolicyValue, Rollout, policy_values
from bluegreen.lint import Part, name_of
from bluegreen.manifests import Loaded, ManifestError, ManifestProblem
from bluegreen.manifests.syntax.problems import KEPT_MAX
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE
from bluegreen.views.policy import policy_data, policy_lines

PARTS = ("RolloutPolicy", "Service", "AnalysisTemplate", "ClusterAnalysisTemplate")


@click.command("lint")
@manifest_option
@click.option("--strict", is_flag=True, help="Treat warnings as errors.")
@checking_command
async def lint(common: CommonOptions, screen: Screen, files: tuple[str, ...], strict: bool) -> Exit:
    """Check a manifest, without starting anything.

    Prints all errors at once, each with its line and what to write instead. A manifest is checked for a cluster, unless
    its policy has `local`; --backend says otherwise. It need not be whole: a template, for instance, is checked by
    itself.

    Where a RolloutPolicy among the files is the default for its rollouts, it says where each value comes from.

    A warning has a name, by which it can be allowed with a reason: the manual's page on lint says how.

    Example: bluegreen lint -f shop.yaml
    """
    problems: Sequence[ManifestProblem] = ()
    policies = dict[str, Mapping[str, PolicyValue]]()
    try:
        loaded = read_for_lint(common, files)
        warnings = loaded.warnings
        notes = loaded.notes
        text = f"{', '.join(files)}: {_result(loaded)}"
        policies = {_name(one): policy_values(one) for one in loaded.rollouts}
    except ManifestError as error:
        problems = error.problems
        warnings = error.warnings
        notes = error.notes
        text = str(error)
    if screen.output is OutputFormat.TEXT:
        for kind, found in (("note", notes), ("warning", warnings)):
            for one in found:
                click.echo(f"{kind}: {one}", err=True)
        click.echo(text)
        for name, values in policies.items():
            for line in policy_lines(values):
                click.echo(f"{name}: {line}")
    else:
        kinds = {"problems": problems, "warnings": warnings, "notes": notes}
        data: dict[str, JSON] = {kind: [_data(one) for one in found] for kind, found in kinds.items()}
        screen.data({**data, "policies": {name: policy_data(values) for name, values in policies.items()}})
    return Exit.BAD_INPUT if problems or (strict and warnings) else Exit.OK


def _result(loaded: Loaded) -> str:
    """What was checked (the rollouts, or else the parts of one), and what came of it."""
    named = [(one["kind"], name_of(Part(one))) for one in loaded.objects]
    parts = [f"{kind} {name}" for kind, name in named if kind in PARTS and name]
    names = [one.name for one in loaded.rollouts] or parts
    count = len(loaded.warnings)
    if not names:
        return "nothing was checked: no part of a rollout is in it"
    more = " or more" * (count >= KEPT_MAX)
    said = f"no errors, {count} warning{'s' * (count > 1)}{more}" if count else "nothing is wrong"
    return f"{', '.join(names)}: {said}"


def _name(rollout: Rollout) -> str:
    return rollout.name if rollout.namespace == DEFAULT_NAMESPACE else f"{rollout.namespace}/{rollout.name}"


def _data(problem: ManifestProblem) -> dict[str, JSON]:
    place = {"file": problem.file, "line": problem.line, "column": problem.column, "path": list(problem.path)}
    return {**place, "message": problem.message, "remedy": problem.remedy, "rule": problem.rule}
