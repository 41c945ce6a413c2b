"""The `bluegreen` command line. Every command has `--help`, and docs/reference/exit-codes.md lists the exit codes.

Guarantees
    - A command that changes a rollout is saved first, so nothing is lost if a process dies. Only one process at a time,
      called the supervisor, reconciles a rollout. It acts on saved commands within a second. If no supervisor is
      running, the command reconciles the rollout itself.
    - A command exits with code 0 only if the requested state was observed, whichever process is the supervisor.
      `core.verdict` implements this rule, and `command_ends` describes it for each command.
    - Tracebacks are printed only with `--debug`.
    - With `-o json` or `-o yaml`, standard output contains only the data.
    - Of a pod template, only the images are printed, because other fields may contain secrets.

The modules that `bluegreen run -f shop.yaml` goes through, in order
    options              parses the common options, and turns errors into messages and exit codes
    commands.run         reads the manifest
    release.start        releases each rollout with `bluegreen.client`, as `deploy()` does, and writes the reports
    output.screen        prints `bluegreen.views` as a live tree (`output.render`) or as lines (`output.progress`)
    release.next_steps   prints what is still running and the command to type next

`program` lists all commands with their modules. Related commands share a module in `commands`: `promote` (also abort,
retry and others), `declare` (undo, set image, delete), `get` (read-only commands) and `controller` (also install and
rbac). `release.release_command` has the code that `promote` and `declare` have in common.
"""

from __future__ import annotations

import gc
import sys

from bluegreen.core.exit_code import Exit

INSTALL = (
    "error: the bluegreen command needs extra packages: install the `cli` and `local` extras, "
    "for example with pip install '.[cli,local]' in a clone of bluegreen"
)


def main() -> None:
    """Run the command line with this process's arguments, and exit with the command's exit code."""
    for stream in (sys.stdout, sys.stderr):
        if reconfigure := getattr(stream, "reconfigure", None):
            reconfigure(errors="replace")
    try:
        _run()
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] in ("click", "rich"):
            sys.stderr.write(f"{INSTALL}\n")
            sys.exit(Exit.BACKEND)
        raise
    except KeyboardInterrupt:  # during the imports, before any command can handle it
        sys.exit(Exit.INTERRUPTED)
    finally:
        gc.freeze()  # Skip the garbage collection at interpreter exit, which takes a tenth of a short command's time.


def _run() -> None:
    gc.disable()  # Imported objects live until exit, so scanning them for garbage wastes time.
    import click

    from bluegreen.cli.program import program

    for name in sys.argv[1:2]:
        program.commands.get(name)  # Imports the command's module.
    gc.freeze()
    gc.enable()
    try:
        program.main(prog_name="bluegreen")
    except click.ClickException as error:  # The only other exception that can escape is SystemExit.
        error.show()
        sys.exit(error.exit_code)
