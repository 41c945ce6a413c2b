"""Finds the metric provider that takes a measurement in this process."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError
from bluegreen.ports import MetricProvider
from bluegreen.ports.functions import FunctionProvider, as_provider

FUNCTION: Final = "function"
"""The provider by which a manifest refers to a Python function."""


class ProviderMissing(BackendError):
    """This process does not have a metric's provider. Another process that reconciles the rollout may have it."""


def find_provider(providers: Mapping[str, MetricProvider], name: str, query: Mapping[str, JSON]) -> MetricProvider:
    """Return the provider `name`, or raise `ProviderMissing`.

    Unless a provider is registered as `function`, that name selects the plain function that the query names.
    """
    if name in providers:
        try:
            return as_provider(name, providers[name])
        except KeyError as error:  # a plugin that cannot be imported
            raise ProviderMissing(f"cannot load the metric provider {name!r}: {error}") from None
    if name != FUNCTION:
        raise ProviderMissing(
            f"no metric provider named {name!r}; available providers: {', '.join(providers) or 'none'}"
        )
    function_name = str(query.get("name"))
    provider = as_provider(function_name, providers[function_name]) if function_name in providers else None
    if not isinstance(provider, FunctionProvider):
        raise ProviderMissing(f"no metric function named {function_name!r}")
    return FunctionProvider(function_name, partial(_measure_without_name, provider))


async def _measure_without_name(provider: FunctionProvider, query: Mapping[str, JSON]) -> JSON:
    return await provider.measure({key: value for key, value in query.items() if key != "name"})
