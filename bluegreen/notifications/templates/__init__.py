"""An interpreter for the subset of Go templates and Sprig functions that Argo's notifications use.

Templates are untrusted and run inside the controller. They see only JSON values, and `limits.py` bounds their time and
memory. `tokens.py` and `parser.py` build the tree in `syntax.py`, and `rendering.py` evaluates it.
docs/reference/notifications.md lists the differences from Go.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.notifications.templates.errors import TemplateError as TemplateError
from bluegreen.notifications.templates.parser import TemplateParser
from bluegreen.notifications.templates.rendering import Rendering
from bluegreen.notifications.templates.syntax import SyntaxTree


@frozen
class Template:
    """A parsed template. It can be rendered any number of times."""

    tree: SyntaxTree

    def render(self, values: Mapping[str, JSON], now: datetime, missing: list[str] | None = None) -> str:
        """Return the text for `values`. Raises `TemplateError` if an action fails or exceeds a limit.

        `now` is the result of the function `now`. Each expression that is printed as `<no value>` is appended to
        `missing` once, as it is written in the template, such as `.rollout.name`.
        """
        return Rendering(self.tree, now, [] if missing is None else missing).run(dict(values))


def parse(text: str) -> Template:
    """Parse a template. Raises `TemplateError` if it is invalid, too large, or uses an unknown function."""
    return Template(TemplateParser(text).parse())
