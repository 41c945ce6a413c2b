"""Makes records as they are after the migration from schema 1."""

import json

from bluegreen.codec import dump_record, load_record

RECORD_FIELDS = (
    "phase adopted stable current previous attempt waiver request gates approvals asked outcomes runs outstanding "
    "may_show retained layers proven dead_since history saved_at"
)
ENTRY_FIELDS = "at what revision by why"


def migrated(record):
    """Store the record as schema 1, without the fields that it and its history lacked then, and load it again."""
    stored = _only(json.loads(dump_record(record)), RECORD_FIELDS)
    stored["history"] = [_only(entry, ENTRY_FIELDS) for entry in stored.get("history", ())]
    return load_record(json.dumps(stored))


def _only(fields, names):
    return {name: fields[name] for name in names.split() if name in fields}
