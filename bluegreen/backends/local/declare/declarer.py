"""Declares a revision: names it after its secrets, and stores the settings with which it always starts."""

from __future__ import annotations

import asyncio
import logging
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.default_backend import local_option
from bluegreen.backends.dropped_values import alike_revision
from bluegreen.backends.local.declare.inputs import RevisionInputs, collect, collect_applied
from bluegreen.backends.local.declare.sources import SecretSources, not_found
from bluegreen.backends.local.runtime.env_sources import SECRET, Inputs, references, resolve
from bluegreen.backends.local.runtime.pod import POD, Exec, LocalPod, read_pod
from bluegreen.backends.local.runtime.user import User, read_user
from bluegreen.backends.local.state.declarations import RevisionSettings, read_settings, write_settings
from bluegreen.backends.local.state.image_code import added_code, overwritten_code
from bluegreen.backends.local.state.image_files import scan_image
from bluegreen.backends.local.state.store import RevisionRow, StateStore
from bluegreen.codec import load_record
from bluegreen.core.spec import JSON, RevisionId, Rollout, revision_name
from bluegreen.errors import BackendError, PermanentBackendError, Problem, SpecError
from bluegreen.io.paths import exists
from bluegreen.io.processes import as_bytes, base_environment

log = logging.getLogger("bluegreen")

INPUTS_ANNOTATION: Final = "bluegreen.dev/inputs"
"""The pod template annotation that makes a change to a Secret or ConfigMap a new revision."""
_SYSTEM_DIRECTORY: Final = re.compile(r"(/usr(/local)?|/snap)?/(s?bin|games)/?")


async def check_first_declaration(sources: SecretSources) -> None:
    """Raise the error that declaring the first revision of a rollout would raise, without touching anything."""
    if pod := _pod_of(sources.rollout):
        _user_of(sources.rollout)
        await collect(references(pod.variables), sources, RevisionInputs(), applied=True)


