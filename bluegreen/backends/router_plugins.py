"""Creates the routers that a rollout's policy lists, for any backend."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.backends.probed import Probed
from bluegreen.backends.router_context import RouterContext, RouterFactory
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem, SpecError
from bluegreen.plugins import ROUTERS, NoSuchPlugin, find, installed
from bluegreen.ports import Router, Secrets
from bluegreen.ports.abilities import Closable, has_ability

EXPERIMENTAL: Final = frozenset({"alb", "googleCloud", "kong"})
"""The routers that have been tested only against a fake of their system."""


def make_all[T](
    rollout: Rollout, make: Callable[[str, RouterContext], T], secrets: Secrets | None
) -> tuple[list[T], list[Problem]]:
    """Call `make` with the type and the context of each router, and return the results and the problems.

    A `SpecError` from `make` becomes problems whose paths start at the rollout.
    """
    routers = list[T]()
    problems = list[Problem]()
    for index, spec in enumerate(rollout.policy.routers):
        try:
            routers.append(make(spec.kind, RouterContext(spec.name, rollout, spec.options, secrets)))
        except SpecError as error:
            place = ("spec", "policy", "routers", index, spec.kind)
            problems += [evolve(problem, path=(*place, *problem.path)) for problem in error.problems]
    return routers, problems


def plugin(kind: str, available: Iterable[str]) -> RouterFactory:
    """Return the factory of a router plugin. Raises `SpecError`, which lists `available` if the type is unknown."""
    if kind not in installed(ROUTERS):
        raise SpecError([Problem((), f"unknown router {kind}", f"available: {', '.join(sorted(available))}")])
    try:
        factory: RouterFactory = find(ROUTERS, kind)
    except NoSuchPlugin as error:
        raise SpecError([Problem((), str(error), "install the plugin's dependencies")]) from error
    return factory


def with_probe(router: Router, rollout: Rollout) -> Router:
    """Wrap the router in the probe that the policy declares for it, if there is one."""
    policy = rollout.policy
    probe = next((spec.probe for spec in policy.routers if spec.name == router.name), None)
    return Probed.of(router, probe, settle_s=policy.settle_seconds) if probe else router


async def close_all(routers: Iterable[Router]) -> None:
    """Close each router that has a `close` method, and ignore errors."""
    for router in routers:
        if has_ability(router, Closable):
            with suppress(Exception):
                await router.close()
