"""Reads secrets from files at `DIR/NAME/KEY`, the layout that Kubernetes uses for mounted Secrets."""

from __future__ import annotations

import logging
import os
import re
import stat
from pathlib import Path
from typing import Final

from bluegreen.errors import BackendError, PermanentBackendError

LIMIT_BYTES: Final = 1024 * 1024
"""The maximum size of a secret, in bytes. Kubernetes has the same limit."""
_VALID_NAME = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]{0,252}")
log = logging.getLogger("bluegreen")


class DirectorySecrets:
    """Reads secrets from files in a directory. Key KEY of Secret NAME is read from `DIR/NAME/KEY` on every call."""

    def __init__(self, directory: Path | str) -> None:
        self._directory = Path(directory).absolute()
        self._warned: set[Path] = set()

    async def read(self, name: str, key: str) -> str:
        """Return the text of the secret's file, without its trailing newline.

        Raises `PermanentBackendError` if the file does not exist, is not UTF-8, is larger than 1 MiB, or resolves to a
        path outside the directory. Raises `BackendError` if it cannot be read for another reason.
        """
        path = self._path(name, key)
        try:
            content = self._content(path)
        except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
            raise PermanentBackendError(f"secret {name}/{key} not found", remedy=f"write it to {path}") from None
        except OSError as error:
            raise BackendError(f"cannot read secret {name}/{key}: {error.strerror}") from None
        try:
            text = content.decode()
        except UnicodeDecodeError:  # do not chain this error: its message quotes bytes of the secret
            remedy = "save the secret's file as UTF-8"
            raise PermanentBackendError(f"secret {name}/{key} is not valid text", remedy=remedy) from None
        return text.removesuffix("\n").removesuffix("\r")

    def _path(self, name: str, key: str) -> Path:
        if not _VALID_NAME.fullmatch(name) or not _VALID_NAME.fullmatch(key):
            remedy = "use only letters, digits, dots, - and _, and do not start with a dot"
            raise PermanentBackendError(f"{name!r}/{key!r} is not a valid secret name", remedy=remedy)
        path = self._directory / name / key
        if not path.resolve().is_relative_to(self._directory.resolve()):
            message = f"secret {name}/{key} is a symbolic link to a file outside {self._directory}"
            raise PermanentBackendError(message, remedy="replace the link with the file itself")
        return path

    def _content(self, path: Path) -> bytes:
        fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)  # opening a named pipe would block otherwise
        try:
            file_stat = os.fstat(fd)
            if not stat.S_ISREG(file_stat.st_mode):
                raise FileNotFoundError(path)
            if file_stat.st_mode & stat.S_IROTH and path not in self._warned:
                self._warned.add(path)
                log.warning("secret file %s is readable by all users of this machine: run chmod o-r on it", path)
            content = b""
            while chunk := os.read(fd, LIMIT_BYTES + 1 - len(content)):
                content += chunk
        finally:
            os.close(fd)
        if len(content) > LIMIT_BYTES:
            raise PermanentBackendError(f"secret file {path} is too large", remedy=f"the limit is {LIMIT_BYTES} bytes")
        return content
