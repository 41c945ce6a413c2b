"""What people can use of the bluegreen that is imported: names with their parameters, commands with their options.

It runs with the released version, to write `released/` (see `record.py`), and with this one, to compare.
"""

import importlib
import inspect
import pkgutil
import re
from datetime import datetime
from enum import Enum
from unittest.mock import patch

import attrs
import click

import bluegreen
from bluegreen import cli
from tests.compat import promised


def names(checkout):
    """Return each public `module:name` from the checkout's list. Releases up to 09603f7 have no list."""
    listed = checkout / "tests" / "compat" / promised.FILE.name
    return promised.module_level(listed) if listed.exists() else list(_exported_or_documented(checkout / "docs"))


def _exported_or_documented(manual):
    """Yield each `module:name`: those in an `__all__`, and those in a `:::` directive in the folder `manual`."""
    yield from (f"bluegreen:{name}" for name in bluegreen.__all__)
    for found in pkgutil.walk_packages(bluegreen.__path__, "bluegreen."):
        short = found.name.removeprefix("bluegreen.")
        if short.startswith(("cli", "_")) or short.endswith("__main__"):
            continue
        module = importlib.import_module(found.name)
        yield from (f"{found.name}:{name}" for name in getattr(module, "__all__", ()))
    for page in manual.rglob("*.md"):
        directives = re.findall(r"^::: (\S+)\.(\w+)$", page.read_text(), re.MULTILINE)
        yield from (f"{module}:{name}" for module, name in directives)


def parameters(thing):
    """How something is called: its parameters in their order, with `=` behind what may be left out. None: it is not."""
    try:
        found = inspect.signature(thing).parameters.values()
    except (TypeError, ValueError):
        return None
    return " ".join(one.name + "=" * (one.default is not one.empty) for one in found if one.kind not in VARIADIC)


VARIADIC = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)


def described(place):
    """The thing at `module:name`, and the public members of a class, each with how it is called."""
    module, _, name = place.partition(":")
    thing = getattr(importlib.import_module(module), name)
    found = {place: parameters(thing)}
    if inspect.isclass(thing):
        common = {name for base in (BaseException, str, int, tuple) if issubclass(thing, base) for name in dir(base)}
        for member in sorted(set(dir(thing)) - common):
            if member[0] != "_":
                found[f"{place}.{member}"] = parameters(getattr(thing, member, None))
    return found


def commands():
    """Every command, with its arguments and options; `!` is in front of what has to be given."""
    seen = []
    with patch.object(click.Command, "main", lambda program, **_: seen.append(program)):
        cli.main()
    return _commands(seen[0], "bluegreen")


def _commands(command, words):
    found = {words: " ".join(sorted("!" * one.required + opt for one in command.params for opt in _typed(one)))}
    for name, inner in getattr(command, "commands", {}).items():
        found |= _commands(inner, f"{words} {name}")
    return found


def _typed(param):
    return [*param.opts, *param.secondary_opts] if isinstance(param, click.Option) else [param.name.upper()]


def whole(value):
    """A value as JSON with every field, those at their default included: a changed default would change its meaning."""
    if attrs.has(type(value)):
        return {"": type(value).__name__} | {
            one.name: whole(getattr(value, one.name)) for one in attrs.fields(type(value))
        }
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, datetime):
        return value.isoformat()
    if isinstance(value, dict):
        return {str(key): whole(one) for key, one in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [whole(one) for one in value]
    return value


def lost(before, now, where="$"):
    """What was in `before` and is not the same in `now`; what has come since is no loss."""
    if isinstance(before, dict) and isinstance(now, dict):
        return [one for key in before for one in lost(before[key], now.get(key, "is gone"), f"{where}.{key}")]
    if isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        pairs = enumerate(zip(before, now, strict=True))
        return [one for number, pair in pairs for one in lost(*pair, f"{where}[{number}]")]
    return [] if before == now else [f"{where}: {before!r} is now {now!r}"]
