"""Refuses a release that would give a wrong result because the cluster differs from the manifest."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.rollout_client import is_written_by_argo
from bluegreen.backends.kubernetes.without_controller import needs_controller
from bluegreen.backends.kubernetes.workloads.config_maps import manifest_config_maps
from bluegreen.client.comparison.argo_ports import lost_ports
from bluegreen.client.comparison.services import warn_of_services
from bluegreen.client.comparison.workload import released_template
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.policy import DefaultFor
from bluegreen.errors import CommandError
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE


async def compare(
    api: Api, rollout: Rollout, objects: Sequence[Object], revisions: Revisions, report: Callable[[str], None]
) -> None:
    """Raise `CommandError` for the differences that would give a wrong result, and `report` the others.

    In a return, the former are reported too, because a rollback must not wait for them. This changes nothing.
    """

    def warn(text: str) -> None:
        report(f"warning: {text}")

    objects = _with_namespaces(objects, rollout)
    template = await released_template(api, rollout, objects, revisions, warn)
    if revisions.body is not None:
        from bluegreen.client.comparison.spec import compare_spec  # slow to import

        problems = await compare_spec(api, rollout, objects, warn)
        if template and is_written_by_argo(revisions.body):
            problems += await lost_ports(revisions, template, warn)
        refusals = await revisions.unless_return(template, problems, report)
    else:  # the backend checks this too, but only after the job has created Services and started other rollouts
        refusals = await revisions.record_problems() or await needs_controller(revisions, objects, report)
    if refusals:
        raise CommandError("\n".join((f"cannot release {rollout.name}, so nothing was applied:", *refusals)))
    await warn_of_services(api, rollout, objects, warn)
    applied = manifest_config_maps(rollout, template or {})
    others = [obj for obj in objects if obj["kind"] != "ConfigMap" or obj["metadata"]["name"] not in applied]
    if names := _not_applied(others, has_object=revisions.body is not None):
        report(f"note: bluegreen does not apply these objects, so use kubectl apply for them: {', '.join(names)}")


def _with_namespaces(objects: Sequence[Object], rollout: Rollout) -> list[Object]:
    """Put objects without a namespace in the rollout's. If it was moved from `default`, its neighbours move too."""
    named = [obj for obj in objects if isinstance(obj.get("metadata"), dict) and "name" in obj["metadata"]]
    places = {(obj["metadata"].get("namespace"), obj["metadata"]["name"]) for obj in named if obj["kind"] == "Rollout"}
    is_moved = (rollout.namespace, rollout.name) not in places
    placed = list[Object]()
    for obj in named:
        namespace = obj["metadata"].get("namespace")
        is_cluster_default = obj["kind"] == "RolloutPolicy" and obj["spec"].get("defaultFor") == DefaultFor.CLUSTER
        is_neighbour = namespace == DEFAULT_NAMESPACE and not is_cluster_default
        if not namespace or (is_moved and is_neighbour):
            namespace = rollout.namespace
        placed.append({**obj, "metadata": {**obj["metadata"], "namespace": namespace}})
    return placed


def _not_applied(objects: Sequence[Object], *, has_object: bool) -> list[str]:
    used = {"Rollout", "Service"}
    if not has_object:
        used |= {"RolloutPolicy", "AnalysisTemplate", "ClusterAnalysisTemplate"}
    return [f"{obj['kind']} {obj['metadata']['name']}" for obj in objects if obj["kind"] not in used]
