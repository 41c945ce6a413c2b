"""The options that all commands share, and the conversion of errors into messages and exit codes."""

from __future__ import annotations

import functools
import os
import shlex
import sys
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack, suppress
from glob import glob
from pathlib import Path
from typing import Any, TypeGuard

import click
from attrs import field, frozen

from bluegreen.backends.default_backend import BACKEND_VARIABLE, local_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import clean_log_messages, echo
from bluegreen.core.exit_code import Exit, code_of
from bluegreen.errors import BluegreenError, SpecError
from bluegreen.io.version import installation_problem

LOCAL = "local"
KUBERNETES = "kubernetes"
"""The values of --backend."""
_BACKEND_HELP = (
    "Run replicas as processes on this machine, or as pods in a cluster. "
    f"Default: ${BACKEND_VARIABLE}, or else local. The variable does not apply to `serve`, or with --state-dir. "
    "Without it, commands that only check a manifest infer the backend from the manifest."
)
_STATE_DIR_HELP = (
    "State directory of the local backend. Default: $XDG_STATE_HOME/bluegreen, or else ~/.local/state/bluegreen."
)
UNUSED_OPTIONS = {
    **dict.fromkeys(("version", "migrations"), ("state_dir", "context", "backend", "namespace")),
    **dict.fromkeys(("lint", "verify", "simulate"), ("state_dir", "context")),
    "backtest": ("state_dir", "context", "backend"),
    "rbac": ("state_dir", "context", "backend", "output"),
    "init": ("context", "backend", "namespace"),
    "analysisrun": ("state_dir",),
}
"""The common options that each command has no use for. They are hidden, but scripts pass them to every command."""


def seconds(text: str) -> float:
    """Parse a number of seconds, or a duration such as `5m`. Raises `click.BadParameter`."""
    from bluegreen.core.units import duration_s  # Imported late, because --help does not need it.

    for parse in (float, duration_s):
        with suppress(ValueError):
            if (value := parse(text)) >= 0:
                return value
    raise click.BadParameter(f"{text!r} is not a length of time; use seconds or the units s, m and h, as in 120 or 5m")


timeout_option = click.option(
    "--timeout",
    "timeout_s",
    type=seconds,
    metavar="DURATION",
    help="Maximum time to wait, such as 90 (seconds) or 5m. Default: no limit.",
)
verbose_option = click.option("-v", "--verbose", "all_progress", is_flag=True, help="Also print routine steps.")
secrets_option = click.option(
    "--secrets",
    type=click.Path(path_type=Path, file_okay=False, exists=True),
    metavar="DIRECTORY",
    help="Directory of secrets: a file NAME/KEY for each value, or an env file NAME.env.",
)


