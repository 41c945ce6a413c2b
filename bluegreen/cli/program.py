"""The top-level `bluegreen` command group, and the `version` command."""

from __future__ import annotations

import io
import re
from collections.abc import Generator, Iterator, MutableMapping
from contextlib import contextmanager
from importlib import import_module
from typing import TYPE_CHECKING, Any, Final

import click

from bluegreen.cli.command_ends import COMMAND_ENDS
from bluegreen.cli.exit_codes import EPILOG
from bluegreen.cli.options import UNUSED_OPTIONS, CommonOptions, command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.core.exit_code import Exit

if TYPE_CHECKING:
    from bluegreen.cli.output.screen import Screen

COMMANDS: Final = {
    "init": ("commands.init", "Write a manifest that runs a command on this machine."),
    "run": ("commands.run", "Release a manifest and follow the release until it ends."),
    "serve": ("commands.run", "Supervise rollouts: run releases, restart crashed replicas, scale down old revisions."),
    "get": ("commands.get", "Show a rollout's phase, traffic, revisions and replicas."),
    "list": ("commands.get", "List all rollouts."),
    "status": ("commands.get", "Wait for the result of a release and report it in the exit code."),
    "promote": ("commands.promote", "Promote a paused release to live traffic."),
    "approve": ("commands.promote", "Approve one gate for the current attempt."),
    "abort": ("commands.promote", "Stop a release, and return live traffic to the stable revision immediately."),
    "retry": ("commands.promote", "Retry an aborted release, or a failed afterRetirement hook."),
    "pause": ("commands.promote", "Block promotions until you resume them."),
    "resume": ("commands.promote", "Allow promotions again and follow the waiting release."),
    "freeze": ("commands.freeze", "Hold the promotions of all rollouts on a machine or in a cluster."),
    "unfreeze": ("commands.freeze", "End a freeze."),
    "undo": ("commands.declare", "Roll back to the last good revision."),
    "set": ("commands.declare", "Change one field of the declared rollout."),
    "restart": ("commands.restart", "Replace all replicas with new ones, without a release."),
    "logs": ("commands.logs", "Print the logs of a rollout's replicas or hooks."),
    "history": ("commands.get", "Show a rollout's events and analysis runs."),
    "report": ("commands.report", "Write the latest release as JUnit XML, Markdown or HTML."),
    "dashboard": ("commands.dashboard", "Show all rollouts in a browser, with buttons to promote, approve and abort."),
    "schema": ("commands.schema", "Print a JSON Schema of the manifests, for completion in editors."),
    "lint": ("commands.lint", "Check a manifest without starting anything."),
    "migrations": ("commands.migrations", "Find SQL statements that would break or block the old revision."),
    "rbac": ("commands.controller", "Print the ServiceAccount, Role and RoleBinding needed to release a manifest."),
    "install": ("commands.controller", "Print the controller's manifests, for kubectl apply -f -."),
    "controller": ("commands.controller", "Run the Kubernetes controller that replaces the Argo Rollouts controller."),
    "verify": ("commands.verify", "Find faults in a rollout policy by simulating releases."),
    "simulate": ("commands.simulate", "Simulate one release and print a timeline of phases, traffic and replicas."),
    "backtest": ("commands.backtest", "Measure a policy's false rollbacks and detection on recorded metrics."),
    "create": ("commands.create", "Run an analysis without a release."),
    "delete": ("commands.declare", "Delete a rollout: stop its replicas and live traffic, and remove its history."),
    "version": ("program", "Print the version."),
}
"""The module and the first help sentence of each command, so that --help can list commands without importing them."""
HELP_SECTIONS: Final = {
    "Release commands": ("run", "set", "undo", "restart", "serve", "delete"),
    "Commands for a release in progress": ("promote", "approve", "abort", "retry", "pause", "resume"),
    "Commands for all rollouts": ("freeze", "unfreeze"),
    "Inspection commands": ("get", "list", "status", "logs", "history", "report", "dashboard"),
    "Testing commands": ("lint", "migrations", "verify", "simulate", "backtest", "create"),
    "Kubernetes commands": ("install", "controller", "rbac"),
    "Other commands": ("init", "schema", "version"),
}
"""The commands under each heading of --help."""
_BUILTINS: Final = ("list", "set")
"""Commands that are named like Python builtins. Their function names end with an underscore."""
_ROLLBACK_HINT: Final = "Use 'undo' to roll back, or 'abort' if you may not edit the rollout's spec."


