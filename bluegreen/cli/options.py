"""Options that all commands have, and how an error becomes a message and an exit code."""

from __future__ import annotations

import functools
import os
import shlex
import sys
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack
from glob import glob
from pathlib import Path
from typing import Any, TypeGuard

import click
from attrs import field, frozen

from bluegreen.cli.exit_codes import Exit, code_of
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.errors import BluegreenError

LOCAL = "local"
KUBERNETES = "kubernetes"
"""The values of --backend."""


@frozen
class CommonOptions:
    """The common options. `state_dir` None is the default one; `secrets` None: there are none to be read.

    `context` and `namespace` are a cluster's; None means that the kubeconfig's count. `backend_given`: the backend was
    named, and is no default. `closing` is closed at the end of the command.
    """

    state_dir: Path | None
    output: OutputFormat
    debug: bool
    secrets: Path | None = None
    backend: str = LOCAL
    context: str | None = None
    namespace: str | None = None
    backend_given: bool = False
    closing: AsyncExitStack = field(factory=AsyncExitStack, repr=False)

    @property
    def flags(self) -> str:
        """These options as another command needs them to find the same rollout, with a leading blank."""
        given = (
            ("--backend", self.backend if self.backend != LOCAL else None),
            ("--context", self.context),
            ("--namespace", self.namespace),
            ("--state-dir", self.state_dir),
            ("--secrets", self.secrets),
        )
        return "".join(f" {flag} {shlex.quote(str(path))}" for flag, path in given if path)


CommandFunction = Callable[..., Coroutine[Any, Any, Exit | None]]


def command(function: CommandFunction) -> Callable[..., None]:
    """Makes a click command of a coroutine that takes `(common, screen, ...)` and returns its exit code.

    A `BluegreenError` is printed as it is. Any other exception is a bug: it prints one line, and its traceback goes to
    a file.
    """
    return _add_store_options(_run(function))


def checking_command(function: CommandFunction) -> Callable[..., None]:
    """A `command` that only reads manifests. Without --backend it takes each to be for where it says that it runs."""
    return _add_store_options(_run(function, checks=True))


def driving_command(function: CommandFunction) -> Callable[..., None]:
    """A `command` that may drive the rollout: measure and run hooks, for which it may need secrets."""
    folder = click.Path(path_type=Path, file_okay=False, exists=True)
    text = "Directory with secrets, a file each: DIRECTORY/NAME/KEY."
    return _add_store_options(click.option("--secrets", type=folder, metavar="DIRECTORY", help=text)(_run(function)))


def manifest_option(function: Callable[..., None]) -> Callable[..., None]:
    """The option -f, as kubectl has it: given once or several times, with one path or several between commas."""
    text = "Manifest file or folder, or - for standard input; all of them are one declaration."
    return click.option("-f", "--file", "files", metavar="FILE", multiple=True, callback=_paths, help=text)(function)


def _paths(ctx: click.Context, option: click.Parameter, given: tuple[str, ...]) -> tuple[str, ...]:
    if not given:
        raise click.MissingParameter(ctx=ctx, param=option)
    parts = [part for one in given for part in ([one] if os.path.exists(one) else one.split(","))]
    # Shells on Windows leave patterns as they are, and so do quotes.
    return tuple(path for one in parts for path in ([one] if os.path.exists(one) else sorted(glob(one)) or [one]))


def _add_store_options(function: Callable[..., None]) -> Callable[..., None]:
    backends = click.Choice([LOCAL, KUBERNETES])
    for option in (
        click.option("--state-dir", type=click.Path(path_type=Path, file_okay=False), help="Where local rollouts are."),
        click.option("-n", "--namespace", metavar="NAME", help="Namespace in the cluster; default: the context's."),
        click.option("--context", metavar="NAME", help="Context in the kubeconfig; default: the current one."),
        click.option("--backend", type=backends, help="Processes on this machine, which is the default, or a cluster."),
    ):
        function = option(function)
    return function


def _run(function: CommandFunction, *, checks: bool = False) -> Callable[..., None]:
    formats = click.Choice([one.value for one in OutputFormat])

    @click.option("-o", "--output", type=formats, default="text", help="Format of the result.")
    @click.option("--debug", is_flag=True, help="Print tracebacks of internal errors.")
    @click.pass_context
    @functools.wraps(function)
    def run(
        ctx: click.Context,
        /,
        state_dir: Path | None,
        output: str,
        debug: bool,
        backend: str | None,
        context: str | None,
        namespace: str | None,
        secrets: Path | None = None,
        **options: Any,
    ) -> None:
        if (context or namespace) and (backend == LOCAL or not (backend or checks)):
            raise click.UsageError("--context and --namespace are a cluster's: say --backend kubernetes")
        state_dir, secrets = (path.absolute() if path else None for path in (state_dir, secrets))
        common = CommonOptions(
            state_dir, OutputFormat(output), debug, secrets, backend or LOCAL, context, namespace, backend is not None
        )

        from bluegreen.cli.output.screen import Screen  # none of which a help text needs

        async def closed() -> Exit | None:
            async with common.closing:
                return await function(common, Screen(common.output), **options)

        ctx.exit(run_to_exit_code(closed, debug=debug))

    return run


def run_to_exit_code(main: Callable[[], Coroutine[Any, Any, Exit | None]], *, debug: bool) -> Exit:
    """Runs the coroutine to its end. What it raises is printed, and becomes an exit code."""
    import asyncio

    try:
        return asyncio.run(main()) or Exit.OK
    except (KeyboardInterrupt, click.Abort):
        return Exit.INTERRUPTED
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # nobody reads any more: nothing to say
        return Exit.INTERRUPTED
    except click.ClickException:
        raise  # it knows how to show itself
    except Exception as error:
        if debug:
            import traceback

            click.echo("".join(traceback.format_exception(error)), err=True, nl=False)
        else:
            click.echo(error_text(error), err=True)
        first = _first(error)
        if _of_this_machine(first):
            return Exit.BACKEND
        return code_of(first) if isinstance(first, BluegreenError) else Exit.INTERNAL


def error_text(error: Exception) -> str:
    """The message of a `BluegreenError`; of any other error the place of its traceback, which is written to a file."""
    first = _first(error)
    if isinstance(first, BluegreenError):
        return str(first)
    if _of_this_machine(first):
        return f"{first.filename} cannot be used: {first.strerror}"
    import tempfile
    import traceback

    with tempfile.NamedTemporaryFile("w", prefix="bluegreen-", suffix=".txt", delete=False) as file:
        file.writelines(traceback.format_exception(error))
    return f"bluegreen itself failed: {type(first).__name__}; the traceback is in {file.name} (--debug prints it)"


def _of_this_machine(error: Exception) -> TypeGuard[OSError]:
    """A file or folder that the system does not let us use: its name is too long, the disk is full."""
    return isinstance(error, OSError) and error.filename is not None and error.strerror is not None


def _first(error: Exception) -> Exception:
    """The error itself: a group's first one, where tasks side by side ended together."""
    while isinstance(error, ExceptionGroup):
        error = error.exceptions[0]
    return error
