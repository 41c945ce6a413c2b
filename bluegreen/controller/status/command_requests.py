"""The requests that `bluegreen promote`, `abort`, `approve`, `retry` and `undo` leave in a Rollout's status.

Only the controller writes the record. Argo's status fields cannot carry a gate, a reason or a user's name, and Argo's
CRD drops any other field. So each request is a status condition of its own, with JSON as its message. The controller
removes the condition in the write that records the result.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import datetime
from typing import Any, Final, cast, get_args

from attrs import asdict, frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.status.parser import conditions_in, format_time
from bluegreen.core import commands
from bluegreen.core.history import WHY_MAX
from bluegreen.core.operator_command import Command, CommandName
from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import IllegalCommand

REQUEST_PREFIX: Final = "bluegreen.dev/Request-"
"""The start of the type of a request's condition. The rest is the request's ID."""
ABORTS: Final = ("abort", "interrupt", "give-up")
UNDO: Final = "undo"
"""The command that precedes the spec edit of an `undo`. It holds in any attempt, so a push cannot make it stale."""
_MALFORMED: Final = "the request is malformed, or is for a newer controller"
_NAME_MAX: Final = 100
_UNDONE_MAX: Final = 3
"""An `undo` rejects at most the declared, the current and the stable revision."""


@frozen
class CommandRequest:
    """A command for one revision in one attempt. `by` is the name that the client claims, which nothing verifies."""

    id: str
    command: str
    revision: str = ""
    attempt: int = 0
    gate: str = ""
    by: str = ""
    reason: str = ""
    undone: tuple[RevisionId, ...] = ()
    """The revisions that an `undo` rejects. `revision` is then its target."""

    @property
    def author(self) -> str:
        """The name for the history, marked so that it cannot pass for the name of a verified approver."""
        return f"{self.by} (unverified)" if self.by else "a client"

    def condition(self, now: datetime) -> dict[str, Any]:
        """Return the status condition that carries this request."""
        message = json.dumps({name: value for name, value in asdict(self).items() if value and name != "id"})
        times = dict.fromkeys(("lastTransitionTime", "lastUpdateTime"), format_time(now))
        return {"type": REQUEST_PREFIX + self.id, "status": "True", "reason": "Requested", "message": message, **times}

    def is_for(self, record: Record) -> bool:
        """Return True if the request names the record's current revision and attempt."""
        return (self.revision, self.attempt) == (record.current, record.attempt)

    def apply(self, record: Record, rollout: Rollout | None, now: datetime) -> Record:
        """Return the record with the command applied. Raises `StaleCommand` or `IllegalCommand`."""
        revision = RevisionId(self.revision)
        if self.command == UNDO:
            if not revision or revision in self.undone or not all(self.undone):
                raise IllegalCommand(_MALFORMED)
            return commands.store_undo(record, revision, self.undone, self.author, now)
        if self.command not in get_args(CommandName.__value__):
            raise IllegalCommand(_MALFORMED)
        name = cast(CommandName, self.command)
        return Command(name, revision, self.attempt, self.gate, self.reason, self.author).apply(rollout, record, now)


def argo_fields(request: CommandRequest, record: Record) -> dict[str, bool]:
    """Return the status fields that a client sets together with the request.

    The controller gives priority to a Rollout whose `abort` is true. And unless a retry sets that field to false, a
    later abort by one of Argo's clients would not change the object.
    """
    has_field = request.is_for(record) and request.command in (*ABORTS, "retry")
    return {"abort": request.command in ABORTS} if has_field else {}


def requests_in(body: Object) -> Iterator[CommandRequest]:
    """Yield the requests in an object's status, oldest first. A malformed one has an empty `command`."""
    for condition in conditions_in(body):
        if condition["type"].startswith(REQUEST_PREFIX):
            yield _parse(_text(condition["type"].removeprefix(REQUEST_PREFIX), _NAME_MAX), condition.get("message"))


def request_types(body: Object) -> list[str]:
    """Return the types of the conditions that carry requests."""
    return [condition["type"] for condition in conditions_in(body) if condition["type"].startswith(REQUEST_PREFIX)]


def _parse(request_id: str, message: Any) -> CommandRequest:
    try:
        fields = json.loads(message)
        texts = {name: _text(fields.get(name, ""), WHY_MAX) for name in ("command", "revision", "gate", "reason")}
        by = _text(fields.get("by", ""), _NAME_MAX)
        listed = fields.get("undone", [])
        if not isinstance(listed, list) or len(listed) > _UNDONE_MAX:
            return CommandRequest(request_id, "")
        undone = tuple(RevisionId(_text(revision, _NAME_MAX)) for revision in listed)
        attempt = int(fields.get("attempt", 0))
        return CommandRequest(request_id, attempt=attempt, by=" ".join(by.split()), undone=undone, **texts)
    except ValueError, TypeError, AttributeError, KeyError, OverflowError, RecursionError:
        return CommandRequest(request_id, "")


def _text(value: str, limit: int) -> str:
    """Shorten a client's text, and replace unpaired surrogates, which could not be stored."""
    return value[:limit].encode(errors="replace").decode()
