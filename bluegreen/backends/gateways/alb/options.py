"""What a manifest says of an ALB, and the conditions that rules are made of."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, TypeAlias

from attrs import field, frozen

from bluegreen.backends.gateways.common.options import OptionReader
from bluegreen.core.spec import JSON, SecretKeyRef

Conditions: TypeAlias = Sequence[Mapping[str, Any]]
PRIORITIES: Final = 20
"""So many priorities of the listener are for one rollout."""
HIGHEST: Final = 50_000
SETTLE_S: Final = 20.0
"""AWS gathers the changes of a listener for ten seconds before its nodes hear of them."""
VALUES_MAX: Final = 5
"""A rule of an ALB has so many values in its conditions at most."""
_ARN: Final = r"arn:aws[a-z-]*:elasticloadbalancing:[a-z0-9-]+:\d{12}:listener/app/[A-Za-z0-9-]+/[0-9a-f]+/[0-9a-f]+"
_HOST: Final = r"[A-Za-z0-9.*?-]{1,128}"
_PATH: Final = r"/[^\s]{0,127}"


@frozen
class AlbOptions:
    """The options, checked. `preview` None: the layer has no preview. Without keys, AWS's own places are asked."""

    listener: str
    active: Conditions
    preview: Conditions | None
    priority: int
    groups: tuple[str, ...]
    settle_s: float
    endpoint: str | None
    keys: tuple[SecretKeyRef, SecretKeyRef] | None = field(repr=False)

    @property
    def region(self) -> str:
        """The region of the listener."""
        return self.listener.split(":")[3]


def read(given: Mapping[str, JSON]) -> AlbOptions:
    """The options. Raises `SpecError` with all that is wrong with them."""
    options = OptionReader(given)
    listener = options.text(
        "listener",
        _ARN,
        "the ARN of an Application Load Balancer's listener is needed",
        "copy it from `aws elbv2 describe-listeners`: arn:aws:elasticloadbalancing:REGION:ACCOUNT:listener/app/...",
    )
    hosts = _values(options, "hosts", _HOST, "write hosts as the listener's rules have them: [shop.example]")
    paths = _values(options, "paths", _PATH, "write paths as the listener's rules have them: [/shop/*]")
    if not options.has("hosts") and not options.has("paths"):
        options.wrong("hosts", "which requests are for this rollout?", "write hosts: [shop.example], or paths")
    priority = options.number(
        "priorities",
        1,
        HIGHEST - PRIORITIES + 1,
        f"the first of {PRIORITIES} priorities of the listener is needed, which no other rule has",
        "write a number lower than that of the rule that leads to the service now: priorities: 1000",
    )
    groups = options.texts(
        "targetGroups",
        r"[A-Za-z0-9-]{1,32}",
        range(2, 6),
        "the names of two to five target groups are needed",
        "make three, of the target type ip, which nothing else uses: [shop-1, shop-2, shop-3]",
    )
    active = (*_condition("host-header", hosts), *_condition("path-pattern", paths))
    preview = _preview(options, hosts, paths)
    if sum(map(_size, preview or active)) > VALUES_MAX:
        message = f"an ALB takes {VALUES_MAX} hosts, paths and headers in one rule, and these are more"
        options.wrong("hosts", message, "use wildcards: *.shop.example")
    endpoint = options.url("endpoint", "the address of the API is no URL", default="") or None
    keys = _keys(options)
    settle_s = options.settle_s(SETTLE_S)
    options.finish()
    return AlbOptions(listener, active, preview, priority, groups, settle_s, endpoint, keys)


def _values(options: OptionReader, key: str, pattern: str, remedy: str) -> tuple[str, ...]:
    if not options.has(key):
        return ()
    return options.texts(key, pattern, range(1, VALUES_MAX + 1), f"a list of {key} is needed", remedy)


def _preview(options: OptionReader, hosts: tuple[str, ...], paths: tuple[str, ...]) -> Conditions | None:
    """The conditions for the preview: a host of its own, or a header."""
    own = _values(options, "previewHosts", _HOST, "write previewHosts: [preview.shop.example]")
    header: Conditions = ()
    if options.has("previewHeader"):
        below = options.below("previewHeader")
        remedy = 'write previewHeader: {name: X-Preview, value: "yes"}'
        name = below.text("name", r"[A-Za-z0-9!#$%&'*+.^_`|~-]{1,40}", "the header's name is needed", remedy)
        value = below.text("value", r"[ -~]{1,128}", "the header's value is needed", remedy)
        options.include("previewHeader", below)
        header = ({"Field": "http-header", "HttpHeaderConfig": {"HttpHeaderName": name, "Values": [value]}},)
    if not own and not header:
        return None
    return (*_condition("host-header", own or hosts), *_condition("path-pattern", paths), *header)


def _condition(kind: str, values: tuple[str, ...]) -> Conditions:
    key = {"host-header": "HostHeaderConfig", "path-pattern": "PathPatternConfig"}[kind]
    return ({"Field": kind, key: {"Values": list(values)}},) if values else ()


def _size(condition: Mapping[str, Any]) -> int:
    return sum(len(one["Values"]) for one in condition.values() if isinstance(one, dict))


def _keys(options: OptionReader) -> tuple[SecretKeyRef, SecretKeyRef] | None:
    if not options.has("credentials"):
        return None
    below = options.below("credentials")
    found = below.secret("accessKeyId"), below.secret("secretAccessKey")
    if not below.problems and None in found:
        remedy = "write both, or leave credentials out: then they are found as every program of AWS finds them"
        below.wrong("secretAccessKey" if found[0] else "accessKeyId", "it is missing", remedy)
    options.include("credentials", below)
    return None if found[0] is None or found[1] is None else (found[0], found[1])
