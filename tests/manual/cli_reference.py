"""Generates docs/reference/cli.md from the help texts. Run `python -m tests.manual.cli_reference` after a change."""

import inspect
import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

import click

from bluegreen.cli.program import HELP_SECTIONS, program
from tests.manual.markdown import table

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "cli.md"
WIDTH = 120
RUN_UNTIL_STOPPED = ("serve", "controller", "dashboard")
"""The commands that never exit by themselves. The page starts their examples in the background."""

INTRODUCTION = """\
# Commands

This page lists every `bluegreen` command with its options and an example. It is generated from the texts that
`bluegreen --help` and each command's `--help` print. The commands need the `cli` [extra](../install.md#extras).

See also [Exit codes and output](exit-codes.md), and the [runbook](../how-to/runbook.md) for urgent tasks.
"""
ARGUMENTS = """\
## Common arguments

- `NAME` is the name of a rollout. You can omit it if there is only one rollout, and that is not a Rollout object. A
  rollout outside the namespace `default` is shown as `NAMESPACE/NAME`, and that form works as `NAME` too,
  without `--namespace`. If your current namespace is not `default`, use `default/NAME` for a rollout in `default`.
  For a Rollout object, that namespace takes precedence over `--namespace`. For other rollouts, the two must agree.
- `-f` accepts a file, a directory, or `-` for standard input. All [manifests](manifests.md) of one command are read
  together, so a Rollout and its Services can be in different files.
- `--revision` accepts a revision's number (`2`) or its ID (`3f2a91c0de`). With `promote`, `approve`, `abort` and
  `retry`, it is a safeguard. If another revision is being released by then, the command changes nothing and exits with
  code 2.
- `--secrets` names a directory with the [secrets](hooks.md#secrets) of hooks and metrics. On Kubernetes, the default is
  to read the Secrets of the rollout's namespace.

If a controller manages the rollout as a Rollout object, `get`, `status`, `history` and `logs` can inspect it.
`promote`, `approve`, `abort` and `retry` send [requests](exit-codes.md#requests-to-the-controller), and `run` has
[limitations](exit-codes.md#rollout-objects-and-the-controller). The [runbook](../how-to/runbook.md) has the
`kubectl argo rollouts` commands that replace the other commands.
"""
COMMON_OPTIONS = """\
## Common options

Every command except `install` and `controller` accepts these options. Write them after the command's name. To work on a
cluster, pass `--backend kubernetes`, or set `BLUEGREEN_BACKEND=kubernetes`. A command's `--help` omits the options that
it has no use for.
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
    """Convert help text to one line of Markdown. Options, paths and commands become code, and pages become links."""
    code = (
        r"kubectl apply -f -|kubectl create|bluegreen (?:run|serve)\b|-o json|--timeout 0|DIRECTORY/NAME/KEY"
        r"|(?<![\w-])--?[a-z][a-z-]*|(?<!\S)[$~/][\w./]*\w|\b(?:NAME|CONTAINER|HOOK|KUBECONFIG)\b|(?<= )-(?= )"
    )
    pieces = " ".join(text.split()).split("`")
    pieces[::2] = [re.sub(code, r"`\g<0>`", piece) for piece in pieces[::2]]
    return re.sub(r"docs/reference/([\w-]+)\.md", r"[the reference](\1.md)", "`".join(pieces))


def paragraph(text: str) -> str:
    """Convert a paragraph of help text to wrapped Markdown."""
    return textwrap.fill(markdown(text), WIDTH, break_long_words=False, break_on_hyphens=False) + "\n"


def is_required(option: click.Option) -> bool:
    """Return True if the command fails without this option. A required `-f` checks that in its callback."""
    return option.required or (option.name == "files" and option.callback is not None)


def metavar(option: click.Option) -> str:
    """Return the placeholder for an option's value."""
    if isinstance(option.type, click.types.IntParamType):
        return "N"
    return option.metavar or "VALUE"


def option_row(option: click.Option) -> tuple[str, str, str]:
    """Return the names, the default and the description of an option."""
    description, _, default = (option.help or "").partition(" Default: ")
    default, _, remark = default.removesuffix(".").partition(". ")
    description = markdown(f"{description} {remark}." if remark else description)
    names = [*option.opts, *option.secondary_opts]
    if not option.is_flag:
        names[-1] += f" {metavar(option)}"
    if isinstance(option.type, click.Choice):
        description += " Choices: " + ", ".join(f"`{choice}`" for choice in option.type.choices) + "."
    if is_required(option):
        default = "required"
    elif option.is_flag:
        default = "on" if option.default is True else "off"
    elif option.show_default:
        default = f"`{option.default}`"
    else:
        default = markdown(default) or "none"
    return ", ".join(f"`{name}`" for name in names), default, description


def options_table(options: Iterable[click.Option]) -> str:
    """Return the table of these options."""
    return table(("Option", "Default", "Description"), map(option_row, options))


def command_section(name: str, command: click.Command, common: Sequence[click.Option]) -> Iterator[str]:
    """Yield the blocks that describe one command. The `common` options are left out if the command has all of them."""
    options = options_of(command)
    common_names = {option.name for option in common}
    if common_names <= {option.name for option in options}:
        options = [option for option in options if option.name not in common_names]
    required = [f"{option.opts[0]} {metavar(option)}" for option in options if is_required(option)]
    arguments = filter(None, command.collect_usage_pieces(click.Context(command))[1:])
    *description, example = inspect.cleandoc(command.help or "").split("\n\n")
    label, _, example = " ".join(example.split()).partition(": ")
    if name in RUN_UNTIL_STOPPED:
        label += ", in the background"
        example += f" > {name}.log 2>&1 &"
    yield f"### {name}\n"
    yield f"```text\n{' '.join(['bluegreen', name, *arguments, *required, '[OPTIONS]'])}\n```\n"
    yield from map(paragraph, description)
    if options:
        yield options_table(options)
    yield paragraph(command.epilog or "")
    yield f"{label}:\n"
    yield f"```sh\n{example}\n```\n"


def page() -> str:
    """Return the text of the reference page."""
    common = options_of(program.commands["version"])  # This command has no options of its own.
    overview = [
        (f"[`{name}`](#{name.replace(' ', '-')})", markdown(command.get_short_help_str(limit=WIDTH)))
        for names in HELP_SECTIONS.values()
        for name, command in commands_named(names)
    ]
    blocks = [INTRODUCTION, table(("Command", "Purpose"), overview), ARGUMENTS, COMMON_OPTIONS, options_table(common)]
    for heading, names in HELP_SECTIONS.items():
        blocks.append(f"## {heading}\n")
        for name, command in commands_named(names):
            blocks.extend(command_section(name, command, common))
    return "\n".join(blocks)


if __name__ == "__main__":
    PAGE.write_text(page())
