"""The script that runs one load test. It has its own process, so that a busy parent cannot delay requests.

It reads a pickled `LoadSchedule` from standard input, because other users can see arguments and the environment. The
parent keeps standard input open for as long as it wants the result. The result is printed as JSON.

It imports only the standard library and modules that need nothing else. It skips the `__init__` of their parent
packages, which can take longer to import than a short load takes to run.
"""

from __future__ import annotations

import asyncio
import gc
import json
import os
import pickle
import sys
from pathlib import Path
from types import ModuleType


def _without_packages() -> None:
    """Put empty stand-ins for this directory's parent packages into `sys.modules`.

    This directory's modules can then be imported without running the packages' slow `__init__.py` files.
    """
    folder = Path(__file__).parent
    for name, directory in (
        ("bluegreen", folder.parent.parent),
        ("bluegreen.metrics", folder.parent),
        ("bluegreen.metrics.load", folder),
    ):
        package = sys.modules[name] = ModuleType(name)
        package.__path__ = [str(directory)]


async def _send() -> None:
    from bluegreen.metrics.load.generator import LoadGenerator

    generator = LoadGenerator(pickle.load(sys.stdin.buffer))
    asyncio.get_running_loop().add_reader(sys.stdin.fileno(), os._exit, 1)  # EOF: the parent stopped waiting
    gc.collect()
    gc.freeze()  # later garbage collections skip all existing objects
    sys.stdout.write(json.dumps(await generator.run()))


if __name__ == "__main__":
    _without_packages()
    asyncio.run(_send())
