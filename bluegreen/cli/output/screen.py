"""Prints command output: a live tree on a terminal, lines in a pipe, or data with `-o json` and `-o yaml`."""

from __future__ import annotations

import asyncio
import json
import sys
from datetime import UTC, datetime
from functools import cached_property
from types import TracebackType
from typing import TYPE_CHECKING, Self

import click
import rich  # noqa: F401  # If rich is missing, fail before the command changes anything.

from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo, printable, without_runner_commands
from bluegreen.cli.output.progress import UnreadyReasons, changes, is_routine, pending_notices, phase_changes
from bluegreen.core.spec import JSON
from bluegreen.views.rollout import RolloutView, outage_notice, summary
from bluegreen.views.text import terminal_safe

if TYPE_CHECKING:  # rich's modules are imported on demand. Data and summaries are printed without them.
    from rich.console import Console, ConsoleOptions, RenderableType, RenderResult
    from rich.live import Live

PIPE_WIDTH = 100_000
"""The line width, in columns, for output that is not a terminal. rich cuts off a tree's longer lines."""
ROUTINE_S = 3.0
"""The seconds after which brief output explains a wait."""


class _TerminalSafe:
    """Wraps a rich renderable, and makes its text `printable`. Styles are kept."""

    def __init__(self, drawing: RenderableType) -> None:
        self._drawing = drawing

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        for segment in console.render(self._drawing, options):
            yield segment._replace(text=printable(segment.text))


def _escaped(document: str) -> str:
    """Escape workflow commands in a document whose strings are double-quoted on one line. Its value stays the same."""
    return document.replace("##[", "#\\u0023[")


