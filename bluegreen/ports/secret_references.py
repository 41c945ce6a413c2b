"""Finds the Secrets that a rollout refers to."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress

from bluegreen import plugins
from bluegreen.core.placeholders import secret_refs
from bluegreen.core.spec import JSON, Rollout, SecretKeyRef
from bluegreen.core.spec.notify import notify_secrets
from bluegreen.ports.abilities import secret_refs_of


def required_secrets(rollout: Rollout) -> Iterator[SecretKeyRef]:
    """Yield the secrets of the rollout's analysis arguments and hooks, without which a release must not start."""
    strategy = rollout.strategy
    for analysis in filter(None, (strategy.pre_promotion_analysis, strategy.post_promotion_analysis)):
        yield from filter(None, (arg.secret for arg in analysis.args))
    for hook in rollout.policy.hooks:
        yield from hook.secrets.values()


def rollout_secrets(rollout: Rollout) -> Iterator[SecretKeyRef]:
    """Yield the secrets that the rollout's hooks, notifications, analyses and routers read."""
    yield from notify_secrets(rollout.policy.notify)
    yield from required_secrets(rollout)
    for router in rollout.policy.routers:
        yield from secret_refs(router.options)
    for analysis in filter(None, (rollout.strategy.pre_promotion_analysis, rollout.strategy.post_promotion_analysis)):
        for metric in analysis.metrics:
            yield from secret_refs(metric.query)
            with suppress(plugins.NoSuchPlugin):
                yield from secret_refs_of(plugins.find(plugins.METRICS, metric.provider), metric.query)


def pod_secrets(value: JSON) -> Iterator[SecretKeyRef]:
    """Yield the secrets in the `env`, `envFrom` and `volumes` of pod templates, at any depth. No key means all keys."""
    if isinstance(value, Mapping):
        ref = value.get("secretKeyRef") or value.get("secretRef")
        if isinstance(ref, Mapping) and ref.get("name"):
            yield SecretKeyRef(str(ref["name"]), str(ref.get("key", "")))
        yield from _mounted_secrets(value.get("volumes"))
        value = [part for name, part in value.items() if name != "volumes"]  # a driver's `secretRef` reaches no pod
    if isinstance(value, list | tuple):
        for item in value:
            yield from pod_secrets(item)


def _mounted_secrets(volumes: JSON) -> Iterator[SecretKeyRef]:
    for volume in volumes if isinstance(volumes, list | tuple) else ():
        match volume:
            case {"secret": {"secretName": str(name)} | {"name": str(name)}}:
                yield SecretKeyRef(name, "")
            case {"projected": {"sources": sources}}:
                yield from _mounted_secrets(sources)
