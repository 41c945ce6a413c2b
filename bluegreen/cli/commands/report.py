"""The `report` command, which writes the latest release as JUnit XML, Markdown or HTML."""

from __future__ import annotations

import click

from bluegreen import reports
from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo, without_runner_commands
from bluegreen.cli.output.screen import Screen
from bluegreen.client.lookup import find
from bluegreen.client.opening import inspection_of
from bluegreen.client.stores.observe import read_state
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError, BluegreenError, CommandError
from bluegreen.reports.latest import latest_attempt
from bluegreen.views.live_period import is_rolled_back, live_period


@click.command("report")
@click.argument("name", required=False)
@click.option(
    "--to",
    "files",
    metavar="FILE",
    multiple=True,
    help="File to write: .xml, .md or .html. Markdown is appended to a file without a suffix. Can be repeated. "
    "Default: standard output.",
)
@click.option(
    "--format",
    "report_format",
    type=click.Choice(reports.FORMATS),
    help="Report format. Default: by the file's suffix, or markdown on standard output.",
)
@command
async def report(
    common: CommonOptions, screen: Screen, name: str | None, files: tuple[str, ...], report_format: str | None
) -> Exit:
    """Write the latest release as JUnit XML, Markdown or HTML.

    The report has the verdict, the live traffic, each gate with its measurements, and the history. This command does
    not wait for a release in progress. It exits with code 0 once the report is written, even if the release failed.

    On a cluster, NAME can also be a Rollout object that a controller manages.

    Example: bluegreen report shop --to report.html --to junit.xml
    """
    files = tuple(dict.fromkeys(files))
    formats = {file: reports.format_of(file, report_format) for file in files if file != "-"}
    prints = not files or "-" in files
    if prints and screen.output is not OutputFormat.TEXT:
        raise CommandError(f"a report cannot be printed as {screen.output.value}; use --format, or add --to FILE")
    controlled = await store_of(common).controlled(name) if name else None
    inspection = inspection_of(controlled or await find(store_of(common), name))
    state = await read_state(inspection.handle)
    rollout = state.observation.rollout
    record = state.observation.stored.record
    if controlled and record:
        record = await _with_measurements(common, rollout, record)
    content = latest_attempt(rollout, record, inspection.completed(state.view()))
    failures = list[str]()
    for file, file_format in formats.items():
        try:
            reports.write(content, file, file_format)
        except OSError as error:
            failures.append(f"cannot write {file}: {error.strerror or error}")
        else:
            if not prints:
                screen.echo(f"Wrote {file}")
    if prints:  # as bytes, because a report is UTF-8 in every locale
        click.echo(without_runner_commands(reports.render(content, report_format or "markdown")).encode(), nl=False)
    if failures:
        raise BluegreenError("; ".join(failures))
    if screen.output is not OutputFormat.TEXT:
        period = live_period(content)
        rollback = {"rolled_back": is_rolled_back(content), "live_seconds": period.seconds if period else None}
        result = {"ok": content.ok, "result": content.result, "reason": content.reason}
        screen.data({**result, **rollback, "files": list(formats)})
    return Exit.OK


async def _with_measurements(common: CommonOptions, rollout: Rollout, record: Record) -> Record:
    """Return a controller's record with the measurements from its AnalysisRuns, or warn if they cannot be read."""
    # Imported late, because the local backend works without the Kubernetes client.
    from bluegreen.backends import kubernetes
    from bluegreen.controller.analysis_runs.measurements import with_measurements

    try:
        async with kubernetes.connection(context=common.context) as connection:
            return await with_measurements(connection.api, rollout.namespace, rollout.name, record)
    except BackendError as error:
        echo(f"warning: the report lacks measurements, because AnalysisRuns cannot be read: {error}", err=True)
        return record