class Screen:
    """Prints progress and results.

    With text output, progress goes to standard output. With JSON or YAML, standard output contains only the data and
    progress goes to standard error. Used as a context manager, it shows the live tree if the output is a terminal.

    With `brief`, routine lines are held back, and printed only if the phase lasts for another `ROUTINE_S`.
    """

    def __init__(self, output: OutputFormat = OutputFormat.TEXT, *, about: str = "", brief: bool = False) -> None:
        self.output = output
        self.brief = brief
        self.last: RolloutView | None = None
        self.partial: JSON = None
        """The data to print in place of a view, if only a part of the status can be read."""
        self.attempt: int | None = None
        """The release's attempt number before the command ran, or None if unknown."""
        self.no_supervisor = ""
        """The warning that the live tree shows if no supervisor is running. Empty selects the default."""
        self._prefix = f"{about}: " if about else ""
        self._live: Live | None = None
        self._failure = ""
        self._reasons = UnreadyReasons()
        self._held = list[asyncio.TimerHandle]()
        self._held_phase = ""

    @cached_property
    def console(self) -> Console:
        """The rich console that prints progress, trees and tables."""
        from bluegreen.cli.output.lasting_console import LastingConsole  # rich is slow to import

        console = LastingConsole(
            stderr=self.output is not OutputFormat.TEXT, highlight=False, markup=False, emoji=False
        )
        if not console.is_terminal:
            console.width = PIPE_WIDTH
        return console

    def echo(self, line: str) -> None:
        """Print a progress message, which may have several lines."""
        from rich.text import Text

        line = terminal_safe(line)
        lines = line.splitlines() if self._prefix else [line]
        self.draw(Text("\n".join(text if text.startswith(self._prefix) else self._prefix + text for text in lines)))

    def detail(self, line: str) -> None:
        """Print a message that matters only if the release does not advance."""
        if self.brief:
            self._held.append(asyncio.get_running_loop().call_later(ROUTINE_S, self.echo, line))
        else:
            self.echo(line)

    def _drop_held(self) -> None:
        while self._held:
            self._held.pop().cancel()

    def draw(self, drawing: RenderableType) -> None:
        """Print a rich renderable. Lines are not wrapped if the output is not a terminal."""
        if self.console.is_terminal:
            self.console.print(_TerminalSafe(drawing))
        else:
            self.console.print(_TerminalSafe(drawing), soft_wrap=True)

    def show(self, view: RolloutView) -> None:
        """Show the rollout's latest state: redraw the live tree on a terminal, or else print a line for each change."""
        lines = [*changes(self.last, view, brief=self.brief), *self._reasons.due(view)]
        if self.brief and (phase := "\n".join(phase_changes(self.last, view))):
            if self.last and (self.last.phase != view.phase or not is_routine(view)):
                self._drop_held()
            self._held_phase = phase if is_routine(view) and self._live is None else ""
            # A timer is needed, because a release that is stuck has no further state to show.
            self._held.append(asyncio.get_running_loop().call_later(ROUTINE_S, self._print_held_phase))
        self.last = view
        if self._live is not None:
            self._live.refresh()
        else:
            for line in lines:
                self.note(line)

    def _print_held_phase(self) -> None:
        if self._held_phase:
            self.note(self._held_phase)
            self._held_phase = ""

    def note(self, line: str) -> None:
        """Print a message about the current rollout, prefixed with the time at which the rollout was last observed."""
        if self.last is not None:
            name = "" if self._prefix else f"{self.last.name}: "
            self.echo(f"{self.last.at.astimezone():%H:%M:%S} {name}{line}")

    def failure(self, line: str) -> None:
        """Print a failure that will be retried, unless it is the same as the previous failure."""
        if line != self._failure:
            self._failure = line
            self.echo(f"{datetime.now().astimezone():%H:%M:%S} {line}")

    def __enter__(self) -> Self:
        if self.output is OutputFormat.TEXT and not self._prefix and self.console.is_terminal:
            from rich.live import Live

            self._live = Live(get_renderable=self._tree, console=self.console, refresh_per_second=4)
            self._live.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._drop_held()
        live = self._live
        self._live = None
        if live is not None:
            live.stop()

    def _tree(self) -> RenderableType:
        from rich.text import Text

        from bluegreen.cli.output.render import tree

        if self.last is None:
            return Text("Loading...")
        return _TerminalSafe(tree(self.last, datetime.now(UTC), self.no_supervisor))

    def data(self, value: JSON) -> None:
        """Print the command's result to standard output as one JSON or YAML document."""
        if self.output is OutputFormat.YAML:
            import yaml

            text = yaml.safe_dump(value, sort_keys=False, allow_unicode=True)
            if text != without_runner_commands(text):
                text = _escaped(yaml.safe_dump(value, sort_keys=False, default_style='"', width=sys.maxsize))
            click.echo(text, nl=False)
        else:
            click.echo(_escaped(json.dumps(value, indent=2)))

    def data_line(self, value: JSON) -> None:
        """Print one result of a stream, as a line of JSON or as a separate YAML document."""
        if self.output is OutputFormat.YAML:
            click.echo("---")
            self.data(value)
        else:
            click.echo(_escaped(json.dumps(value)))
            sys.stdout.flush()

    def result(self, view: RolloutView | None, printed: RenderableType | None = None) -> None:
        """Print a command's result in the output format that the user chose.

        With `-o json` or `-o yaml`, print `view`, the rollout's state. With text output, print `printed`, a string or
        a rich renderable, unless it is None.
        """
        if self.output is not OutputFormat.TEXT:
            self.data(view.data() if view else self.partial)
        elif printed is not None:
            self.draw(printed)

    def summary(self, view: RolloutView) -> None:
        """Print the rollout's state: in full with `-o json` or `-o yaml`, and as a short summary with text output."""
        if self.output is not OutputFormat.TEXT:
            self.result(view)
            return
        self.outage(view)
        echo(summary(view))
        for notice in pending_notices(view):
            echo(notice)

    def outage(self, view: RolloutView) -> None:
        """Print why the rollout is down, if it is."""
        if notice := outage_notice(view):
            echo(f"{view.name}: {notice}")
