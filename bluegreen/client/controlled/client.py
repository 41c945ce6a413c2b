"""`ObjectClient`, for a Rollout object. It needs only the object's status, so it works with the smallest roles."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.manifest_config_maps import ConfigMapChange
from bluegreen.backends.kubernetes.rollout_client import RolloutClient
from bluegreen.backends.kubernetes.workloads.config_maps import read_existing
from bluegreen.client.client import Applied, Client, Judge, Reading, RecordChange, Request, RolloutGone
from bluegreen.client.controlled import spec
from bluegreen.client.controlled.argo import request_fields
from bluegreen.client.controlled.receipt import Receipt
from bluegreen.client.controlled.rollout_object import NotManaged, RolloutObject, no_release_yet
from bluegreen.client.controlled.send import send_to_controller
from bluegreen.client.controlled.status_check import is_contradicted, with_port_outage
from bluegreen.client.controlled.status_text import progress_lines
from bluegreen.client.controlled.withdrawal import TemplateChange
from bluegreen.client.output import ProgressOutput, show_retry
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stores.base import ManifestObject, NoSuchRollout, RolloutHandle, RolloutStore
from bluegreen.client.stores.cluster import ControlledRollout, declaration_in
from bluegreen.client.stores.observe import read_state
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.operator_command import Command
from bluegreen.core.record import Record, has_ended
from bluegreen.core.spec import JSON, BlueGreen, RevisionId, Rollout
from bluegreen.core.spec.config_maps import config_maps_in
from bluegreen.core.spec.windows import Calendar
from bluegreen.core.verdict import Ending, Goal
from bluegreen.engine.follow import Countdown, PolledSource, follow, with_retries
from bluegreen.errors import CommandError, Conflict, StaleCommand

if TYPE_CHECKING:
    from bluegreen.client.controlled.undo import ObjectSource

ANSWER_S = 120.0
"""How long, in seconds, to wait for a controller to observe a change before assuming that none is running.

