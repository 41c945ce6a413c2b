"""What keeps a route from being switched: layers in series, rules that are not there, clients held on one revision."""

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
    """Everything that keeps this route from being a layer of the rollout; empty when it is fine.

    Paths are those of the route. `profiles` are the ServiceProfiles of its namespace.
    """
    rules = rules_of(route)
    names = [one.name for one in rules if one.name]
    found = [
        Problem(("spec", "rules"), f"no rule is named {name}", f"there are: {', '.join(names) or 'none'}")
        for name in (*options.rules, *options.preview_rules)
        if name not in names
    ]
    switched = switched_services(rollout)
    concerned = [one for one in rules if _concerns(one, rollout, options, switched)]
    for rule in concerned:
        found += _rule_problems(rule, rollout, options, switched)
    if not found and not any(one.name not in options.preview_rules for one in concerned):
        service = options.root_service or options.pools[0]
        remedy = f"write backendRefs: [{{name: {service}, port: ...}}] in the one that is to be switched"
        found.append(Problem(("spec", "rules"), f"no rule leads to Service {service}", remedy))
    return found + list(_profile_problems(route, rollout, profiles))


def _concerns(rule: RouteRule, rollout: Rollout, options: GatewayApiOptions, switched: Collection[str]) -> bool:
    if rule.name and rule.name in (*options.rules, *options.preview_rules):
        return True
    services = [service_in(one, rollout.namespace) for one in rule.backends]
    return not options.rules and any(one in switched or is_ours(one, options) for one in services)


def is_ours(service: str, options: GatewayApiOptions) -> bool:
    """Whether it is one of the Services by which the layer reaches a revision."""
    root = options.root_service
    return service in options.pools or (bool(root) and (service == root or service.startswith(f"{root}-")))


def _rule_problems(
    rule: RouteRule, rollout: Rollout, options: GatewayApiOptions, switched: Collection[str]
) -> Iterator[Problem]:
    path = ("spec", "rules", rule.index)
    for service in (service_in(one, rollout.namespace) for one in rule.backends):
        if service in switched:
            message = f"it leads to Service {service}, whose selector the layer `service` switches already"
            apart = options.root_service or " or ".join(options.pools)
            remedy = (
                "so this route needs no layer of its own: leave the router `gatewayApi` out; or, for the gateway to "
                f"switch, write `name: {apart}`"
            )
            yield Problem((*path, "backendRefs"), message, remedy)
            return
    if not rule.backends:
        service = options.root_service or options.pools[0]
        remedy = f"write backendRefs: [{{name: {service}, port: ...}}]"
        yield Problem((*path, "backendRefs"), "it leads nowhere, so that nothing says on which port", remedy)
    if rule.body.get("sessionPersistence"):
        message = "it keeps each client on the revision that answered first, also after a promotion and back"
        remedy = "leave it out, and keep sessions where all revisions read them"
        yield Problem((*path, "sessionPersistence"), message, remedy)


def _profile_problems(route: Object, rollout: Rollout, profiles: Collection[Object]) -> Iterator[Problem]:
    for index, parent in enumerate(route["spec"].get("parentRefs") or ()):
        if parent.get("kind") != "Service":
            continue
        host = f"{parent['name']}.{parent.get('namespace', rollout.namespace)}.svc."
        for name in (one["metadata"]["name"] for one in profiles):
            if name.startswith(host):
                message = f"Linkerd goes by ServiceProfile {name}, and not by this route"
                yield Problem(("spec", "parentRefs", index), message, "delete the ServiceProfile")
