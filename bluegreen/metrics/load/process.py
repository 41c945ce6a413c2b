"""Runs a load test in a child process, and makes sure that the process exits when the measurement ends."""

from __future__ import annotations

import asyncio
import json
import pickle
import subprocess
import sys
from pathlib import Path
from typing import Final, cast

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError
from bluegreen.metrics.load.generator import LoadGenerator, LoadSchedule

_SENDER: Final = str(Path(__file__).with_name("sender.py"))


class _Sender(asyncio.SubprocessProtocol):
    """Collects the output of the load test's child process. `exited` is set once it has exited and closed its pipes."""

    def __init__(self) -> None:
        self.output = bytearray()
        self.exited = asyncio.Event()

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        self.output += data

    def connection_lost(self, exc: Exception | None) -> None:
        self.exited.set()


async def send(schedule: LoadSchedule) -> JSON:
    """Run a load test in a child process and return its statistics.

    Raises `BackendError` if the process cannot be started or is killed.
    """
    if not sys.executable or getattr(sys, "frozen", False):  # an embedded interpreter cannot start another Python
        return await LoadGenerator(schedule).run()
    try:
        transport, sender = await asyncio.get_running_loop().subprocess_exec(
            _Sender,
            *(sys.executable, "-I", "-S", _SENDER),
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # keep terminal signals such as Ctrl-C for the parent process
        )
    except OSError as error:
        raise BackendError(f"the load generator process could not be started: {error.strerror}") from None
    try:
        cast("asyncio.WriteTransport", transport.get_pipe_transport(0)).write(pickle.dumps(schedule))
        await sender.exited.wait()
        code = transport.get_returncode()
    finally:
        transport.close()  # kills the process if it is still running
        await sender.exited.wait()
    if code:
        raise BackendError(f"the load generator process exited early with code {code}")
    result: JSON = json.loads(sender.output)
    return result