@frozen
class Declarer:
    """Declares the revisions of one rollout. Any process may do so, not only the supervisor."""

    store: StateStore
    sources: SecretSources

    async def identify(self, rollout: Rollout, previous: Rollout | None, *, applied: bool) -> Rollout:
        """Return the rollout with the pod template that `declare` would return."""
        return (await self._resolve(rollout, previous, applied=applied))[0]

    async def preview(self, rollout: Rollout, previous: Rollout) -> tuple[RevisionSettings | None, Inputs | None]:
        """Return the settings and the copy of the secrets that an earlier revision has once it is declared again."""
        rollout, inputs = await self._resolve(rollout, previous, applied=False)
        revision = revision_name(rollout.template)
        settings = read_settings(self.store, revision)
        if pod := _pod_of(rollout):
            row = self.store.revision(revision)
            settings = (
                self._new_settings(rollout, pod, row, revision_name(previous.template), applied=False) or settings
            )
        return settings, inputs.values if inputs else self.sources.copies.read(revision)

    async def declare(self, rollout: Rollout, previous: Rollout | None, *, applied: bool) -> Rollout:
        """Store the settings and secrets of the rollout's revision, and return the rollout to be stored.

        `previous` is the rollout that it replaces. `applied` is False for a change to that rollout, such as a new
        image. A revision that has been ready keeps its settings.
        """
        rollout, inputs = await self._resolve(rollout, previous, applied=applied)
        pod = _pod_of(rollout)
        if pod is None:
            return rollout  # the error is reported when the revision is started
        revision = revision_name(rollout.template)
        before = revision_name(previous.template) if previous else revision
        if applied:
            await self.require_same_code(rollout, before)
        row = self.store.revision(revision)
        settings = self._new_settings(rollout, pod, row, before, applied=applied)
        if settings is not None:
            external = (inputs or self._stored_inputs(revision)).external
            write_settings(self.store, revision, evolve(settings, external=external))
        if inputs is not None:
            self.sources.copies.write(revision, inputs.values)
            _warn_of_secret_arguments(pod, inputs)
        if applied:
            sources = evolve(self.sources, rollout=rollout)
            sources.copies.write_applied(await collect_applied(sources, references(pod.variables)))
        else:
            await self._warn_of_changed_secrets(pod, revision)
        self._forget_unused(revision, before)
        await self._warn_of_changed_files(revision)
        return rollout

    async def require_same_code(self, rollout: Rollout, before: RevisionId) -> None:
        """Raise `SpecError` if the rollout's revision has been ready, and its paths now lead to other code.

        Declaring it would release nothing. A new revision in its place could not be rolled back, because the earlier
        files are gone. `before` is the revision that is declared now.
        """
        row = self.store.revision(revision_name(rollout.template))
        pod = _pod_of(rollout)
        if pod is None or row is None:
            return
        fixed = read_settings(self.store, row.id) if row.was_ready else None
        if fixed is None:
            return
        folder = rollout.policy.local.folder
        working_dir = _real_path(folder, pod.working_dir)
        image_path = _real_path(working_dir, pod.image)
        if folder and folder == fixed.declared_folder:
            _require_same_target("image", row.id, fixed.image_path, image_path)
            if row.id == before:  # a revert may come from a new checkout, and returns to the revision's own directory
                _require_same_target("workingDir", row.id, fixed.working_dir, working_dir)
        if not os.path.exists(as_bytes(image_path)):  # the manifest has moved without the image
            return
        place = self.sources.copies.place
        if path := await asyncio.to_thread(
            lambda: overwritten_code(fixed, image_path) or added_code(fixed, image_path, place)
        ):
            message = f"{path} has changed since revision {row.id} was released, and a change in place is no release"
            remedy = (
                "put this version in a new directory, such as releases/v2, and make that the image. Restore the old "
                "files for a rollback, and keep generated files in var/ or tmp/"
            )
            raise SpecError([Problem((*POD, "containers", 0, "image"), message, remedy)])

    async def warn_of_changes(self) -> None:
        """Warn if the secrets or the files of the stable or the declared revision have changed since its release."""
        revisions = (self._stable(), revision_name(self.sources.rollout.template))
        for row in self.store.revisions():
            if row.id in revisions and row.wanted and (pod := read_pod(row.template, command=row.command)[0]):
                await self._warn_of_changed_secrets(pod, row.id)
                await self._warn_of_changed_files(row.id)

    def _stable(self) -> RevisionId | None:
        record_text, _ = self.store.stored_texts()
        return load_record(record_text).stable if record_text else None

    def _forget_unused(self, revision: RevisionId, before: RevisionId) -> None:
        """Delete what is left of revisions that were replaced before they had replicas.

        A revision that was declared later than `before` is kept, because another command may be releasing it. That
        command writes the settings before the copy, so they are read here in the opposite order.
        """
        copied = self.sources.copies.revisions()
        declared = list(self.store.declarations())
        recent = declared[declared.index(before) :] if before in declared else declared
        used = {revision, before, *recent, *(stored.id for stored in self.store.revisions())}
        for unused in {*declared, *copied} - used:
            self.forget(unused)

    async def settings_for_start(self, rollout: Rollout, revision: RevisionId) -> RevisionSettings | None:
        """Return the settings of a revision that has never been ready, completed by the supervisor.

        This declares the revision if that has not happened, because an engine can run a rollout without applying it.
        """
        settings = read_settings(self.store, revision)
        pod = _pod_of(rollout)
        is_outdated = settings is None or settings.declared_folder != rollout.policy.local.folder
        if pod is not None and is_outdated and revision == revision_name(rollout.template):
            inputs = self._stored_inputs(revision)
            if wanted := references(pod.variables):
                sources = evolve(self.sources, rollout=rollout)
                inputs = await collect(wanted, sources, inputs, applied=settings is None)
                self.sources.copies.write(revision, inputs.values)
            try:
                settings = evolve(_current_settings(rollout, pod), external=inputs.external)
            except SpecError as error:
                raise PermanentBackendError(
                    f"revision {revision} cannot start: {error}", remedy="apply it again"
                ) from error
        if settings is not None:
            path = {name: value for name, value in base_environment().items() if name == "PATH"}
            settings = evolve(settings, environment={**path, **settings.environment})
            write_settings(self.store, revision, settings)
        return settings

    def forget(self, revision: RevisionId) -> None:
        """Delete a revision's settings and its copy of the secrets."""
        self.store.set_declaration(revision, None)  # first, because it refuses a folder that is not ours to change
        self.sources.copies.remove(revision)

    async def _resolve(
        self, rollout: Rollout, previous: Rollout | None, *, applied: bool
    ) -> tuple[Rollout, RevisionInputs | None]:
        """Return the rollout with the pod template of its revision, and the inputs to copy, if any."""
        rollout, inputs = await self._with_inputs(rollout, previous, applied=applied)
        return self._with_known_template(rollout, previous), inputs

    def _with_known_template(self, rollout: Rollout, previous: Rollout | None) -> Rollout:
        """Replace a new pod template with that of an existing revision, if they differ only in dropped values."""
        known = {row.id: row.template for row in self.store.revisions()}
        declared = {revision_name(previous.template): previous.template} if previous else {}
        known |= declared  # it has no row during its `beforePreview` hooks
        if revision_name(rollout.template) in known:
            return rollout
        alike = alike_revision(rollout.template, known, self._stable(), *declared)
        matched = rollout.with_template(known[alike]) if alike else rollout
        return matched if _pod_of(matched) == _pod_of(rollout) else rollout  # no value that has an effect is lost

    async def _with_inputs(
        self, rollout: Rollout, previous: Rollout | None, *, applied: bool
    ) -> tuple[Rollout, RevisionInputs | None]:
        """Return the rollout with its annotation, and the inputs to copy, or None if there is nothing to copy."""
        pod = _pod_of(rollout)
        wanted = references(pod.variables) if pod else []
        is_annotated = INPUTS_ANNOTATION in _annotations(rollout.template)
        if not wanted:
            return rollout, None
        before = self._stored_inputs(revision_name(previous.template)) if previous else RevisionInputs()
        if is_annotated and self._is_declared(revision_name(rollout.template)):
            has_same_inputs = previous is not None and _fingerprint_of(previous) == _fingerprint_of(rollout)
            return rollout, before if has_same_inputs and before.values else None  # this repairs a damaged copy
        sources = evolve(self.sources, rollout=rollout)
        inputs = await collect(wanted, sources, before, applied=applied or not is_annotated)
        fingerprint = sources.copies.fingerprint([inputs.values, inputs.external])
        annotations = {**_annotations(rollout.template), INPUTS_ANNOTATION: fingerprint}
        metadata = {**(rollout.template.get("metadata") or {}), "annotations": annotations}
        return rollout.with_template({**rollout.template, "metadata": metadata}), inputs

    def _is_declared(self, revision: RevisionId) -> bool:
        """Return False also if a declaration was interrupted before it had written the copy."""
        is_complete = exists(self.sources.copies.path(revision)) or self.store.revision(revision) is not None
        return is_complete and revision in self.store.declarations()

    def _stored_inputs(self, revision: RevisionId) -> RevisionInputs:
        settings = read_settings(self.store, revision)
        with suppress(PermanentBackendError):  # a damaged copy is replaced
            return RevisionInputs(self.sources.copies.read(revision) or {}, settings.external if settings else ())
        return RevisionInputs()

    def _new_settings(
        self, rollout: Rollout, pod: LocalPod, row: RevisionRow | None, before: RevisionId, *, applied: bool
    ) -> RevisionSettings | None:
        """Return the settings to store for the rollout's revision, or None if it keeps those that it has."""
        code = None
        if row is not None and row.was_ready:
            fixed = read_settings(self.store, row.id)
            if fixed is None or not applied:
                return None
            if os.path.isdir(as_bytes(fixed.working_dir)):
                _warn_of_fixed_settings(rollout, pod, row, fixed)
                return None
            code = fixed.image_code  # its directory has moved
        settings = evolve(_current_settings(rollout, pod), image_code=code)
        inherited = None if applied else read_settings(self.store, before)
        if applied and row and any(replica.runs for replica in self.store.replicas() if replica.revision == row.id):
            inherited = read_settings(self.store, row.id)  # its replicas may become ready with this PATH
        if inherited is not None and "PATH" in inherited.environment:
            return evolve(settings, environment={"PATH": inherited.environment["PATH"], **settings.environment})
        return settings

    async def _warn_of_changed_files(self, revision: RevisionId) -> None:
        settings = read_settings(self.store, revision)
        if settings is None or not settings.image_fingerprint:
            return
        fingerprint, newest = await asyncio.to_thread(scan_image, settings, self.sources.copies.place)
        if fingerprint != settings.image_fingerprint:
            log.warning(
                "%s has changed since revision %s was released (newest file: %s). Its replicas load the change at "
                "their next start, without any gate: put each version in a new directory, and release it with "
                "bluegreen set image%s. Keep data outside that directory",
                settings.image_path,
                revision,
                newest or "none",
                local_option(),
            )

    async def _warn_of_changed_secrets(self, pod: LocalPod, revision: RevisionId) -> None:
        copied = self._stored_inputs(revision).values
        for reference in (one for one in references(pod.variables) if one.id in copied):
            try:
                source = self.sources.own or self.sources.remembered()
                current = await self.sources.find(reference, source)
                if current is None and source and reference.id in self.sources.copies.applied().in_directory:
                    raise not_found(reference, source)
            except BackendError as error:
                log.warning("revision %s uses its earlier value of %s: %s", revision, reference.id, error)
                continue
            if current not in (None, copied[reference.id]):
                change = f"{reference.id} has changed, and revision {revision} uses its earlier value"
                log.warning("%s: use bluegreen run%s to release the current value", change, local_option())


