"""Runs the `load` provider from the command line, for example in a Job next to the Services.

python -m bluegreen.metrics.load http://shop-preview:8080 '{"rate": 50, "duration": "2m"}'

The last line of output is the result, as JSON.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import sys
from contextlib import suppress

from yarl import URL

from bluegreen.errors import BackendError
from bluegreen.metrics.context import Context
from bluegreen.metrics.load import Load

_TARGET = "aim"


def _base_url(text: str) -> str:
    with suppress(ValueError):
        if (url := URL(text)).scheme in ("http", "https") and url.host:
            return text
    raise argparse.ArgumentTypeError("expected a URL such as http://shop-preview:8080")


def main(arguments: list[str] | None = None) -> int:
    """Send the load and print the result. Return the exit code, which is 2 if the load cannot be sent."""
    parser = argparse.ArgumentParser(
        prog="python -m bluegreen.metrics.load", description="Send HTTP load to a URL and print statistics as JSON."
    )
    parser.add_argument("url", type=_base_url, help="base URL of the target Service, including its port")
    parser.add_argument(
        "query", nargs="?", type=json.loads, default={}, help="the fields of a load metric as JSON, such as rate"
    )
    options = parser.parse_args(arguments)
    load = Load(Context("", preview=_TARGET, services={_TARGET: options.url}))
    try:
        result = asyncio.run(load.measure(options.query))
    except BackendError as error:
        sys.stderr.write(f"{error}\n")
        return 2
    sys.stdout.write(json.dumps(result) + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
