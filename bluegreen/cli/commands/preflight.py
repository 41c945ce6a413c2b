"""Reads manifests for commands that start nothing: each rollout is held to the backend that it says it is for."""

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
    """The check of the backend that --backend names, or else of the one that the manifest says it is for."""
    if common.backend_given:
        return store_of(common).check
    return lambda rollout: _check_of(LOCAL if is_local(rollout) else KUBERNETES, common)(rollout)


def check_around_of(common: CommonOptions) -> CheckAround:
    """As `check_of`, for the objects around a rollout."""
    return lambda rollout, objects: _store_for(rollout, common).check_around(rollout, objects)


def _store_for(rollout: Rollout, common: CommonOptions) -> RolloutStore:
    backend = common.backend if common.backend_given else LOCAL if is_local(rollout) else KUBERNETES
    return store_of(evolve(common, backend=backend))


def is_local(rollout: Rollout) -> bool:
    """Whether a manifest is for one machine: its policy has `local`, a hook is a program of the machine that drives, or
    a container has a command and no image."""
    policy = rollout.policy
    spec = rollout.template.get("spec") or {}
    if evolve(policy.local, folder="") != LocalSpec() or any(hook.kind == "command" for hook in policy.hooks):
        return True
    return any(one.get("command") and not one.get("image") for one in spec.get("containers") or ())


def read_for_simulation(common: CommonOptions, files: Sequence[str]) -> tuple[Rollout, ...]:
    """The rollouts that files declare. What their backend would refuse is only warned of: it can be simulated."""
    check = check_of(common)

    def warn(rollout: Rollout) -> tuple[Sequence[Problem], Sequence[Problem]]:
        return (), check(rollout)[0]

    loaded = read(*files, check=warn, namespace=common.namespace or DEFAULT_NAMESPACE, elsewhere=("Service",))
    for one in loaded.warnings:
        click.echo(f"warning: {one}", err=True)
    return loaded.rollouts


def read_for_lint(common: CommonOptions, files: Sequence[str]) -> Loaded:
    """What files declare, which need not be all of a rollout. Raises `ManifestError`."""
    check = check_of(common)

    def check_what_is_here(rollout: Rollout) -> tuple[Sequence[Problem], Sequence[Problem]]:
        """Without the ports of Services that are in other files, which was warned of."""
        errors, warnings = check(rollout)
        wanted = {rollout.strategy.active_service, rollout.strategy.preview_service} - {""}
        whole = wanted <= {one.name for one in rollout.services}
        return [one for one in errors if whole or one.path != _LISTEN], warnings

    loaded = read(
        *files,
        check=check_what_is_here,
        check_around=check_around_of(common),
        namespace=common.namespace or DEFAULT_NAMESPACE,
        elsewhere=ANY_KIND,
    )
    return evolve(loaded, notes=(*loaded.notes, *_one_machine(common, loaded.rollouts, files)))


def _one_machine(common: CommonOptions, rollouts: Sequence[Rollout], files: Sequence[str]) -> list[ManifestProblem]:
    """A note on what was taken for a cluster's, and is refused by `run` without --backend."""
    if common.backend_given:
        return []
    check = _check_of(LOCAL, common)
    names = [one.name for one in rollouts if not is_local(one) and check(one)[0]]
    if not names:
        return []
    message = f"checked for a cluster: one machine cannot run {', '.join(names)} as written"
    return [ManifestProblem((), message, "bluegreen lint --backend local says why", file=", ".join(files))]


def _check_of(backend: str, common: CommonOptions) -> Check:
    return store_of(evolve(common, backend=backend)).check
