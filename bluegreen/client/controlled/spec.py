"""Changes one field of a Rollout object's spec, or the pod template of the workload that its `workloadRef` names."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, Refused, server_message
from bluegreen.backends.kubernetes.client.kinds import Kind, Object, annotations_of, labels_of
from bluegreen.backends.kubernetes.rollout_client import workload_ref_in
from bluegreen.backends.kubernetes.workloads.config_maps import read_existing
from bluegreen.backends.kubernetes.workloads.pod_template import without_added_metadata
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.client.controlled.ownership import return_template
from bluegreen.client.controlled.receipt import SpecReceipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core import commands
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import JSON, BlueGreen, RevisionId, Rollout, WorkloadRef
from bluegreen.core.spec.config_maps import application_of, config_maps_in, mark_in, with_mark
from bluegreen.core.undo import require_corrected
from bluegreen.errors import BackendError, Conflict, IllegalCommand

_ARGO_CD: Final = frozenset(
    {
        "argocd.argoproj.io/tracking-id",
        "argocd.argoproj.io/instance",
        "argocd-controller",
        "argocd-application-controller",
    }
)
"""Argo CD's annotation, label and field managers. Its label `app.kubernetes.io/instance` is also set by most charts."""
_FLUX: Final = frozenset({"kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name"})
"""The labels that Flux puts on every object of a Kustomization or a HelmRelease."""


class NotEditable(IllegalCommand):
    """The object is missing, or the API server does not let this user change it in this way."""


@frozen
class EditedObject:
    """One version of the object that a command changes: the Rollout `current` itself, or its workload."""

    current: RolloutObject
    kind: Kind
    body: Object

    @staticmethod
    async def holding_template(current: RolloutObject) -> EditedObject:
        """Return the object that has the Rollout's pod template. Raises `NotEditable` if that cannot be read."""
        if not current.body["spec"].get("workloadRef"):
            return EditedObject(current, current.kind, current.body)
        ref = workload_ref_in(current.body)
        problem = "it names no Deployment, ReplicaSet or PodTemplate"
        if (kind := KINDS.get(str(ref.get("kind")))) and ref.get("name"):
            try:
                body = await current.api.get(kind, current.body["metadata"]["namespace"], ref["name"])
                return EditedObject(current, kind, body)
            except (NotFound, Forbidden) as error:
                problem = server_message(error) if isinstance(error, Forbidden) else str(error)
        raise NotEditable(f"the Rollout's workloadRef cannot be read: {problem}")

    @property
    def is_workload(self) -> bool:
        """Whether this is the workload that `workloadRef` names."""
        return self.kind != self.current.kind

    @property
    def template(self) -> Mapping[str, JSON]:
        """The pod template as the object has it. A PodTemplate has it outside of a spec."""
        return self.body.get("spec", self.body).get("template") or {}

    @property
    def outline(self) -> Rollout:
        """A rollout that has only the names and the pod template, so that it exists even if the spec is invalid."""
        metadata = self.current.body["metadata"]
        rollout = Rollout(metadata["name"], BlueGreen(metadata["name"]), self.template, namespace=metadata["namespace"])
        rollout = evolve(rollout, _application=application_of(self.current.body))
        if not self.is_workload:
            return rollout
        ref = WorkloadRef(kind=self.kind.name, name=self.body["metadata"]["name"])
        return evolve(rollout, template=without_added_metadata(self.template), workload_ref=ref)

    async def workloads(self, handle: RolloutHandle) -> WorkloadsState:
        """Observe the revisions, and find which of them the pod template declares."""
        async with handle.connect(self.outline) as backend:
            return await backend.workloads.observe(self.outline)

    async def patch(self, fields: Mapping[str, JSON], *, dry_run: bool = False) -> EditedObject:
        """Replace the fields at these JSON pointers. Raises `Conflict` if the object has changed since it was read."""
        metadata = self.body["metadata"]
        fields = {"/metadata/resourceVersion": metadata["resourceVersion"], **fields}
        patch = [{"op": "add", "path": path, "value": value} for path, value in fields.items()]
        try:
            body = await self.current.api.patch(
                self.kind, metadata["namespace"], metadata["name"], patch, dry_run=dry_run
            )
        except Forbidden as error:
            raise NotEditable(
                f"you may not edit {self.kind.name} {metadata['name']} ({server_message(error)})"
            ) from error
        except Refused as error:
            raise NotEditable(f"the API server refuses the change: {server_message(error)}") from error
        except BackendError as error:
            if "failed calling webhook" in str(error):  # an admission webhook is down, and its policy is to refuse
                raise NotEditable(str(error)) from error
            raise
        if not dry_run and fields.keys() & self.template_field({}):
            await return_template(self.current.api, self.kind, self.body)
        return EditedObject(self.current if self.is_workload else evolve(self.current, body=body), self.kind, body)

    def template_field(self, template: Mapping[str, JSON]) -> dict[str, JSON]:
        """Return the argument of `patch` that declares this pod template."""
        return {"/spec/template" if "spec" in self.body else "/template": template}

    def receipt(self, revision: RevisionId | None, *warnings: str) -> SpecReceipt:
        """Return the receipt for this version, which declares `revision`."""
        generation = self.body["metadata"].get("generation", 0)
        notices = tuple(f"warning: {warning}" for warning in warnings)
        return SpecReceipt(self.current.record.attempt, generation, self.is_workload, revision, notices)

    def sync_warnings(self, effect: str) -> list[str]:
        """Return a warning if Argo CD or Flux manages the object. `effect` says what its next sync will do."""
        metadata = self.body["metadata"]
        marks = {**labels_of(self.body), **annotations_of(self.body)}
        names = {*marks, *(entry.get("manager") for entry in metadata.get("managedFields") or ())}
        has_flux = names & _FLUX and marks.get("kustomize.toolkit.fluxcd.io/reconcile") != "disabled"
        tool = "Argo CD" if names & _ARGO_CD else "Flux" if has_flux else ""
        warning = f"{tool} manages {self.kind.name} {metadata['name']}, so a sync will {effect}"
        return [f"{warning}. Make the change in Git too"] if tool else []


