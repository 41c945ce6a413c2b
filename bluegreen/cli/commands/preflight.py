"""Reads manifests for commands that only analyze them, such as `lint` and `simulate`.

Each rollout is validated for the backend that it is written for: local processes or Kubernetes.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from attrs import evolve

from bluegreen.backends.router_plugins import EXPERIMENTAL
from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import KUBERNETES, LOCAL, CommonOptions
from bluegreen.cli.output.plain import echo
from bluegreen.client.stores.base import RolloutStore
from bluegreen.core.spec import LocalSpec, Rollout
from bluegreen.errors import Problem
from bluegreen.manifests import Check, CheckAround, Loaded, ManifestProblem, read
from bluegreen.manifests.assemble import assemble
from bluegreen.manifests.canaries import CANARY
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.syntax.files import from_paths
from bluegreen.manifests.syntax.problems import ProblemList
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE
from bluegreen.manifests.warning_groups import grouped_warnings
from bluegreen.notifications.argo.names import CONFIG_MAP_NAME

_LISTEN = ("spec", "policy", "local", "listen")
_LISTED_MAX = 20
ANY_KIND = ("Rollout", "Service", "AnalysisTemplate")


def check_of(common: CommonOptions) -> Check:
    """Return a function that checks whether a backend can run a rollout.

    The backend is the one that --backend names. Without that option, it is inferred from each rollout.
    """
    if common.backend_given:
        return store_of(common).check
    return lambda rollout: _check_of(LOCAL if is_local(rollout) else KUBERNETES, common)(rollout)


def check_around_of(common: CommonOptions) -> CheckAround:
    """Return a function that validates the objects that a rollout refers to, such as its Services.

    It uses the rules of the backend that --backend names, or else of the backend inferred from the rollout.
    """
    return lambda rollout, objects: _store_for(rollout, common).check_around(rollout, objects)


def _store_for(rollout: Rollout, common: CommonOptions) -> RolloutStore:
    backend = common.backend if common.backend_given else LOCAL if is_local(rollout) else KUBERNETES
    return store_of(evolve(common, backend=backend))


def is_local(rollout: Rollout) -> bool:
    """Return True if the rollout is written for the local backend.

    That is the case if its RolloutPolicy has a `local` section, if it has a hook that runs a local command, or if a
    container has a command but no image.
    """
    policy = rollout.policy
    spec = rollout.template.get("spec") or {}
    if evolve(policy.local, folder="") != LocalSpec() or any(hook.kind == "command" for hook in policy.hooks):
        return True
    return any(container.get("command") and not container.get("image") for container in spec.get("containers") or ())


def read_for_simulation(common: CommonOptions, files: Sequence[str], name: str | None = None) -> tuple[Rollout, ...]:
    """Read the rollouts in `files` for a simulation. `name` is the rollout that the user selected, if any.

    If the real backend could not run a rollout, that is only printed as a warning, because it can still be simulated.
    """
    check = check_of(common)

    def warn(rollout: Rollout) -> tuple[Sequence[Problem], Sequence[Problem]]:
        return (), check(rollout)[0]

    namespace = common.namespace or DEFAULT_NAMESPACE
    loaded = read(*files, check=warn, namespace=namespace, elsewhere=("Service",), selected=name)
    show_skipped_rollouts(loaded)
    for text in grouped_warnings(loaded.warnings):
        echo(f"warning: {text}", err=True)
    return loaded.rollouts


def show_skipped_rollouts(loaded: Loaded) -> None:
    """Print the notes about canary Rollouts to standard error."""
    for note in loaded.notes:
        if note.path == CANARY:
            echo(f"note: {note}", err=True)


def listed(names: Sequence[str]) -> str:
    """Join names with commas. A long list ends with the number of names that are left out."""
    more = len(names) - _LISTED_MAX
    return ", ".join(names[:_LISTED_MAX]) + (f" and {more} more" if more > 0 else "")


def read_for_lint(common: CommonOptions, files: Sequence[str]) -> Loaded:
    """Read `files`, which may contain only part of a rollout. Raises `ManifestError`."""
    check = check_of(common)

    def check_partial(rollout: Rollout) -> tuple[Sequence[Problem], Sequence[Problem]]:
        """Validate a rollout whose Services may be defined in files that were not given.

        If a Service is missing, errors about the listen port are dropped. The missing Service has its own warning.
        """
        errors, warnings = check(rollout)
        required = {rollout.strategy.active_service, rollout.strategy.preview_service} - {""}
        complete = required <= {service.name for service in rollout.services}
        return [error for error in errors if complete or error.path != _LISTEN], warnings

    problems = ProblemList()
    loaded = assemble(
        ", ".join(files),
        from_paths(files, problems, common.namespace or DEFAULT_NAMESPACE),
        problems,
        check=check_partial,
        check_around=check_around_of(common),
        elsewhere=ANY_KIND,
        check_others=_check_notifications,
    )
    notes = (*_local_backend_notes(common, loaded.rollouts, files), *_experimental_notes(loaded.rollouts, files))
    return evolve(loaded, notes=(*loaded.notes, *notes))


def _check_notifications(objects: Sequence[Field]) -> Iterable[str]:
    """Check Argo's notification ConfigMap. Its code is imported only if the manifests have that ConfigMap."""
    if not any(at.descend(("metadata", "name")).value == CONFIG_MAP_NAME for at in objects):
        return ()
    from bluegreen.notifications.argo.lint import lint_notifications

    return lint_notifications(objects)


def _experimental_notes(rollouts: Sequence[Rollout], files: Sequence[str]) -> list[ManifestProblem]:
    """Return one lint note that names all experimental routers that the rollouts use, or no note."""
    kinds = sorted({router.kind for rollout in rollouts for router in rollout.policy.routers} & EXPERIMENTAL)
    if not kinds:
        return []
    routers = f"the {kinds[0]} router is" if len(kinds) == 1 else f"the routers {listed(kinds)} are"
    message = f"{routers} experimental: tested against a fake, but never against the real system"
    return [
        ManifestProblem((), message, "try a release and a rollback outside production first", file=", ".join(files))
    ]


def _local_backend_notes(
    common: CommonOptions, rollouts: Sequence[Rollout], files: Sequence[str]
) -> list[ManifestProblem]:
    """Return a lint note about rollouts that were checked for Kubernetes but would not run on the local backend.

    The note is needed because `bluegreen run` uses the local backend by default, and would reject these rollouts. There
    is no note if --backend was given.
    """
    if common.backend_given:
        return []
    check = _check_of(LOCAL, common)
    names = [rollout.name for rollout in rollouts if not is_local(rollout) and check(rollout)[0]]
    if not names:
        return []
    message = f"checked for Kubernetes only; the local backend cannot run {listed(names)} as written"
    return [ManifestProblem((), message, "run bluegreen lint --backend local for details", file=", ".join(files))]


def _check_of(backend: str, common: CommonOptions) -> Check:
    return store_of(evolve(common, backend=backend)).check
