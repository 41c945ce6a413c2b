"""Runs each revision of a rollout as a ReplicaSet named after both, such as `shop-abc123`."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    POD,
    REPLICA_SET,
    ROLLOUT_LABEL,
    SERVICE,
    Object,
    new_write,
)
from bluegreen.backends.kubernetes.owners import FindOwner, is_live
from bluegreen.backends.kubernetes.workloads.config_keeper import ConfigKeeper
from bluegreen.backends.kubernetes.workloads.deleted_owners import split_by_owner
from bluegreen.backends.kubernetes.workloads.deleted_revisions import RevisionMemory
from bluegreen.backends.kubernetes.workloads.empty_values import short_stored_hash
from bluegreen.backends.kubernetes.workloads.kept_port import keep_target, kept_targets
from bluegreen.backends.kubernetes.workloads.live_services import LABEL_ROUTERS, LiveServices
from bluegreen.backends.kubernetes.workloads.pod_metadata import pod_metadata_problem
from bluegreen.backends.kubernetes.workloads.pod_ports import PodPorts, address_port, with_injected
from bluegreen.backends.kubernetes.workloads.pod_template import affinity_patch, with_hash_label
from bluegreen.backends.kubernetes.workloads.pods import (
    exit_counts,
    pods_of,
    ready_addresses,
    unready_reasons,
)
from bluegreen.backends.kubernetes.workloads.readiness_gates import with_readiness_gates
from bluegreen.backends.kubernetes.workloads.rejected_pods import rejected_pods
from bluegreen.backends.kubernetes.workloads.release_hold import ReleaseHold
from bluegreen.backends.kubernetes.workloads.replicaset_metadata import ReplicaSetSync, is_up_to_date
from bluegreen.backends.kubernetes.workloads.replicaset_template import add_anti_affinity, create_replicaset
from bluegreen.backends.kubernetes.workloads.restore_evidence import has_history
from bluegreen.backends.kubernetes.workloads.revisions import DEADLINE, ORDINAL, ReplicaSetRevision, read_revisions
from bluegreen.backends.kubernetes.workloads.template_match import TemplateMatch
from bluegreen.backends.kubernetes.workloads.terminating import TerminatingPods
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS, ReferencedWorkload, scaled_down
from bluegreen.backends.last_observed import LastObserved
from bluegreen.core.record import Record
from bluegreen.core.snapshot import MissingPort, RevisionState, WorkloadsState
from bluegreen.core.spec import JSON, HookPoint, RevisionId, Rollout
from bluegreen.errors import BackendError, Conflict, RecordError, SpecError
from bluegreen.io.first_of import first_of
from bluegreen.ports import Records

AVAILABLE: Final = "availableReplicas"
MAX_WRITE_ATTEMPTS: Final = 10
"""How often to retry a write after a conflict. Conflicts are common, because the status changes with every pod."""
POD_POLL_S: Final = 5.0
"""Seconds between reads of the pods while some are unavailable. Pods are not watched."""
CRASH_POLL_S: Final = 1.0
"""Seconds between reads of the pods while a crash may cause a rollback."""


@frozen
class _Listing:
    """The result of one read: all revisions (oldest first), the declared template, and the list's resourceVersion."""

    replica_sets: list[ReplicaSetRevision]
    match: TemplateMatch
    version: str
    declared: RevisionId
    """The revision ID for `template`, whether or not its ReplicaSet exists yet."""
    garbage: tuple[str, ...] = ()
    """The names of the ReplicaSets that were left out because their Rollout object has been deleted."""
    deleted: Sequence[ReplicaSetRevision] = ()
    """The revisions that were deleted from outside, and can be recreated."""

    @property
    def template(self) -> Mapping[str, JSON]:
        """The pod template of the declared revision."""
        return self.match.template

    def get(self, revision: RevisionId) -> ReplicaSetRevision | None:
        """Return a revision, or None if it does not exist."""
        return next((replica_set for replica_set in self.replica_sets if replica_set.id == revision), None)


