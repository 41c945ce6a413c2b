"""Lists and reads the files that the arguments name."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from attrs import frozen

from bluegreen.errors import did_you_mean
from bluegreen.migrations.files.decoding import decode
from bluegreen.migrations.report import MigrationError

STDIN = "<stdin>"
"""The file name that findings show for standard input."""
BYTES_MAX = 16 * 2**20
FILES_MAX = 100_000
_IGNORED_FOLDERS = ("__pycache__", "node_modules")


@frozen
class InputFile:
    """A file or standard input. `folder` is the argument under which it was found, or "" if it was named itself."""

    name: str
    path: Path
    folder: str = ""

    @property
    def is_stream(self) -> bool:
        """True for the output of another command: standard input, or the shell's `<(...)`."""
        return self.name == STDIN or not os.path.isfile(self.path)


def list_files(arguments: Iterable[str]) -> list[InputFile]:
    """Return each file once. Folders are searched recursively, without their hidden entries."""
    files = dict[str, InputFile]()
    for argument in arguments:
        for file in _files_of(argument):
            files.setdefault(STDIN if file.name == STDIN else os.path.abspath(file.path), file)
            if len(files) > FILES_MAX:
                remedy = "pass only the migrations of this release"
                raise MigrationError(f"there are more than {FILES_MAX:,} files", remedy=remedy, file=argument)
    return list(files.values())


def _files_of(argument: str) -> Iterator[InputFile]:
    if argument in ("-", "/dev/stdin"):
        yield InputFile(STDIN, Path(STDIN))
    elif os.path.isdir(argument):
        paths = _walk(Path(argument))
        if (first := next(paths, None)) is None:
            raise MigrationError("the directory has no files", remedy="pass the migrations' directory", file=argument)
        yield InputFile(str(first), first, argument)
        yield from (InputFile(str(path), path, argument) for path in paths)
    elif os.path.exists(argument):
        yield InputFile(argument, Path(argument))
    else:
        raise MigrationError("no such file or directory", remedy=_remedy_for_missing(Path(argument)), file=argument)


def _remedy_for_missing(path: Path) -> str:
    try:
        names = dict.fromkeys(os.listdir(path.parent))
    except OSError, ValueError:
        names = {}
    return did_you_mean(path.name, names, "pass a file, a directory, or - for standard input")


def _walk(root: Path) -> Iterator[Path]:
    pending = [root]
    seen = set[str]()  # Symbolic links can form a loop.
    while pending:
        path = pending.pop()
        if not os.path.isdir(path):
            yield path
        elif (real_path := os.path.realpath(path)) not in seen:
            seen.add(real_path)
            try:
                names = sorted(os.listdir(path), reverse=True)
            except OSError as error:
                raise _unreadable(str(path), error) from error
            pending += [path / name for name in names if not name.startswith(".") and name not in _IGNORED_FOLDERS]


class TextReader:
    """Reads files as text, up to `BYTES_MAX` bytes in total."""

    def __init__(self) -> None:
        self._bytes_left = BYTES_MAX

    def read(self, file: InputFile) -> str:
        """Return the file's text. Raises `MigrationError` if it cannot be read, or exceeds the limit."""
        if file.folder and file.is_stream:  # Opening a named pipe would wait for ever.
            raise MigrationError("this is a broken link or a special file", remedy="remove it", file=file.name)
        try:
            data = self._bytes(file)
        except OSError as error:
            raise _unreadable(file.name, error) from error
        self._bytes_left -= len(data)
        if self._bytes_left < 0:
            message = f"the files exceed {BYTES_MAX // 2**20} MiB in total"
            raise MigrationError(message, remedy="pass only the migrations of this release", file=file.name)
        return decode(data, file.name)

    def _bytes(self, file: InputFile) -> bytes:
        if file.name == STDIN:
            return sys.stdin.buffer.read(self._bytes_left + 1) if sys.stdin else b""
        with open(file.path, "rb") as stream:
            # read() allocates all that it is asked for, which is slow for many small files.
            size = self._bytes_left if file.is_stream else min(os.fstat(stream.fileno()).st_size, self._bytes_left)
            return stream.read(size + 1)


def _unreadable(name: str, error: OSError) -> MigrationError:
    return MigrationError(f"cannot be read: {error.strerror}", remedy="check its type and permissions", file=name)
