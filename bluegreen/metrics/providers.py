"""Looks up installed metric providers and creates each one on first use."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any

from attrs import evolve

from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.metrics.context import Context, services_of
from bluegreen.plugins import METRICS, NoSuchPlugin, find, installed
from bluegreen.ports import MetricProvider, Workloads
from bluegreen.ports.abilities import Closable, has_ability


class Providers(Mapping[str, MetricProvider]):
    """A mapping from name to metric provider. Each installed provider is instantiated when it is first looked up.

    `own` adds provider objects that the caller has already created. It is not copied, so later additions count.
    """

    def __init__(self, context: Context, own: Mapping[str, MetricProvider] | None = None) -> None:
        self._context = context
        self._own = {} if own is None else own
        self._instances: dict[str, Any] = {}
        self._replaced: list[Any] = []
        """The providers of earlier contexts, which may still be measuring."""

    def __getitem__(self, name: str) -> MetricProvider:
        if name in self._own:
            return self._own[name]
        if name not in self._instances:
            try:
                self._instances[name] = find(METRICS, name)(self._context)
            except NoSuchPlugin as error:
                raise KeyError(str(error)) from error
        provider: MetricProvider = self._instances[name]
        return provider

    def __iter__(self) -> Iterator[str]:
        return iter(sorted({*installed(METRICS), *self._own}))

    def __len__(self) -> int:
        return len({*installed(METRICS), *self._own})

    def __contains__(self, name: object) -> bool:
        return name in self._own or name in self._instances or name in installed(METRICS)

    def follow(self, rollout: Rollout, services: Mapping[str, str]) -> None:
        """Use the settings of a rollout that was applied later. `services` maps its Services to their base URLs."""
        context = _with_settings(self._context, rollout, services)
        if context != self._context:
            self._context = context
            self._replaced += self._instances.values()
            self._instances = {}

    async def close(self) -> None:
        """Close the providers that this mapping created. Those passed in as `own` stay open."""
        for provider in (*self._replaced, *self._instances.values()):
            if has_ability(provider, Closable):
                with suppress(Exception):
                    await provider.close()


def _with_settings(context: Context, rollout: Rollout, services: Mapping[str, str]) -> Context:
    return evolve(
        context,
        active=rollout.strategy.active_service,
        preview=rollout.strategy.preview_service,
        services=services,
        hosts=rollout.policy.local.hosts,
        folder=rollout.policy.local.folder,
    )


@asynccontextmanager
async def connect(
    rollout: Rollout,
    workloads: Workloads,
    *,
    services: Mapping[str, str] | None = None,
    own: Mapping[str, MetricProvider] | None = None,
) -> AsyncGenerator[Providers]:
    """Open the metric providers for one rollout, and close them on exit.

    `workloads` supplies the addresses of a revision's replicas. `services` maps each Service to its base URL, and
    defaults to the addresses on the local machine. `own` adds custom providers by name.
    """

    async def addresses(revision: RevisionId) -> tuple[str, ...]:
        observed = await workloads.observe(rollout)
        return next((state.addresses for state in observed.revisions if state.id == revision), ())

    context = Context(rollout=rollout.name, namespace=rollout.namespace, addresses=addresses)
    providers = Providers(_with_settings(context, rollout, services_of(rollout) if services is None else services), own)
    try:
        yield providers
    finally:
        await providers.close()