class ReplicaSets:
    """Runs a rollout's revisions as ReplicaSets. Implements the `Workloads` interface.

    `owner`, if given, becomes the ReplicaSets' owner reference. If `drives` is True, `observe` also adopts and updates
    ReplicaSets (see `replicaset_metadata`). Otherwise `observe` is read-only. If `addressed` is True, pod addresses are
    reported even if no router needs them. Instances that share a `memory` can recreate each other's revisions.
    Those that decide for one rollout share a `hold`.
    Terminating pods are reported only for a rollout with `afterRetirement` hooks, and only `with_terminating`.

    The revision of a template can depend on the record (see `TemplateMatch`). Pass the `record`, or else the store
    `records`, from which `observe` loads it when that is so.

    Each revision has a concurrency token for conditional writes, which changes only when its spec is written. The
    resourceVersion would not do, because it also changes with every status update.
    """

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(
        self,
        api: Api,
        caches: Informers,
        rollout: Rollout,
        *,
        owner: Object | None = None,
        drives: bool = True,
        addressed: bool = False,
        memory: RevisionMemory | None = None,
        with_terminating: bool = True,
        record: Record | None = None,
        records: Records | None = None,
        hold: ReleaseHold | None = None,
    ) -> None:
        self._api = api
        self._caches = caches
        self._owner = owner
        self.find_owner: FindOwner = lambda: owner
        self._rollout = rollout
        self._workload_ref = ReferencedWorkload(api)
        self._sync = ReplicaSetSync(api, caches, self._workload_ref, owner) if drives else None
        self._config = ConfigKeeper(api, owner, hold or (ReleaseHold() if drives else None))
        self._record = record
        self._records = records
        self._addressed = addressed
        self._with_terminating = with_terminating
        self._memory = memory or (RevisionMemory() if drives else None)
        self._seen = LastObserved("")
        self._observed: _Listing | None = None
        """The last observation. A write can start from it, because the write fails if anything has changed since."""
        self._unavailable = False
        self._down: list[tuple[ReplicaSetRevision, int]] = []
        """The revisions whose next crash may cause a rollback, each with its number of exits."""
        self._terminating = TerminatingPods()
        self._services: Sequence[str] = ()
        """The names of the Services that the last observation depends on."""

    @property
    def _cli_selector(self) -> tuple[str, ...]:
        """The arguments with which a command finds this rollout. Notifications show them."""
        return self._rollout.name, "--backend", "kubernetes", "--namespace", self._rollout.namespace

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        listing = await self._read(rollout, self._records)
        if self._sync is not None and await self._sync.sync(rollout, listing.replica_sets, listing.declared):
            listing = await self._read(rollout, self._records)
        if self._sync is not None and await self._config.sync(
            rollout, listing.match, listing.declared, self.find_owner(), self._load_record
        ):
            listing = await self._read(rollout, self._records)
        clock_s = self._api.server_time_s()
        self._seen.observe(listing.version)
        self._observed = listing
        self._unavailable = any(
            replica_set.count(AVAILABLE) < replica_set.replicas for replica_set in listing.replica_sets
        )
        addressed = self._addressed or any(router.kind not in LABEL_ROUTERS for router in rollout.policy.routers)
        pods = await self._pods(listing.replica_sets) if addressed or self._unavailable else None
        services = LiveServices(self._api, rollout, kept_targets(rollout, listing.replica_sets))
        targets = await services.address_targets() if addressed else []
        if self._sync is not None:
            await keep_target(self._api, rollout, listing.replica_sets, targets)
        port_of = partial(address_port, rollout, targets=targets) if addressed else None
        states = tuple(_state(replica_set, pods, port_of, clock_s) for replica_set in listing.replica_sets)
        missing_ports = await self._missing_ports(services, listing, pods)
        for replica_set in listing.replica_sets:
            # Only the pods show that no injected container has a port whose name is in no template.
            if port_of and (own := pods_of(replica_set, pods or ())) and not any(map(port_of, own)):
                missing_ports += tuple(services.portless(replica_set.id, targets))
        self._services = tuple(services.read)
        states = tuple(
            with_readiness_gates(state, pods_of(replica_set, pods or ()), rollout)
            for state, replica_set in zip(states, listing.replica_sets, strict=True)
        )
        self._down = [
            (replica_set, state.exits)
            for state, replica_set in zip(states, listing.replica_sets, strict=True)
            if _is_down(state) and any(other.replicas for other in states if other is not state)
        ]
        note = "; ".join(filter(None, (pod_metadata_problem(listing.replica_sets), self._config.note(listing.match))))
        if self._sync is not None and (error := self._sync.last_error):
            states = tuple(
                evolve(state, reasons=(*state.reasons, error)) if state.replicas else state for state in states
            )
        restorable = frozenset(revision.id for revision in listing.deleted)
        history = await has_history(self._api, rollout, self._owner, listing.replica_sets)
        state = WorkloadsState(
            listing.declared, states, clock_s, restorable, has_history=history, note=note, _hash=short_stored_hash
        )
        state = evolve(
            state,
            _missing_ports=missing_ports,
            _config=listing.match.config(listing.declared).versioned,
            _originals=listing.match.originals.digests,
            _undo_warnings=tuple(listing.match.undo_warnings(listing.declared)),
            _lost_copies=await self._config.lost(rollout, listing.match, listing.declared),
            _hold=self._config.awaited(listing.match, listing.declared),
            _holds_return=self._config.holds_return,
        )
        if self._with_terminating and any(hook.point is HookPoint.AFTER_RETIREMENT for hook in rollout.policy.hooks):
            state = evolve(state, terminating=await self._terminating.read(self._api, rollout, listing.replica_sets))
        return evolve(state, referenced_template=listing.template) if rollout.workload_ref else state

    async def _missing_ports(
        self, services: LiveServices, listing: _Listing, pods: list[Object] | None
    ) -> tuple[MissingPort, ...]:
        """Return the ports that the revisions lack, including a declared one that has yet to be created."""
        ports = dict[RevisionId, PodPorts]()
        for known in listing.replica_sets:
            template = await self._workload_ref.running_template(known) if known.referenced else known.template
            ports[known.id] = PodPorts.of(template)
        ports.setdefault(listing.declared, PodPorts.of(listing.template))
        missing = await services.missing_ports(ports)
        in_use = {listing.declared, *(known.id for known in listing.replica_sets if known.replicas)}
        if not any(port.revision in in_use for port in missing):  # otherwise an injected container may have the port
            return missing
        pods = await self._pods(listing.replica_sets) if pods is None else pods
        running = {known.id: pods_of(known, pods) for known in listing.replica_sets}
        return await services.missing_ports(with_injected(ports, running))

    async def observe_replicas(self, pods: TerminatingPods | None = None) -> WorkloadsState:
        """Return the revisions without addresses, ports and reasons. Only with `pods` does this read any pod."""
        listing = await self._read()
        states = tuple(_state(replica_set, None, None, None) for replica_set in listing.replica_sets)
        is_alone = sum(bool(state.replicas) for state in states) <= 1  # otherwise the pods make no difference
        terminating = frozenset[RevisionId]()
        if pods is not None and is_alone:
            terminating = await pods.read(self._api, self._rollout, listing.replica_sets)
        return WorkloadsState(listing.declared, states, terminating=terminating, _hash=short_stored_hash)

    def is_up_to_date(self) -> bool:
        """Return True if the ReplicaSets that were last read need no adoption and no update to match the spec."""
        listing = self._observed
        return listing is not None and is_up_to_date(
            self._caches, self._rollout, listing.replica_sets, listing.declared
        )

    async def lacks_copies(self) -> list[RevisionId]:
        """Return the revisions of the last observation whose ConfigMaps have yet to be copied or noted."""
        listing = self._observed or await self._read()
        return await self._config.unfinished(self._rollout, listing.match, listing.declared)

    def continue_from(self, other: ReplicaSets) -> None:
        """Copy the last read of the ReplicaSets from the instance `other`, so that the next write needs no new read."""
        self._rollout = other._rollout
        self._observed = other._observed
        self._record = other._record

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        for attempt in range(MAX_WRITE_ATTEMPTS):
            listing = await self._read_for_write(rollout, attempt)
            known = listing.get(revision)
            name = known.name if known else f"{rollout.name}-{revision}"
            if name in listing.garbage or (known and known.deleting):
                message = f"ReplicaSet {rollout.namespace}/{name} is being deleted, and will be recreated"
                raise BackendError(message, retry_after_s=1)
            if known is None:
                deleted = next((candidate for candidate in listing.deleted if candidate.id == revision), None)
                if deleted and not attempt:
                    continue  # the listing may be from the cache
                done = await self._create(rollout, revision, replicas, listing, deleted)
            else:
                spec: dict[str, Any] = {"replicas": max(known.replicas, replicas)}
                if not known.referenced and revision == listing.declared:
                    spec["minReadySeconds"] = rollout.min_ready_seconds
                if rollout.strategy.anti_affinity and not known.replicas:  # the stable revision has changed since
                    template = await add_anti_affinity(
                        self._api, rollout, with_hash_label(known.template, revision), listing.replica_sets
                    )
                    spec["template"] = affinity_patch(template)
                done = await self._write(known, {"spec": spec})
            if done:
                return
        raise self._write_error(revision)

    async def _create(
        self,
        rollout: Rollout,
        revision: RevisionId,
        replicas: int,
        listing: _Listing,
        deleted: ReplicaSetRevision | None,
    ) -> bool:
        """Create the declared revision, or recreate a `deleted` one. Return False if its ReplicaSet already exists."""
        owner = self._owner
        if deleted is None and revision != listing.declared:
            raise Conflict(f"cannot recreate deleted revision {revision}: the pod template has since changed")
        if deleted and owner and await is_live(self._api, rollout.namespace, owner) is False:
            named = f"{owner['kind']} {owner['metadata']['name']}"
            raise BackendError(f"revision {revision} is not recreated, because {named} is being deleted")
        template = deleted.template if deleted and revision != listing.declared else listing.template
        others = (*listing.replica_sets, *listing.deleted)
        config = deleted.config if deleted else listing.match.config(revision)  # it may not have got its copies yet
        return await create_replicaset(
            self._api,
            rollout,
            revision,
            template,
            config,
            replicas,
            others,
            self.find_owner(),
            is_inherited=owner is None,
        )

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        for attempt in range(MAX_WRITE_ATTEMPTS):
            known = await self._get_unchanged(revision, if_version, attempt)
            if known is None:
                raise Conflict(f"cannot scale down revision {revision}: it no longer exists")
            annotations = {} if replicas else {DEADLINE: None}
            change = {"metadata": {"annotations": annotations}, "spec": {"replicas": min(known.replicas, replicas)}}
            if await self._write(known, scaled_down(self._rollout, known, replicas) if known.referenced else change):
                return
        raise self._write_error(revision)

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        for attempt in range(MAX_WRITE_ATTEMPTS):
            known = await self._get_unchanged(revision, if_version, attempt)
            if known is None:
                return
            if known.replicas or known.status.get("replicas"):
                raise Conflict(f"cannot delete revision {revision}: it still has replicas")
            version = known.body["metadata"]["resourceVersion"]
            with suppress(Conflict, NotFound):
                await self._api.delete(known.kind, self._rollout.namespace, known.name, if_version=version)
                await self._config.delete_copies_of(self._rollout, known)
                return
        raise self._write_error(revision)

    async def changed(self) -> None:
        """Wait until one of the rollout's ReplicaSets, or another object that was read has changed.

        While pods are unavailable, this also returns after `POD_POLL_S` seconds, so that the caller polls the pods.
        It returns sooner after a crash in a revision that is down.
        """
        namespace = self._rollout.namespace
        ref = self._rollout.workload_ref
        labels = f"{ROLLOUT_LABEL}={self._rollout.name}"
        version = self._seen.wait()
        waits = [self._caches.newer(REPLICA_SET, namespace, version, labels=labels)]
        waits += [self._caches.newer(SERVICE, namespace, version, name=name) for name in self._services]
        if ref is not None:
            waits.append(self._caches.newer(KINDS[ref.kind], namespace, version, name=ref.name))
        if self._down:
            waits.append(self._next_crash(self._down))
        if self._sync is not None:
            waits.append(self._config.changed(self._caches, namespace, version))
        with suppress(TimeoutError):
            async with asyncio.timeout(
                POD_POLL_S if self._unavailable or (self._sync and self._sync.last_error) else None
            ):
                await first_of(*waits)

    async def _next_crash(self, down: list[tuple[ReplicaSetRevision, int]]) -> None:
        """Wait until the number of exits changes. A pod that is not ready crashes without changing its ReplicaSet."""
        with suppress(BackendError):  # the next observation reports it
            while True:
                await asyncio.sleep(CRASH_POLL_S)
                pods = await self._pods([replica_set for replica_set, _ in down])
                if any(sum(exit_counts(replica_set, pods)) != exits for replica_set, exits in down):
                    return

    async def _read(self, rollout: Rollout | None = None, records: Records | None = None) -> _Listing:
        """List the revisions. Without `records`, as for a write, the record of the last observation applies."""
        rollout = self._rollout = rollout or self._rollout  # keep it local: a concurrent read may replace the spec
        name = rollout.name
        namespace = rollout.namespace
        bodies, version = await self._caches.lists.labelled(self._api, REPLICA_SET, namespace, ROLLOUT_LABEL, name)
        for body in bodies:
            body["metadata"].pop("managedFields", None)  # unused here, and the listing is kept in memory
        garbage = list[Object]()
        if self._owner or self._sync:  # other callers only display what is running, and would need an extra request
            bodies, garbage = await split_by_owner(self._api, bodies, self._owner)
        template, referenced = await self._workload_ref.read(rollout, has_revisions=bool(bodies))
        revisions = [*([referenced] if referenced else []), *read_revisions(bodies)]
        deleted = self._memory.update(revisions, self.find_owner()) if self._memory else ()
        match = await TemplateMatch.read(self._api, rollout, template, (*revisions, *deleted))
        if records is not None and match.needs_record:
            await self._load_record()
        declared = await self._config.declared(rollout, match, self._record)
        left_out = tuple(body["metadata"]["name"] for body in garbage)
        return _Listing(revisions, match, version, declared, left_out, deleted)

    async def _load_record(self) -> Record | None:
        if self._records is not None:
            with suppress(RecordError, SpecError):  # an undo observes a Rollout even if its spec is invalid
                self._record = (await self._records.load()).record
        return self._record

    async def _read_for_write(self, rollout: Rollout, attempt: int) -> _Listing:
        """Return the rollout's ReplicaSets, for a caller that is about to change one.

        The first try (`attempt` 0) reuses the result of the last `observe`, unless the rollout's spec has changed
        since. A retry lists the ReplicaSets again.
        """
        observed = self._observed
        self._observed = None
        return observed if observed and not attempt and rollout is self._rollout else await self._read(rollout)

    async def _get_unchanged(self, revision: RevisionId, version: str, attempt: int) -> ReplicaSetRevision | None:
        """Return the revision's ReplicaSet, or None if it does not exist.

        Raises `Conflict` if its concurrency token is no longer `version`, which means that its spec was written.
        """
        known = (await self._read_for_write(self._rollout, attempt)).get(revision)
        if known is not None and known.token != version:
            raise Conflict(f"revision {revision} changed since it was read")
        return known

    async def _pods(self, replica_sets: list[ReplicaSetRevision]) -> list[Object]:
        if not any(replica_set.replicas for replica_set in replica_sets):
            return []
        revisions = sorted(replica_set.id for replica_set in replica_sets)  # the pods of any may still be stopping
        labels = f"{HASH_LABEL} in ({','.join(revisions)})"
        return (await self._api.list(POD, self._rollout.namespace, labels=labels))[0]

    async def _write(self, known: ReplicaSetRevision, change: Mapping[str, Any]) -> bool:
        """Apply the merge patch `change` to a revision's ReplicaSet (or `workloadRef` workload).

        `known` is that object as it was last read. If it has been changed or deleted since, write nothing and return
        False. A status update counts as a change.
        """
        metadata = change.get("metadata", {})
        annotations = {**metadata.get("annotations", {}), **new_write()}
        if not known.referenced:
            annotations[ORDINAL] = str(known.ordinal)
        version = known.body["metadata"]["resourceVersion"]
        body = {**change, "metadata": {"resourceVersion": version, "annotations": annotations}}
        with suppress(Conflict, NotFound):
            await self._api.patch(known.kind, self._rollout.namespace, known.name, body)
            return True
        return False

    def _write_error(self, revision: RevisionId) -> BackendError:
        name = f"{self._rollout.namespace}/{self._rollout.name}-{revision}"
        return BackendError(
            f"ReplicaSet {name} could not be written in {MAX_WRITE_ATTEMPTS} attempts: "
            "either another client keeps changing it, or another rollout has a ReplicaSet with this name"
        )