def _pod_of(rollout: Rollout) -> LocalPod | None:
    return read_pod(rollout.template, command=rollout.policy.local.command)[0]


def _annotations(template: Mapping[str, JSON]) -> Mapping[str, JSON]:
    return (template.get("metadata") or {}).get("annotations") or {}


def _fingerprint_of(rollout: Rollout) -> JSON:
    return _annotations(rollout.template).get(INPUTS_ANNOTATION)


def _user_of(rollout: Rollout) -> User | None:
    user, findings = read_user(rollout.template)
    if findings.problems:
        raise SpecError(findings.problems)
    return user


def _real_path(*parts: str) -> str:
    """Join the parts and resolve symbolic links. The result does not depend on the locale."""
    return os.path.realpath(os.path.join(*map(as_bytes, parts))).decode("utf-8", "surrogateescape")


def _link_target(working_dir: str, image: str) -> str:
    """Return the real path of an image that is an existing path through a symbolic link. Otherwise return ""."""
    target = _real_path(working_dir, image)
    is_linked = target != os.path.normpath(os.path.join(working_dir, image)) and os.path.exists(as_bytes(target))
    return target if is_linked else ""


def _current_settings(rollout: Rollout, pod: LocalPod) -> RevisionSettings:
    """Return the settings that this process would start the rollout's replicas with.

    A PATH with only system directories, as under sudo or cron, is left out, so that the supervisor's is used.
    """
    environment = base_environment()
    if all(map(_SYSTEM_DIRECTORY.fullmatch, environment.get("PATH", "/bin").split(":"))):
        environment.pop("PATH", None)
    folder = rollout.policy.local.folder
    working_dir = _real_path(folder, pod.working_dir)
    image_path = _real_path(working_dir, pod.image)
    return RevisionSettings(
        folder,
        _real_path(folder),
        working_dir,
        environment,
        rollout.template,
        _user_of(rollout),
        image=_link_target(working_dir, pod.image),
        image_path=image_path if os.path.exists(as_bytes(image_path)) else "",
    )


