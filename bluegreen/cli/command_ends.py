"""The exit codes of each command, and what code 0 means for it. The help texts and the manual use this wording."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.exit_code import Exit


@frozen
class CommandEnd:
    """The exit codes of one command, for its help text.

    `ok` completes the sentence "Exits with code 0 when ...". It is empty for a command that never exits with code 0.
    `others` are the command's additional exit codes, besides 0 and the error codes that every command can return.
    """

    ok: str
    others: tuple[Exit, ...] = ()

    def text(self) -> str:
        """Return the closing paragraph of the command's help text."""
        if not self.ok:
            return "Runs until stopped."
        others = ", ".join(f"{code.value} {code.name.lower().replace('_', ' ')}" for code in self.others)
        return f"Exits with code 0 when {self.ok}." + (f" Other exit codes: {others}." if others else "")


_LIVE = "the declared revision has the live traffic and is fully available"
_RELEASE = CommandEnd(_LIVE, (Exit.DEGRADED, Exit.PAUSED, Exit.TIMED_OUT))
_PRINTED = CommandEnd("the output has been printed")

COMMAND_ENDS: Final[Mapping[str, CommandEnd]] = {
    "run": CommandEnd(
        f"{_LIVE}, and the old revision is scaled down or only open connections keep it running", _RELEASE.others
    ),
    "serve": CommandEnd("it is stopped by SIGTERM or Ctrl-C"),
    "get": CommandEnd(_PRINTED.ok, (Exit.DEGRADED,)),
    "list": _PRINTED,
    "status": _RELEASE,
    "promote": _RELEASE,
    "approve": _RELEASE,
    "abort": CommandEnd(
        "the stable revision has the live traffic and is fully available, or, if there is no stable revision, when "
        "the failed revision has no live traffic. It also waits for any onAbort hooks",
        (Exit.DEGRADED, Exit.TIMED_OUT),
    ),
    "retry": _RELEASE,
    "pause": CommandEnd("no new promotion can start", (Exit.TIMED_OUT,)),
    "resume": _RELEASE,
    "freeze": CommandEnd("the freeze or the calendar is stored"),
    "unfreeze": CommandEnd("the freeze or the calendar is gone, even if other calendars still hold promotions"),
    "undo": _RELEASE,
    "set image": _RELEASE,
    "restart": CommandEnd("every replica has been replaced by an available one", (Exit.DEGRADED, Exit.TIMED_OUT)),
    "logs": _PRINTED,
    "history": _PRINTED,
    "lint": CommandEnd("there are no errors (with --strict, no warnings either)"),
    "migrations": CommandEnd(
        "every statement is understood and none breaks the old revision (with --strict, there are no warnings either)",
        (Exit.DEGRADED,),
    ),
    "report": CommandEnd("the report is written, whatever the result of the release"),
    "dashboard": CommandEnd("it is stopped by SIGTERM or Ctrl-C"),
    "init": CommandEnd("the manifest is written"),
    "schema": _PRINTED,
    "rbac": _PRINTED,
    "install": _PRINTED,
    "controller": CommandEnd(""),
    "verify": CommandEnd("no fault was found", (Exit.DEGRADED,)),
    "simulate": CommandEnd("the engine violated none of its invariants, even if the simulated release failed"),
    "backtest": CommandEnd("the backtest has run, and its rates are within the limits given", (Exit.DEGRADED,)),
    "create analysisrun": CommandEnd("the analysis is Successful", _RELEASE.others),
    "delete": CommandEnd("the rollout is stopped and its state is deleted"),
    "version": _PRINTED,
}
"""The exit codes of each command, by command name."""
