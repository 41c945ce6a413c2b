"""The RolloutPolicy (`bluegreen.dev/v1alpha1`): what Argo's Rollout cannot say."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

from attrs import field, frozen

from bluegreen.core.spec.analysis import SecretKeyRef
from bluegreen.core.spec.values import JSON


@frozen
class GateSpec:
    """A gate that is installed as a plugin. `kind` picks it, `options` are its own."""

    kind: str
    name: str
    options: Mapping[str, JSON] = field(factory=dict[str, JSON])


class OnFailure(StrEnum):
    """What follows when a post-promotion gate says no: take traffic back, or stop where it is and keep both."""

    ROLLBACK = "rollback"
    FREEZE = "freeze"


class OnDeadline(StrEnum):
    """What happens when a gate has not answered by its deadline."""

    ABORT = "abort"
    CONTINUE = "continue"
    HOLD = "hold"


@frozen
class ProbeSpec:
    """How to see which revision really answers on a layer: a GET of `url`; the answer names it in `header`.

    The preview slot is asked too where `preview_url` or `preview_headers` say how; without the first by `url`.
    """

    url: str
    header: str = "X-Revision"
    preview_url: str = ""
    preview_headers: Mapping[str, str] = field(factory=dict[str, str])


@frozen
class RouterSpec:
    """One traffic layer. `kind` picks the adapter (`service`, `istio`, ...), `options` are the adapter's own."""

    kind: str = "service"
    name: str = "service"
    options: Mapping[str, JSON] = field(factory=dict[str, JSON])
    probe: ProbeSpec | None = None


class OnHookFailure(StrEnum):
    """What follows when a hook has failed: the release is aborted, or goes on."""

    ABORT = "abort"
    CONTINUE = "continue"


class HookPoint(StrEnum):
    """When a hook runs.

    `beforePreview`: before the new revision has any replica. `beforePromotion`: when every gate has said yes, just
    before traffic moves. `afterPromotion`: when all of it has moved. `onAbort`: when the attempt has failed; traffic
    does not wait for it on its way back.
    """

    BEFORE_PREVIEW = "beforePreview"
    BEFORE_PROMOTION = "beforePromotion"
    AFTER_PROMOTION = "afterPromotion"
    ON_ABORT = "onAbort"


@frozen
class Hook:
    """A step beside the release: run once in an attempt, and found again after a crash.

    `options` are those of its `kind`: `command` has `argv` (and may have `env`), `webhook` has `url` (and may have
    `headers` and `body`). `{{args.NAME}}` in them stands for the secret of that name. Without an answer after
    `deadline_seconds` it counts as `on_deadline` says, where `abort` means that it has failed. `on_failure` None: the
    failure of a webhook after the promotion, which tells somebody, changes nothing; any other aborts.
    """

    name: str
    point: HookPoint
    kind: str
    options: Mapping[str, JSON] = field(factory=dict[str, JSON])
    secrets: Mapping[str, SecretKeyRef] = field(factory=dict[str, SecretKeyRef])
    deadline_seconds: int = 600
    on_deadline: OnDeadline = OnDeadline.ABORT
    on_failure: OnHookFailure | None = None


@frozen
class LocalSpec:
    """What a single machine needs to know beyond a cluster's manifest.

    `command` runs a replica when the container names none; `listen` gives a Service its address, `host:port`; `hosts`
    says where to find here what metrics are asked of elsewhere: `prometheus.monitoring:9090` to `127.0.0.1:9090`.
    `trusted_proxies` are the addresses (or ranges, `10.0.0.0/8`) of proxies in front, whose `X-Forwarded-*` headers are
    passed on. Relative paths count from `folder`, which is the manifest's; where it is empty, from the working
    directory of whoever drives.
    """

    command: tuple[str, ...] = ()
    listen: Mapping[str, str] = field(factory=dict[str, str])
    hosts: Mapping[str, str] = field(factory=dict[str, str])
    trusted_proxies: tuple[str, ...] = ()
    folder: str = ""


class PolicySource(StrEnum):
    """Where a value of a policy comes from. What the first of them says counts."""

    ROLLOUT = "rollout"
    """The Rollout's own policy."""
    NAMESPACE = "namespace"
    CLUSTER = "cluster"
    """A RolloutPolicy that is the default for a whole namespace, or for the cluster."""
    BUILT_IN = "builtIn"


def _defaults_in(sources: Mapping[str, PolicySource]) -> Mapping[str, PolicySource]:
    return {name: one for name, one in sources.items() if one is not PolicySource.ROLLOUT}


@frozen
class RolloutPolicy:
    """All that Argo's Rollout cannot say.

    `drain_max_seconds` is how long a revision that is due to be scaled down waits for open connections; None: for as
    long as there are any. `sources` has where values come from that a manifest has, by the names of
    `policy_values`; two policies are equal wherever their own values stand.
    """

    routers: tuple[RouterSpec, ...] = (RouterSpec(),)
    layer_deadline_seconds: int = 120
    settle_seconds: float = 2
    drain_min_seconds: float = 5
    on_failure: OnFailure = OnFailure.ROLLBACK
    hooks: tuple[Hook, ...] = ()
    local: LocalSpec = LocalSpec()
    drain_max_seconds: float | None = None
    declared_gates: tuple[GateSpec, ...] = ()
    sources: Mapping[str, PolicySource] = field(factory=dict[str, PolicySource], eq=_defaults_in)
