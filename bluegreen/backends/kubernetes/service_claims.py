"""Keeps the controller and a rollout that runs without it from taking each other's Services."""

from __future__ import annotations

from contextlib import suppress

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, SERVICE, Object, annotations_of
from bluegreen.backends.kubernetes.owners import controller_of
from bluegreen.backends.kubernetes.rollout_client import has_controller
from bluegreen.backends.kubernetes.routers import gateway_api, marks
from bluegreen.backends.kubernetes.routers.release_guard import options_of_all
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem, SpecError


async def check_claims(api: Api, rollout: Rollout, marker: marks.Marker) -> None:
    """Raise `SpecError` if the other side runs this rollout, or has marked one of its Services."""
    try:
        with suppress(Forbidden):  # the engine reports that
            if marker.kind is None:
                await _check_no_controller(api, rollout)
            for service in await _services(api, rollout):
                marker.check(rollout.name, service)
    except marks.UnusableService as error:
        raise SpecError([Problem(("spec",), str(error))]) from None


async def replace_argo_marks(api: Api, rollout: Rollout) -> None:
    """Replace Argo's annotation, which earlier versions wrote, on the Services of a rollout without a Rollout object.

    Raises `UnusableService` if the controller manages the rollout, and `BackendError` if `api` fails.
    """
    await _check_no_controller(api, rollout)
    for service in await _services(api, rollout):
        if annotations_of(service).get(marks.ARGO_MARK) == rollout.name:
            change = marks.mark_patch(service, marks.WITHOUT_CONTROLLER.mark(rollout.name))
            await api.patch(SERVICE, rollout.namespace, service["metadata"]["name"], change)


async def remove_marks(api: Api, namespace: str, rollout: str) -> None:
    """Free the Services of a deleted rollout that had no Rollout object. Their selectors stay as they are."""
    with suppress(Forbidden):  # an account without access to Services has not marked any
        for service in (await api.list(SERVICE, namespace))[0]:
            if marks.is_standalone(service) and marks.marked_name(service) == rollout:
                change = marks.mark_patch(service, marks.NO_MARK)
                with suppress(NotFound):
                    await api.patch(SERVICE, namespace, service["metadata"]["name"], change)


async def _services(api: Api, rollout: Rollout) -> list[Object]:
    """Return the existing Services that the rollout's routers switch or have created."""
    services = list[Object]()
    if any(router.kind != "service" for router in rollout.policy.routers):
        services, _ = await api.list(SERVICE, rollout.namespace, labels=f"{ROLLOUT_LABEL}={rollout.name}")
    pools = (options.pools for options in options_of_all(rollout, "gatewayApi", gateway_api.read))
    for name in sorted(switched_services(rollout).union(*pools)):
        with suppress(NotFound):
            services.append(await api.get(SERVICE, rollout.namespace, name))
    return services


async def _check_no_controller(api: Api, rollout: Rollout) -> None:
    """Raise `UnusableService` if the rollout's ReplicaSets belong to a Rollout object that the controller may manage.

    Argo's annotation does not say which side wrote it. The ReplicaSets show that even to an account that may not read
    Rollouts. A Rollout object that Argo's controller has left behind does not count, because its pods can be adopted.
    """
    labels = f"{ROLLOUT_LABEL}={rollout.name}"
    replica_sets, _ = await api.list(REPLICA_SET, rollout.namespace, labels=labels)
    for kind in filter(None, {marks.rollout_kind(controller_of(body) or {}) for body in replica_sets}):
        remedy = "release through that object, or delete it with --cascade=orphan"
        try:
            if not has_controller(await api.get(kind, rollout.namespace, rollout.name)):
                continue
        except NotFound:
            continue
        except Forbidden:
            remedy = f"release through that object, which needs `get` and `patch` on {kind.plural}.{kind.group}"
        message = f"{rollout.namespace}/{rollout.name} is a Rollout object that a controller manages"
        raise marks.UnusableService(message, remedy=remedy)
