"""Small searches: rollouts with few different delays, and nothing that goes wrong unless it is asked for."""

from __future__ import annotations

from typing import Any

from attrs import evolve

from bluegreen.core.gates import Stage
from bluegreen.core.spec import ApprovalRule, Dependency, Hook, HookPoint, Rollout
from bluegreen.testing.explorer import Scope
from bluegreen.testing.explorer.bounds import FAULTS, Check
from bluegreen.testing.explorer.search import Explored, Search
from tests.support.worlds import rollout
from tests.testing.explorer.pair_search import PairScope

CALM: dict[str, Any] = {**dict.fromkeys(FAULTS, 0), "commands": ()}


def quick(**fields: Any) -> Rollout:
    """A rollout of one replica on two layers, with delays of half a minute and a minute, or none."""
    delays: dict[str, Any] = {
        "layers": ("edge", "mesh"),
        "replicas": 1,
        "settle_seconds": 0,
        "drain_min_seconds": 0,
        "scale_down_delay_seconds": 30,
        "abort_scale_down_delay_seconds": 30,
        "layer_deadline_seconds": 60,
        "progress_deadline_seconds": 60,
    }
    return rollout("v1", **{**delays, **fields})


def bad_days(engines: int = 2) -> dict[str, Scope]:
    """Return a search for each kind of trouble that a cluster adds to the usual faults, by name."""

    def scope(declared: Rollout, **bounds: Any) -> Scope:
        return Scope(declared, **{**CALM, "engines": engines, "commands": ("abort",), **bounds})

    def one_router(**fields: Any) -> Rollout:
        return quick(layers=("edge",), **fields)

    gated = one_router(gates=(Check(),))
    previewed = one_router(gates=(Check(),), preview_service="preview")
    approved = one_router(approvals=(ApprovalRule("business"),))
    scaled: dict[str, Any] = {"begins": "promoted", "pod_failures": 1}
    return {
        "a full quota": scope(one_router(replicas=3), scaled_from=2, capacity=4, **scaled),
        "a quota with room to race for": scope(one_router(replicas=4), scaled_from=2, capacity=5, **scaled),
        "unready pods": scope(one_router(replicas=4), **scaled),
        "no room for the new revision": scope(one_router(replicas=2), capacity=3, commands=("abort", "retry")),
        "scaled down during analysis": scope(
            quick(gates=(Check("after", Stage.POST_PROMOTION),)), scaled_from=2, begins="promoting"
        ),
        "scaled to zero during analysis": scope(
            one_router(replicas=0, gates=(Check("after", Stage.POST_PROMOTION),)), scaled_from=1, begins="promoting"
        ),
        "a deleted revision": scope(gated, outsiders=1),
        "a deleted revision that can be restored": scope(gated, outsiders=1, restorable=True),
        "a lost record": scope(gated, record_losses=1),
        "a lost record during analysis": scope(
            one_router(gates=(Check("after", Stage.POST_PROMOTION),)), record_losses=1, begins="promoting"
        ),
        "readiness gates": scope(previewed, preview=True, needs_traffic=True),
        "a preview after an abort": scope(previewed, preview=True, commands=("abort", "retry"), pod_failures=1),
        "a freeze": scope(quick(), commands=("freeze", "promote-full"), crashes=1),
        "a freeze in an outage": scope(one_router(), commands=("freeze", "promote-full", "undo"), pod_failures=1),
        "withdrawn approvals": scope(approved, commands=("freeze", "promote-full", "abort"), given_up=1),
        "two operators": scope(one_router(), commands=("undo", "undo", "abort"), begins="promoted"),
        "a crash loop": scope(one_router(), commands=(), begins="promoted", pod_failures=2),
        "a first deployment in a freeze": scope(one_router(), commands=("freeze", "abort"), templates=()),
    }


def rollbacks(engines: int = 1) -> dict[str, Scope]:
    """Return the searches in which undos, syncs, pushes, aborts and crashes come in any order, by name.

    After an undo, `apply` either declares the undone revision again, as a sync does, or pushes the next one.
    """

    def scope(*commands: str, gates: tuple[Check, ...] = (), fields: Any = (), **bounds: Any) -> Scope:
        usual_fields = {"layers": ("edge",), "abort_scale_down_delay_seconds": None, "gates": gates}
        usual = {"engines": engines, "begins": "promoted", "templates": ("v2", "v3"), "answers": (True, False)}
        declared = quick(**{**usual_fields, **dict(fields)})
        return Scope(declared, **{**CALM, **usual, "commands": commands, "ticks": 2, **bounds})

    analysis = (Check("after", Stage.POST_PROMOTION),)
    stopped = {"scale_down_delay_seconds": 0}
    return {
        "an undo after the scale-down": scope("undo", gates=analysis, fields=stopped, templates=("v2",)),
        "a sync or a push after an undo": scope("undo", "apply", "apply"),
        "a fix that overtakes an undo": scope("undo", "apply", gates=analysis, fields=stopped),
        "a push between two undos": scope("undo", "undo", "apply", fields=stopped, ticks=1),
        "a sync and an abort": scope("undo", "apply", "abort", "retry", ticks=1),
        "a gated revert": scope("undo", "undo", gates=analysis, fields={**stopped, "rollback_window_revisions": 0}),
        "an undo on two routers": scope("undo", "apply", fields={"layers": ("edge", "mesh")}, ticks=1),
        "a crash and a push": scope("apply", gates=(Check(),), pod_failures=1),
        "a crash and an undo": scope("undo", "apply", fields={"replicas": 2}, pod_failures=1, ticks=1),
        "a crash after the scale-down": scope(fields=stopped, pod_failures=3, ticks=3),
    }


