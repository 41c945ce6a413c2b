"""Collects the lint warnings for a Rollout object and its related objects, to be shown in the Rollout's status."""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import CacheLags
from bluegreen.backends.kubernetes.client import json_text
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    SERVICE,
    WRITE,
    Kind,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.preflight import object_warnings
from bluegreen.backends.kubernetes.waypoints import waypoint_warnings
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS as WORKLOADS
from bluegreen.controller.declaration.missing_secrets import secrets_warning
from bluegreen.controller.declaration.polled_warning import RECHECK_S, PolledWarning
from bluegreen.controller.declaration.spec_reader import format_problems
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError
from bluegreen.lint import ALLOW
from bluegreen.manifests import Loaded
from bluegreen.manifests.syntax.problems import shortened
from bluegreen.ports.secret_references import required_secrets

_CLI_ONLY_RULES: Final = ("", "ignored", "not-in-files", "needs-plugin-form")
"""Lint rules that are only useful to a user who has the manifest files or runs a command."""
LENGTH_MAX: Final = 4000
"""The maximum length of the warnings, in characters. They are stored in every Rollout object."""
SECRETS_S: Final = 900.0
"""Seconds between reads of Secrets that exist. Each is a request to the API server, and an entry in its audit log."""


class RolloutWarnings:
    """Runs the lint checks for one rollout. Results for related objects are reused until such an object changes."""

    def __init__(self) -> None:
        self._fingerprints: tuple[str, ...] = ()
        self._related_warnings = ""
        self._secrets = PolledWarning()
        self._waypoints = PolledWarning()

    @property
    def again_s(self) -> float | None:
        """The delay before `check_cluster` is due again, or None."""
        return min(filter(None, (self._secrets.again_s, self._waypoints.again_s)), default=None)

    async def check_cluster(self, api: Api, cache: Api, declared: Object, rollout: Rollout, uptime_s: float) -> None:
        """Update the warnings that may need API requests: those about Secrets, and about Istio's ambient mode."""

        async def waypoints(client: Api) -> str:
            return format_problems(finding.problem for finding in await waypoint_warnings(client, rollout, declared))

        secrets = tuple(required_secrets(rollout))
        release = (secrets, rollout.template)
        passed_s = SECRETS_S if secrets else None
        await self._secrets.update(partial(secrets_warning, api, rollout), release, uptime_s, passed_s=passed_s)
        try:
            self._waypoints = PolledWarning(await waypoints(cache))
        except CacheLags:
            pass  # the watch event causes another reconcile
        except BackendError:  # for example, the controller of one namespace cannot watch that Namespace object
            await self._waypoints.update(partial(waypoints, api), rollout.policy.routers, uptime_s, passed_s=RECHECK_S)

    async def read(self, api: Api, declared: Object, loaded: Loaded) -> str | None:
        """Return all warnings on one line (empty if there are none), or None if a related object cannot be read.

        A warning about Secrets comes first, and does not wait for the related objects.
        """
        rollout = loaded.rollouts[0]
        related = list[Object]()
        for kind, name in _related_objects(rollout):
            try:
                related.append({**await api.get(kind, rollout.namespace, name), "kind": kind.name})
            except NotFound:
                continue  # the router reports this, or the code that reads the template
            except BackendError:
                return self._joined(loaded) if self._secrets.text else None
        fingerprints = tuple(map(_fingerprint, (declared, *related)))
        if self._fingerprints != fingerprints:
            findings = object_warnings(rollout, declared, related)
            self._fingerprints = fingerprints
            self._related_warnings = format_problems(finding.problem for finding in findings)
        return self._joined(loaded)

    def _joined(self, loaded: Loaded) -> str:
        spec_warnings = format_problems(warning for warning in loaded.warnings if warning.rule not in _CLI_ONLY_RULES)
        warnings = (self._secrets.text, self._waypoints.text, spec_warnings, self._related_warnings)
        return shortened("; ".join(filter(None, warnings)), LENGTH_MAX)


def _related_objects(rollout: Rollout) -> Iterator[tuple[Kind, str]]:
    """Yield the kind and name of the rollout's Services, and of the workload that holds its template."""
    for name in filter(None, (rollout.strategy.active_service, rollout.strategy.preview_service)):
        yield SERVICE, name
    if (reference := rollout.workload_ref) is not None:
        yield WORKLOADS[reference.kind], reference.name


def _fingerprint(body: Object) -> str:
    """Return a fingerprint of a Kubernetes object. The object is linted again only if its fingerprint changes.

    The fingerprint covers the object's spec and the annotation that suppresses lint warnings. A Service has no
    `metadata.generation`, so its content is hashed. The revision label in its selector is left out, so a traffic
    switch does not change the fingerprint.
    """
    if generation := body["metadata"].get("generation"):
        return f"{generation} {annotations_of(body).get(ALLOW)}"
    spec = body.get("spec") or {}
    selector = {**(spec.get("selector") or {}), HASH_LABEL: ""}
    declared = {**spec, "selector": selector}, labels_of(body), {**annotations_of(body), WRITE: ""}
    return str(hash(json_text.dumps(declared)))
