"""Read manifests from files, directories, standard input or strings, as UTF-8 or as UTF-16 with a byte order mark."""

from __future__ import annotations

import codecs
import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path

from attrs import evolve

from bluegreen.io.paths import is_dir, is_file
from bluegreen.manifests.syntax.json_syntax import SURROGATE, is_json
from bluegreen.manifests.syntax.other_tools import kustomize_patches
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE, Mark, Source

type StrPath = str | os.PathLike[str]

FILE_BYTES_MAX = 64 * 2**20
FOLDER_BYTES_MAX = 64 * 2**20
_LARGE_BYTES = 4 * 2**20
"""The size above which a file in a directory is parsed only if it contains the word `apiVersion`."""
SUFFIXES = (".yaml", ".yml", ".json")
STDIN = "<stdin>"
"""The file name that errors show for standard input."""
_STDIN_PATHS = ("-", "/dev/stdin")

# Characters that YAML forbids, and the byte order mark, which YAML allows but is invisible.
_UNPRINTABLE = re.compile("[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufefe\uff00-\ufffd\U00010000-\U0010ffff]")


def from_text(text: str, name: str, problems: ProblemList) -> Source | None:
    """Return a `Source` (a manifest's name and text, ready for parsing) for the string `text`.

    If the text is too long or has control characters, add an error to `problems` and return None.
    """
    text = text.removeprefix("\ufeff")
    if len(text) > FILE_BYTES_MAX:
        _report_too_large(name, problems)
        return None
    valid_json = is_json(text)
    if bad := (SURROGATE if valid_json else _UNPRINTABLE).search(text):
        message = f"the character U+{ord(bad[0]):04X} is not allowed in a manifest"
        remedy = "is this a binary file?" if bad[0] == "\0" else "delete the character; editors may not display it"
        # Do not show the line, because the data around stray bytes could be anything.
        problems.unread(Source(name, ""), Mark.at(text, bad.start()), message, remedy)
        return None
    return Source(name, text, is_json=valid_json)


def from_paths(paths: Iterable[StrPath], problems: ProblemList, namespace: str = DEFAULT_NAMESPACE) -> Iterator[Source]:
    """Yield a `Source` for each file at these paths, once per file. Read errors are added to `problems`.

    A path is a file, `-` for standard input, or a directory, whose .yaml, .yml and .json files are read in name order.
    `namespace` is the default for objects that specify none.
    """
    bytes_left = FOLDER_BYTES_MAX
    seen = set[str]()
    for path in paths:
        for name, in_directory in _files(os.fspath(path), problems):
            if (real_path := _real_path(name)) in seen:
                if name == STDIN:
                    problems.whole_file(STDIN, "standard input can be read only once", "pass `-f -` only once")
                continue
            seen.add(real_path)
            data = _read_bytes(name, problems)
            if in_directory and _is_large_and_unrelated(data):
                problems.note(name, "skipped: this file is not a Kubernetes manifest")
                continue
            bytes_left -= len(data)
            if bytes_left < 0 and len(data) <= FILE_BYTES_MAX:
                problems.whole_file(
                    str(path),
                    f"the files exceed {FOLDER_BYTES_MAX // 2**20} MiB in total",
                    "pass only the files you need",
                )
                return
            if name == STDIN and not data.strip() and not problems.failed:
                remedy = "check the output of the previous command in the pipeline"
                problems.whole_file(STDIN, "standard input is empty", remedy)
            if (text := _decode(data, name, problems)) is not None and (source := from_text(text, name, problems)):
                yield evolve(source, folder=_folder(name), namespace=namespace, found=in_directory)
            if bytes_left < 0:
                return


def _is_large_and_unrelated(data: bytes) -> bool:
    spellings = ("apiVersion".encode(encoding) for encoding in ("utf-8", "utf-16-le", "utf-16-be"))
    return len(data) > _LARGE_BYTES and not any(spelling in data for spelling in spellings)


