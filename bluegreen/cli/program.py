"""The program `bluegreen`: all its commands, and `version`."""

from __future__ import annotations

from collections.abc import Iterator, MutableMapping
from importlib import import_module
from typing import TYPE_CHECKING, Final

import click

from bluegreen.cli.command_ends import COMMAND_ENDS
from bluegreen.cli.exit_codes import EPILOG, Exit
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.formats import OutputFormat

if TYPE_CHECKING:
    from bluegreen.cli.output.screen import Screen

COMMANDS: Final = {
    "run": ("commands.run", "Release what a manifest declares, and follow the release to its end."),
    "serve": (
        "commands.run",
        "Drive rollouts in the foreground until stopped: releases, restarts of crashed replicas, scale-down.",
    ),
    "get": ("commands.get", "Show a rollout: phase, traffic, revisions, replicas."),
    "list": ("commands.get", "List all rollouts."),
    "status": ("commands.get", "Wait for the result of a release; the exit code says which."),
    "promote": ("commands.promote", "Promote a paused release to live traffic."),
    "approve": ("commands.promote", "Approve one gate, for this attempt of the release."),
    "abort": ("commands.promote", "Roll back: live traffic returns to the stable revision at once."),
    "retry": ("commands.promote", "Retry an aborted release, with all its gates."),
    "pause": ("commands.promote", "Hold back promotions until you resume them."),
    "resume": ("commands.promote", "Allow promotions again, and follow the release that waited."),
    "undo": ("commands.declare", "Release an earlier revision again."),
    "set": ("commands.declare", "Change one field of the declared rollout."),
    "logs": ("commands.logs", "Print the replicas' logs by time, each line with its revision and replica."),
    "history": ("commands.get", "Show a rollout's events and analysis runs: when, what, by whom, why."),
    "lint": ("commands.lint", "Check a manifest, without starting anything."),
    "rbac": ("commands.controller", "Print the ServiceAccount, Role and RoleBinding that releasing a manifest needs."),
    "install": ("commands.controller", "Print the controller's manifests, for kubectl apply -f -."),
    "controller": (
        "commands.controller",
        "Run the controller for Rollout objects, in place of Argo Rollouts' controller.",
    ),
    "verify": ("commands.verify", "Find faults of a rollout policy by simulating releases."),
    "simulate": ("commands.simulate", "Simulate one release, and print a time line of phases, traffic and replicas."),
    "create": ("commands.create", "Run something outside a release."),
    "delete": ("commands.declare", "Delete a rollout: stop its replicas and live traffic, and forget its history."),
    "version": ("program", "Print the version."),
}
"""The commands in the order in which a release needs them, each with its module and the first sentence of its help.

So the list of commands is printed without importing them."""
_BUILTINS: Final = ("list", "set")
"""Names that Python has too; their functions end with an underscore."""


class Commands(MutableMapping[str, click.Command]):
    """The commands by their names. Each is imported when it is looked up: `status` needs little of what `run` does."""

    def __init__(self) -> None:
        self._modules = {name: module for name, (module, _) in COMMANDS.items()}
        self._found = dict[str, click.Command]()

    def __getitem__(self, name: str) -> click.Command:
        if name not in self._found:
            module = import_module(f"bluegreen.cli.{self._modules[name]}")
            self[name] = getattr(module, f"{name}_" if name in _BUILTINS else name)
            _say_how_it_ends(self[name], name)
        return self._found[name]

    def __setitem__(self, name: str, command: click.Command) -> None:
        self._modules.setdefault(name, "")
        self._found[name] = command

    def __delitem__(self, name: str) -> None:
        del self._modules[name]
        self._found.pop(name, None)

    def __iter__(self) -> Iterator[str]:
        return iter(self._modules)

    def __len__(self) -> int:
        return len(self._modules)


def _say_how_it_ends(command: click.Command, name: str) -> None:
    if isinstance(command, click.Group):
        for inner, one in command.commands.items():
            _say_how_it_ends(one, f"{name} {inner}")
    else:
        command.epilog = COMMAND_ENDS[name].text()


class CommandGroup(click.Group):
    """The program's commands in their own order, and what the exit codes mean."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        """The names of all commands."""
        return list(self.commands)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Lists the commands, each with one sentence."""
        with formatter.section("Commands"):
            formatter.write_dl([(name, sentence) for name, (_, sentence) in COMMANDS.items()])

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Ends the help text with the exit codes."""
        formatter.write_paragraph()
        formatter.write_text(EPILOG)


@click.group(
    cls=CommandGroup,
    commands=Commands(),
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 110},
)
def program() -> None:
    """Blue-green releases that drop no request, with automatic rollback.

    Begin with: bluegreen run -f FILE. It releases what the manifest declares, and follows the release to its end.

    One process at a time drives a rollout (`run` or `serve`). Every other command is saved for that process; if there
    is none, the command drives the rollout itself. NAME may be left out where there is only one rollout.
    """


@click.command("version")
@command
async def version(common: CommonOptions, screen: Screen) -> Exit:
    """Print the version.

    Example: bluegreen version
    """
    import platform
    from importlib.metadata import version as installed

    known = {"bluegreen": installed("bluegreen"), "python": platform.python_version(), "system": platform.system()}
    if screen.output is OutputFormat.TEXT:
        click.echo(f"bluegreen {known['bluegreen']} (Python {known['python']}, {known['system']})")
    else:
        screen.data(known)
    return Exit.OK
