"""Reads secrets from a directory: `DIR/NAME/KEY`, as Kubernetes mounts a Secret, or the env file `DIR/NAME.env`."""

from __future__ import annotations

import logging
import os
import re
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from bluegreen.backends.local.env_file import parse_env_file
from bluegreen.backends.local.runtime.env_sources import ObjectReference
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.paths import is_dir, is_file
from bluegreen.ports import Secrets

LIMIT_BYTES: Final = 1024 * 1024
"""The maximum size of a secret, in bytes. Kubernetes has the same limit."""
_VALID_NAME = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]{0,252}")
log = logging.getLogger("bluegreen")


class SecretNotFound(PermanentBackendError):
    """A secrets directory lacks a Secret or one of its keys."""


class DirectorySecrets:
    """Reads secrets from files in a directory, on every call.

    Key KEY of Secret NAME is the file `DIR/NAME/KEY`, or the variable KEY in the env file `DIR/NAME.env`.
    """

    def __init__(self, directory: Path | str) -> None:
        self._directory = Path(directory).absolute()
        self._warned: set[Path] = set()

    async def read(self, name: str, key: str) -> str:
        """Return the secret's value. One trailing newline is removed from a file that holds a single key.

        Raises `PermanentBackendError` if the file does not exist, is not UTF-8, is larger than 1 MiB, or resolves to a
        path outside the directory. Raises `BackendError` if it cannot be read for another reason.
        """
        return self._values(name, key, trusted=False)[key]

    async def _read_all(self, name: str) -> Mapping[str, str]:
        return self._values(name, "", trusted=True)

    def _values(self, name: str, key: str, *, trusted: bool) -> dict[str, str]:
        """Return one key of a Secret, or all its keys if `key` is empty and the values must be `trusted`.

        Values that become a program's environment must be `trusted`, which means that other users cannot change them.
        """
        keys = [key] if key or not trusted else []
        if not all(map(_VALID_NAME.fullmatch, (name, *keys))):
            remedy = "use only letters, digits, dots, - and _, and do not start with a dot"
            raise PermanentBackendError(f"{name!r}/{key!r} is not a valid secret name", remedy=remedy)
        folder = self._directory / name
        env_file = self._directory / f"{name}.env"
        try:
            if not os.path.isfile(env_file):
                keys = keys or sorted(path.name for path in folder.iterdir() if _is_key_file(path))
                return {one: _text(self._content(folder / one, trusted), f"{name}/{one}") for one in keys}
            if is_dir(folder):
                raise PermanentBackendError(f"secret {name} is both {folder} and {env_file}", remedy="remove one")
            values = parse_env_file(self._content(env_file, trusted), env_file)
            return {key: values[key]} if key else values
        except FileNotFoundError, NotADirectoryError, IsADirectoryError, KeyError:
            raise self._not_found(name, key) from None
        except OSError as error:
            raise BackendError(f"cannot read secret {name}{key and '/'}{key}: {error.strerror}") from None

    def _not_found(self, name: str, key: str) -> SecretNotFound:
        env_file = self._directory / f"{name}.env"
        if not key:
            remedy = f"create {env_file}, or the directory {self._directory / name} with one file for each key"
            return SecretNotFound(f"secret {name} not found", remedy=remedy)
        remedy = (
            f"add {key} to {env_file}" if os.path.isfile(env_file) else f"write it to {self._directory / name / key}"
        )
        return SecretNotFound(f"secret {name}/{key} not found", remedy=remedy)

    def _content(self, path: Path, trusted: bool) -> bytes:
        if not path.resolve().is_relative_to(self._directory.resolve()):
            name = path.relative_to(self._directory)
            message = f"secret {name} is a symbolic link to a file outside {self._directory}"
            raise PermanentBackendError(message, remedy="replace the link with the file itself")
        fd = os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)  # opening a named pipe would block otherwise
        try:
            file_stat = os.fstat(fd)
            if not stat.S_ISREG(file_stat.st_mode):
                raise FileNotFoundError(path)
            if trusted and file_stat.st_mode & stat.S_IWOTH:
                message = f"secret file {path} is writable by all users of this machine"
                raise PermanentBackendError(message, remedy="check its content, and run chmod o-rw on it")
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


async def read_reference(source: Secrets, reference: ObjectReference) -> Mapping[str, str] | None:
    """Return the keys and values of a Secret for a replica's environment, or None if the source lacks them."""
    try:
        if isinstance(source, DirectorySecrets):
            return source._values(reference.name, reference.key, trusted=True)
        if reference.key:
            return {reference.key: await source.read(reference.name, reference.key)}
    except PermanentBackendError as error:
        if isinstance(error, SecretNotFound) or (reference.optional and not isinstance(source, DirectorySecrets)):
            return None
        raise
    message = f"envFrom needs all keys of {reference.id}, but this source of secrets reads only single keys"
    raise PermanentBackendError(message, remedy="use secretKeyRef under env, or pass a DirectorySecrets")


def _is_key_file(path: Path) -> bool:
    return bool(_VALID_NAME.fullmatch(path.name)) and is_file(path)


def _text(content: bytes, name: str) -> str:
    try:
        return content.decode("utf-8-sig").removesuffix("\n").removesuffix("\r")
    except UnicodeDecodeError:  # do not chain this error: its message quotes bytes of the secret
        remedy = "save the secret's file as UTF-8"
        raise PermanentBackendError(f"secret {name} is not valid text", remedy=remedy) from None
