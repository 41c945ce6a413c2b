"""Runs pages of the manual and prints each command with its output: python -m tests.manual PAGE..."""

import sys
import tempfile
from pathlib import Path

from tests.cluster.cache import Missing
from tests.manual.runner import run_page

for name in sys.argv[1:]:
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        try:
            run_page(Path(name).absolute(), Path(directory))
        except (AssertionError, Missing) as error:
            sys.exit(f"FAILED {name}: {error}")
    print(f"PASSED {name}")  # noqa: T201
