"""`init`: write a first manifest for an application on this machine."""

from __future__ import annotations

import os
import re
import shlex
from pathlib import Path
from typing import Final

import click
from attrs import evolve

from bluegreen.backends import local
from bluegreen.cli.commands.init.command_line import read_command
from bluegreen.cli.commands.init.manifest import StarterManifest
from bluegreen.cli.options import KUBERNETES, CommonOptions, command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.errors import CommandError, Problem
from bluegreen.manifests import read_text

DEFAULT_PORT: Final = 8080
_STDOUT: Final = "-"
_NAME_MAX: Final = 63 - len("-preview")
_PORT: Final = click.IntRange(1, 65535)
_EXAMPLE: Final = "bluegreen init shop --port 8080 -- gunicorn app:app --bind '127.0.0.1:$(PORT)'"


class _InitCommand(click.Command):
    """A command that explains `--` if it is given an option of the user's program."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            hint = f"If the option belongs to your program, put -- before the program, as in: {_EXAMPLE}"
            raise click.UsageError(f"{error.format_message()}\n{hint}", ctx) from None


@click.command("init", cls=_InitCommand)
@click.argument("name")
@click.argument("words", metavar="-- COMMAND...", nargs=-1)
@click.option(
    "--port", type=_PORT, metavar="PORT", help="Port for live traffic. Default: the port in COMMAND, or else 8080."
)
@click.option("--preview-port", type=_PORT, metavar="PORT", help="Port for the preview. Default: the next port.")
@click.option(
    "--image", metavar="DIRECTORY", default=".", help="Directory of the first version. Default: the current directory."
)
@click.option(
    "--health-path",
    metavar="PATH",
    default="",
    help="URL path for the readiness probe, such as /healthz. Default: the probe only opens a connection.",
)
@click.option("-f", "--file", metavar="FILE", help="File to write, or - for standard output. Default: NAME.yaml.")
@click.option("--force", is_flag=True, help="Overwrite the file if it exists.")
@command
async def init(
    common: CommonOptions,
    screen: Screen,
    name: str,
    words: tuple[str, ...],
    port: int | None,
    preview_port: int | None,
    image: str,
    health_path: str,
    file: str | None,
    force: bool,
) -> None:
    """Write a manifest that runs a command on this machine.

    COMMAND starts your server in the foreground, in the directory of the version that is released. Each replica gets
    its own port: write '$(PORT)' in single quotes, or have the program read the environment variable PORT. COMMAND can
    also be one string, with shell syntax. A port that is hard-coded in COMMAND is replaced with $(PORT).

    Nothing is started. Comments in the manifest explain new versions, secrets and migrations.

    Example: bluegreen init shop --port 8080 -- gunicorn app:app --bind '127.0.0.1:$(PORT)'
    """
    if common.backend == KUBERNETES:
        raise click.UsageError("init writes manifests only for the local backend: remove --backend kubernetes")
    _check_arguments(name, words, image, health_path)
    file = file or f"{name}.yaml"
    folder = Path.cwd() if file == _STDOUT else Path(file).absolute().parent
    start = read_command(words, port, Path(image))
    if Path(image) == Path():
        start.notes.append(
            "the first version is the current directory, and changing its files is not a release; put each later "
            f"version in a new directory, and release it with: bluegreen set image {name} releases/v2{common.flags}"
        )
    port = port or start.port or DEFAULT_PORT
    preview_port = preview_port or (port + 1 if port < 65535 else port - 1)
    if preview_port == port:
        raise click.UsageError(f"live traffic and the preview cannot both use port {port}: change --preview-port")
    path = "/" + health_path.removeprefix("/") if health_path else ""
    manifest = StarterManifest(name, _relative_image(image, folder), start, port, preview_port, path)
    warnings = _validate(manifest, file, folder)
    if file != _STDOUT:
        _write(Path(file), manifest.text(), force=force)
    _report(common, screen, manifest, file, warnings)


def _check_arguments(name: str, words: tuple[str, ...], image: str, health_path: str) -> None:
    if len(name) > _NAME_MAX or not re.fullmatch(r"[a-z]([a-z0-9-]*[a-z0-9])?", name):
        raise click.UsageError(
            f"{name[:80]!r} is not a valid name: use up to {_NAME_MAX} lower-case letters, digits and hyphens, "
            "start with a letter, and do not end with a hyphen"
        )
    if not words:
        raise click.UsageError(f"no command was given: write it after --, as in: {_EXAMPLE}")
    if re.search("[\ud800-\udfff]", "".join((*words, image, health_path))):
        raise click.UsageError("an argument is not valid UTF-8, so it cannot be written to a manifest")
    if re.search(r"\s|://", health_path):
        raise click.UsageError("--health-path must be the path of a URL, such as /healthz")


def _relative_image(image: str, folder: Path) -> str:
    """Return the directory `image` as seen from the manifest's `folder`. An absolute path stays absolute."""
    if os.path.isabs(image):
        return os.path.normpath(image)
    relative = os.path.relpath(image or ".", os.path.realpath(folder))
    return f"./{relative}" if relative.startswith("-") else relative


