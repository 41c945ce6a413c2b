"""Remembers in annotations of a Rollout object which Jobs its hooks have begun.

A ConfigMap, in which a driver without a controller has them, would take the right to create and patch all ConfigMaps
of the cluster. These go with the Rollout, so that another one of its name begins anew.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, Kind, annotations_of
from bluegreen.backends.kubernetes.jobs.hooks import with_start

PREFIX: Final = "jobs.bluegreen.dev/"
"""What follows is the name of a Job, which has 58 characters at most."""
MOST: Final = 20
"""So many are remembered, the newest: people see them, too."""


class JobAnnotations:
    """Keeps the `Journal` of one Rollout object."""

    def __init__(self, api: Api, kind: Kind, namespace: str, name: str) -> None:
        self._api = api
        self._kind = kind
        self._namespace = namespace
        self._name = name

    async def read(self) -> dict[str, str]:
        """Those of earlier versions, which are in a ConfigMap, are among them."""
        found = dict[str, str]()
        with suppress(NotFound):
            found |= (await self._api.get(CONFIG_MAP, self._namespace, f"bluegreen.jobs-{self._name}")).get(
                "data"
            ) or {}
        notes = annotations_of(await self._api.get(self._kind, self._namespace, self._name))
        return found | {key.removeprefix(PREFIX): at for key, at in notes.items() if key.startswith(PREFIX)}

    async def add(self, name: str, known: Mapping[str, str]) -> None:
        notes = {PREFIX + key: at for key, at in with_start(name, known, MOST).items()}
        await self._api.patch(self._kind, self._namespace, self._name, {"metadata": {"annotations": notes}})