async def set_paused(handle: RolloutHandle, paused: bool) -> SpecReceipt:
    """Set `spec.paused`."""
    while True:
        current = await RolloutObject.read(handle)
        edited = EditedObject(current, current.kind, current.body)
        with suppress(Conflict):
            if bool(current.body["spec"].get("paused")) != paused:
                edited = await edited.patch({"/spec/paused": paused})
            return edited.receipt(None, *edited.sync_warnings("reverse this if Git has another spec.paused"))


async def set_image(handle: RolloutHandle, image: str, container: str | None) -> tuple[EditedObject, EditedObject]:
    """Change one image in the pod template. Return the object before and after that."""
    while True:
        edited = await EditedObject.holding_template(await RolloutObject.read(handle))
        rollout = commands.set_image(
            evolve(edited.outline, template=edited.template, workload_ref=None), image, container
        )
        names = config_maps_in(edited.template)
        if names and rollout.template != edited.template:
            workloads = await edited.workloads(handle)
            require_corrected(workloads)
            if any(state._config for state in workloads.revisions):
                # They are part of the new revision's ID, so an account that may not read them is refused now.
                await read_existing(edited.current.api, rollout.namespace, names)
        with suppress(Conflict):
            return edited, await edited.patch(edited.template_field(rollout.template))


async def without_undo_mark(handle: RolloutHandle, current: RolloutObject) -> RolloutObject:
    """Remove the mark with which an `undo` overrules the ConfigMaps, so that the manifest's values are declared."""
    while mark_in(EditedObject(current, current.kind, current.workload or current.body).template):
        edited = await EditedObject.holding_template(current)
        with suppress(Conflict):
            await edited.patch(edited.template_field(with_mark(edited.template, "")))
        current = await RolloutObject.read(handle, may_be_new=True, may_be_argos=True)
    return current
