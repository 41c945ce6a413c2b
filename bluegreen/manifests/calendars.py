"""Load ReleaseCalendar objects without a rollout. The loaders raise `ManifestError` with all errors."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence

from bluegreen.core.spec import JSON
from bluegreen.errors import SpecError
from bluegreen.manifests.assemble import assemble_calendars
from bluegreen.manifests.kinds.windows import DeclaredCalendar
from bluegreen.manifests.syntax.files import from_paths, from_text
from bluegreen.manifests.syntax.problems import ProblemList


def calendars_in_files(paths: Sequence[str]) -> list[DeclaredCalendar]:
    """Load the calendars in files or directories. There must be at least one."""
    problems = ProblemList()
    return assemble_calendars(", ".join(paths), from_paths(paths, problems), problems)


def first_problem(error: SpecError) -> str:
    """Return the first error of a calendar as one line, without the excerpt of the source."""
    return str(error.problems[0]).partition("\n")[0]


def calendar_of(body: Mapping[str, JSON]) -> DeclaredCalendar:
    """Load a calendar from an object, such as an item of an API server's list."""
    name = body["metadata"]["name"]
    head = {"apiVersion": "bluegreen.dev/v1alpha1", "kind": "ReleaseCalendar", "metadata": {"name": name}}
    problems = ProblemList()
    problems.from_cluster = True
    title = f"ReleaseCalendar {name}"
    source = from_text(json.dumps({**head, "spec": body.get("spec")}, ensure_ascii=False), title, problems)
    return assemble_calendars(title, [source] if source else [], problems)[0]
