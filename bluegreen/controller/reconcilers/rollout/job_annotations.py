"""Records which Jobs a Rollout's hooks have started, in annotations on the Rollout object.

When a rollout runs without the controller, this list is kept in a ConfigMap. The controller uses annotations instead,
so that it needs no permission to create and patch ConfigMaps cluster-wide. The annotations are deleted with the
Rollout, so a new Rollout with the same name starts with an empty list.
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
"""The prefix of the annotation keys. It is followed by the name of a Job, which has at most 58 characters."""
JOBS_MAX: Final = 20
"""The number of most recent Jobs that are remembered. It is small because users see the annotations too."""


class JobAnnotations:
    """Stores the list of hook Jobs that were started, in a Rollout object's annotations."""

    def __init__(self, api: Api, kind: Kind, namespace: str, name: str) -> None:
        self._api = api
        self._kind = kind
        self._namespace = namespace
        self._name = name

    async def read(self) -> dict[str, str]:
        """Return each hook Job's start time by name, including any that an older bluegreen kept in a ConfigMap."""
        started = dict[str, str]()
        with suppress(NotFound):
            config_map = await self._api.get(CONFIG_MAP, self._namespace, f"bluegreen.jobs-{self._name}")
            started |= config_map.get("data") or {}
        annotations = annotations_of(await self._api.get(self._kind, self._namespace, self._name))
        return started | {key.removeprefix(PREFIX): at for key, at in annotations.items() if key.startswith(PREFIX)}

    async def add(self, name: str, known: Mapping[str, str]) -> None:
        annotations = {PREFIX + key: at for key, at in with_start(name, known, JOBS_MAX).items()}
        await self._api.patch(self._kind, self._namespace, self._name, {"metadata": {"annotations": annotations}})
