"""Writes the files that `run --report` names, whether the release succeeded, failed, or could not start."""

from __future__ import annotations

from collections.abc import Callable, Generator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from bluegreen import reports
from bluegreen.cli.output.screen import Screen
from bluegreen.client.job.report import ReleaseReport
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError
from bluegreen.views.report_content import ReportContent


class ReportFiles:
    """The report files of one rollout. The constructor raises `CommandError` for a name with an unknown suffix."""

    def __init__(self, paths: Sequence[str], screen: Screen) -> None:
        for path in paths:
            reports.format_of(path)
        self._paths = paths
        self._screen = screen

    def for_one_of_several(self, rollout: Rollout) -> ReportFiles:
        """Return the files with the rollout's name before their suffix. A file without a suffix is shared."""
        name = rollout.name if rollout.namespace == "default" else f"{rollout.namespace}-{rollout.name}"
        paths = (path.with_stem(f"{path.stem}-{name}") if path.suffix else path for path in map(Path, self._paths))
        return ReportFiles([str(path) for path in paths], self._screen)

    def write(self, report: ReleaseReport) -> None:
        """Write the report to each file. A file that cannot be written causes only a warning."""
        self._write_each(report.write)

    @contextmanager
    def on_error(self, name: str, namespace: str | None) -> Generator[None]:
        """If the block raises an exception, write a report of it before it propagates."""
        started_at = datetime.now(UTC)
        try:
            yield
        except Exception as error:
            why = str(error) if isinstance(error, BluegreenError) else f"internal error ({type(error).__name__})"
            now = datetime.now(UTC)
            content = ReportContent(name, namespace or "default", None, False, "error", "error", why, started_at, now)
            self._write_each(partial(reports.write, content))
            raise

    def _write_each(self, write: Callable[[str], None]) -> None:
        for path in self._paths:
            try:
                write(path)
            except OSError as error:
                self._screen.echo(f"warning: cannot write the report {path}: {error.strerror or error}")