def _require_same_target(field: str, revision: RevisionId, old: str, new: str) -> None:
    """Raise `SpecError` if the path in a container's field now has another real path. `old` is "" for no path."""
    if old and old != new:
        message = f"a link now leads to {new}, but revision {revision} always runs {old}"
        raise SpecError([Problem((*POD, "containers", 0, field), message, f"to release it, set {field}: {new}")])


def _warn_of_fixed_settings(rollout: Rollout, pod: LocalPod, row: RevisionRow, fixed: RevisionSettings) -> None:
    remedy = "change the image, or another field of the pod template, to release a new revision"
    working_dir = _real_path(rollout.policy.local.folder, pod.working_dir)
    if working_dir != fixed.working_dir:
        log.warning("revision %s keeps running in %s, not in %s: %s", row.id, fixed.working_dir, working_dir, remedy)
    elif (target := _link_target(working_dir, pod.image)) != fixed.image:
        log.warning("revision %s keeps running %s, not %s: %s", row.id, fixed.image or pod.image, target, remedy)
    earlier = read_pod(row.template, command=row.command)[0]
    if earlier is not None and earlier.command != pod.command:
        log.warning("revision %s keeps its earlier spec.local.command: %s", row.id, remedy)


def _arguments(pod: LocalPod) -> list[str]:
    """Return the arguments of every command that runs in a replica's environment."""
    actions = [probe.action for probe in (pod.readiness, pod.startup, pod.liveness) if probe]
    commands = [action.command for action in (*actions, pod.pre_stop) if isinstance(action, Exec)]
    return [argument for command in (pod.command, *commands) for argument in command]


def _warn_of_secret_arguments(pod: LocalPod, inputs: RevisionInputs) -> None:
    secrets = [variable for variable in pod.variables if variable.reference and variable.reference.kind == SECRET]
    names = {name for name, _ in resolve(secrets, inputs.values, {})}
    for variable in pod.variables:
        if any(f"$({name})" in variable.text for name in names):
            names.add(variable.name)
    for name in sorted(names):
        if any(f"$({name})" in argument for argument in _arguments(pod)):
            log.warning(
                "$(%s) puts a secret in a command line, which every user of this machine can read: let the program "
                "read the variable from its environment",
                name,
            )
