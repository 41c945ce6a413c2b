"""A service for Argo's notifications that appends each message to a file.

Install this directory in the controller's image, and add this key to Argo's notification ConfigMap:

    service.file.audit: |
      path: /var/log/releases.log
"""

import asyncio
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from bluegreen.errors import BackendError


class FileService:
    """The service type `file`. The constructor does no I/O, because `bluegreen lint` calls it too."""

    def __init__(self, name: str, options: Mapping[str, Any]) -> None:
        self.name = name
        self.path = Path(options["path"])

    async def send(self, notification: Mapping[str, Any], recipient: str) -> None:
        """Append the rendered message. Raises `BackendError`, which causes a retry, if the file cannot be written."""
        try:
            await asyncio.to_thread(self._append, f"{recipient}: {notification['message']}\n")
        except OSError as error:
            raise BackendError(f"cannot write the file: {error.strerror}") from None

    def _append(self, line: str) -> None:
        with self.path.open("a") as file:
            file.write(line)
