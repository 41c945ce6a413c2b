"""Generates docs/reference/cli.md from the help texts. Run `python -m tests.manual.cli_reference` after a change."""

import inspect
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import click

from bluegreen.cli.program import COMMANDS, HELP_SECTIONS, program
from tests.manual.markdown import table

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "cli.md"
RUN_UNTIL_STOPPED = ("serve", "controller", "dashboard")
"""The commands that never exit by themselves. The page starts their examples in the background."""

SHARED_OPTIONS = {"rbac": ("--file",), "promote": ("--revision", "--until", "--timeout", "--verbose", "--secrets")}
"""The options that the page describes once, under the name of a command that has them in their usual form."""

INTRODUCTION = """\
# Commands

This page lists every `bluegreen` command with its options and an example. `bluegreen COMMAND --help` explains a command
in full. See also [Exit codes and output](exit-codes.md) and the [runbook](../how-to/runbook.md).

`NAME` is a rollout's name. You can omit it if there is only one rollout, and that is not a Rollout object.
`NAMESPACE/NAME` works too, such as `default/shop` from another namespace. For a Rollout object it overrides
`--namespace`, and otherwise the two must agree. Output uses this form outside the namespace `default`.

## Common options

Every command except `install` and `controller` accepts the first six options, after its name, and ignores those
that its `--help` leaves out. A command's usage line shows which of the others it accepts.
"""
REMARKS = """\
`--revision` is a safeguard: if another revision is being released by then, the command changes nothing and exits with
code 2. Without `--secrets`, [secrets](hooks.md#secrets) on Kubernetes come from the rollout's namespace.

Commands that only read manifests, such as `lint` and `rbac`, use the manifest's namespace without `-n`, or else
`default`.
"""


def commands_named(names: Iterable[str]) -> Iterator[tuple[str, click.Command]]:
    """Yield each command with its full name. A group such as `set` is replaced by its subcommands."""
    for name in names:
        command = program.commands[name]
        if isinstance(command, click.Group):
            yield from ((f"{name} {subname}", subcommand) for subname, subcommand in command.commands.items())
        else:
            yield name, command


def options_of(command: click.Command) -> list[click.Option]:
    """Return the options of a command, in the order of its help text."""
    return [parameter for parameter in command.params if isinstance(parameter, click.Option)]


def markdown(text: str) -> str:
    """Convert help text to one line of Markdown. Options, paths and commands become code."""
    code = (
        r"kubectl apply -f -|NAME/KEY|NAME\.(?:env|yaml)"
        r"|(?<![\w-])--?[a-z][a-z-]*|(?<!\S)[$~/][\w./]*\w|\b(?:NAME|CONTAINER|HOOK|KUBECONFIG)\b|(?<= )-(?= )"
    )
    pieces = " ".join(text.split()).split("`")
    pieces[::2] = [re.sub(code, r"`\g<0>`", piece) for piece in pieces[::2]]
    return "`".join(pieces)


def is_required(option: click.Option) -> bool:
    """Return True if the command fails without this option. A required `-f` checks that in its callback."""
    return option.required or (option.name == "files" and option.callback is not None)


def metavar(option: click.Option) -> str:
    """Return the placeholder for an option's value."""
    if isinstance(option.type, click.types.IntParamType):
        return "N"
    return option.metavar or "VALUE"


def option_row(option: click.Option) -> tuple[str, str]:
    """Return the names of an option, and its description with any choices and default."""
    description, has_default, default = markdown(option.help or "").partition(" Default: ")
    names = [*option.opts, *option.secondary_opts]
    if not option.is_flag:
        names[-1] += f" {metavar(option)}"
    if isinstance(option.type, click.Choice):
        description += " Choices: " + ", ".join(f"`{choice}`" for choice in option.type.choices) + "."
    if option.is_flag and option.default is True:
        description += " Default: on."
    elif option.show_default and not option.is_flag:
        description += f" Default: `{option.default}`."
    elif has_default:
        description += has_default + default
    return ", ".join(f"`{name}`" for name in names), description


def options_table(options: Iterable[click.Option]) -> str:
    """Return the table of these options."""
    return table(("Option", "Description"), map(option_row, options))


def command_section(
    name: str, command: click.Command, common: Sequence[click.Option], shared: Sequence[click.Option]
) -> Iterator[str]:
    """Yield the blocks that describe one command.

    The `common` options are left out if the command has all of them. A `shared` option is named only in the usage line.
    """
    options = options_of(command)
    common_names = {option.name for option in common}
    if common_names <= {option.name for option in options}:
        options = [option for option in options if option.name not in common_names]
    shared_rows = set(map(option_row, shared))
    own = [option for option in options if option_row(option) not in shared_rows]
    arguments = filter(None, command.collect_usage_pieces(click.Context(command))[1:])
    required = [f"{option.opts[0]} {metavar(option)}" for option in options if is_required(option)]
    optional = [f"[{option.opts[0]}]" for option in options if option not in own and not is_required(option)]
    usage = [*arguments, *required, *optional]
    summary, *_, example = inspect.cleandoc(command.help or "").split("\n\n")
    example = " ".join(example.split()).partition(": ")[2]
    if name in RUN_UNTIL_STOPPED:
        example += f" > {name}.log 2>&1 &"
    yield f"### bluegreen {name}\n"
    yield markdown(summary) + (f"\nUsage: `{' '.join([name, *usage])}`\n" if usage else "\n")
    yield f"```sh\n{example}\n```\n"
    if own:
        yield options_table(own)


def page() -> str:
    """Return the text of the reference page."""
    commands = dict(commands_named(COMMANDS))
    common = options_of(commands["version"])  # This command has no options of its own.
    shared = [
        option
        for name, names in SHARED_OPTIONS.items()
        for option in options_of(commands[name])
        if option.opts[-1] in names
    ]
    blocks = [INTRODUCTION, options_table([*common, *shared]), REMARKS]
    for heading, names in HELP_SECTIONS.items():
        blocks.append(f"## {heading}\n")
        for name, command in commands_named(names):
            blocks.extend(command_section(name, command, common, shared))
    return "\n".join(blocks)


if __name__ == "__main__":
    PAGE.write_text(page())
