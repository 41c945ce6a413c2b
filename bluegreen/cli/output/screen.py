"""Output of the commands: a live tree on a terminal, lines in a pipe, or data with `-o json` and `-o yaml`."""

from __future__ import annotations

import json
import sys
from datetime import UTC, datetime
from functools import cached_property
from types import TracebackType
from typing import TYPE_CHECKING, Self

import click
import rich  # noqa: F401  # where it is missing, a command ends before it has changed anything

from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.progress import UnreadyReasons, changes
from bluegreen.core.spec import JSON
from bluegreen.views.rollout import RolloutView, summary

if TYPE_CHECKING:  # rich's parts are imported by what draws: data and a summary are printed without them
    from rich.console import Console, RenderableType
    from rich.live import Live

PIPE_WIDTH = 500
"""Columns where there is no terminal: enough that no line is broken."""


class Screen:
    """Prints progress and results.

    With text, progress goes to standard output; with data, standard output has the data alone and progress goes to
    standard error. As a context manager it shows the live tree, where there is a terminal for it.
    """

    def __init__(self, output: OutputFormat = OutputFormat.TEXT, *, about: str = "") -> None:
        self.output = output
        self.last: RolloutView | None = None
        self.attempt: int | None = None
        """The number of the release's attempt before the command; None where that is not known."""
        self._prefix = f"{about}: " if about else ""
        self._live: Live | None = None
        self._failure = ""
        self._reasons = UnreadyReasons()

    @cached_property
    def console(self) -> Console:
        """Where progress and drawings go."""
        from rich.console import Console

        console = Console(stderr=self.output is not OutputFormat.TEXT, highlight=False, markup=False, emoji=False)
        if not console.is_terminal:
            console.width = PIPE_WIDTH
        return console

    def say(self, line: str) -> None:
        """One line of progress; a message in it may have several."""
        from rich.text import Text

        lines = line.splitlines() if self._prefix else [line]
        self.draw(Text("\n".join(one if one.startswith(self._prefix) else self._prefix + one for one in lines)))

    def draw(self, drawing: RenderableType) -> None:
        """Something to render. In a pipe its lines are never wrapped."""
        if self.console.is_terminal:
            self.console.print(drawing)
        else:
            self.console.print(drawing, soft_wrap=True)

    def show(self, view: RolloutView) -> None:
        """The rollout as it is now: in the live tree, or a line for each change since the last view."""
        lines = [*changes(self.last, view), *self._reasons.lasting(view)]
        self.last = view
        if self._live is not None:
            self._live.refresh()
        else:
            for line in lines:
                self.note(line)

    def note(self, line: str) -> None:
        """A line about the rollout that is shown, with the time of the last view."""
        if self.last is not None:
            name = "" if self._prefix else f"{self.last.name}: "
            self.say(f"{self.last.at.astimezone():%H:%M:%S} {name}{line}")

    def failure(self, line: str) -> None:
        """A failure that is retried, printed once as long as it stays the same."""
        if line != self._failure:
            self._failure = line
            self.say(f"{datetime.now().astimezone():%H:%M:%S} {line}")

    def __enter__(self) -> Self:
        if self.output is OutputFormat.TEXT and not self._prefix and self.console.is_terminal:
            from rich.live import Live

            self._live = Live(get_renderable=self._tree, console=self.console, refresh_per_second=4)
            self._live.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        live = self._live
        self._live = None
        if live is not None:
            live.stop()

    def _tree(self) -> RenderableType:
        from rich.text import Text

        from bluegreen.cli.output.render import tree

        return tree(self.last, datetime.now(UTC)) if self.last else Text("looking ...")

    def data(self, value: JSON) -> None:
        """The command's result as data on standard output, in one document."""
        if self.output is OutputFormat.YAML:
            import yaml

            click.echo(yaml.safe_dump(value, sort_keys=False, allow_unicode=True), nl=False)
        else:
            click.echo(json.dumps(value, indent=2))

    def data_line(self, value: JSON) -> None:
        """One of several results: a line of JSON, or a YAML document of its own."""
        if self.output is OutputFormat.YAML:
            click.echo("---")
            self.data(value)
        else:
            click.echo(json.dumps(value))
            sys.stdout.flush()

    def result(self, view: RolloutView | None, printed: RenderableType | None = None) -> None:
        """The result of a command: the view as data, or, with text, what is `printed`, if anything."""
        if self.output is not OutputFormat.TEXT:
            self.data(view.data() if view else None)
        elif printed is not None:
            self.draw(printed)

    def summary(self, view: RolloutView) -> None:
        """The result of a command: the view as data, or, with text, in one line."""
        line = summary(view)
        if self.output is OutputFormat.TEXT and line.isprintable():  # else rich removes control characters
            click.echo(line)
        else:
            self.result(view, line)