def _files(path: str, problems: ProblemList) -> list[tuple[str, bool]]:
    """Return a `(name, in_directory)` pair for each manifest file at `path`, which is a file, a directory or `-`.

    `in_directory` is True if the file was found by listing a directory, and False if the user named it.
    """
    if path in _STDIN_PATHS:
        return [(STDIN, False)]
    if re.match("https?://", path):
        problems.whole_file(
            path, "expected a file, found a URL", f"download it first: curl -fsSL {path} | bluegreen lint -f -"
        )
        return []
    location = Path(path)
    try:
        if not is_dir(location):
            return [(str(location), False)]
        names = sorted(str(entry) for entry in location.iterdir() if _is_manifest(entry))
        patches = {str(location / entry) for entry in kustomize_patches(location)}
    except (OSError, ValueError) as error:
        problems.whole_file(str(location), *_explain_read_error(location, error))
        return []
    if not names:
        problems.whole_file(
            str(location), "the directory has no .yaml, .yml or .json files", "pass a file or another directory"
        )
    for entry in patches.intersection(names):
        problems.note(entry, "skipped: this file is a kustomize patch, not a complete manifest")
    return [(entry, True) for entry in names if entry not in patches]


def _real_path(name: str) -> str:
    with suppress(OSError, ValueError):
        return STDIN if name == STDIN else os.path.realpath(name)
    return name


def _folder(name: str) -> str:
    """Return the directory against which relative paths in the manifest file `name` are resolved.

    Return "" if the file has no real directory, such as a pipe from the shell's `<(...)`.
    """
    with suppress(OSError, ValueError):
        if name == STDIN:
            return os.getcwd()
        if is_file(path := Path(name).absolute()):
            return str(path.parent)
    return ""


def _is_manifest(path: Path) -> bool:
    return path.suffix.lower() in SUFFIXES and not path.name.startswith(".") and is_file(path)


def _read_bytes(name: str, problems: ProblemList) -> bytes:
    """Return the content of a file or of standard input. On failure, add an error to `problems` and return `b""`.

    Reading stops one byte past the size limit, which is enough for the caller to detect an oversized file.
    """
    try:
        if name == STDIN:
            return sys.stdin.buffer.read(FILE_BYTES_MAX + 1)
        # stat() cannot check the size: a pipe has none, and some devices never end.
        with open(name, "rb") as file:
            return file.read(FILE_BYTES_MAX + 1)
    except (OSError, ValueError, AttributeError) as error:  # a process may have no standard input
        problems.whole_file(name, *_explain_read_error(Path(name), error))
        return b""


def _report_too_large(name: str, problems: ProblemList) -> None:
    problems.whole_file(
        name, f"the file is larger than {FILE_BYTES_MAX // 2**20} MiB", "split it, and pass each part separately"
    )


def _explain_read_error(path: Path, error: Exception) -> tuple[str, str]:
    if not isinstance(error, FileNotFoundError):
        reason = error.strerror if isinstance(error, OSError) else None
        return f"cannot be read: {reason or error}", ""
    try:
        names = {entry.stem: entry.name for entry in path.parent.iterdir() if entry.suffix.lower() in SUFFIXES}
    except OSError:
        return "no such file", f"the directory {path.parent} does not exist either"
    near = get_close_matches(path.stem, names, n=1, cutoff=0.7)
    return "no such file", f"did you mean {path.parent / names[near[0]]}?" if near else ""


def _decode(data: bytes, name: str, problems: ProblemList) -> str | None:
    if len(data) > FILE_BYTES_MAX:
        _report_too_large(name, problems)
        return None
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):  # PowerShell redirects output as UTF-16
        try:
            return data.decode("utf-16")
        except UnicodeDecodeError:
            message = "the file has a UTF-16 byte order mark, but is not valid UTF-16"
            problems.whole_file(name, message, "save the file as UTF-8")
            return None
    if 0 in data[:2]:
        problems.whole_file(name, "the file looks like UTF-16 without a byte order mark", "save the file as UTF-8")
        return None
    data = data.removeprefix(b"\xef\xbb\xbf")
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        good = data[: error.start].decode()
        message = f"not UTF-8: invalid byte 0x{data[error.start]:02X}"
        problems.unread(Source(name, ""), Mark.at(good, len(good)), message, "save the file as UTF-8")
        return None
