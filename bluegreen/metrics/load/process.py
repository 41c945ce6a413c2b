"""Sending a load from a process of its own, which ends with the measurement, however that ends."""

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
    """What the process prints. `gone` is set once it has ended and its pipes are closed."""

    def __init__(self) -> None:
        self.printed = bytearray()
        self.gone = asyncio.Event()

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        self.printed += data

    def connection_lost(self, exc: Exception | None) -> None:
        self.gone.set()


async def send(schedule: LoadSchedule) -> JSON:
    """The result of the load. Raises `BackendError` when no process could be started for it, or it was killed."""
    if not sys.executable or getattr(sys, "frozen", False):  # a program that has Python inside cannot start another one
        return await LoadGenerator(schedule).run()
    try:
        transport, sender = await asyncio.get_running_loop().subprocess_exec(
            _Sender,
            *(sys.executable, "-I", "-S", _SENDER),
            stderr=subprocess.DEVNULL,
            start_new_session=True,  # what is typed at the driver's terminal is for the driver
        )
    except OSError as error:
        raise BackendError(f"the process that sends the load could not be started: {error.strerror}") from None
    try:
        cast("asyncio.WriteTransport", transport.get_pipe_transport(0)).write(pickle.dumps(schedule))
        await sender.gone.wait()
        code = transport.get_returncode()
    finally:
        transport.close()  # which kills it, if it still runs
        await sender.gone.wait()
    if code:
        raise BackendError(f"the process that sends the load ended early, with exit code {code}")
    result: JSON = json.loads(sender.printed)
    return result
