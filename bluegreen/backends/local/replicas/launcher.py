"""Combines a revision's stored settings and secrets into what starts one of its replicas."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.backends.local.runtime.env_sources import SECRET, Inputs, references, resolve
from bluegreen.backends.local.runtime.pod import LocalPod, read_pod
from bluegreen.backends.local.runtime.process import MARKER, Launch, launch
from bluegreen.backends.local.secrets import DirectorySecrets, read_reference
from bluegreen.backends.local.state import logs
from bluegreen.backends.local.state.declarations import RevisionSettings, SecretCopies, read_settings
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import ReplicaRow, RevisionRow, StateStore
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.processes import PASSED_ON, base_environment
from bluegreen.ports import Secrets
from bluegreen.ports.hook_secrets import SecretValue
from bluegreen.ports.masking import redacted
from bluegreen.ports.passwords import SECRET_MIN

_LOADER_VARIABLES: Final = ("LD_", "GCONV_PATH")
"""These make a program load code. They are set after `setpriv`, which would run the replica's libraries as root."""


@frozen
class KnownValues:
    """The values to mask in a revision's output. `fingerprint` identifies them if they can change between starts."""

    values: set[str] = field(repr=False)
    fingerprint: str = ""

    def covers(self, log: Path) -> bool:
        """Return False if the log's replica was started with values that have changed since, and are now unknown."""
        return not self.fingerprint or self.fingerprint == logs.inputs_of(log)


