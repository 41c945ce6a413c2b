"""The values that the tests render, and two implementations to render them with."""

from datetime import UTC, datetime
from functools import cache

from bluegreen.notifications.templates import TemplateError, parse

NOW = datetime(2026, 5, 4, 13, 4, 5, 120000, tzinfo=UTC)
VALUES = {
    "rollout": {
        "metadata": {"name": "shop", "labels": {"team": "a", "app.kubernetes.io/name": "shop"}},
        "spec": {"containers": [{"name": "web", "image": "r.example/shop:v2"}, {"name": "log", "image": "log:1"}]},
        "status": {"phase": "Paused", "abort": False, "at": "2026-05-04T12:00:00Z"},
    },
    "text": 'Say "hi" <b>&\n\tgrüß',
    "word": "banana",
    "blank": "",
    "three": 3,
    "zero": 0,
    "half": 0.5,
    "yes": True,
    "null": None,
    "items": ["b", "a", 7],
    "holes": [None, 1],
    "none": [],
    "map": {"b": 2, "a": [1, {"c": None}]},
}


def ours(text: str) -> str | None:
    """Render a template, or return None if it fails."""
    try:
        return parse(text).render(VALUES, NOW)
    except TemplateError:
        return None


@cache
def _sprig():
    from gotpl.funcs.sprig import text_func_map  # slow to import, and only the long tests need it

    return text_func_map(clock=lambda: NOW)


def theirs(text: str) -> str | None:
    """Render a template with gotpl, or return None if it fails."""
    import gotpl

    try:
        return gotpl.Template(text, functions=_sprig()).render(VALUES)
    except gotpl.TemplateError:
        return None