That covers a change of leader, and a slow write of the status.
"""
NOTICE_S = 5.0
"""Seconds after which a command reports that no controller has recorded its request."""
ARGO_LAG_S: Final = 30.0
"""Seconds after which Argo is believed that a changed pod template has the same hash."""
CONFIRM_POLL_S: Final = 0.2
"""Seconds between two reads while a change waits to be recorded."""


class ObjectClient(Client):
    """Sends each change to the controller, and reads the progress that the controller publishes.

    A job that applies the object works under Argo's controller too.
    """

    handle: ControlledRollout

    def __init__(self, handle: RolloutHandle) -> None:
        assert isinstance(handle, ControlledRollout)
        self.handle = handle
        self.published: RolloutObject | None = None
        self._document: Object | None = None
        self._uid = ""
        self._digest = ""
        """Identifies the pod template that `apply` has declared, until the controller has named its revision."""
        self._replaced: tuple[str, Countdown] | None = None
        """The revision that Argo had before `apply` changed the template, and for how long its status is in doubt."""
        self._awaited: tuple[RevisionId, int] | None = None
        """The revision that the applied ConfigMaps declare, and the attempt before it, until the status names it."""
        self._receipts: list[Receipt] = []
        """The changes that the controller has yet to record."""
        self._forced: RevisionId | None = None
        """The target of an `undo --force`. A spec cannot say that, so the gate `unfit` is approved instead."""
        self._unstarted: TemplateChange | None = None
        """This client's change of the pod template, until the controller has started its release."""
        self._first: Record | None = None
        """The first record that was read. Any other shows that a controller is running."""

    async def _read(self, *, may_be_new: bool = False) -> RolloutObject:
        is_applied = self._document is not None
        current = await RolloutObject.read(self.handle, may_be_new=may_be_new or is_applied, may_be_argos=is_applied)
        self._uid = self._uid or current.status.uid
        if current.status.uid != self._uid:
            raise NoSuchRollout(f"Rollout {self.handle.name} was deleted")
        self._first = self._first or current.record
        if self._unstarted and self._unstarted.has_started(current):
            self._unstarted = None
        self.published = current
        return current

    async def _checked(self, current: RolloutObject) -> RolloutObject:
        """Mark a status as outdated if the cluster contradicts it. To Argo's, add an outage that it never reports."""
        published = current.progress
        if published is None:
            return current
        if current.is_argos:
            current = evolve(current, argo_progress=await with_port_outage(self.handle, current, published))
        elif current.record == self._first:
            current = evolve(current, is_outdated=await is_contradicted(self.handle, current, published))
        self.published = current
        return current

    async def rollout(self, code: Rollout | None = None) -> Rollout:
        return Rollout(self.handle.plain, BlueGreen("unknown"), {}, namespace=self.handle.namespace)

    async def record(self) -> Record:
        return (await self._read()).requested_record

    async def read(self) -> Reading:
        try:
            return self._reading(await self._checked(await self._read()))
        except NoSuchRollout as error:
            raise RolloutGone(str(error)) from None

    def _reading(self, current: RolloutObject) -> Reading:
        is_answered = not (
            self._lacks_config(current) or self._receipts or self._is_replaced(current) or self._is_behind(current)
        )
        return Reading(current.record, current.progress if is_answered else None)

    def _is_behind(self, current: RolloutObject) -> bool:
        """Return True if Argo's status has the new generation, but still describes the previous pod template.

        Argo writes such a status if the same change has scaled the Rollout, or if its last release was paused.
        """
        if self._replaced is None or (current.progress and current.progress.spec_error):
            return False
        revision, doubt = self._replaced
        return current.status.current == revision and not doubt.is_over

    def _is_replaced(self, current: RolloutObject) -> bool:
        """Return True if another template was applied. A digest is unknown if the workload cannot be read."""
        digest = current.status.digest
        return bool(self._digest and digest) and digest != self._digest

    async def observe(self) -> RolloutState:
        from bluegreen.controller.analysis_runs.measurements import with_measurements  # slow to import

        handle = self.handle
        state = await read_state(handle)
        stored = state.observation.stored
        if stored.record is not None:
            with suppress(Forbidden):
                record = await with_measurements(await handle.api(), handle.namespace, handle.plain, stored.record)
                return evolve(state, observation=evolve(state.observation, stored=evolve(stored, record=record)))
        return state

    async def declared_revision(self) -> tuple[Record | None, RevisionId | None]:
        current = await self._read()
        if current.is_template_recorded:
            return current.record, current.record.current
        return current.record, current.published.declared if current.published else None

    async def unstarted_problem(self, flags: str, *, aborts: bool) -> str:
        current = await self._read()
        revision = current.record.current
        if current.status.seen:  # for example, its active Service does not exist
            return no_release_yet(self.handle, current.status)
        anyway = (
            f". --revision {revision} aborts the current revision anyway, but does not stop the release of a "
            "newer pod template: use undo for that"
        )
        problem = f"the controller has not acted on the latest spec of {self.handle.name}"
        return f"{problem}: check that the controller is running{anyway if revision and aborts else ''}"

    # Changes.

    async def prepare(
        self,
        store: RolloutStore,
        rollout: Rollout,
        objects: Sequence[ManifestObject],
        calendars: tuple[Calendar, ...],
        *,
        has_check: bool,
    ) -> Rollout:
        managed = f"{rollout.name} is a Rollout object that a controller manages"
        if has_check:
            remedy = "nothing was applied: move the test into prePromotionAnalysis, for example as a job metric"
            raise CommandError(f"{managed}, so its release cannot be held for a check; {remedy}")
        if (document := declaration_in(objects, rollout)) is None:
            raise CommandError(f"{managed}: pass the path of its manifest instead of a Rollout")
        if rollout.workload_ref is None:
            document = {**document, "spec": {**document["spec"], "template": rollout.template}}  # with its new image
        self._document = document
        await self._config_change(rollout)
        return rollout

    async def _config_change(self, rollout: Rollout) -> ConfigMapChange:
        change = await ConfigMapChange.read(await self.handle.api(), rollout)
        if change.replaced and (await self._read()).is_argos:
            problem = f"ConfigMap {change.replaced[0]} differs from the cluster's, and Argo releases no ConfigMap"
            raise CommandError(f"{problem}; nothing was applied: use kubectl apply on it first")
        return change

    async def _lacking_copies(self) -> list[RevisionId]:
        current = await self._read()
        return await self.handle.lacking_copies(
            (await spec.EditedObject.holding_template(current)).outline, current.record
        )

    async def foresee(self, rollout: Rollout) -> Applied:
        return Applied(None, None)

    async def apply(self, rollout: Rollout, by: str, *, hold: bool, retry: bool) -> Applied:
        assert self._document is not None  # set by `prepare`
        api = await self.handle.api()
        before = await self._read()
        config = await self._config_change(rollout)
        declare = partial(RolloutClient(api, rollout, self.handle.kind).declare, self._document)
        if config.replaced:  # without the new pod template, the old one would be released with the new values
            await declare(dry_run=True)
        await config.write(self._lacking_copies)
        body, workload = await (with_retries(declare) if config.replaced else declare())
        applied = RolloutObject.of(self.handle, api, body, workload, may_be_new=True, may_be_argos=True)
        if rollout.workload_ref is None or config.declared:
            applied = await spec.without_undo_mark(self.handle, applied)
        self._uid = applied.status.uid
        self._digest = applied.status.digest
        if rollout.workload_ref is None and not config.replaced:  # the earlier template would get the new values
            self._note_change(spec.EditedObject(before, before.kind, before.body), body["spec"]["template"])
        if before.is_argos and before.status.seen and before.status.digest != self._digest:
            self._replaced = before.status.current, Countdown(ARGO_LAG_S)
        is_behind = await self._await_config(applied)
        return Applied(None, applied.record, is_changed=is_behind or not applied.status.seen)

    async def _await_config(self, applied: RolloutObject) -> bool:
        """Note the declared revision if the status names another. ConfigMaps have no generation that would show it."""
        if applied.is_argos or applied.record.current is None:
            return False
        with suppress(spec.NotEditable, Forbidden):
            edited = await spec.EditedObject.holding_template(applied)
            if await read_existing(applied.api, self.handle.namespace, config_maps_in(edited.template)):
                declared = (await edited.workloads(self.handle)).template
                if applied.published is None or applied.published.declared != declared:
                    self._awaited = declared, applied.record.attempt
        return self._awaited is not None

    def _lacks_config(self, current: RolloutObject) -> bool:
        """Return True until the controller has seen the ConfigMaps, or has started a release with later ones."""
        if self._awaited and (progress := current.progress):
            revision, attempt = self._awaited
            if progress.declared == revision or progress.spec_error or current.record.attempt > attempt:
                self._awaited = None
        return self._awaited is not None

    def _note_change(self, before: spec.EditedObject, own: Mapping[str, JSON]) -> None:
        if before.template and before.template != own:
            self._unstarted = TemplateChange(before, own)

    async def withdraw(self) -> bool:
        return self._unstarted is not None and await self._unstarted.withdraw(self.handle, self._read)

    async def request(self, command: Command) -> None:
        while (current := await self._read()).is_argos:
            if current.record.current != command.revision or not current.status.seen:  # the fields name no revision
                raise StaleCommand(f"Argo is not known to be releasing revision {command.revision}")
            with suppress(Conflict):
                return await current.patch_status(request_fields(command.name))
        await send_to_controller(self.handle, command)

    async def change_record(self, change: RecordChange) -> None:
        raise AssertionError("`prepare` refuses a check")

    async def send(self, command: Command, flags: str = "") -> Sequence[str]:
        return self._expect(await send_to_controller(self.handle, command))

    async def set_image(self, image: str, container: str | None) -> tuple[RevisionId, Sequence[str]]:
        before, edited = await spec.set_image(self.handle, image, container)
        self._note_change(before, edited.template)
        revision = (await edited.workloads(self.handle)).template
        receipt = edited.receipt(revision, *edited.sync_warnings("reverse this if Git has another image"))
        return revision, self._expect(receipt)

    async def set_paused(self, paused: bool) -> Sequence[str]:
        return self._expect(await spec.set_paused(self.handle, paused))

    async def undo_source(self, flags: str, *, needs_latest_record: bool) -> ObjectSource:
        from bluegreen.client.controlled.undo import ObjectSource  # slow to import

        def on_sent(receipt: Receipt, undone: Rollout) -> None:
            self._expect(receipt)
            self._forced = undone.forced_revision

        return await ObjectSource.read(self.handle, flags, on_sent, needs_latest_record=needs_latest_record)

    def _expect(self, receipt: Receipt) -> Sequence[str]:
        self._receipts.append(receipt)
        return receipt.notices

    # Waiting.

    async def confirmation(self, output: ProgressOutput, stop: StopSignal) -> Ending:
        if not self._receipts:
            return Ending(Exit.OK)
        receipt = self._receipts[-1]
        answer = Countdown(ANSWER_S)
        notice: Countdown | None = Countdown(NOTICE_S)

        async def judge(current: RolloutObject) -> Ending | None:
            nonlocal notice
            if (confirmation := await with_retries(partial(receipt.confirmation, current))) is not None:
                self._receipts.remove(receipt)
                return Ending(Exit.OK, confirmation)
            if answer.is_over:
                return Ending(stop.received or Exit.TIMED_OUT, receipt.delay_notice(current))
            if notice and notice.is_over:
                notice = None
                output.echo(f"Waiting. {receipt.delay_notice(current)}")
            return None

        source = PolledSource(self._read, await self._read(), interval_s=CONFIRM_POLL_S)
        ending = await follow(source, judge, stop, partial(show_retry, output))
        return ending or Ending(stop.received, receipt.delay_notice(source.last or await self._read()))

    async def follow(
        self, goal: Goal, judge: Judge, output: ProgressOutput, stop: StopSignal, request: Request | None
    ) -> Ending:
        if request is not None:
            if self._document is not None:
                runs = "so a controller runs the release. Watching its progress."
                output.echo(f"{self.handle.plain} is a Rollout object in the cluster, {runs}")
            await request()
        try:
            confirmed = await self.confirmation(output, stop)
            if confirmed.code is not Exit.OK:
                return confirmed
            if confirmed.reason:
                output.echo(confirmed.reason)
            return await self._follow_status(goal, judge, output, stop)
        except (NoSuchRollout, NotManaged) as error:
            if isinstance(error, NotManaged) and self.published is None:
                raise
            return Ending(Exit.DEGRADED, str(error), is_deleted=isinstance(error, NoSuchRollout))

    async def _follow_status(self, goal: Goal, judge: Judge, output: ProgressOutput, stop: StopSignal) -> Ending:
        answer = Countdown(ANSWER_S)
        shown: list[str] = []

        async def judge_object(current: RolloutObject) -> Ending | None:
            if self._is_replaced(current):
                return Ending(Exit.DEGRADED, "another pod template was applied to the Rollout", is_superseded=True)
            if await self._passes_unfit_gate(current):
                return None
            reading = self._reading(current)
            if reading.progress is not None:
                answer.restart()
            if reading.progress is not None and reading.progress.declared is not None:
                self._digest = ""
            ending = await judge(reading)
            if reading.progress is not None and not goal.only_reads:
                lines = progress_lines(current, goal, ending)
                for line in lines:
                    if line not in shown:
                        output.echo(line)
                shown[:] = lines
            if ending.code is None and answer.is_over:
                remedy = "Start a controller of this version, or delete the Rollout."
                return Ending(Exit.TIMED_OUT, f"No controller has observed Rollout {self.handle.name}. {remedy}")
            return ending.if_final()

        async def read() -> RolloutObject:
            current = await self._read(may_be_new=goal.only_reads)
            claims_to_serve = self._reading(current).ending(goal).code in (Exit.OK, Exit.PAUSED)
            return await self._checked(current) if claims_to_serve else current

        source = PolledSource(read, await read())
        return await follow(source, judge_object, stop, partial(show_retry, output)) or Ending(stop.received)

    async def _passes_unfit_gate(self, current: RolloutObject) -> bool:
        """Approve the gate once a forced undo has started, which may be after a hook. Return True if that was sent."""
        record = current.record
        if self._forced is None or record.current != self._forced:
            return False
        target = self._forced
        self._forced = None
        if has_ended(record) or record.approved(UNFIT_GATE):
            return False
        await self.request(Command("approve", target, gate=UNFIT_GATE, reason="undo --force"))
        return True
