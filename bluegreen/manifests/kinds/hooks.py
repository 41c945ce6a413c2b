"""Read the hooks of a RolloutPolicy (commands, webhooks and Jobs) and the secrets that they use."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

from attrs import define, field

from bluegreen.core.placeholders import secret_refs
from bluegreen.core.spec import JSON, Hook, HookPoint, OnDeadline, OnHookFailure, SecretKeyRef
from bluegreen.core.spec.notify import VARIABLE_NAME
from bluegreen.manifests.analysis.args import secret_key_ref
from bluegreen.manifests.schema.fields import Field, Unreadable, items
from bluegreen.manifests.schema.pod import job
from bluegreen.manifests.schema.readers import anything, boolean, choice, header_name, http_url, seconds, text, texts
from bluegreen.manifests.schema.table import STRING, FieldRow, FieldType, Table, list_of, reads, reads_table
from bluegreen.manifests.syntax.problems import shortened

HOOKS_MAX = 100
"""Maximum number of hooks at one hook point, such as `beforePreview`."""
_KINDS = ("command", "webhook", "job")
_ENVIRONMENT = ("env", "inheritEnv")
_PLACEHOLDER = re.compile(r"\{\{\s*(?:args\.|revision\b)")


@reads(STRING)
def _variable_name(at: Field) -> str:
    value = text(at)
    if not VARIABLE_NAME.fullmatch(value):
        at.type_error("a valid variable name", "use only letters, digits and _, and do not start with a digit")
    return value


@reads(STRING)
def _value(at: Field) -> str:
    if not isinstance(at.value, str):
        # The value may be a secret, so the message does not show it.
        at.fail("the value must be a string", "put the value in quotes")
    return at.value


@reads_table(
    FieldRow(
        "secretKeyRef",
        secret_key_ref,
        required=("a reference to a Secret is required", "write secretKeyRef: {name: NAME, key: KEY}"),
    )
)
def secret_source(at: Field, table: Table) -> SecretKeyRef:
    """Read a mapping such as `valueFrom`, whose only field is `secretKeyRef`."""
    ref: SecretKeyRef = table(at)["secretKeyRef"]
    return ref


def _named_values(name: FieldType[str], noun: str) -> FieldType[dict[str, str | SecretKeyRef]]:
    """Return the type of a list of variables or HTTP headers. Each has a literal value or a Secret reference.

    Header names are case-insensitive.
    """
    table = Table(
        FieldRow("name", name, f"The name of the {noun}.", required=True),
        FieldRow("value", _value, "A literal value. Set either value or valueFrom."),
        FieldRow("valueFrom", secret_source, "A value from a Secret."),
    )

    @reads(list_of(table).schema)
    def read(at: Field) -> dict[str, str | SecretKeyRef]:
        values = dict[str, str | SecretKeyRef]()
        seen = set[str]()
        for item, pair in items(at, lambda item: (item, table(item))):
            item.require("name", f"a {noun} needs a name")
            given = [key for key in ("value", "valueFrom") if item.child(key).value is not None]
            if len(given) != 1:
                message = f"a {noun} needs either value or valueFrom, found {'both' if given else 'neither'}"
                item.error(message, key=True)
            if "name" not in pair or len(given) != 1 or given[0] not in pair:
                continue
            normalized = pair["name"].lower() if noun == "header" else pair["name"]
            if normalized in seen:
                item.child("name").error(f"duplicate {noun} {shortened(pair['name'])}", "remove one of the two entries")
            seen.add(normalized)
            values[pair["name"]] = pair[given[0]]
        return values

    return read


web_url = http_url("https://HOST/PATH")
variables = _named_values(_variable_name, "variable")
HEADERS = FieldRow("headers", _named_values(header_name, "header"), "Extra request headers.")


@reads(STRING)
def _url(at: Field) -> str:
    url = web_url(at)
    if "@" in urlsplit(url).netloc:
        at.fail(
            "the URL must not contain credentials, because it is stored and displayed in plain text",
            "send the credentials in a header that reads a Secret with valueFrom.secretKeyRef",
        )
    return url


_WEBHOOK = Table(
    FieldRow(
        "url",
        _url,
        "The HTTP or HTTPS URL to call. Must not contain credentials.",
        required=("a webhook needs a URL", "write url: https://HOST/PATH"),
    ),
    HEADERS,
    FieldRow(
        "body", anything, "Extra fields for the JSON body of the request. A string can contain $(BLUEGREEN_IMAGE)."
    ),
)


@reads_table(
    FieldRow("name", text, "The name of the hook. Must be unique in this list.", required=True),
    FieldRow(
        "command",
        texts,
        "A program and its arguments. $(BLUEGREEN_IMAGE) is the new revision's image. Local backend only.",
    ),
    FieldRow("webhook", _WEBHOOK, "An HTTP request."),
    FieldRow("job", job, "A Kubernetes Job. A container without an image runs the new revision's. Kubernetes only."),
    FieldRow("env", variables, "Environment variables for the command. A value can contain $(BLUEGREEN_IMAGE)."),
    FieldRow("inheritEnv", boolean, "Whether the command also gets the variables of the revision's container."),
    FieldRow("deadlineSeconds", seconds, "The time limit for the hook, including retries."),
    FieldRow("onDeadline", choice(OnDeadline), "The action when the time limit expires."),
    FieldRow(
        "onFailure",
        choice(OnHookFailure),
        "The action when the hook fails.",
        default="abort, but continue for an afterPromotion webhook",
    ),
    FieldRow("always", boolean, "Whether an afterPromotion hook runs after every move of traffic, even a rollback."),
    model=Hook,
    description="A hook. Set exactly one of command, webhook and job.",
)
def _hook(at: Field, table: Table) -> Hook:
    point = HookPoint(str(at.path[-2]))
    values = table(at)
    at.require("name", "a hook needs a name", "for example, write name: migrate")
    kinds = [kind for kind in _KINDS if at.child(kind).value is not None]
    if len(kinds) != 1:
        message = f"expected exactly one of command, webhook or job, found {' and '.join(kinds) or 'none'}"
        at.error(message, "write command: [PROGRAM, ARGUMENT], webhook: {url: ...} or job: {spec: ...}", key=True)
    if values.get("command") == ():
        at.child("command").error("the command is empty", "write command: [PROGRAM, ARGUMENT]")
    _reject_environment(at, values, kinds)
    _reject_placeholders(at)
    if len(kinds) != 1 or kinds[0] not in values or "name" not in values or not at.valid:
        raise Unreadable
    if kinds == ["webhook"] and point is HookPoint.AFTER_PROMOTION and "onFailure" not in values:
        message = "the webhook is treated as a notification: if it fails, the new revision stays live"
        remedy = "set onFailure: abort if the webhook checks the release, otherwise onFailure: continue"
        at.child("webhook").warn(message, remedy, rule="only-tells")
    secrets = _Secrets()
    options = _options(kinds[0], values, secrets)
    settings = {key: value for key, value in values.items() if key not in (*_KINDS, *_ENVIRONMENT)}
    return Hook(point=point, kind=kinds[0], options=options, secrets=secrets.refs, **table.attributes(settings))


_hook_list = list_of(
    _hook, indexed=True, limit=(HOOKS_MAX, "hooks", "remove some hooks: a release has to wait for each one")
)


@reads_table(
    FieldRow("beforePreview", _hook_list, "Hooks that run before the new revision is scaled up, such as a migration."),
    FieldRow("beforePromotion", _hook_list, "Hooks that run after all other gates have passed, before traffic moves."),
    FieldRow("afterPromotion", _hook_list, "Hooks that run after live traffic has moved."),
    FieldRow("onAbort", _hook_list, "Hooks that run after an attempt has failed. The rollback does not wait for them."),
    FieldRow(
        "afterRetirement", _hook_list, "Hooks that run once no older revision is left, such as dropping a column."
    ),
)
def hooks(at: Field, table: Table) -> tuple[Hook, ...]:
    """Read the `hooks` field of a RolloutPolicy, and return the hooks in the order in which a release runs them."""
    by_point = table(at)
    return tuple(hook for point in HookPoint for hook in by_point.get(point, ()))


@define(eq=False)
class _Secrets:
    """Collects the Secret references of one hook.

    In the hook's options, each secret is replaced by an `{{args.NAME}}` placeholder. The references are keyed by NAME.
    """

    refs: dict[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])

    def placeholder_for(self, ref: SecretKeyRef, name: str) -> str:
        """Register a secret under a unique name, and return its `{{args.NAME}}` placeholder."""
        plain = re.sub("[^A-Za-z0-9_]", "_", name)
        unique = plain if plain not in self.refs else f"{plain}_{len(self.refs)}"
        self.refs[unique] = ref
        return f"{{{{args.{unique}}}}}"

    def substituted(self, pairs: Mapping[str, str | SecretKeyRef]) -> dict[str, str]:
        """Return headers or variables with a placeholder in the place of each secret."""
        return {
            name: value if isinstance(value, str) else self.placeholder_for(value, name)
            for name, value in pairs.items()
        }


def _options(kind: str, values: Mapping[str, Any], secrets: _Secrets) -> dict[str, JSON]:
    """Return the `options` of a valid hook, and register the secrets that they use."""
    options: dict[str, JSON]
    match kind:
        case "command":
            environment = {"env": secrets.substituted(values.get("env", {})), "inheritEnv": values.get("inheritEnv")}
            options = {"argv": list(values["command"]), **{key: value for key, value in environment.items() if value}}
        case "webhook":
            options = {key: value for key, value in values["webhook"].items() if value != {} or key == "body"}
            if "headers" in options:
                options["headers"] = secrets.substituted(options["headers"])
        case _:
            options = values["job"]
            for ref in secret_refs(options):  # not substituted, only registered to be masked in the Job's output
                secrets.placeholder_for(ref, f"{ref.name}_{ref.key}")
    return options


def _reject_environment(at: Field, values: Mapping[str, Any], kinds: list[str]) -> None:
    for key in filter(values.__contains__, _ENVIRONMENT):
        if kinds == ["webhook"]:
            at.child(key).error(f"a webhook cannot have {key}", "use webhook.headers instead", key=True)
        if kinds == ["job"]:
            at.child(key).error(f"a job hook cannot have {key}", "set env on the Job's containers instead", key=True)


def _reject_placeholders(at: Field) -> None:
    """Report each placeholder such as `{{args.NAME}}` in a hook as an error.

    Unlike analyses, hooks have no arguments. They get secrets through `valueFrom`.
    """
    message = "placeholders are not supported in hooks"
    if isinstance(at.value, str) and (match := _PLACEHOLDER.search(at.value)):
        at.error(message, "replace {{...}} with a literal value, or use valueFrom for a secret", index=match.start())
    for key in at.value if at.is_mapping else ():
        if _PLACEHOLDER.search(key):
            at.child(key).error(message, "write the name without {{...}}", key=True)
    for child in at.children():
        _reject_placeholders(child)
