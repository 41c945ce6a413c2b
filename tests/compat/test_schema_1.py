"""A record of schema 1 stays readable by the released versions until a decision changes it."""

import json
import os
import subprocess
import sys
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

import pytest
from attrs import evolve

from bluegreen import Record, codec
from bluegreen.controller.status.client_requests import apply_client_requests
from bluegreen.core import commands
from bluegreen.errors import CommandError
from tests.compat import stores, surface
from tests.compat.releases import RELEASES, read_json, source_of
from tests.compat.test_situations import STATES
from tests.support.worlds import V2, healthy, rollout

NOW = datetime(2030, 1, 1, tzinfo=UTC)
LOAD_AND_DUMP = """
import json, sys
from bluegreen import codec
from bluegreen.errors import RecordFromTheFuture

def again(text):
    try:
        return codec.dump_record(codec.load_record(text))
    except RecordFromTheFuture:
        return None

json.dump([again(text) for text in json.load(sys.stdin)], sys.stdout)
"""


@pytest.fixture(scope="module")
def stored(unpacked):
    """The JSON of every record that a release has stored."""
    texts = [example["stored"] for release in RELEASES for example in read_json(release, "records.json.gz")]
    return texts + [json.dumps(stores.raw_record(unpacked / release / name, place)) for release, name, place in STATES]


def loaded_by_09603f7(texts):
    """Return each record as that release stores it again after loading it, or None if it refuses the schema."""
    folder = source_of("09603f7")
    environment = {**os.environ, "PYTHONPATH": str(folder)}
    command = [sys.executable, "-c", LOAD_AND_DUMP]
    output = subprocess.check_output(command, input=json.dumps(texts), cwd=folder, env=environment, text=True)
    return json.loads(output)


def results_of_commands(record):
    """Yield the name of each command that changes the record, with its result."""
    gate = record.gates[-1].gate if record.gates else "smoke"
    by_name = {
        "promote": commands.promote,
        "approve": partial(commands.approve, gate=gate),
        "promote_full": commands.promote_full,
        "terminate": partial(commands.terminate, gate=gate),
        "abort": partial(commands.abort, why="too slow"),
        "retry": commands.retry,
    }
    for name, command in by_name.items():
        with suppress(CommandError):
            if (result := command(record, record.current or V2, "ann", NOW)) is not record:
                yield name, result
    yield "declare", commands.note_declaration(record, rollout(), commands.pause(rollout("v2")), V2, "ann", NOW)
    stale = {"metadata": {}, "status": {"currentPodHash": "stale", "abort": True}}
    yield "request", apply_client_requests(stale, record, NOW)


def test_a_stored_record_is_written_back_as_it_was(stored):
    for text in stored:
        expected = json.loads(text)
        # A note that was emptied stayed behind as an entry with only a name.
        layers = [entry for entry in expected.pop("layers", []) if len(entry) > 1 or "retirement/" not in entry["name"]]
        written = json.loads(codec.dump_record(codec.load_record(text)))
        assert written.pop("layers", []) == layers
        assert written == expected


def test_the_result_of_every_command_is_loaded_by_09603f7_and_loses_no_fact(stored):
    records = [Record.new(NOW), *map(codec.load_record, stored)]
    results = [pair for record in records for pair in results_of_commands(record)]
    assert len({name for name, _ in results}) == 8
    texts = [codec.dump_record(result) for _, result in results]
    assert loaded_by_09603f7(texts) == texts
    for (name, result), text in zip(results, texts, strict=True):
        assert surface.whole(codec.load_record(text)) == surface.whole(result), name


def test_09603f7_refuses_a_record_that_was_decided_on():
    record = healthy().memory
    old = codec.dump_record(evolve(record, schema=1))
    assert loaded_by_09603f7([codec.dump_record(record), old]) == [None, old]