def _is_down(state: RevisionState) -> bool:
    """Return True if nothing is available of a revision that has crashed or is stable. One that starts is not down."""
    is_past_start = state.exited > 0 or state.marked_stable
    return is_past_start and state.replicas > 0 and not state.available


def _state(
    replica_set: ReplicaSetRevision,
    pods: list[Object] | None,
    port_of: Callable[[Object], int | None] | None,
    clock_s: float | None,
) -> RevisionState:
    """Build the `RevisionState` for a ReplicaSet.

    `pods` may be None if all pods are available and no addresses are needed. `port_of` gives the port for a pod's
    address, and is None if the result needs no addresses.
    """
    available = replica_set.count(AVAILABLE)
    own = pods_of(replica_set, pods or ())
    template = replica_set.template or None
    exits = exit_counts(replica_set, own)
    return RevisionState(
        id=replica_set.id,
        ordinal=replica_set.ordinal,
        replicas=replica_set.replicas,
        available=available,
        version=replica_set.token,
        rejected=rejected_pods(replica_set, pods or (), clock_s),
        ready=replica_set.count("readyReplicas"),
        addresses=ready_addresses(own, available, port_of) if port_of else (),
        template=template,
        marked_stable=replica_set.marked_stable,
        exited=len(exits),
        exits=sum(exits),
        _config=replica_set.config.versioned,
        reasons=unready_reasons(own, replica_set.status, template)
        if pods is not None and available < replica_set.replicas
        else (),
    )
