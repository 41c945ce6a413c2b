"""Reads texts from files, folders, standard input or a caller, with limits of size: UTF-8, or UTF-16 that says so."""

from __future__ import annotations

import codecs
import os
import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from typing import TypeAlias

from attrs import evolve

from bluegreen.manifests.syntax.other_tools import kustomize_patches
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE, Mark, Source

StrPath: TypeAlias = str | os.PathLike[str]

FILE_BYTES_MAX = 4 * 2**20
FOLDER_BYTES_MAX = 16 * 2**20
SUFFIXES = (".yaml", ".yml", ".json")
STDIN = "<stdin>"
"""The name of standard input in errors."""
_STDIN_PATHS = ("-", "/dev/stdin")

# Characters that YAML does not allow, and the byte order mark, which it allows and nobody sees.
_UNPRINTABLE = re.compile("[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufefe\uff00-\ufffd\U00010000-\U0010ffff]")


def from_text(text: str, name: str, problems: ProblemList) -> Source | None:
    """The text as a source; None, and an error, if it is too long or has control characters."""
    text = text.removeprefix("\ufeff")
    if len(text) > FILE_BYTES_MAX:
        _too_long(name, problems)
        return None
    if bad := _UNPRINTABLE.search(text):
        message = f"the character U+{ord(bad[0]):04X} cannot stand in a manifest"
        remedy = "is this a binary file?" if bad[0] == "\0" else "delete it; an editor may not show it"
        # The line itself is not shown: around stray bytes may be anything.
        problems.unread(Source(name, ""), Mark.at(text, bad.start()), message, remedy)
        return None
    return Source(name, text)


def from_paths(paths: Iterable[StrPath], problems: ProblemList, namespace: str = DEFAULT_NAMESPACE) -> Iterator[Source]:
    """The sources at these paths, each file once: a file, standard input for `-`, or each .yaml, .yml and .json file of
    a folder, sorted by name. What names no namespace is in `namespace`.

    What cannot be read is an error in `problems`.
    """
    left = FOLDER_BYTES_MAX
    seen = set[str]()
    for path in paths:
        for name, found in _files(os.fspath(path), problems):
            if (place := _place(name)) in seen:
                if name == STDIN:
                    problems.whole_file(STDIN, "standard input is named twice, and can be read once", "name it once")
                continue
            seen.add(place)
            data = _read_bytes(name, problems)
            left -= len(data)
            if left < 0:
                problems.whole_file(
                    str(path), f"more than {FOLDER_BYTES_MAX // 2**20} MiB in all", "name the file itself"
                )
                return
            if name == STDIN and not data.strip() and not problems.failed:
                remedy = "look at what the command before it said"
                problems.whole_file(STDIN, "nothing comes from standard input", remedy)
            if found and len(data) > FILE_BYTES_MAX and b"apiVersion" not in data:
                problems.note(name, "skipped: no manifest")
            elif (text := _decode(data, name, problems)) is not None and (source := from_text(text, name, problems)):
                yield evolve(source, folder=_folder(name), namespace=namespace, found=found)


def _files(path: str, problems: ProblemList) -> list[tuple[str, bool]]:
    """The files at a path, and whether they were found in a folder."""
    if path in _STDIN_PATHS:
        return [(STDIN, False)]
    if re.match("https?://", path):
        problems.whole_file(path, "an address, where a file is expected", f"curl -fsSL {path} | bluegreen lint -f -")
        return []
    where = Path(path)
    try:
        if not where.is_dir():
            return [(str(where), False)]
        found = sorted(str(one) for one in where.iterdir() if _is_manifest(one))
        patches = {str(where / one) for one in kustomize_patches(where)}
    except (OSError, ValueError) as error:
        problems.whole_file(str(where), *_unreadable(where, error))
        return []
    if not found:
        problems.whole_file(str(where), "a folder without .yaml, .yml or .json files", "name a file, or another folder")
    for one in patches.intersection(found):
        problems.note(one, "skipped: it is a patch of kustomize")
    return [(one, True) for one in found if one not in patches]


def _place(name: str) -> str:
    with suppress(OSError, ValueError):
        return STDIN if name == STDIN else os.path.realpath(name)
    return name


def _folder(name: str) -> str:
    """The folder that relative paths in a file count from; empty for what is in none, as a shell's `<(...)`."""
    with suppress(OSError, ValueError):
        if name == STDIN:
            return os.getcwd()
        if (path := Path(name).absolute()).is_file():
            return str(path.parent)
    return ""


def _is_manifest(path: Path) -> bool:
    return path.suffix.lower() in SUFFIXES and not path.name.startswith(".") and path.is_file()


def _read_bytes(name: str, problems: ProblemList) -> bytes:
    """What a file holds, up to one byte more than it may; nothing, and an error, if it cannot be read."""
    try:
        if name == STDIN:
            return sys.stdin.buffer.read(FILE_BYTES_MAX + 1)
        # Not stat(): a pipe has no size, and some devices have no end.
        with open(name, "rb") as file:
            return file.read(FILE_BYTES_MAX + 1)
    except (OSError, ValueError, AttributeError) as error:  # a process may have no standard input
        problems.whole_file(name, *_unreadable(Path(name), error))
        return b""


def _too_long(name: str, problems: ProblemList) -> None:
    problems.whole_file(name, f"longer than {FILE_BYTES_MAX // 2**20} MiB", "give the rollout a file of its own")


def _unreadable(path: Path, error: Exception) -> tuple[str, str]:
    if not isinstance(error, FileNotFoundError):
        return f"cannot be read: {getattr(error, 'strerror', None) or error}", ""
    try:
        names = {one.stem: one.name for one in path.parent.iterdir() if one.suffix.lower() in SUFFIXES}
    except OSError:
        return "no such file", f"there is no folder {path.parent} either"
    near = get_close_matches(path.stem, names, n=1, cutoff=0.7)
    return "no such file", f"did you mean {path.parent / names[near[0]]}?" if near else ""


def _decode(data: bytes, name: str, problems: ProblemList) -> str | None:
    if len(data) > FILE_BYTES_MAX:
        _too_long(name, problems)
        return None
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):  # as PowerShell writes what is sent to a file
        try:
            return data.decode("utf-16")
        except UnicodeDecodeError:
            problems.whole_file(name, "begins as UTF-16, and is none", "save it as UTF-8")
            return None
    if 0 in data[:2]:
        problems.whole_file(name, "looks like UTF-16 without its mark", "save it as UTF-8")
        return None
    data = data.removeprefix(b"\xef\xbb\xbf")
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        good = data[: error.start].decode()
        message = f"not UTF-8: the byte 0x{data[error.start]:02X} cannot stand here"
        problems.unread(Source(name, ""), Mark.at(good, len(good)), message, "save the file as UTF-8")
        return None
