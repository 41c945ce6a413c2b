"""Reads and edits the file that nginx includes. An edit changes only the router's own directives."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from attrs import frozen

from bluegreen.backends.gateways.common.file_routes import (
    HEADING,
    EntryNames,
    FileRoutes,
    is_initial_file,
    is_replica_address,
    listed_revisions,
)
from bluegreen.core.snapshot import Slot

_TOKEN: Final = re.compile(
    r"""\#[^\n]*|[;{}]|"(?>\\.|[^"\\])*+"|'(?>\\.|[^'\\])*+'|(?>\\.|\$\{\w*\}|[^\s;{}\\])++""", re.DOTALL
)
_NO_SERVER: Final = ("server", "127.0.0.1:1", "down")
"""nginx rejects an upstream without servers, so an empty one gets this server."""

type _Edit = tuple[int, int, str]
"""The start and end of a part of the text, and its replacement."""


@frozen
class _Directive:
    """An nginx directive: its unquoted words, its position in the text, and the directives in its block."""

    words: tuple[str, ...]
    start: int
    end: int
    block: tuple[_Directive, ...] = ()


class IncludedFile:
    """The parsed text of the router's file. Raises `ValueError` if its braces or semicolons do not match."""

    def __init__(self, names: EntryNames, text: str) -> None:
        self._names = names
        self._text = text
        self._directives = _directives(_TOKEN.finditer(text), inside=False)[0]
        self._listed = listed_revisions(text)
        self._status = f"{names.label}_status"
        own_maps = {("map", f"${name}") for name in (self._status, *map(names.slot, Slot))}
        self._maps = {item.words[2][1:]: item for item in self._directives if item.words[::2] in own_maps}
        stamp = re.search(r"\d+", self._value(self._status))
        self._stamp = int(stamp[0]) if stamp else 0
        upstreams = {item.words[-1]: item for item in self._directives if item.words[0] == "upstream"}
        self._upstreams = {name: upstreams[name] for name in names.own_pools(upstreams, self._listed, self._stamp)}

    def routes(self) -> FileRoutes:
        """Return the routing in the file. Raises `ValueError` if the file has no active route."""
        slots = {slot: self._value(self._names.slot(slot)) for slot in Slot if self._names.slot(slot) in self._maps}
        if Slot.ACTIVE not in slots:
            raise ValueError("the file has no active route")
        pools = {
            name: tuple(server.words[1] for server in self._replicas(name, upstream))
            for name, upstream in self._upstreams.items()
        }
        foreign = (f"line {self._line(item)} ({what})" for item, what in self._foreign())
        return FileRoutes(slots, pools, self._stamp, tuple(foreign), is_initial_file(self._listed, self._stamp))

    def edited(self, routes: FileRoutes) -> str:
        """Return the text with the router's own directives changed to `routes`."""
        status = ", ".join(f'"{value}"' for value in (routes.stamp, *(f"${self._names.slot(slot)}" for slot in Slot)))
        values = {self._status: f"'[{status}]'"}
        values |= {
            self._names.slot(slot): f'"{pool}"'
            for slot, pool in routes.slots.items()
            if pool != self._value(self._names.slot(slot))
        }
        added = [f'map "" ${name} {{ default {value}; }}' for name, value in values.items() if name not in self._maps]
        added += [
            f"upstream {name} {{ {_servers(addresses)}}}"
            for name, addresses in routes.pools.items()
            if name not in self._upstreams
        ]
        edits = [_set_default(self._maps[name], value) for name, value in values.items() if name in self._maps]
        for name, upstream in self._upstreams.items():
            if name in routes.pools:
                edits += self._set_servers(name, upstream, routes.pools[name])
            elif name not in routes.released:
                edits.append(self._removal(upstream))
        text = self._text
        for start, end, replacement in sorted(edits, reverse=True):
            text = text[:start] + replacement + text[end:]
        kept = HEADING.sub("", text).rstrip()
        return self._names.heading(routes) + "".join(f"{line}\n" for line in (kept, *added) if line)

    def without_routes(self) -> str:
        """Return the text with spaces in place of the routes' destinations. Line numbers stay the same."""
        text = self._text
        for default in filter(None, map(_default, self._maps.values())):
            text = text[: default.start] + re.sub(".", " ", text[default.start : default.end]) + text[default.end :]
        return text

    def _value(self, variable: str) -> str:
        default = _default(self._maps[variable]) if variable in self._maps else None
        return default.words[1] if default else ""

    def _replicas(self, name: str, upstream: _Directive) -> list[_Directive]:
        """Return the servers that are replicas. The router never writes a backup server or a host name."""
        servers = (item for item in upstream.block if item.words[0] == "server" and len(item.words) > 1)
        return [
            server
            for server in servers
            if name != self._names.empty and server.words != _NO_SERVER
            if is_replica_address(server.words[1]) and "backup" not in server.words
        ]

    def _foreign(self) -> Iterator[tuple[_Directive, str]]:
        """Yield each directive that the router did not write, with a description that contains no values."""
        for item in self._directives:
            name = item.words[-1]
            if self._upstreams.get(name) is item:
                plain = [server for server in self._replicas(name, item) if len(server.words) == 2]
                added = (inner for inner in item.block if inner not in plain and inner.words != _NO_SERVER)
                yield from ((inner, f"{inner.words[0]} in upstream {name}") for inner in added)
            elif self._maps.get(name[1:]) is item:
                if item.words[1]:
                    yield item, f"the source of map {name}"
                yield from ((inner, f"an entry in map {name}") for inner in item.block if inner is not _default(item))
            else:
                yield item, f"{item.words[0]} {name}" if item.words[0] in ("upstream", "map") else item.words[0]

    def _set_servers(self, name: str, upstream: _Directive, addresses: Sequence[str]) -> Iterator[_Edit]:
        replicas = self._replicas(name, upstream)
        present = {server.words[1] for server in replicas}
        if present == set(addresses):
            return
        for item in upstream.block:
            if item.words == _NO_SERVER or (item in replicas and item.words[1] not in addresses):
                yield self._removal(item)
        missing = [address for address in addresses if address not in present]
        if missing or not addresses:
            yield upstream.end - 1, upstream.end - 1, _servers(missing)

    def _removal(self, item: _Directive) -> _Edit:
        """Remove a directive with one space after it, or with its line if nothing else is on that."""
        line_start = self._text.rfind("\n", 0, item.start) + 1
        following = self._text[item.end : item.end + 1]
        if following == "\n" and not self._text[line_start : item.start].strip():
            return line_start, item.end + 1, ""
        return item.start, item.end + (following == " "), ""

    def _line(self, item: _Directive) -> int:
        return self._text.count("\n", 0, item.start) + 1


