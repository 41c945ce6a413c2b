"""Lists the code in a revision's image, and finds out whether that code has been changed in place.

Nothing shows who wrote a file, and an application may write to its own directory. So only the usual types of code count
here, by their content. `image_files` covers the other files, whose changes are only a warning.
"""

from __future__ import annotations

import hashlib
import os
import re
import stat
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from bluegreen.backends.local.state.declarations import RevisionSettings
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.io.processes import as_bytes

DATA_FOLDERS: Final = (b"log", b"logs", b"media", b"releases", b"secrets", b"tmp", b"uploads", b"var")
"""Directories at the top of an image that usually hold data, or other versions."""
_GENERATED_FOLDERS: Final = (b"cache", b"data", b"storage")
"""Directories at the top of an image in which frameworks also write code, such as compiled templates."""
_IGNORED_FOLDER: Final = re.compile(rb"\..*|__pycache__|node_modules|site-packages")
_PROGRAM: Final = re.compile(
    rb"\.(py[zw]?|[cm]?[jt]sx?|vue|rb|ru|php|p[lm]|lua|exs?|beam|[jw]ar|java|class|dll|so|wasm|go|rs|(ba)?sh|[Rr])$"
)
_PAGE: Final = re.compile(rb"\.(html?|css|erb|ejs|hbs|j2|jinja2?|twig|tmpl)$")


def list_code(settings: RevisionSettings, place: Place) -> dict[str, str]:
    """Return `CTIME DIGEST` for each file of code and each symbolic link, by its path after that of the image."""
    root = as_bytes(settings.image_path)
    code: dict[str, str] = {}
    for name in _names(root, place):
        path = root + as_bytes(name)
        with suppress(OSError):  # the file has been deleted, or is another user's
            if path == root or _is_code(path):  # an image that is a file is code, whatever its type
                code[name] = f"{os.lstat(path).st_ctime_ns} {_digest(path)}"
    return code


def overwritten_code(settings: RevisionSettings, image_path: str) -> str:
    """Return a file of the revision's code that differs or is missing at `image_path`, or "".

    This lists no directory, and reads only the files that were touched, so it does not delay a rollback.
    """
    for name, entry in (settings.image_code or {}).items():
        changed_at, _, digest = entry.partition(" ")
        path = as_bytes(image_path + name)
        try:
            if os.lstat(path).st_ctime_ns != int(changed_at) and _digest(path) != digest:
                return image_path + name
        except PermissionError:
            continue
        except OSError:
            return image_path + name
    return ""


def added_code(settings: RevisionSettings, image_path: str, place: Place) -> str:
    """Return a program at `image_path` that the revision lacks, or "". A new page may be the application's output."""
    if settings.image_code is None:
        return ""
    added = (image_path + name for name in _names(as_bytes(image_path), place) if name not in settings.image_code)
    return next((path for path in added if _is_program(as_bytes(path))), "")


def _names(root: bytes, place: Place) -> Iterator[str]:
    """Yield the part after `root` of the path of each file and link. If `root` is a file, that is an empty string."""
    ignored = {os.path.join(root, name) for name in (*DATA_FOLDERS, *_GENERATED_FOLDERS)}
    ignored |= {os.path.realpath(bytes(folder)) for folder in (place.state_dir, place.folder)}
    if os.path.isfile(root):
        yield ""
    for folder, folders, files in os.walk(root):
        paths = {name: os.path.join(folder, name) for name in folders if not _IGNORED_FOLDER.fullmatch(name)}
        folders[:] = (name for name, path in paths.items() if path not in ignored)
        for name in (*files, *(name for name in folders if os.path.islink(paths[name]))):
            yield os.path.join(folder, name)[len(root) :].decode("utf-8", "surrogateescape")


def _is_code(path: bytes) -> bool:
    return bool(_PAGE.search(path)) or os.path.islink(path) or _is_program(path)


def _is_program(path: bytes) -> bool:
    with suppress(OSError):
        mode = os.lstat(path).st_mode
        if stat.S_ISREG(mode) and _PROGRAM.search(path):
            return True
        if stat.S_ISREG(mode) and mode & stat.S_IXUSR:  # on some file systems, every file is executable
            with open(path, "rb") as file:
                return file.read(4).startswith((b"#!", b"\x7fELF"))
    return False


def _digest(path: bytes) -> str:
    """Return a hash of a file's content, or of the text of a link. Other types, such as a pipe, have none."""
    if os.path.islink(path):
        return hashlib.sha256(os.readlink(path)).hexdigest()[:16]
    if not os.path.isfile(path):
        return ""
    with open(path, "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()[:16]
