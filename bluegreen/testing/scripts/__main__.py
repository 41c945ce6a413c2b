"""The command line for running rollout test scripts: `python -m bluegreen.testing.scripts [--rewrite] FILES`.

It prints any difference from a script's expected output. `--rewrite` also updates the expected output in the file.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

from bluegreen.testing.scripts.parser import ScriptError, read
from bluegreen.testing.scripts.runner import breaks_invariant, difference


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the rollout test scripts that are named on the command line, and return the exit code.

    The code is 0 if all output matches or was rewritten, 1 if any output differs, and 2 if a script cannot be run.
    Rewritten output that has the violation of an invariant also gives 1.
    """
    parser = argparse.ArgumentParser(
        prog="python -m bluegreen.testing.scripts",
        description="Run rollout test scripts, and compare their output with the expected output in each file.",
    )
    parser.add_argument("files", nargs="+", type=Path, metavar="FILE")
    parser.add_argument(
        "--rewrite", action="store_true", help="update the expected output in the files, and print the changes"
    )
    options = parser.parse_args(arguments)
    code = 0
    for path in options.files:
        try:
            actual, diff = difference(path)
        except (ScriptError, OSError) as error:
            print(error, file=sys.stderr)  # noqa: T201 (command-line output)
            code = 2
            continue
        if diff:
            print(diff)  # noqa: T201 (command-line output)
            if options.rewrite:
                path.write_text(actual)
            if not options.rewrite or breaks_invariant(read(path, actual)):
                code = max(code, 1)
    return code


if __name__ == "__main__":
    sys.exit(main())