def _default(block: _Directive) -> _Directive | None:
    return next((item for item in block.block if item.words[0] == "default" and len(item.words) == 2), None)


def _set_default(block: _Directive, value: str) -> _Edit:
    if default := _default(block):
        return default.start, default.end, f"default {value};"
    return block.end - 1, block.end - 1, f"default {value}; "


def _servers(addresses: Sequence[str]) -> str:
    return "".join(f"server {address}; " for address in addresses) or f"{' '.join(_NO_SERVER)}; "


def _directives(tokens: Iterator[re.Match[str]], *, inside: bool) -> tuple[tuple[_Directive, ...], int]:
    """Read directives until the end of the text or of the block (`inside`). Return them with the end position."""
    directives: list[_Directive] = []
    words: list[re.Match[str]] = []
    for token in tokens:
        if token[0] == "}":
            if not inside:
                raise ValueError("unexpected }")
            return tuple(directives), token.end()  # any remaining words are code, as in a Lua block
        if token[0] in (";", "{"):
            block, end = _directives(tokens, inside=True) if token[0] == "{" else ((), token.end())
            unquoted = tuple(word[0][1:-1] if word[0][0] in "\"'" else word[0] for word in words)
            directives.append(_Directive(unquoted or (token[0],), (words or [token])[0].start(), end, block))
            words = []
        elif not token[0].startswith("#"):
            words.append(token)
    if inside or words:
        raise ValueError("unexpected end of file")
    return tuple(directives), 0
