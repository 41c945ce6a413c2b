"""`ReleaseReport`, the result of `release()` and `deploy()`."""

from __future__ import annotations

import os
from copy import copy
from datetime import datetime
from typing import TYPE_CHECKING, Final, Literal

from attrs import field, frozen

from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import RevisionId
from bluegreen.views.analysis import GateView
from bluegreen.views.report_content import ReportContent
from bluegreen.views.results import ReleaseResult
from bluegreen.views.rollout import RolloutView

if TYPE_CHECKING:
    from bluegreen.reports import Outline


EXIT_CODES: Final = {
    ReleaseResult.RELEASED: Exit.OK,
    ReleaseResult.REFUSED: Exit.DEGRADED,
    ReleaseResult.WAITING: Exit.PAUSED,
    ReleaseResult.LATE: Exit.TIMED_OUT,
}


class UnwrittenReport:
    """Holds the input of `ReleaseReport.write`, whose rollout may have secrets and code.

    This is not an attrs class, so that `attrs.asdict` does not look inside. A pickle gets the report's outline instead.
    """

    def __init__(self, content: ReportContent) -> None:
        self.content = content

    def __reduce__(self) -> tuple[object, ...]:
        from bluegreen import reports

        return copy, (reports.outlined(self.content),)


@frozen
class ReleaseReport:
    """How a release ended, and the evidence for it."""

    result: ReleaseResult
    """One of `released`, `refused`, `waiting` and `late`."""
    revision: RevisionId | None
    """The revision that was applied. None if it is not known whether the rollout was applied."""
    why: str = ""
    """An explanation for people."""
    reason: str = field(default="", kw_only=True, eq=False)
    """The cause, for programs, such as `check_failed` or `superseded`. Later versions may add values."""
    exit_code: int = field(kw_only=True, eq=False)
    """The exit code for a CI job, as in `bluegreen run`. It is 0 only if `ok` is true, or `until` was reached."""
    stopped: bool = field(default=False, kw_only=True, eq=False, repr=False)
    """Whether SIGTERM or Ctrl-C stopped the call, which may still be `ok`. A timeout does not count."""
    live: RevisionId | None = field(default=None, kw_only=True, eq=False)
    """The revision that every router sent live traffic to at the end. None if there is none, or if it is unknown."""
    gates: tuple[GateView, ...] = field(default=(), kw_only=True, eq=False, repr=False)
    """The gates that were evaluated in the attempt. The `run` of an analysis has its metrics and measurements."""
    status: RolloutView | None = field(default=None, kw_only=True, eq=False, repr=False)
    """The last observation of the rollout, or None if it could not be observed."""
    started_at: datetime | None = field(default=None, kw_only=True, eq=False, repr=False)
    """When the call started."""
    finished_at: datetime | None = field(default=None, kw_only=True, eq=False, repr=False)
    """When the call ended."""
    _outline: UnwrittenReport | Outline | None = field(default=None, kw_only=True, eq=False, repr=False)

    @exit_code.default
    def _exit_code_of_result(self) -> int:
        return int(EXIT_CODES[self.result])

    @property
    def ok(self) -> bool:
        """Whether the revision is live on every router, and passed its check, was live already or has a waiver."""
        return self.result == ReleaseResult.RELEASED

    def __str__(self) -> str:
        """Return a summary, such as `revision 3f2a91c0de: refused (check_failed): ...`."""
        subject = f"revision {self.revision}" if self.revision else "release"
        reason = f" ({self.reason})" if self.reason not in ("", self.result) else ""
        return f"{subject}: {self.result}{reason}" + (f": {self.why}" if self.why else "")

    def write(self, path: str | os.PathLike[str], format: Literal["junit", "markdown", "html"] | None = None) -> None:
        """Write the report as JUnit XML, Markdown or HTML. The format follows the file's suffix unless it is given.

        Markdown is appended to a file without a suffix, such as `$GITHUB_STEP_SUMMARY`. Raises `CommandError` for an
        unknown suffix, and `OSError` if the file cannot be written.
        """
        from bluegreen import reports

        if self._outline is None:
            raise ValueError("only a report that release() or deploy() returned can be written")
        content = self._outline.content if isinstance(self._outline, UnwrittenReport) else self._outline
        reports.write(content, path, format)
