"""Load rollouts from YAML or JSON manifests, and report all errors together.

    load(text), load_path(path)    exactly one rollout; a path may be `-`, and several paths are read together
    load_all(path)                 all rollouts
    read(path), read_text(text)    all rollouts, with warnings and notes; `read` can also run a backend's checks
    read_objects(objects)          the same, for objects from an API server
    read_run(object)               the analysis of an AnalysisRun from an API server

Guarantees
    1. All errors are reported together, in source order, each with its line and a remedy. `ManifestError` is the only
       exception raised, for any input.
    2. Nothing is guessed or silently ignored. Unknown and unsupported fields are errors, and an unquoted value has the
       type that kubectl gives it. A document of an unrelated kind gets a note, and so does a skipped canary Rollout.
    3. Loading has no side effects. It starts no process and contacts no server.
    4. A manifest cannot run code or exhaust the process. docs/reference/limits.md lists the limits.
    5. Error messages mask anything that may be a secret: values, passwords and tokens.

How a manifest becomes a `Rollout`
    syntax.files     reads each path into a `Source`
    syntax.nodes     parses a source into a tree of nodes with positions, by the rules of JSON or of YAML
    canaries         leaves out canary Rollouts and the objects that only they use
    syntax.values    converts nodes to JSON values (`syntax.scalars` interprets unquoted scalars)
    schema.fields    wraps a value and its path in a `Field`, which reports errors to `syntax.problems`
    kinds, analysis.templates
                     read each object into a `Declared...` class, by the tables of its fields (`schema.table`)
    references       finds the Services and the workload that a rollout refers to
    link             combines each rollout with its Services, its policy and its analysis templates
    dependency_check compares the `after` lists of the rollouts
    assemble         runs these steps in order, and returns a `Loaded` or raises `ManifestError`

Start with `assemble`, `schema.table` and `kinds.rollout`. `schema.pod_types` and `schema.pod_rules` validate pod
templates as Kubernetes does. `json_schema` puts the JSON Schema together from the same tables. The `analysis` package
has its own overview.
"""

from __future__ import annotations

import json
import os
from collections.abc import Container, Iterable, Mapping, Sequence

from bluegreen.core.spec import JSON, Analysis, Rollout
from bluegreen.manifests.assemble import Loaded, assemble, assemble_analysis
from bluegreen.manifests.link import Check, CheckAround
from bluegreen.manifests.syntax.files import StrPath, from_paths, from_text
from bluegreen.manifests.syntax.problems import ManifestError, ManifestProblem, ProblemList
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE, Source

__all__ = [
    "Check",
    "CheckAround",
    "Loaded",
    "ManifestError",
    "ManifestProblem",
    "load_all",
    "load_path",
    "read",
    "read_objects",
    "read_text",
]


def load(text: str, source: str = "<text>") -> Rollout:
    """Load exactly one rollout from a YAML or JSON string. `source` is the file name to show in errors."""
    return _from_text(text, source, several=False).rollouts[0]


def load_path(path: StrPath, *more: StrPath) -> Rollout:
    """Load exactly one rollout from the given paths. A path is a file, a directory, or `-` for standard input."""
    return _from_paths((path, *more), several=False).rollouts[0]


def load_all(path: StrPath, *more: StrPath) -> list[Rollout]:
    """Load all rollouts from the given files or directories (`-` is standard input). At least one must exist."""
    return list(_from_paths((path, *more)).rollouts)


def read(
    path: StrPath,
    *more: StrPath,
    check: Check | None = None,
    check_around: CheckAround | None = None,
    namespace: str = DEFAULT_NAMESPACE,
    elsewhere: Container[str] = (),
    selected: str | None = None,
) -> Loaded:
    """Load all rollouts from the given paths, with warnings and notes. Paths are as in `load_path`.

    `check` and `check_around` are optional validation functions from a backend. `check` is called with each rollout.
    `check_around` is called with each rollout and its related objects, such as Ingresses. Both run only if the
    manifests have no other errors. The problems that they return are reported with a file and line, like all others.

    `namespace` is the default for objects that specify none. `elsewhere` lists the kinds that may be declared in other
    files: a missing object of such a kind is only a warning. If it includes `Rollout`, no rollout is required.

    A canary Rollout beside blue-green Rollouts is skipped with a note. `selected` is the rollout that the caller will
    use, as `NAME` or `NAMESPACE/NAME`. It is an error if that is a canary Rollout. All rollouts are still returned.
    """
    problems = ProblemList()
    paths = (path, *more)
    return assemble(
        _names(paths),
        from_paths(paths, problems, namespace),
        problems,
        check=check,
        check_around=check_around,
        elsewhere=elsewhere,
        selected=selected,
    )


def read_text(text: str, source: str = "<text>") -> Loaded:
    """Load all rollouts from a YAML or JSON string, with warnings and notes."""
    return _from_text(text, source, several=True)


def read_objects(
    objects: Iterable[Mapping[str, JSON]], *, check: Check | None = None, elsewhere: Container[str] = ()
) -> Loaded:
    """Load all rollouts from objects that an API server returned, with warnings and notes.

    Errors identify each object by its kind and name. `check` is a backend's optional function that validates each
    rollout. `elsewhere` lists the kinds for which a reference to a missing object is only a warning.
    """
    problems = ProblemList()
    problems.from_cluster = True
    sources = list[Source]()
    for obj in objects:
        name = f"{obj.get('kind', 'object')} {(obj.get('metadata') or {}).get('name', '')}"
        if source := from_text(json.dumps(obj, ensure_ascii=False), name, problems):
            sources.append(source)
    return assemble("the objects", sources, problems, check=check, elsewhere=elsewhere)


def read_run(one: Mapping[str, JSON]) -> Analysis:
    """Load the analysis from an AnalysisRun object that an API server returned. Its status is ignored."""
    problems = ProblemList()
    problems.from_cluster = True
    name = str((one.get("metadata") or {}).get("name", ""))
    plain = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisRun", "metadata": {"name": name}}
    spec = {key: value for key, value in (one.get("spec") or {}).items() if key != "terminate"}
    source = from_text(json.dumps({**plain, "spec": spec}, ensure_ascii=False), f"AnalysisRun {name}", problems)
    return assemble_analysis(f"AnalysisRun {name}", [source] if source else [], {}, problems)


def _names(paths: Iterable[StrPath]) -> str:
    return ", ".join(os.fspath(path) for path in paths)


def _from_text(text: str, name: str, *, several: bool) -> Loaded:
    problems = ProblemList()
    source = from_text(text, name, problems)
    return assemble(name, [source] if source else [], problems, several=several)


def _from_paths(paths: Sequence[StrPath], *, several: bool = True) -> Loaded:
    problems = ProblemList()
    return assemble(_names(paths), from_paths(paths, problems), problems, several=several)
