"""The options of a router, read one by one. What is wrong with one is noted, and the others are read all the same."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from attrs import evolve

from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.errors import PermanentBackendError, Problem, SpecError, did_you_mean
from bluegreen.ports import Secrets

_URL: Final = r"https?://(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9_.-]+)(:\d{1,5})?(/[A-Za-z0-9_.~/-]*)?"


class OptionReader:
    """What a manifest says under a router's key. Each reader returns a value of the right type, whatever stands there.

    Call `finish` after the last one: it raises `SpecError` with all that is wrong.
    """

    def __init__(self, given: JSON) -> None:
        self._given: Mapping[str, JSON] = given if isinstance(given, Mapping) else {}
        self._known: dict[str, None] = {}
        self.problems: list[Problem] = []

    def has(self, key: str) -> bool:
        """Whether anything stands there."""
        self._known[key] = None
        return self._given.get(key) is not None

    def wrong(self, path: str | tuple[str | int, ...], message: str, remedy: str) -> None:
        """Notes what is wrong at a place."""
        self.problems.append(Problem((path,) if isinstance(path, str) else path, message, remedy))

    def text(self, key: str, pattern: str, message: str, remedy: str, default: str | None = None) -> str:
        """A text of this pattern. It may be left out where there is a default."""
        if not self.has(key) and default is not None:
            return default
        if self._fits(self._given.get(key), pattern):
            return str(self._given[key])
        self.wrong(key, message, remedy)
        return ""

    def texts(self, key: str, pattern: str, sizes: range, message: str, remedy: str) -> tuple[str, ...]:
        """A list of different texts of this pattern, of one of these sizes."""
        found = self._given.get(key) if self.has(key) else []
        if not isinstance(found, list) or len(found) not in sizes:
            self.wrong(key, message, remedy)
            return ()
        for index, one in enumerate(found):
            if not self._fits(one, pattern):
                self.wrong((key, index), message, remedy)
            elif one in found[:index]:
                self.wrong((key, index), f"{one} is here twice", "remove it")
        return tuple(one for one in found if isinstance(one, str))

    def number(self, key: str, least: int, most: int, message: str, remedy: str) -> int:
        """A whole number within these bounds."""
        found = self._given.get(key) if self.has(key) else None
        if isinstance(found, int) and not isinstance(found, bool) and least <= found <= most:
            return found
        self.wrong(key, message, remedy)
        return least

    def settle_s(self, default: float) -> float:
        """`settleSeconds`: so long the layer may go on as before, once its API shows a change."""
        if not self.has("settleSeconds"):
            return default
        found = self._given["settleSeconds"]
        if isinstance(found, int | float) and not isinstance(found, bool) and 0 <= found <= 3600:
            return found
        self.wrong(
            "settleSeconds", "a number of seconds is needed, an hour at most", f"write settleSeconds: {default:g}"
        )
        return default

    def url(self, key: str, message: str, default: str | None = None) -> str:
        """The address of an API, without a slash at its end."""
        remedy = "write it like https://gateway.example:8443, without a password or a query: they would be shown"
        return self.text(key, _URL, message, remedy, default).rstrip("/")

    def secret(self, key: str) -> SecretKeyRef | None:
        """The key of a Secret, if one is named: `{valueFrom: {secretKeyRef: {name: ..., key: ...}}}`."""
        if not self.has(key):
            return None
        found = self._given[key]
        try:
            ref = found["valueFrom"]["secretKeyRef"]
            name = ref["name"]
            entry = ref["key"]
        except (KeyError, TypeError):
            name = entry = None
        whole = found == {"valueFrom": {"secretKeyRef": {"name": name, "key": entry}}}
        if whole and isinstance(name, str) and name and isinstance(entry, str) and entry:
            return SecretKeyRef(name, entry)
        remedy = f"write {key}: {{valueFrom: {{secretKeyRef: {{name: NAME, key: KEY}}}}}}"
        self.wrong(key, "a reference to a Secret is needed, and never the secret itself", remedy)
        return None

    def below(self, key: str) -> OptionReader:
        """The options in a mapping. Add what it found with `include`."""
        if self.has(key) and not isinstance(self._given[key], Mapping):
            self.wrong(key, "a mapping is needed", "write it as the manual does")
        return OptionReader(self._given.get(key))

    def include(self, key: str, below: OptionReader) -> None:
        """Adds what is wrong below a key."""
        below.refuse_unknown()
        self.problems += [evolve(one, path=(key, *one.path)) for one in below.problems]

    def refuse_unknown(self) -> None:
        """Notes each option that nobody has read."""
        for key in self._given:
            if key not in self._known:
                self.wrong(key, "unknown field", did_you_mean(key, self._known, "remove it"))

    def finish(self) -> None:
        """Raises `SpecError` unless everything is right."""
        self.refuse_unknown()
        if self.problems:
            raise SpecError(self.problems)

    @staticmethod
    def _fits(value: JSON, pattern: str) -> bool:
        return isinstance(value, str) and re.fullmatch(pattern, value) is not None


async def read_secret(secrets: Secrets | None, ref: SecretKeyRef, purpose: str) -> str:
    """The secret that an option names, as it is now."""
    if secrets is None:
        message = f"there is nowhere to read the secret {ref.name} from, {purpose}"
        raise PermanentBackendError(message, remedy="give --secrets DIRECTORY, or a backend that has secrets")
    return await secrets.read(ref.name, ref.key)
