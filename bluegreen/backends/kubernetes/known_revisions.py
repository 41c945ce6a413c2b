"""Reads what the checks before a release need to know about a rollout's revisions, with any controller or none."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime

from attrs import define, field

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, REPLICA_SET, ROLLOUT_LABEL, Object, annotations_of
from bluegreen.backends.kubernetes.configmap_records import ConfigMapRecords, record_name
from bluegreen.backends.kubernetes.owners import controller_of
from bluegreen.backends.kubernetes.rollout_client import RolloutStatus, is_written_by_argo, record_in, template_digest
from bluegreen.backends.kubernetes.workloads.adoption import active_selector
from bluegreen.backends.kubernetes.workloads.revisions import ORDINAL, ReplicaSetRevision, read_revisions
from bluegreen.backends.kubernetes.workloads.template_match import TemplateMatch, as_applied
from bluegreen.core.record import Record
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.undo import is_exempt, is_return
from bluegreen.ports import Stored

_EARLIER_NUMBERS = "rollout.argoproj.io/revision-history"


@define
class Revisions:
    """The revisions of a rollout, read at most once. `body` is its Rollout object in the cluster, if it has one."""

    api: Api
    caches: Informers
    rollout: Rollout
    body: Object | None
    _loaded: Stored | None = None
    _listed: dict[str, list[Object]] = field(factory=dict[str, list[Object]])

    async def record_problems(self) -> list[str]:
        """Describe a record that has missed a release, as under a controller. It would send traffic back."""
        name = self.rollout.name
        try:
            record = await self._record()
            revisions = await self._own()
        except Forbidden:  # the release reports that
            return []
        if record is None or record.stable is None:
            return []
        retained = (old.revision for old in record.retained)
        known = (record.stable, record.current, record.previous, *record.stable_order, *retained)
        return [
            f"revision {revision.id} is stable, but the record in ConfigMap {record_name(name)} is older, and would "
            f"send traffic to revision {record.stable}. Delete that ConfigMap to continue from the live revision"
            for revision in revisions
            if revision.marked_stable and revision.replicas and revision.id not in known
        ]

    async def _stable_with(self, template: Object) -> Object | None:
        """Return the stable ReplicaSet of a rollout without the controller, if it has this pod template."""
        record = await self._record()
        for revision in await self._own():
            is_stable = revision.id == record.stable if record else revision.marked_stable
            if is_stable and template_digest(revision.template) == template_digest(template):
                return revision.body
        return None

    async def restart_problems(self, template: Object) -> list[str]:
        """Describe a new `restartAt` for pods that this release would keep. Only a controller restarts them."""
        due = self.rollout.restart_at
        if due is None or (stable := await self._stable_with(template)) is None:
            return []
        stored = (await self._stored()).rollout
        created = datetime.fromisoformat(stable["metadata"]["creationTimestamp"])
        if due <= created or (stored and stored.restart_at == due):
            return []
        return ["spec.restartAt needs the controller. Remove it, and change an annotation of the pod template instead"]

    async def is_new(self) -> bool:
        """Return True if the rollout is known to have no revision to return to."""
        if self.body is not None:
            return not RolloutStatus.of(self.body).stable
        return await self._record() is None and not await self._own()

    async def is_return(self, template: Object) -> bool:
        """Return True if declaring this pod template is known to be a return."""
        record = await self._record()
        known = list[ReplicaSetRevision]()
        with suppress(Forbidden):  # the template alone gives the revision's ID, unless that was adopted
            if record is not None:
                known = await self._own()
            elif self.body is not None:
                status = RolloutStatus.of(self.body)
                unchanged = {status.stable} if status.current == status.stable else set()
                return bool(await self._once_stable_under_argo(status, template) - unchanged)
        return record is not None and is_return(record, await self._declaring(template, known, record))

    async def unless_return(
        self, template: Object | None, problems: list[str], report: Callable[[str], None]
    ) -> list[str]:
        """Return the problems that refuse this pod template. A return must not wait, so its own are only reported."""
        if not (problems and template and await self.is_return(template)):
            return problems
        for problem in problems:
            report(f"warning: {problem}")
        return []

    async def instead_of_unstarted(self, template: Object) -> Object | None:
        """Return the current revision's pod template if `template` would start a release that is no return."""
        record = await self._record()
        if record is None or await self.is_return(template):
            return None
        with suppress(Forbidden):
            known = await self._own()
            if (await self._declaring(template, known, record)).template not in (record.current, record.queued):
                return next((revision.template for revision in known if revision.id == record.current), None)
        return None

    async def is_exempt(self, template: Object) -> bool:
        """Apply `core.undo.is_exempt` to this pod template. Raises `Forbidden` if the revisions may not be listed."""
        if (record := await self._record()) is not None:
            return is_exempt(record, await self._declaring(template, await self._own(), record))
        if self.body is not None:
            return bool(await self._once_stable_under_argo(RolloutStatus.of(self.body), template))
        return await self._stable_with(template) is not None

    async def stable_under_argo(self) -> dict[RevisionId, Object]:
        """Return the stable pod template. Until Argo first switches the active Service, a Deployment may serve it."""
        assert self.body is not None
        status = RolloutStatus.of(self.body)
        if status.active:  # a first revision is already stable before that
            return {one.id: one.template for one in await self.own_under_argo(status) if one.id == status.stable}
        selector, _ = await active_selector(self.api, self.rollout)
        labels = ",".join((*(f"{key}={value}" for key, value in selector.items()), f"!{HASH_LABEL}"))
        running = (body for body in await self._replica_sets(labels) if selector and body["spec"]["replicas"])
        return {RevisionId(body["metadata"]["name"]): body["spec"]["template"] for body in running}

    async def own_under_argo(self, status: RolloutStatus) -> list[ReplicaSetRevision]:
        """Return the revisions that Argo's controller runs, oldest first."""
        listed = await self._replica_sets(HASH_LABEL)
        own = read_revisions(obj for obj in listed if (controller_of(obj) or {}).get("uid") == status.uid)
        return sorted(own, key=_first_number)

    async def _once_stable_under_argo(self, status: RolloutStatus, template: Object) -> set[str]:
        """Return this template's revisions up to the stable one. Argo does not record which of them were stable."""
        own = await self.own_under_argo(status)
        stable = next((_first_number(revision) for revision in own if revision.id == status.stable), 0)
        earlier = (revision for revision in own if _first_number(revision) <= stable)
        return {revision.id for revision in earlier if template_digest(revision.template) == template_digest(template)}

    async def _declaring(self, template: Object, known: list[ReplicaSetRevision], record: Record) -> WorkloadsState:
        """Return the workloads as the engine would see them once `template` is declared, without their availability."""
        states = tuple(RevisionState(one.id, one.ordinal, one.replicas, available=0, version="") for one in known)
        match = await TemplateMatch.read(self.api, self.rollout, as_applied(template, self.rollout), known)
        return WorkloadsState(match.revision(record), states)

    async def _record(self) -> Record | None:
        if self.body is not None:
            return None if is_written_by_argo(self.body) else record_in(self.body)
        return (await self._stored()).record

    async def _stored(self) -> Stored:
        if self._loaded is None:
            with suppress(Forbidden):
                await self._own()  # first, so that a release in between is in the record
            records = ConfigMapRecords(self.api, self.caches, self.rollout.name, self.rollout.namespace)
            self._loaded = await records.load()
        return self._loaded

    async def _own(self) -> list[ReplicaSetRevision]:
        return read_revisions(await self._replica_sets(f"{ROLLOUT_LABEL}={self.rollout.name}"))

    async def _replica_sets(self, labels: str) -> list[Object]:
        if labels not in self._listed:
            self._listed[labels], _ = await self.api.list(REPLICA_SET, self.rollout.namespace, labels=labels)
        return self._listed[labels]


def _first_number(revision: ReplicaSetRevision) -> int:
    """Return the number that a revision was created with. Argo renumbers it as soon as it is declared again."""
    annotations = annotations_of(revision.body)
    earlier = annotations.get(_EARLIER_NUMBERS, "").split(",")
    earlier.append(annotations.get(ORDINAL, ""))  # bluegreen may have renumbered it before Argo took over
    return min((int(number) for number in earlier if number.isdecimal()), default=revision.number)