def _validate(manifest: StarterManifest, file: str, folder: Path) -> list[Problem]:
    """Check the manifest as `run` does, and return the warnings. Raises a `BluegreenError` if it cannot run."""
    loaded = read_text(manifest.text(), file)
    (rollout,) = loaded.rollouts
    # Check the user's program in its own directory, and not the shell that changes to that directory.
    spec = rollout.template["spec"]
    directory = str(folder / manifest.image if manifest.runs_in_image else folder)
    container = {**spec["containers"][0], "command": manifest.command.args, "args": [], "workingDir": directory}
    direct = evolve(rollout, template={**rollout.template, "spec": {**spec, "containers": [container]}})
    errors, warnings = local.check(direct)
    if errors:
        is_port = errors[0].path[:4] == ("spec", "policy", "local", "listen")
        remedy = "choose other ports with --port and --preview-port" if is_port else errors[0].remedy
        raise CommandError(f"{errors[0].message}: {remedy}")
    return [*warnings, *(finding.problem for finding in local.check_around(rollout, loaded.objects)[1])]


def _write(path: Path, text: str, *, force: bool) -> None:
    try:
        with path.open("w" if force else "x", encoding="utf-8") as file:
            file.write(text)
    except FileExistsError:
        raise CommandError(f"{path} already exists: pass --force to overwrite it, or choose a file with -f") from None
    except OSError as error:
        raise CommandError(f"cannot write {path}: {error.strerror}; choose another file with -f") from None


def _report(
    common: CommonOptions, screen: Screen, manifest: StarterManifest, file: str, warnings: list[Problem]
) -> None:
    """Print the result and the next steps. With `-f -`, standard output has only the manifest."""
    printed = file == _STDOUT
    release = f"bluegreen run -f {shlex.quote(f'{manifest.name}.yaml' if printed else file)}{common.flags}"
    steps = {
        release: "release it; the replicas keep running afterwards",
        f"curl http://127.0.0.1:{manifest.port}/": "send a request to the live version",
        f"bluegreen serve{common.flags}": "restart replicas that crash",
    }
    if screen.output is not OutputFormat.TEXT:
        result = {"file": None if printed else file, "manifest": manifest.text(), "notes": manifest.command.notes}
        problems = [{"message": one.message, "remedy": one.remedy, "rule": one.rule} for one in warnings]
        screen.data({**result, "warnings": problems, "next": list(steps)})
        return
    for note in manifest.command.notes:
        click.echo(f"note: {note}", err=True)
    for warning in warnings:
        click.echo(f"warning: {warning.message}\n    {warning.remedy}", err=True)
    if printed:
        click.echo(manifest.text(), nl=False)
    click.echo(f"Save this as {manifest.name}.yaml. Next:" if printed else f"Wrote {file}. Next:", err=printed)
    width = max(map(len, steps))
    for step, purpose in steps.items():
        click.echo(f"  {step:{width}}  # {purpose}", err=printed)