@frozen
class Launcher:
    """Builds the command line and environment of the replicas of one rollout. `secrets` is the supervisor's source."""

    place: Place
    store: StateStore
    secrets: Secrets | None = None

    def is_declared(self, revision: RevisionRow) -> bool:
        """Return False for a revision that an earlier version of bluegreen stored, which starts as it did then."""
        return revision.id in self.store.declarations()

    async def launch(
        self, revision: RevisionRow, pod: LocalPod, replica: ReplicaRow, *, is_start: bool = False
    ) -> Launch:
        """Return how to start the replica, or a command beside it. Raises `BackendError` if a secret is missing."""
        settings = read_settings(self.store, revision.id)
        inputs = await self._inputs(revision.id, pod)
        pod = self._with_values(pod, revision.id, replica.number, inputs)
        log = logs.log_path(self.place, revision.id, replica.number)
        if is_start and (fingerprint := self._fingerprint(revision.id, inputs)):
            logs.begin(log, fingerprint)
            if isinstance(self.secrets, DirectorySecrets):
                SecretCopies(self.place).note_external_directory(self.secrets._directory)
        start = with_settings(
            pod, revision.id, settings, port=replica.port, marker=replica.marker, folder=revision.folder
        )
        if settings is None or settings.user is None:
            return start
        _give_away(log, settings.user.uid)
        loader = {name: value for name, value in start.env.items() if name.startswith(_LOADER_VARIABLES)}
        wrapper = settings.user.wrapper()
        if loader:
            wrapper += ("/usr/bin/env", *(f"{name}={value}" for name, value in loader.items()))
        environment = {name: value for name, value in start.env.items() if name not in loader}
        return evolve(start, argv=(*wrapper, *start.argv), env=environment, wrapper=wrapper)

    async def hook_environment(self, revision: RevisionId, from_container: bool) -> Mapping[str, str]:
        """Return the revision's PATH, HOME and LANG for a command hook and, if asked, its container's variables."""
        settings = read_settings(self.store, revision)
        environment = {**base_environment(), **(settings.environment if settings else {})}
        if not from_container:
            return environment
        stored = settings or self.store.revision(revision)
        pod = read_pod(stored.template, command=("unused",))[0] if stored else None
        if pod is None:
            message = f"the hook cannot inherit the variables of revision {revision}, which has not been declared"
            raise PermanentBackendError(message, remedy="apply the rollout")
        mask = await self.masking(revision, pod)
        pod = self._with_values(pod, revision, 0, await self._inputs(revision, pod))
        variables = launch(pod, revision, port=0, marker="", folder="").env
        for name in {name for name, _ in pod.env} - {"PORT", MARKER}:
            value = variables[name]
            environment[name] = value if mask(value) == value else SecretValue(value)
        return environment

    async def masking(self, revision: RevisionId, pod: LocalPod, log: Path | None = None) -> Callable[[str], str]:
        """Return a function that masks the rollout's secrets in a replica's output, so that it can be stored."""
        with suppress(BackendError):
            known = await self.known_values(revision, pod)
            if log is None or known.covers(log):
                return lambda text: str(redacted(text, {value: value for value in known.values}))
        return lambda _text: ""  # without the values, they cannot be recognized

    async def known_values(self, revision: RevisionId, pod: LocalPod | None) -> KnownValues:
        """Return the values to mask in a replica's output. Raises `BackendError` if the revision's are unreadable."""
        copied = {value for value in SecretCopies(self.place).secret_values() if len(value) >= SECRET_MIN}
        if pod is None:
            return KnownValues(copied)
        inputs = await self._inputs(revision, pod)
        own = {
            value
            for reference in references(pod.variables)
            for value in inputs.get(reference.id, {}).values()
            if reference.kind == SECRET and (reference.key or len(value) >= SECRET_MIN)
        }
        return KnownValues(copied | own, self._fingerprint(revision, inputs))

    def _fingerprint(self, revision: RevisionId, inputs: Inputs) -> str:
        """Identify the inputs of a revision that has secrets without a copy. Return "" for any other."""
        settings = read_settings(self.store, revision)
        return SecretCopies(self.place).fingerprint(inputs) if settings and settings.external else ""

    def _with_values(self, pod: LocalPod, revision: RevisionId, number: int, inputs: Inputs) -> LocalPod:
        fields = {"metadata.name": f"{self.place.name}-{revision}-{number}", "metadata.namespace": self.place.namespace}
        return evolve(pod, env=tuple(resolve(pod.variables, inputs, fields)))

    async def _inputs(self, revision: RevisionId, pod: LocalPod) -> Inputs:
        wanted = references(pod.variables)
        if not wanted:
            return {}
        copies = SecretCopies(self.place)
        copied = copies.read(revision)
        if copied is None:
            message = f"the revision's copy of its secrets, {copies.path(revision)}, is missing"
            raise PermanentBackendError(message, remedy="use bluegreen run to copy the secrets again")
        inputs = dict(copied)
        settings = read_settings(self.store, revision)
        for reference in wanted:
            if settings is not None and reference.id in settings.external:
                values = await read_reference(self.secrets, reference) if self.secrets else None
                if values is None and not reference.optional:
                    message = f"the supervisor has no {reference.id}"
                    raise PermanentBackendError(message, remedy="add it to the --secrets directory of bluegreen serve")
                inputs[reference.id] = values or {}
        return inputs


def with_settings(
    pod: LocalPod, revision: RevisionId, settings: RevisionSettings | None, *, port: int, marker: str, folder: str
) -> Launch:
    """Do what `launch` does, with the image, directory and environment that the revision was declared with."""
    pod = evolve(pod, image=settings.image) if settings and settings.image else pod
    start = launch(pod, revision, port=port, marker=marker, folder=folder)
    if settings is None:
        return start
    declared = {name for name, _ in pod.env}
    inherited = {name: value for name, value in _inherited(settings).items() if name not in declared}
    own = {name: value for name, value in start.env.items() if name in declared or name not in PASSED_ON}
    return evolve(start, env={**inherited, **own}, folder=settings.working_dir)


def _inherited(settings: RevisionSettings) -> Mapping[str, str]:
    """Return the revision's PATH, HOME and LANG. If it was declared without a PATH, it gets the supervisor's."""
    path = {name: value for name, value in base_environment().items() if name == "PATH"}
    home = {"HOME": settings.user.home} if settings.user else {}
    return {**path, **settings.environment, **home}


def _give_away(log: Path, uid: int) -> None:
    """Make the user the owner of a replica's log, so that its program can open /dev/stdout."""
    with suppress(OSError):
        os.close(os.open(log, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600))
        os.chown(log, uid, -1)
