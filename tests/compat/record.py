"""Records what a released commit stored, in `tests/compat/released/COMMIT`.

    make programs
    .venv/bin/python -m tests.compat.record COMMIT

Run it once per release, as root, before the package changes: it refuses to record code that differs from COMMIT. If the
package has changed already, run it in a worktree of COMMIT and copy the folder. No existing file is overwritten.

    records.json.gz     stored records, and the values that they load as
    manifests.json.gz   manifests, their stored rollouts, and the values that both load as
    machine.tar.gz      the state directory of one machine in mid-release (see `scenario.py`)
    cluster.json        the objects of the controller and of the command in mid-release
    situations.json     releases stopped in many situations (see `situations.py`): what each means, and how it continues
    situations.tar.gz   their states, each in a state directory, in a ConfigMap and in a Rollout's status
    chart.tgz           the Helm chart
"""

import argparse
import gzip
import json
import subprocess
import tempfile
from collections.abc import Mapping
from datetime import datetime
from enum import EnumType
from pathlib import Path
from types import NoneType, UnionType
from typing import Union, get_args, get_origin

import attrs
from hypothesis import HealthCheck, given, settings

import bluegreen
from bluegreen import Record, codec
from bluegreen.core.record import EntryKind
from bluegreen.manifests import load
from tests.cluster import programs
from tests.compat import record_situations, record_state, values
from tests.compat.releases import RELEASED
from tests.compat.simulation import START
from tests.testing import soak
from tests.testing.strategies.manifests import manifests

CHECKOUT = Path(bluegreen.__file__).parents[1]
SEEDS = 400


def main():
    """Write the files that the release's folder does not have yet."""
    recorders = {
        "records.json.gz": _records,
        "manifests.json.gz": _manifests,
        "machine.tar.gz": record_state.machine,
        "cluster.json": record_state.cluster,
        "situations.json": record_situations.descriptions,
        "situations.tar.gz": record_situations.stored_states,
        "chart.tgz": _chart,
    }
    parser = argparse.ArgumentParser(prog="python -m tests.compat.record", description="Record a released commit.")
    parser.add_argument("commit", help="the released commit")
    parser.add_argument("--only", action="append", choices=recorders, help="record only this file; can be repeated")
    arguments = parser.parse_args()
    commit = _git("rev-parse", "--verify", "--quiet", f"{arguments.commit}^{{commit}}").stdout[:8]
    if not commit:
        parser.error(f"{arguments.commit} is not a commit")
    if _git("diff", "--quiet", commit, "--", "bluegreen", "deploy").returncode:
        parser.error(f"the package or the chart differs from {commit}; run this in a worktree of that commit")
    (RELEASED / commit).mkdir(exist_ok=True)
    for name in arguments.only or recorders:
        _write(RELEASED / commit / name, recorders[name])


def _git(*arguments):
    return subprocess.run(["git", *arguments], cwd=CHECKOUT, capture_output=True, text=True, check=False)


def _chart():
    with tempfile.TemporaryDirectory() as folder:
        command = [programs.find("helm"), "package", CHECKOUT / "deploy" / "chart", "--destination", folder]
        subprocess.run(command, check=True)
        (package,) = Path(folder).iterdir()
        return package.read_bytes()


def _records():
    """Return records of random releases, and then made-up ones for the fields and values that are too rare in those."""
    kept = _Kept()
    for seed in range(SEEDS):
        trace, _ = soak.play_and_check(soak.draw_scenario(seed))
        for record in {id(one.truth.record): one.truth.record for one in trace.moments if one.truth.record}.values():
            kept.add(codec.dump_record(record), means=values.whole(record))
    for choice in range(len(EntryKind)):  # the largest enum
        record = _filled(Record, choice)
        kept.add(codec.dump_record(record), means=values.whole(record))
    return kept.examples


def _filled(kind, choice):
    """Return a value of this type with every field set. `choice` selects a member of each enum and union."""
    if attrs.has(kind):
        fields = attrs.fields(attrs.resolve_types(kind))
        return kind(**{field.alias: _filled(field.type, choice) for field in fields})
    if get_origin(kind) is tuple:
        return (_filled(get_args(kind)[0], choice),)
    if get_origin(kind) is Mapping:
        return {"key": "text"}
    if get_origin(kind) in (Union, UnionType):
        members = [member for member in get_args(kind) if member is not NoneType]
        return _filled(members[choice % len(members)], choice)
    if isinstance(kind, EnumType):
        return list(kind)[choice % len(kind)]
    return {bool: choice % 2 == 0, int: 7, float: 0.5, datetime: START}.get(kind, "text")


def _manifests():
    """Manifests, with the rollout that each declares, as it is stored when it is applied."""
    kept = _Kept()

    @settings(
        max_examples=3000, database=None, derandomize=True, deadline=None, suppress_health_check=list(HealthCheck)
    )
    @given(manifests())
    def collect(text):
        rollout = load(text)
        kept.add(codec.dump_rollout(rollout), means=values.whole(rollout), manifest=text)

    collect()
    return kept.examples


class _Kept:
    """Examples of stored JSON, each with a field or a word that those before it do not have."""

    def __init__(self):
        self.examples, self._seen = [], set()

    def add(self, stored, **more):
        """Keeps an example, if it has anything new."""
        if not self._seen.issuperset(traits := set(_traits(json.loads(stored)))):
            self._seen |= traits
            self.examples.append({"stored": stored, **more})


def _traits(value, where=""):
    """The fields that are there, and the words that they have."""
    if isinstance(value, dict):
        for key, one in value.items():
            yield from _traits(one, f"{where}.{key}")
    elif isinstance(value, list):
        for one in value:
            yield from _traits(one, where)
    else:
        yield f"{where}={value}" if isinstance(value, str) and value.isalpha() and len(value) < 20 else where


def _write(path, record):
    if path.exists():
        return
    content = record()
    if not isinstance(content, bytes):
        compressed = path.suffix == ".gz"
        text = json.dumps(content, indent=None if compressed else 1, sort_keys=True, ensure_ascii=False) + "\n"
        content = gzip.compress(text.encode(), mtime=0) if compressed else text.encode()
    path.write_bytes(content)
    print(f"{path.name}: {len(content)} bytes")


if __name__ == "__main__":
    main()
