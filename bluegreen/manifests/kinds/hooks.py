"""Reads the hooks of a RolloutPolicy: commands, webhooks and Jobs, and the secrets that they need."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from attrs import define, field

from bluegreen.core.placeholders import secret_refs
from bluegreen.core.spec import JSON, Hook, HookPoint, OnDeadline, OnHookFailure, SecretKeyRef
from bluegreen.manifests.analysis.args import secret_key_ref
from bluegreen.manifests.schema.fields import Field, Reader, Unreadable, fields, items, snake_case
from bluegreen.manifests.schema.pod import job
from bluegreen.manifests.schema.readers import anything, choice, header_name, http_url, seconds, text, texts
from bluegreen.manifests.syntax.problems import shortened

HOOKS_MAX = 100
"""At one point of a release."""
_KINDS = ("command", "webhook", "job")
_PLACEHOLDER = re.compile(r"\{\{\s*(?:args\.|revision\b)")
_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


def hooks(at: Field) -> tuple[Hook, ...]:
    """The hooks of a policy, point by point. Raises `Unreadable` when they are none."""
    found = fields(at, {str(point): _hooks_at(point) for point in HookPoint})
    return tuple(hook for point in HookPoint for hook in found.get(str(point), ()))


def _hooks_at(point: HookPoint) -> Reader:
    def read(at: Field) -> tuple[Hook, ...]:
        at.limit(HOOKS_MAX, "hooks", "a release waits for each of them: leave some out")
        found = items(at, lambda one: _hook(one, point))
        if len(found) < len(at.value):
            at.document.reported.add(at.path)  # places in what is left of the list are not places in the manifest
        return found

    return read


@define(eq=False)
class _Secrets:
    """The secrets of one hook, by the names of their placeholders in its options."""

    refs: dict[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])

    def stand_in(self, ref: SecretKeyRef, name: str) -> str:
        """The placeholder that stands for this secret."""
        plain = re.sub("[^A-Za-z0-9_]", "_", name)
        unique = plain if plain not in self.refs else f"{plain}_{len(self.refs)}"
        self.refs[unique] = ref
        return f"{{{{args.{unique}}}}}"


def _hook(at: Field, point: HookPoint) -> Hook:
    secrets = _Secrets()
    found = fields(
        at,
        {
            "name": text,
            "command": texts,
            "webhook": lambda one: _webhook(one, secrets),
            "job": job,
            "env": lambda one: _pairs(one, _variable, secrets, "variable"),
            "deadlineSeconds": seconds,
            "onDeadline": choice(OnDeadline),
            "onFailure": choice(OnHookFailure),
        },
    )
    at.require("name", "a hook needs a name", "write name: migrate, for instance")
    kinds = [kind for kind in _KINDS if at.child(kind).value is not None]
    if len(kinds) != 1:
        message = f"a hook is one command, webhook or job, and this has {' and '.join(kinds) or 'none of them'}"
        at.error(message, "write command: [PROGRAM, ARGUMENT], webhook: {url: ...} or job: {spec: ...}", key=True)
    if found.get("command") == ():
        at.child("command").error("a program is needed here", "write command: [PROGRAM, ARGUMENT]")
    if "env" in found and kinds == ["webhook"]:
        at.child("env").error("a webhook has no environment", "write headers in webhook", key=True)
    if "env" in found and kinds == ["job"]:
        at.child("env").error("the containers of a Job have an environment each", "write env there", key=True)
    _no_placeholders(at)
    if len(kinds) != 1 or kinds[0] not in found or "name" not in found or not at.valid:
        raise Unreadable
    options: dict[str, JSON] = found.get("webhook") or found.get("job", {})
    if kinds == ["job"]:
        for ref in secret_refs(options):  # nothing is filled in: they are taken out of what the Job wrote
            secrets.stand_in(ref, f"{ref.name}_{ref.key}")
    if kinds == ["command"]:
        options = {"argv": list(found["command"]), **({"env": found["env"]} if found.get("env") else {})}
    if kinds == ["webhook"] and point is HookPoint.AFTER_PROMOTION and "onFailure" not in found:
        message = "a webhook that fails here is taken for a notification, and leaves the new revision live"
        remedy = "write onFailure: abort if it checks the release, else onFailure: continue"
        at.child("webhook").warn(message, remedy, rule="only-tells")
    settings = ("deadlineSeconds", "onDeadline", "onFailure")
    given: dict[str, Any] = {snake_case(key): found[key] for key in settings if key in found}
    return Hook(found["name"], point, kinds[0], options, secrets.refs, **given)


def _webhook(at: Field, secrets: _Secrets) -> dict[str, JSON]:
    readers = {"url": _url, "headers": lambda one: _pairs(one, header_name, secrets, "header"), "body": anything}
    found = fields(at, readers, {"url": ("where it is", "write url: https://HOST/PATH")})
    return {key: value for key, value in found.items() if value != {} or key == "body"}


def _url(at: Field) -> str:
    url = http_url(at)
    if "@" in urlsplit(url).netloc:
        at.fail("a password in a URL would be stored and shown", "write a header with valueFrom: {secretKeyRef}")
    return url


def _pairs(at: Field, name: Reader, secrets: _Secrets, what: str) -> dict[str, str]:
    """A list of names, each with a value or a secret. The names of headers differ in more than case."""
    found = dict[str, str]()
    seen = set[str]()
    readers: Mapping[str, Reader] = {"name": name, "value": _value, "valueFrom": _secret}
    for one, pair in items(at, lambda one: (one, fields(one, readers))):
        one.require("name", f"a {what} needs a name")
        given = [key for key in ("value", "valueFrom") if one.child(key).value is not None]
        if len(given) != 1:
            one.error(f"a {what} has a value or a secret, and this has {'both' if given else 'neither'}", key=True)
        if "name" not in pair or len(given) != 1 or given[0] not in pair:
            continue
        same = pair["name"].lower() if what == "header" else pair["name"]
        if same in seen:
            one.child("name").error(f"the {what} {shortened(pair['name'])} is given twice", "keep one of them")
        seen.add(same)
        ref = pair.get("valueFrom")
        found[pair["name"]] = secrets.stand_in(ref, pair["name"]) if ref else pair["value"]
    return found


def _variable(at: Field) -> str:
    value = text(at)
    if not _VARIABLE.fullmatch(value):
        at.type_error("a variable's name", "use letters, digits and _ only, and no digit first")
    return value


def _value(at: Field) -> str:
    if not isinstance(at.value, str):
        # It may be a secret, so it is not shown.
        at.fail("the value must be a text", "put it in quotes")
    return at.value


def _secret(at: Field) -> SecretKeyRef:
    required = {"secretKeyRef": ("which secret?", "write secretKeyRef: {name: NAME, key: KEY}")}
    ref: SecretKeyRef = fields(at, {"secretKeyRef": secret_key_ref}, required)["secretKeyRef"]
    return ref


def _no_placeholders(at: Field) -> None:
    """Reports placeholders: a hook gets nothing but its secrets, by valueFrom."""
    if isinstance(at.value, str) and (found := _PLACEHOLDER.search(at.value)):
        at.error("a hook has no arguments to fill in", "write it out; a secret has valueFrom", index=found.start())
    for key in at.value if at.is_mapping else ():
        if _PLACEHOLDER.search(key):
            at.child(key).error("a hook has no arguments to fill in", "write it out", key=True)
    for one in at.children():
        _no_placeholders(one)