@frozen
class CommonOptions:
    """The options that all commands share.

    - `state_dir` is None for the default state directory.
    - `secrets` is None if no secrets directory was given.
    - `context` and `namespace` select a cluster. If they are None, the kubeconfig's values apply.
    - `backend_given` is True if --backend or its variable has chosen the backend.
    - `closing` holds resources that are closed when the command ends.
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
        """The options, such as --namespace, to append to a suggested command so that it finds the same rollout.

        Each option is preceded by a space.
        """
        given = (
            ("--context", self.context),
            ("--namespace", self.namespace),
            ("--state-dir", self.state_dir),
            ("--secrets", self.secrets),
        )
        backend = local_option() if self.backend == LOCAL else f" --backend {self.backend}"
        return backend + "".join(f" {flag} {shlex.quote(str(path))}" for flag, path in given if path)


CommandFunction = Callable[..., Coroutine[Any, Any, Exit | None]]


def command(function: CommandFunction) -> Callable[..., None]:
    """Decorate the async function that implements a CLI command, so that click can call it.

    The function receives the `CommonOptions`, the `Screen` and the command's own options, and returns an exit code.

    A `BluegreenError` is printed as an error message. Any other exception is a bug, so one line is printed and the
    traceback is written to a file.
    """
    return _add_store_options(_as_callback(function))


def checking_command(function: CommandFunction) -> Callable[..., None]:
    """Like the `command` decorator, but for a command that only reads manifests, such as `lint`.

    Without --backend, such a command infers the backend from each manifest.
    """
    return _add_store_options(_as_callback(function, checks=True), "the manifest's namespace, or else `default`")


def reconciling_command(function: CommandFunction) -> Callable[..., None]:
    """Like the `command` decorator, but for a command that may reconcile a rollout itself.

    It adds the --secrets option, because metrics and hooks may need secrets.
    """
    return _add_store_options(secrets_option(_as_callback(function)))


def manifest_option(function: Callable[..., None]) -> Callable[..., None]:
    """Add the -f option. As in kubectl, it can be repeated and accepts comma-separated paths."""
    text = "Manifest file or directory, or - for standard input. Can be repeated. All files are read together."
    return click.option("-f", "--file", "files", metavar="FILE", multiple=True, callback=_expand_paths, help=text)(
        function
    )


def _expand_paths(ctx: click.Context, option: click.Parameter, given: tuple[str, ...]) -> tuple[str, ...]:
    if not given:
        raise click.MissingParameter(ctx=ctx, param=option)
    return expand_paths(given)


def expand_paths(given: tuple[str, ...]) -> tuple[str, ...]:
    """Split comma-separated paths and expand glob patterns. The name of an existing file is left unchanged."""
    parts = [part for value in given for part in ([value] if os.path.exists(value) else value.split(","))]
    # Expand glob patterns here, because Windows shells do not, and no shell expands a quoted pattern.
    return tuple(path for part in parts for path in ([part] if os.path.exists(part) else sorted(glob(part)) or [part]))


def _add_store_options(
    function: Callable[..., None], default_namespace: str = "the namespace of the context"
) -> Callable[..., None]:
    backends = click.Choice([LOCAL, KUBERNETES])
    directory = click.Path(path_type=Path, file_okay=False)
    for option in (
        click.option("--state-dir", type=directory, metavar="DIRECTORY", help=_STATE_DIR_HELP),
        click.option("-n", "--namespace", metavar="NAME", help=f"Kubernetes namespace. Default: {default_namespace}."),
        click.option("--context", metavar="NAME", help="Kubeconfig context. Default: the current context."),
        click.option("--backend", type=backends, help=_BACKEND_HELP),
    ):
        function = option(function)
    return function


def _as_callback(function: CommandFunction, *, checks: bool = False) -> Callable[..., None]:
    formats = click.Choice([output_format.value for output_format in OutputFormat])

    @click.option("-o", "--output", type=formats, default="text", show_default=True, help="Output format.")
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
        all_progress: bool = True,
        **options: Any,
    ) -> None:
        unused = UNUSED_OPTIONS.get(str(ctx.command.name), ())
        allows_cluster_options = (checks and backend is None) or {"state_dir", "backend"} <= set(unused)
        # A variable in a shell profile must not make a machine's supervisor take over the rollouts of a cluster.
        ignores_variable = state_dir or "backend" in unused or ctx.command.name == "serve"
        if not (backend or ignores_variable):
            backend = os.environ.get(BACKEND_VARIABLE) or None
        if backend not in (None, LOCAL, KUBERNETES):
            raise click.UsageError(f"{BACKEND_VARIABLE} is {backend!r}: set it to local or kubernetes")
        allows_cluster_options |= backend == KUBERNETES
        if (context or namespace) and not allows_cluster_options:
            raise click.UsageError("--context and --namespace apply only to a cluster: add --backend kubernetes")
        state_dir, secrets = (path.absolute() if path else None for path in (state_dir, secrets))
        common = CommonOptions(
            state_dir, OutputFormat(output), debug, secrets, backend or LOCAL, context, namespace, backend is not None
        )

        from bluegreen.cli.output.screen import Screen  # Imported late, because --help does not need it.

        async def run_and_close() -> Exit | None:
            async with common.closing:
                return await function(common, Screen(common.output, brief=not all_progress), **options)

        ctx.exit(run_to_exit_code(run_and_close, debug=debug))

    return run


def run_to_exit_code(main: Callable[[], Coroutine[Any, Any, Exit | None]], *, debug: bool) -> Exit:
    """Run the coroutine and return its exit code. An exception is printed and converted into an exit code."""
    import asyncio

    clean_log_messages()
    try:
        return asyncio.run(main()) or Exit.OK
    except KeyboardInterrupt, click.Abort:
        return Exit.INTERRUPTED
    except BrokenPipeError:
        from bluegreen.cli.output.lasting_console import discard_output

        discard_output(sys.stdout.fileno())
        return Exit.INTERRUPTED
    except click.ClickException:
        raise  # click prints it.
    except Exception as error:
        if debug:
            import traceback

            echo("".join(traceback.format_exception(error)), err=True, nl=False)
        else:
            echo(error_text(error), err=True)
        first = _first_error(error)
        if _is_file_error(first):
            return Exit.BACKEND
        return code_of(first) if isinstance(first, BluegreenError) else Exit.INTERNAL


def error_text(error: Exception) -> str:
    """Return the text to print for an error, with the prefix `error:`.

    For an unexpected exception, write the traceback to a temporary file and name that file in the text.
    """
    first = _first_error(error)
    if isinstance(first, SpecError) and first.problems:
        # Prefix each problem, and keep any closing remark that follows the list.
        remark = str(first).removeprefix("\n".join(map(str, first.problems)))
        return "\n".join(f"error: {problem}" for problem in first.problems) + remark
    if isinstance(first, BluegreenError):
        return f"error: {first}"
    if isinstance(first, ImportError) and (problem := installation_problem()):
        return f"error: cannot load bluegreen's code: {problem}"
    if _is_file_error(first):
        return f"error: cannot use {first.filename}: {first.strerror}"
    import tempfile
    import traceback

    with tempfile.NamedTemporaryFile("w", prefix="bluegreen-", suffix=".txt", delete=False) as file:
        file.writelines(traceback.format_exception(error))
    return f"error: internal error ({type(first).__name__}); the traceback is in {file.name} (--debug prints it)"


def _is_file_error(error: Exception) -> TypeGuard[OSError]:
    """Return True for an operating system error about a path, such as a name that is too long or a full disk."""
    return isinstance(error, OSError) and error.filename is not None and error.strerror is not None


def _first_error(error: Exception) -> Exception:
    """Return the error itself, or the first error of an `ExceptionGroup` from concurrent tasks."""
    while isinstance(error, ExceptionGroup):
        error = error.exceptions[0]
    return error
