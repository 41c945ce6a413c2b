"""Decides what a problem in a gateway's configuration stops: a new release, but never a rollback.

A router is not told whether a call belongs to a rollback. The rollout's ReplicaSets show that, because one of them is
marked as the stable revision.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import suppress

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL
from bluegreen.backends.kubernetes.workloads.revisions import read_revisions
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Shown, Target
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import PermanentBackendError, Problem, SpecError


class ReleaseGuard:
    """Applies the problems of one gateway object to a rollout's releases. `where` names that object in messages."""

    def __init__(self, api: Api, rollout: Rollout, where: str) -> None:
        self._api = api
        self._rollout = rollout
        self._where = where

    def refusal(self, problems: Sequence[Problem]) -> PermanentBackendError:
        """Return the error that names each problem and its remedy."""
        remedy = "; ".join(dict.fromkeys(problem.remedy for problem in problems))
        return PermanentBackendError(self.note(problems), remedy=remedy)

    def note(self, problems: Sequence[Problem]) -> str:
        """Return the problems as one line for the rollout's status, or an empty string if there are none."""
        texts = (str(evolve(problem, remedy="")) if problem.path else problem.message for problem in problems)
        return f"{self._where}: {'; '.join(texts)}" if problems else ""

    async def admit(
        self,
        targets: Collection[Target],
        known: Collection[RevisionId],
        check: Callable[[], Awaitable[list[Problem]]],
    ) -> tuple[list[Target], PermanentBackendError | None]:
        """Return the targets that `prepare` may set up, and the error to raise afterwards if it must leave some out.

        `known` are the revisions that the router already has. `check` is called only if there is another one. If the
        router has no revision yet, the error is raised here, so that nothing is written.
        """
        added = {target.revision for target in targets if target.revision not in known}
        older = await self.rollback_targets() if added and known else frozenset()
        if added <= older:  # a rollback does not wait for checks that cannot refuse it
            return list(targets), None
        problems = await check()
        if not problems:
            return list(targets), None
        if not known:
            raise self.refusal(problems)
        allowed = {*known, *older}
        admitted = [target for target in targets if target.revision in allowed]
        return admitted, self.refusal(problems) if len(admitted) < len(targets) else None

    async def observe(
        self, active: Shown, revisions: Collection[RevisionId], check: Callable[[bool], Awaitable[list[Problem]]]
    ) -> tuple[list[Problem], bool]:
        """Return the problems to report, and whether they keep the switch to `active` from completing.

        The argument of `check` says whether to check the namespace's other objects too. That is done only during a
        promotion, because reading them makes every change to one of them cause a reconcile.
        """
        problems = await check(False)
        if not ((problems or len(revisions) > 1) and await self._is_promotion(active)):
            return problems, False
        problems = await check(True)
        return problems, bool(problems)

    async def _is_promotion(self, active: Shown) -> bool:
        """Return True if `active` is a revision that is newer than the stable one."""
        older = await self.rollback_targets()
        return isinstance(active, str) and bool(older) and active not in older

    async def rollback_targets(self) -> frozenset[RevisionId]:
        """Return the stable revision and all older ones. The result is empty if no revision is stable yet."""
        labels = f"{ROLLOUT_LABEL}={self._rollout.name}"
        revisions = read_revisions((await self._api.list(REPLICA_SET, self._rollout.namespace, labels=labels))[0])
        stable = max((revision.ordinal for revision in revisions if revision.marked_stable), default=-1)
        return frozenset(revision.id for revision in revisions if revision.ordinal <= stable)


def options_of_all[Options](rollout: Rollout, kind: str, read: Callable[[RouterContext], Options]) -> Iterator[Options]:
    """Yield the options of each of the rollout's routers of this kind."""
    for router in rollout.policy.routers:
        if router.kind == kind:
            with suppress(SpecError):  # that router reports its own invalid options
                yield read(RouterContext(router.name, rollout, router.options))
