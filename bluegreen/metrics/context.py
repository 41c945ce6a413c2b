"""The information about a rollout that is available to metric providers."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

from attrs import field, frozen

from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.ports import Secrets
from bluegreen.ports.metric_secrets import ProviderSecrets


async def _no_addresses(_revision: RevisionId) -> tuple[str, ...]:
    return ()


def _provider_secrets(secrets: Secrets | None) -> Secrets:
    return secrets if isinstance(secrets, ProviderSecrets) else ProviderSecrets(secrets)


@frozen
class Context:
    """The information about a rollout that a metric provider is created with.

    `active` and `preview` name the rollout's two Services, and `preview` may be empty. `services` maps each Service to
    a base URL such as `http://127.0.0.1:8080`. `hosts` maps a `host:port` in a query to the address to connect to
    instead. `addresses` returns the `host:port` of each currently available replica of a revision. Relative paths are
    resolved against `folder`, or against the working directory if that is empty.

    `secrets` reads the Secrets that the metric names, either as an argument or as `secretKeyRef: {name: ..., key: ...}`
    in its query. By default they come from the backend: a directory, or the rollout's namespace. A program can pass its
    own reader instead. Values that were read are masked in results and errors.
    """

    rollout: str
    namespace: str = "default"
    active: str = ""
    preview: str = ""
    services: Mapping[str, str] = field(factory=dict[str, str])
    hosts: Mapping[str, str] = field(factory=dict[str, str])
    addresses: Callable[[RevisionId], Awaitable[tuple[str, ...]]] = _no_addresses
    secrets: Secrets = field(default=None, converter=_provider_secrets, eq=False, repr=False)
    folder: str = ""


def services_of(rollout: Rollout) -> dict[str, str]:
    """Return the base URL at which each of the rollout's Services is reachable on the local machine.

    The address comes from the `local.listen` setting in the rollout's policy. A Service that is not listed there gets
    127.0.0.1 and the Service's first port.
    """
    defaults = {service.name: f"127.0.0.1:{service.ports[0].port}" for service in rollout.services if service.ports}
    return {name: f"http://{address}" for name, address in {**defaults, **rollout.policy.local.listen}.items()}
