"""Reads manifests for commands that start nothing, and checks each rollout against the backend it is written for."""

from __future__ import annotations

from collections.abc import Sequence

import click
from attrs import evolve

from bluegreen.cli.options import KUBERNETES, LOCAL, CommonOptions
from bluegreen.cli.stores.base import RolloutStore
from bluegreen.cli.stores.lookup import store_of
from bluegreen.core.spec import LocalSpec, Rollout
from bluegreen.errors import Problem
from bluegreen.manifests import Check, CheckAround, Loaded, ManifestProblem, read
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE

_LISTEN = ("spec", "policy", "local", "listen")
ANY_KIND = ("Rollout", "Service", "AnalysisTemplate")


def check_of(common: CommonOptions) -> Check:
    """Return the manifest check of the backend named by --backend, or of the backend inferred from each rollout."""
    if common.backend_given:
        return store_of(common).check
    return lambda rollout: _check_of(LOCAL if is_local(rollout) else KUBERNETES, common)(rollout)


def check_around_of(common: CommonOptions) -> CheckAround:
    """Return the check for a rollout's related objects, such as Services. The backend is chosen as in `check_of`."""
    return lambda rollout, objects: _store_for(rollout, common).check_around(rollout, objects)


def _store_for(rollout: Rollout, common: CommonOptions) -> RolloutStore:
    backend = common.backend if common.backend_given else LOCAL if is_local(rollout) else KUBERNETES
    return store_of(evolve(common, backend=backend))


def is_local(rollout: Rollout) -> bool:
    """Return True if the rollout is written for the local backend.

    That is the case if its policy has `local`, if it has a command hook, or if a container has a command but no image.
    """
    policy = rollout.policy
    spec = rollout.template.get("spec") or {}
    if evolve(policy.local, folder="") != LocalSpec() or any(hook.kind == "command" for hook in policy.hooks):
        return True
    return any(container.get("command") and not container.get("image") for container in spec.get("containers") or ())


def read_for_simulation(common: CommonOptions, files: Sequence[str]) -> tuple[Rollout, ...]:
    """Read the rollouts in `files`. Errors from the backend's check become warnings, because simulation still works."""
    check = check_of(common)

    def warn(rollout: Rollout) -> tuple[Sequence[Problem], Sequence[Problem]]:
        return (), check(rollout)[0]

    loaded = read(*files, check=warn, namespace=common.namespace or DEFAULT_NAMESPACE, elsewhere=("Service",))
    for warning in loaded.warnings:
        click.echo(f"warning: {warning}", err=True)
    return loaded.rollouts


def read_for_lint(common: CommonOptions, files: Sequence[str]) -> Loaded:
    """Read `files`, which may contain only part of a rollout. Raises `ManifestError`."""
    check = check_of(common)

    def check_partial(rollout: Rollout) -> tuple[Sequence[Problem], Sequence[Problem]]:
        """Run the check, but ignore listen-port errors if a Service is in another file. That has its own warning."""
        errors, warnings = check(rollout)
        required = {rollout.strategy.active_service, rollout.strategy.preview_service} - {""}
        complete = required <= {service.name for service in rollout.services}
        return [error for error in errors if complete or error.path != _LISTEN], warnings

    loaded = read(
        *files,
        check=check_partial,
        check_around=check_around_of(common),
        namespace=common.namespace or DEFAULT_NAMESPACE,
        elsewhere=ANY_KIND,
    )
    return evolve(loaded, notes=(*loaded.notes, *_local_backend_notes(common, loaded.rollouts, files)))


def _local_backend_notes(
    common: CommonOptions, rollouts: Sequence[Rollout], files: Sequence[str]
) -> list[ManifestProblem]:
    """Return a note about rollouts that were checked for Kubernetes but that `run` rejects without --backend."""
    if common.backend_given:
        return []
    check = _check_of(LOCAL, common)
    names = [rollout.name for rollout in rollouts if not is_local(rollout) and check(rollout)[0]]
    if not names:
        return []
    message = f"checked for Kubernetes: the local backend cannot run {', '.join(names)} as written"
    return [ManifestProblem((), message, "run bluegreen lint --backend local for details", file=", ".join(files))]


def _check_of(backend: str, common: CommonOptions) -> Check:
    return store_of(evolve(common, backend=backend)).check
