"""The command line `bluegreen`. Every command also has a `--help`, and docs/cli.md has the exit codes.

What always holds
    - A command that changes a rollout is saved first, so that nothing is lost when a process dies. One process at a
      time drives a rollout, and acts on commands within a second; where there is none, the command drives it itself.
    - A command ends with 0 only if what it was asked for is seen to be true, whoever drives: `end_condition` is the
      rule, `command_ends` says what it means for each command. Tracebacks are printed only with `--debug`.
    - With `-o json` or `-o yaml` standard output has the data alone. Of a pod template only the images are shown.

How `bluegreen run -f shop.yaml` goes through
    options        the common options; errors to messages and exit codes
    run, release   reads the manifest, and finds its place in the `rollout_store`: `local_rollouts`, `cluster_rollouts`
    follow         drives the rollout with an engine, or follows the process that does as an `onlooker`
    end_condition  tells when it may end (`--until`), `signals` when it must
    rollout_view   what is shown: by `screen`, as a live tree (`render`) or as lines (`progress`)
    next_steps     the last lines: what still runs, and what to type to continue

Where to read on: `program` lists all commands; each is in the file of its name, but for those that are alike:
`commands` (promote, abort ...) and `declare` (undo, set image), which share `release_command`; `get` (those that only
read), `controller` (install and rbac too).
"""

from __future__ import annotations

import gc
import sys

from bluegreen.cli.exit_codes import Exit

INSTALL = "the bluegreen command needs its extras: pip install 'bluegreen[cli,local]'"


def main() -> None:
    """Runs the program with the arguments of this process, and exits with its code."""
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
    finally:
        gc.freeze()  # else the interpreter ends by collecting all classes and modules, for a tenth of a short command


def _run() -> None:
    gc.disable()  # what imports make is there to stay: searching it for garbage, now or later, is time lost
    import click

    from bluegreen.cli.program import program

    for name in sys.argv[1:2]:
        program.commands.get(name)  # imports it
    gc.freeze()
    gc.enable()
    try:
        program.main(prog_name="bluegreen")
    except click.ClickException as error:  # nothing else leaves it but SystemExit
        error.show()
        sys.exit(error.exit_code)
