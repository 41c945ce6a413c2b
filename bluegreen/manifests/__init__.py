"""The text form: reads YAML or JSON manifests, and returns whole rollouts or all errors at once.

    load(text), load_path(path)    the one rollout; a path may be `-`, and several paths are one declaration
    load_all(path)                 all of them
    read(path), read_text(text)    all of them, with warnings and notes; `read` also runs a backend's check
    read_objects(objects)          the same for objects from an API server
    read_analysis(path, args)      the analysis of AnalysisTemplates, without a rollout
    read_run(object)               the analysis of an AnalysisRun from an API server

What always holds
    1. All errors come at once, in the order of the text, each with its line and a remedy. `ManifestError` is the only
       exception, whatever the input.
    2. Nothing is guessed or ignored: an unknown field, one that this version does not honour, and a word with two
       meanings in YAML 1.1 and 1.2 are errors. A document of another kind is a warning.
    3. Nothing is touched before the whole text is understood. Reading starts nothing and asks no server.
    4. A text is data: it runs no code, and cannot exhaust the process. Limits: 4 MiB a file, 16 MiB a folder, 100,000
       nodes, 100 levels, 100 errors.
    5. What may be a secret is never shown: error messages mask values, passwords and tokens.

How a manifest becomes a `Rollout`
    files       a path to texts: `Source`
    nodes       a text to a tree of nodes, each with its position
    values      nodes to JSON values (`scalars`: what an unquoted word means)
    fields      a value with its path: `Field`, on which errors are reported; `problems` collects them
    rollout, service, policy, analysis/templates
                each object by a table of its fields, with `readers` for single values, to a `Declared...`
    references  the Services and the workload that a rollout names
    link        each rollout with its Services, its policy and the templates of its analyses
    assemble    all of this in order; to a `Loaded`, or a `ManifestError`

Where to read on: `assemble`, `fields`, then `rollout` with its tables. `pod`, `hooks` and `object_meta` are parts of
objects, `pod_types` and `pod_rules` hold pods to what Kubernetes takes, `units` has durations and quantities,
`analysis/` has a map of its own.
"""

from __future__ import annotations

import json
import os
from collections.abc import Container, Iterable, Mapping, Sequence

from bluegreen.core.spec import JSON, Analysis, Rollout
from bluegreen.core.units import UnitError, duration_s, int_or_string, quantity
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
    "UnitError",
    "duration_s",
    "int_or_string",
    "load",
    "load_all",
    "load_path",
    "quantity",
    "read",
    "read_analysis",
    "read_objects",
    "read_run",
    "read_text",
]


def load(text: str, source: str = "<text>") -> Rollout:
    """The one rollout that a text declares. `source` is its name in errors."""
    return _from_text(text, source, several=False).rollouts[0]


def load_path(path: StrPath, *more: StrPath) -> Rollout:
    """The one rollout that files declare together. A path is a file, a folder of files, or `-` for standard input."""
    return _from_paths((path, *more), several=False).rollouts[0]


def load_all(path: StrPath, *more: StrPath) -> list[Rollout]:
    """All the rollouts that files declare together, at least one. Paths are as in `load_path`."""
    return list(_from_paths((path, *more)).rollouts)


def read(
    path: StrPath,
    *more: StrPath,
    check: Check | None = None,
    check_around: CheckAround | None = None,
    namespace: str = DEFAULT_NAMESPACE,
    elsewhere: Container[str] = (),
) -> Loaded:
    """All the rollouts that files declare together, with warnings and notes. Paths are as in `load_path`.

    `check` is a backend's check of a rollout, and `check_around` that of a rollout with the objects around it. They run
    when there is no other error; their findings have places too. What names no namespace is in `namespace`. Objects of
    the kinds in `elsewhere` may be declared in other files: that one is missing is a warning, and with `Rollout` among
    them there need not be any.
    """
    paths = (path, *more)
    return _from_paths(paths, check=check, check_around=check_around, namespace=namespace, elsewhere=elsewhere)


def read_text(text: str, source: str = "<text>") -> Loaded:
    """All the rollouts that a text declares, and the warnings."""
    return _from_text(text, source, several=True)


def read_objects(
    objects: Iterable[Mapping[str, JSON]], *, check: Check | None = None, elsewhere: Container[str] = ()
) -> Loaded:
    """All the rollouts that objects of an API server declare, and the warnings. Errors name each object by its kind
    and name; `check` and `elsewhere` are as in `read`."""
    problems = ProblemList()
    sources = list[Source]()
    for one in objects:
        name = f"{one.get('kind', 'object')} {(one.get('metadata') or {}).get('name', '')}"
        if source := from_text(json.dumps(one, ensure_ascii=False), name, problems):
            sources.append(source)
    return assemble("the objects", sources, problems, check=check, elsewhere=elsewhere)


def read_analysis(path: StrPath, args: Mapping[str, str], *more: StrPath) -> Analysis:
    """The analysis of all AnalysisTemplates in files, without a rollout. Paths are as in `load_path`.

    `args` override the templates' own values. It is an error if no template has the argument, if it is a secret, or if
    one is left without a value. An AnalysisRun is read as a template; a RolloutPolicy's settings for metrics apply;
    other documents are ignored.
    """
    problems = ProblemList()
    paths = (path, *more)
    return assemble_analysis(_names(paths), from_paths(paths, problems), args, problems)


def read_run(one: Mapping[str, JSON]) -> Analysis:
    """The analysis of an AnalysisRun object from an API server. Its status is ignored."""
    problems = ProblemList()
    name = str((one.get("metadata") or {}).get("name", ""))
    plain = {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisRun", "metadata": {"name": name}}
    spec = {key: value for key, value in (one.get("spec") or {}).items() if key != "terminate"}
    source = from_text(json.dumps({**plain, "spec": spec}, ensure_ascii=False), f"AnalysisRun {name}", problems)
    return assemble_analysis(f"AnalysisRun {name}", [source] if source else [], {}, problems)


def _names(paths: Iterable[StrPath]) -> str:
    return ", ".join(os.fspath(one) for one in paths)


def _from_text(text: str, name: str, *, several: bool) -> Loaded:
    problems = ProblemList()
    source = from_text(text, name, problems)
    return assemble(name, [source] if source else [], problems, several=several)


def _from_paths(
    paths: Sequence[StrPath],
    *,
    several: bool = True,
    check: Check | None = None,
    check_around: CheckAround | None = None,
    namespace: str = DEFAULT_NAMESPACE,
    elsewhere: Container[str] = (),
) -> Loaded:
    problems = ProblemList()
    sources = from_paths(paths, problems, namespace)
    return assemble(
        _names(paths),
        sources,
        problems,
        several=several,
        check=check,
        check_around=check_around,
        elsewhere=elsewhere,
    )
