"""Reads the options of the `alb` router, and builds the conditions of its listener rules from them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final

from attrs import field, frozen

from bluegreen.backends.gateways.common.options import api_url
from bluegreen.core.spec import JSON, SecretKeyRef
from bluegreen.ports.options import MISSING, SETTLE_SECONDS, OptionReader, between, matching

type Conditions = Sequence[Mapping[str, Any]]
PRIORITIES: Final = 20
"""Number of consecutive rule priorities that one rollout reserves on the listener."""
HIGHEST: Final = 50_000
SETTLE_S: Final = 20.0
"""Default settle time, in seconds. AWS batches listener changes for ten seconds before it sends them to its nodes."""
VALUES_MAX: Final = 5
"""Maximum number of values in the conditions of one ALB rule."""
_ARN: Final = r"arn:aws[a-z-]*:elasticloadbalancing:[a-z0-9-]+:\d{12}:listener/app/[A-Za-z0-9-]+/[0-9a-f]+/[0-9a-f]+"
_HOST: Final = r"[A-Za-z0-9.*?-]{1,128}"
_PATH: Final = r"/[^\s]{0,127}"


@frozen
class AlbOptions:
    """The validated options of the `alb` router.

    `preview` holds the conditions of the listener rule for preview requests, or None if there is no preview. `keys`
    refers to the AWS access keys. If it is None, the default AWS credential chain is used. `oidc_secret` refers to the
    client secret of an OIDC login, which AWS never returns.
    """

    listener: str
    active: Conditions
    preview: Conditions | None
    priority: int
    groups: tuple[str, ...]
    settle_s: float
    endpoint: str | None
    keys: tuple[SecretKeyRef, SecretKeyRef] | None = field(repr=False)
    oidc_secret: SecretKeyRef | None = field(default=None, repr=False)

    @property
    def region(self) -> str:
        """The region of the listener."""
        return self.listener.split(":")[3]


def read(values: Mapping[str, JSON]) -> AlbOptions:
    """Parse the options of the `alb` router. Raises `SpecError` with all problems if they are invalid."""
    options = OptionReader(values)
    remedy = "copy it from `aws elbv2 describe-listeners`: arn:aws:elasticloadbalancing:REGION:ACCOUNT:listener/app/..."
    listener = options.required("listener", matching(_ARN, "the ARN of an Application Load Balancer listener", remedy))
    hosts = _values(options, "hosts", _HOST, "use ALB host-header patterns, for example [shop.example]")
    paths = _values(options, "paths", _PATH, "use ALB path patterns, for example [/shop/*]")
    if "hosts" not in options and "paths" not in options:
        message = "hosts or paths is required, so that the ALB knows which requests belong to this rollout"
        options.wrong(message, "for example, hosts: [shop.example]", "hosts")
    first_priority = between(
        1,
        HIGHEST - PRIORITIES + 1,
        f"the first of {PRIORITIES} consecutive listener priorities that no other rule uses",
        "use a number lower than the priority of your service's existing listener rule, for example priorities: 1000",
        integer=True,
    )
    priority = options.required("priorities", first_priority)
    groups = options.unique_names(
        "targetGroups",
        r"[A-Za-z0-9-]{1,32}",
        range(2, 6),
        "the names of two to five target groups",
        "create three dedicated target groups with target type ip, for example [shop-1, shop-2, shop-3]",
    )
    active = (*_condition("host-header", hosts), *_condition("path-pattern", paths))
    preview = _preview(options, hosts, paths)
    if any(sum(map(_size, conditions)) > VALUES_MAX for conditions in (active, preview or ())):
        message = f"an ALB rule allows at most {VALUES_MAX} hosts, paths and headers in total"
        options.wrong(message, "combine entries with wildcards, such as *.shop.example", "hosts")
    endpoint = api_url(options, "endpoint", "the URL of the AWS API", default="") or None
    keys = _keys(options)
    settle_s = options.optional("settleSeconds", SETTLE_SECONDS, SETTLE_S)
    oidc_secret = options.secret_ref("oidcClientSecret")
    options.finish()
    return AlbOptions(listener, active, preview, priority, groups, settle_s, endpoint, keys, oidc_secret)


def _values(options: OptionReader, key: str, pattern: str, remedy: str) -> tuple[str, ...]:
    if options.json(key) is None:
        return ()
    return options.unique_names(key, pattern, range(1, VALUES_MAX + 1), f"a list of 1 to {VALUES_MAX} {key}", remedy)


def _preview(options: OptionReader, hosts: tuple[str, ...], paths: tuple[str, ...]) -> Conditions | None:
    """Return the conditions of the listener rule for preview requests, or None if no preview is configured.

    Preview requests are selected by the option `previewHosts` or `previewHeader`.
    """
    preview_hosts = _values(options, "previewHosts", _HOST, "for example, previewHosts: [preview.shop.example]")
    header: Conditions = ()
    if section := _section(options, "previewHeader"):
        remedy = 'for example, previewHeader: {name: X-Preview, value: "yes"}'
        name = section.required("name", matching(r"[A-Za-z0-9!#$%&'*+.^_`|~-]{1,40}", "a header name", remedy))
        value = section.required("value", matching(r"[ -~]{1,128}", "a header value", remedy))
        header = ({"Field": "http-header", "HttpHeaderConfig": {"HttpHeaderName": name, "Values": [value]}},)
    if not preview_hosts and not header:
        return None
    return (*_condition("host-header", preview_hosts or hosts), *_condition("path-pattern", paths), *header)


def _section(options: OptionReader, key: str) -> OptionReader | None:
    """Return a reader for the nested options under `key`.

    Return None if `key` is absent. If its value is not a mapping, record that problem and return an empty reader, so
    that the required nested options are also reported as missing.
    """
    return options.section(key) or (options.nested({}, key) if key in options else None)


def _condition(kind: str, values: tuple[str, ...]) -> Conditions:
    key = {"host-header": "HostHeaderConfig", "path-pattern": "PathPatternConfig"}[kind]
    return ({"Field": kind, key: {"Values": list(values)}},) if values else ()


def _size(condition: Mapping[str, Any]) -> int:
    return sum(len(config["Values"]) for config in condition.values() if isinstance(config, dict))


def _keys(options: OptionReader) -> tuple[SecretKeyRef, SecretKeyRef] | None:
    section = _section(options, "credentials")
    if section is None:
        return None
    problems_before = len(options.problems)
    key_id = section.secret_ref("accessKeyId")
    secret_key = section.secret_ref("secretAccessKey")
    if key_id and secret_key:
        return key_id, secret_key
    if len(options.problems) == problems_before:
        remedy = "set both accessKeyId and secretAccessKey, or remove `credentials` to use AWS's default credentials"
        section.wrong(MISSING, remedy, "secretAccessKey" if key_id else "accessKeyId")
    return None