def api(layers: tuple[str, ...] = ("edge",), **bounds: Any) -> Scope:
    """Return a search of api, whose analysis after the promotion may fail, and which an operator may undo."""
    declared = evolve(quick(layers=layers, gates=(Check("analysis", Stage.POST_PROMOTION),)), name="api")
    usual = {"engines": 1, "commands": ("apply", "undo"), "answers": (True, False), "terminating": True}
    return Scope(declared, **{**CALM, **usual, **bounds})


def web(layers: tuple[str, ...] = ("edge",), version: str = "2", **bounds: Any) -> Scope:
    """Return a search of web, whose new revision needs the new revision of api. `ticks` lets its deadlines pass."""
    declared = quick(layers=layers, after=(Dependency("api", version=version),), scale_down_delay_seconds=0)
    return Scope(evolve(declared, name="web"), **{**CALM, "engines": 1, "ticks": 0, **bounds})


def pairs(*, large: bool = False) -> dict[str, PairScope]:
    """Return the searches of web and api together, by name. The large ones are for `make explore`."""
    faults: dict[str, Any] = {"crashes": 1, "given_up": 1, "pod_failures": 1}
    if large:
        two = ("edge", "mesh")
        return {
            "all faults in api": PairScope(api(ticks=1, **faults), web()),
            "two routers each": PairScope(api(two, ticks=1), web(two)),
            "two engines each": PairScope(api(engines=2, ticks=1), web(engines=2), approves=True),
            "all faults in web": PairScope(api(), web(commands=("promote-full",), ticks=1, **faults)),
        }
    return {
        "api crashes and writes late": PairScope(api(crashes=1, given_up=1, ticks=1), web()),
        "the pods of api fail": PairScope(api(pod_failures=1, ticks=1), web()),
        "web crashes and writes late": PairScope(api(), web(crashes=1, given_up=1)),
        "promote --full": PairScope(api(), web(commands=("promote-full",))),
        "approve --gate": PairScope(api(), web(), approves=True),
        "a first deployment": PairScope(api(), web(templates=(), ticks=1)),
        "a first deployment behind a route to all pods": PairScope(api(), web(templates=()), selects_all=True),
    }


def contract_step(**bounds: Any) -> Scope:
    """Return a search of a release with an `afterRetirement` hook, and a rollback window that gives a fast track."""
    hook = Hook("contract", HookPoint.AFTER_RETIREMENT, "command", {"argv": ["migrate"]}, deadline_seconds=60)
    declared = quick(layers=("edge",), hooks=(hook,), rollback_window_revisions=2)
    usual = {"engines": 1, "commands": ("undo",), "answers": (True, False), "terminating": True, "begins": "promoting"}
    return Scope(declared, **{**CALM, **usual, "ticks": 1, **bounds})


def hooks_at_work() -> dict[str, Scope]:
    """Return the searches in which commands and declarations meet running hooks, by name."""

    def hook(point: HookPoint, **fields: Any) -> Hook:
        return Hook("step", point, "command", {"argv": ["true"]}, deadline_seconds=60, **fields)

    def scope(hooks: tuple[Hook, ...], *commands: str, **bounds: Any) -> Scope:
        templates = ("v2", "v3") if "apply" in commands else ("v2",)
        usual = {"engines": 1, "commands": commands, "templates": templates, "answers": (True, False), "ticks": 0}
        return Scope(quick(layers=("edge",), hooks=hooks), **{**CALM, **usual, **bounds})

    migrate = hook(HookPoint.BEFORE_PREVIEW)
    revert = hook(HookPoint.ON_ABORT)
    purge = hook(HookPoint.AFTER_PROMOTION, always=True)
    return {
        "a push": scope((migrate,), "apply"),
        "a push and an abort": scope((migrate, revert), "apply", "abort"),
        "a push, a crash and a deadline": scope(
            (migrate, hook(HookPoint.BEFORE_PROMOTION)), "apply", crashes=1, ticks=1
        ),
        "a retry": scope((migrate,), "abort", "retry", engines=2),
        "promote --full": scope((migrate, revert), "abort", "promote-full"),
        "an always hook and an undo": scope((purge,), "undo"),
        "an always hook and an abort": scope((purge, revert), "abort", "promote-full", pod_failures=1),
        "an always hook and a push": scope((purge,), "apply", "undo", "promote-full"),
    }


def search(declared: Rollout | None = None, *, liveness: bool = True, **bounds: Any) -> Search:
    """A search in which only what is named here goes wrong."""
    return Search(Scope(declared or quick(), **{**CALM, **bounds}), liveness=liveness)


def explored(
    declared: Rollout | None = None, *, limit_states: int | None = None, liveness: bool = True, **bounds: Any
) -> Explored:
    """What such a search finds."""
    return search(declared, liveness=liveness, **bounds).run(limit_states)