class Commands(MutableMapping[str, click.Command]):
    """Maps names to commands. Each command is imported on first access, so `status` does not load what `run` needs."""

    def __init__(self) -> None:
        self._modules = {name: module for name, (module, _) in COMMANDS.items()}
        self._loaded = dict[str, click.Command]()

    def __getitem__(self, name: str) -> click.Command:
        if name not in self._loaded:
            module = import_module(f"bluegreen.cli.{self._modules[name]}")
            self[name] = getattr(module, f"{name}_" if name in _BUILTINS else name)
            _complete_help(self[name], name)
        return self._loaded[name]

    def __setitem__(self, name: str, command: click.Command) -> None:
        self._modules.setdefault(name, "")
        self._loaded[name] = command

    def __delitem__(self, name: str) -> None:
        del self._modules[name]
        self._loaded.pop(name, None)

    def __iter__(self) -> Iterator[str]:
        return iter(self._modules)

    def __len__(self) -> int:
        return len(self._modules)


def _complete_help(command: click.Command, name: str) -> None:
    if isinstance(command, click.Group):
        for subname, subcommand in command.commands.items():
            _complete_help(subcommand, f"{name} {subname}")
    else:
        command.epilog = COMMAND_ENDS[name].text()
        for option in command.params:
            if isinstance(option, click.Option) and option.name in UNUSED_OPTIONS.get(str(command.name), ()):
                option.hidden = True


@contextmanager
def _report_usage_errors() -> Generator[None]:
    """Print click's errors with the same `error:` prefix as all other errors, and exit with their code."""
    try:
        yield
    except click.ClickException as error:
        text = io.StringIO()
        error.show(text)
        echo(re.sub(r"(?m)^Error: ", "error: ", text.getvalue(), count=1), err=True, nl=False)
        raise click.exceptions.Exit(error.exit_code) from error


class CommandGroup(click.Group):
    """The top-level command group. It customizes the help text and the messages for usage errors."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the top-level options, and report usage errors."""
        with _report_usage_errors():
            return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        """Run the selected command, and report usage errors."""
        with _report_usage_errors():
            return super().invoke(ctx)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Look up the command that `args` names. `rollback` does not exist, so suggest `abort` and `undo` for it."""
        if args[0] in ("rollback", "roll-back", "revert") and not ctx.resilient_parsing:
            ctx.fail(f"No such command {args[0]!r}. {_ROLLBACK_HINT}")
        return super().resolve_command(ctx, args)

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all commands."""
        return list(self.commands)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the commands to the help text in sections, with one sentence for each command."""
        width = max(map(len, COMMANDS))
        for heading, names in HELP_SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), COMMANDS[name][1]) for name in names])

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the exit codes at the end of the help text."""
        formatter.write_paragraph()
        formatter.write_text(EPILOG)


def _versions() -> dict[str, str]:
    import platform
    from importlib.metadata import version as installed

    return {"bluegreen": installed("bluegreen"), "python": platform.python_version(), "system": platform.system()}


def _version_line() -> str:
    return "bluegreen {bluegreen} (Python {python}, {system})".format_map(_versions())


def _print_version(ctx: click.Context, _option: click.Parameter, given: bool) -> None:
    if given and not ctx.resilient_parsing:
        click.echo(_version_line())
        ctx.exit()


@click.group(
    cls=CommandGroup,
    commands=Commands(),
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 110},
)
@click.option(
    "--version", is_flag=True, is_eager=True, expose_value=False, callback=_print_version, help="Print the version."
)
def program() -> None:
    """Blue-green releases that drop no requests, with automatic rollback.

    Start with: bluegreen run -f FILE. It releases the manifest and follows the release until it ends.

    One supervisor (`run` or `serve`) at a time reconciles a rollout. Commands such as `promote` are saved for the
    supervisor to act on. If no supervisor is running, the command reconciles the rollout itself.

    You can omit NAME if there is only one rollout, unless it is a Rollout object.
    """


@click.command("version")
@command
async def version(common: CommonOptions, screen: Screen) -> Exit:
    """Print the version.

    Example: bluegreen version
    """
    if screen.output is OutputFormat.TEXT:
        click.echo(_version_line())
    else:
        screen.data(_versions())
    return Exit.OK
