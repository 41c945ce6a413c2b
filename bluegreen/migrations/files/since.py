"""Finds the files that `--since` says have already run."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import PurePath

from bluegreen.migrations.files import names
from bluegreen.migrations.files.sources import InputFile
from bluegreen.migrations.history import NOTHING_HAS_RUN, unclear_since


def files_that_have_run(files: Sequence[InputFile], since: str | None) -> list[InputFile]:
    """Return the files up to the one that `since` names by its path, name, folder or version, in the order of the run.

    The result is empty if it names none, because it can still be a changeset or a revision inside a file.
    Raises `MigrationError` if it names several.
    """
    if not since or since == NOTHING_HAS_RUN:
        return []
    ordered = sorted(
        (file for file in files if not names.is_callback(file.path)), key=lambda f: names.run_order(f.path)
    )
    matches = [file for file in ordered if _is_named(file.path, since)]
    matches = matches or [file for file in ordered if names.has_version(file.path.name, since)]
    if not matches:
        # A folder with a version is one migration, as for Prisma, or one release.
        in_folder = [file for file in ordered if _is_in_folder(file.path.parent, since)]
        matches = list({file.path.parent: file for file in in_folder}.values())
    if not matches and "_" not in since and (version := names.stored_version(since)):
        matches = [file for file in ordered if version in map(names.stored_version, file.path.parts[-2:])]
    if len(matches) > 1:
        raise unclear_since(since, len(matches))
    return ordered[: ordered.index(matches[0]) + 1] if matches else []


def _is_named(path: PurePath, name: str) -> bool:
    return name in (path.name, path.stem) or os.path.abspath(name) == os.path.abspath(path)


def _is_in_folder(folder: PurePath, name: str) -> bool:
    is_named = name == folder.name or os.path.abspath(name) == os.path.abspath(folder)
    return names.is_numbered(folder.name) if is_named else names.has_version(folder.name, name)
