"""Reads a RolloutPolicy, which has the settings that Argo's Rollout lacks."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from enum import StrEnum
from ipaddress import ip_network
from typing import Any

from attrs import field, frozen

from bluegreen.core.spec import GateSpec, LocalSpec, OnFailure, ProbeSpec, RouterSpec
from bluegreen.errors import SpecError, did_you_mean, nearest
from bluegreen.manifests.analysis.metric_rules import SettingsByMetric, default_metric_settings, metric_settings
from bluegreen.manifests.kinds.hooks import hooks
from bluegreen.manifests.schema.fields import (
    Field,
    Reader,
    Unreadable,
    fields,
    items,
    mapping,
    report_unknown,
    snake_case,
)
from bluegreen.manifests.schema.object_meta import name_and_namespace
from bluegreen.manifests.schema.readers import (
    choice,
    fractional_seconds,
    header_name,
    headers,
    http_url,
    name,
    seconds,
    text,
    texts,
)
from bluegreen.plugins import make_gate

ROUTERS_MAX = 100


class DefaultFor(StrEnum):
    """Which rollouts a policy is the default for: those of its namespace, or all that its controller has."""

    NAMESPACE = "namespace"
    CLUSTER = "cluster"


@frozen(eq=False)
class DeclaredPolicy:
    """A policy as far as it could be read: the place of its spec, and its fields with their values.

    It is for one rollout, whose name is empty after an error, or the default for many.
    """

    at: Field
    fields: Mapping[str, Any] = field(factory=dict[str, Any])
    name: str = ""
    namespace: str = ""
    rollout: str = ""
    default_for: DefaultFor | None = None

    @property
    def metrics(self) -> SettingsByMetric:
        """Its settings for metrics, which become part of the analyses."""
        found: SettingsByMetric = self.fields.get("metrics", {})
        return found


def policy(at: Field) -> DeclaredPolicy:
    """The policy of a document. Its errors are reported."""
    name, namespace = name_and_namespace(at)
    spec = at.child("spec")
    is_default = spec.is_mapping and spec.child("defaultFor").value is not None
    elsewhere = dict.fromkeys(POLICY, "the policy of one rollout: this one is for many") if is_default else None
    try:
        found = fields(spec, {**_FOR, **(DEFAULT if is_default else POLICY)}, elsewhere=elsewhere)
    except Unreadable:
        return DeclaredPolicy(spec, name=name, namespace=namespace)
    rollout = found.pop("rolloutRef", "")
    default_for = found.pop("defaultFor", None)
    if is_default and spec.child("rolloutRef").value is not None:
        spec.child("rolloutRef").error("a policy is for one rollout, or the default for many", "leave one of them out")
    elif not is_default:
        spec.require("rolloutRef", "which rollout is this policy for?", "write rolloutRef: {name: NAME}")
    return DeclaredPolicy(spec, found, name, namespace, rollout, default_for)


def inline_policy(at: Field) -> DeclaredPolicy:
    """The policy that a Rollout carries in `spec.policy`. Raises `Unreadable` when it is none."""
    return DeclaredPolicy(at, fields(at, POLICY, elsewhere=dict.fromkeys(_FOR, "a RolloutPolicy of its own")))


def _rollout_ref(at: Field) -> str:
    return str(fields(at, {"name": name}, {"name": ("the rollout's name is needed here", "")})["name"])


def _routers(at: Field) -> tuple[RouterSpec, ...]:
    at.limit(ROUTERS_MAX, "routers", "a promotion goes through them one by one: leave some out")
    found = items(at, _router)
    if len(found) < len(at.value):
        at.document.reported.add(at.path)  # places in what is left of the list are not places in the manifest
    return found


def _router(at: Field) -> RouterSpec:
    own: Mapping[str, Reader] = {"name": text, "probe": _probe}
    kinds = [key for key in mapping(at) if key not in own]
    known = {"service": None, **own}
    misspelt = [key for key in kinds if key not in known and nearest(key, known)]
    for key in misspelt:
        report_unknown(at.child(key), known, {}, siblings=at.value)
    if len(kinds) != 1 and not misspelt:
        named = f"it names {', '.join(kinds)}" if kinds else "it names none"
        at.error(f"a router has one adapter, and {named}", "write service: {}, for instance")
    found = fields(at, {**own, **dict.fromkeys(kinds, mapping)})
    if misspelt or len(kinds) != 1:
        raise Unreadable
    kind = kinds[0]
    return RouterSpec(kind, found.get("name", kind), found.get(kind, {}), found.get("probe"))


def _probe(at: Field) -> ProbeSpec:
    required = {"url": ("the probe's URL", "write url: http://HOST:PORT/PATH")}
    readers = {"url": http_url, "header": header_name, "previewUrl": http_url, "previewHeaders": headers}
    return ProbeSpec(**{snake_case(key): value for key, value in fields(at, readers, required).items()})


def _drain(at: Field) -> dict[str, float]:
    return fields(at, {"minSeconds": fractional_seconds, "maxSeconds": fractional_seconds})


def _local(at: Field) -> LocalSpec:
    readers = {"command": texts, "listen": _listen, "hosts": _hosts, "trustedProxies": _trusted_proxies}
    return LocalSpec(**{snake_case(key): value for key, value in fields(at, readers).items()})


def _trusted_proxies(at: Field) -> tuple[str, ...]:
    return items(at, _network)


def _network(at: Field) -> str:
    try:
        return str(ip_network(text(at), strict=False))
    except ValueError:
        at.type_error("an IP address or a range of them", "write it like 10.0.0.5 or 10.0.0.0/8")


def _listen(at: Field) -> dict[str, str]:
    return fields(at, dict.fromkeys(mapping(at), _address))


def _hosts(at: Field) -> dict[str, str]:
    for key in mapping(at):
        if not _is_address(key):
            at.child(key).error("expected host:port here", "write it like prometheus.monitoring:9090", key=True)
    return _listen(at)


def _address(at: Field) -> str:
    if isinstance(at.value, int) and not isinstance(at.value, bool):
        at.type_error("host:port", f"write 127.0.0.1:{at.value}")
    value = text(at)
    if not _is_address(value):
        at.type_error("host:port", "write it like 127.0.0.1:8080")
    return value


def _is_address(text: str) -> bool:
    host, _, port = text.rpartition(":")
    good = re.fullmatch(r"\[[0-9A-Fa-f:.]+\]|[^\s:\[\]/]+", host) and re.fullmatch("[0-9]{1,5}", port)
    return bool(good) and 1 <= int(port) <= 65535


def _gates(at: Field) -> tuple[GateSpec, ...]:
    """A list; an empty mapping declares nothing."""
    return () if at.value == {} else items(at, _gate)


def _gate(at: Field) -> GateSpec:
    kinds = [key for key in mapping(at) if key != "name"]
    if len(kinds) != 1:
        named = f"this names {', '.join(kinds)}" if kinds else "this names none"
        at.fail(f"a gate is one plugin, and {named}", "write officeHours: {...}, for instance", key=True)
    found = fields(at, {"name": text, kinds[0]: mapping})
    spec = GateSpec(kinds[0], found.get("name", kinds[0]), found.get(kinds[0], {}))
    try:
        make_gate(spec)
    except SpecError as error:
        for problem in error.problems:
            at.child(spec.kind).descend(problem.path).error(problem.message, problem.remedy)
        raise Unreadable from error
    return spec


POLICY: Mapping[str, Reader] = {
    "routers": _routers,
    "layerDeadlineSeconds": seconds,
    "settleSeconds": fractional_seconds,
    "drain": _drain,
    "onFailure": choice(OnFailure),
    "local": _local,
    "gates": _gates,
    "hooks": hooks,
    "metrics": metric_settings,
}
DEFAULT: Mapping[str, Reader] = {
    **{key: POLICY[key] for key in ("settleSeconds", "drain", "layerDeadlineSeconds", "onFailure")},
    "metrics": default_metric_settings,
}
"""The fields of a policy that is the default for many rollouts."""
_FOR: Mapping[str, Reader] = {"rolloutRef": _rollout_ref, "defaultFor": choice(DefaultFor)}


def check_listen(declared: DeclaredPolicy, services: Sequence[str]) -> None:
    """Checks that each address of `local.listen` is for one of the rollout's Services."""
    local: LocalSpec = declared.fields.get("local", LocalSpec())
    for here in declared.at.child("local").child("listen").children():
        key = str(here.path[-1])
        if key in local.listen and key not in services:
            otherwise = f"this rollout's are {', '.join(services)}" if services else ""
            remedy = did_you_mean(key, dict.fromkeys(services), otherwise)
            here.error("not a Service of this rollout", remedy, key=True)
