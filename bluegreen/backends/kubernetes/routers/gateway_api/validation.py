"""Finds why a Gateway API route cannot be switched.

For example, a rule is missing, uses session persistence, or points to a Service that another router switches.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.routers.gateway_api.options import GatewayApiOptions
from bluegreen.backends.kubernetes.routers.gateway_api.rules import RouteRule, rules_of, service_in
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem


def problems(
    route: Object, rollout: Rollout, options: GatewayApiOptions, profiles: Collection[Object] = ()
) -> list[Problem]:
    """Return the reasons why the `gatewayApi` router cannot switch this route for this rollout.

    Each problem's field path is relative to the route. `profiles` are the Linkerd ServiceProfiles in the route's
    namespace, which can make Linkerd ignore the route.
    """
    rules = rules_of(route)
    names = [rule.name for rule in rules if rule.name]
    errors = [
        Problem(("spec", "rules"), f"no rule is named {name}", f"available: {', '.join(names) or 'none'}")
        for name in (*options.rules, *options.preview_rules)
        if name not in names
    ]
    switched = switched_services(rollout)
    concerned = [candidate for candidate in rules if _concerns(candidate, rollout, options, switched)]
    for rule in concerned:
        errors += _rule_problems(rule, rollout, options, switched)
    if not errors and not any(rule.name not in options.preview_rules for rule in concerned):
        service = options.root_service or options.pools[0]
        remedy = f"write backendRefs: [{{name: {service}, port: ...}}] in the rule that carries the rollout's traffic"
        errors.append(Problem(("spec", "rules"), f"no rule routes to Service {service}", remedy))
    return errors + list(_profile_problems(route, rollout, profiles))


def _concerns(rule: RouteRule, rollout: Rollout, options: GatewayApiOptions, switched: Collection[str]) -> bool:
    if rule.name and rule.name in (*options.rules, *options.preview_rules):
        return True
    services = [service_in(backend, rollout.namespace) for backend in rule.backends]
    return not options.rules and any(service in switched or is_ours(service, options) for service in services)


def is_ours(service: str, options: GatewayApiOptions) -> bool:
    """Return True if the `gatewayApi` router's options cover this Service.

    That is a Service in `pools`, the root Service, or a per-revision Service whose name starts with the root's name.
    """
    root = options.root_service
    return service in options.pools or (bool(root) and (service == root or service.startswith(f"{root}-")))


def _rule_problems(
    rule: RouteRule, rollout: Rollout, options: GatewayApiOptions, switched: Collection[str]
) -> Iterator[Problem]:
    path = ("spec", "rules", rule.index)
    for service in (service_in(backend, rollout.namespace) for backend in rule.backends):
        if service in switched:
            message = f"this route points to Service {service}, whose selector the `service` router already switches"
            unswitched = options.root_service or " or ".join(options.pools)
            remedy = (
                f"to switch traffic at the gateway, write `name: {unswitched}` in backendRefs; "
                "otherwise remove the `gatewayApi` router, which this route does not need"
            )
            yield Problem((*path, "backendRefs"), message, remedy)
            return
    if not rule.backends:
        service = options.root_service or options.pools[0]
        remedy = f"write backendRefs: [{{name: {service}, port: ...}}]"
        message = "the rule has no backend, so bluegreen cannot tell which port to route to"
        yield Problem((*path, "backendRefs"), message, remedy)
    if rule.body.get("sessionPersistence"):
        message = "sessionPersistence keeps each client on its first revision, even after a promotion or a rollback"
        remedy = "remove sessionPersistence, and store sessions where all revisions can read them"
        yield Problem((*path, "sessionPersistence"), message, remedy)


def _profile_problems(route: Object, rollout: Rollout, profiles: Collection[Object]) -> Iterator[Problem]:
    for index, parent in enumerate(route["spec"].get("parentRefs") or ()):
        if parent.get("kind") != "Service":
            continue
        host = f"{parent['name']}.{parent.get('namespace', rollout.namespace)}.svc."
        for name in (profile["metadata"]["name"] for profile in profiles):
            if name.startswith(host):
                message = f"Linkerd uses ServiceProfile {name} and ignores this route"
                yield Problem(("spec", "parentRefs", index), message, "delete the ServiceProfile")
