"""Masks a rollout's secrets in its replicas' logs when they are read. The replicas write the files themselves."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from contextlib import closing

from attrs import evolve

from bluegreen.backends.local.replicas.launcher import Launcher
from bluegreen.backends.local.runtime.pod import read_pod
from bluegreen.backends.local.secrets import DirectorySecrets
from bluegreen.backends.local.state.declarations import SecretCopies, read_settings
from bluegreen.backends.local.state.log_times import TIMESTAMP_DELAY_S, LogLine
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError
from bluegreen.ports.masking import as_displayed, redactor


async def masked_lines(place: Place, lines: AsyncIterator[LogLine]) -> AsyncIterator[LogLine]:
    """Yield the lines without secrets. One notice replaces the lines of a revision whose secrets cannot be read."""
    values = set[str]()
    mask = redactor({})
    read_at_s: dict[RevisionId, float] = {}
    unreadable = set[RevisionId]()
    async for line in lines:
        revision = line.log.revision
        if time.monotonic() >= read_at_s.get(revision, 0) + TIMESTAMP_DELAY_S:  # a restart may bring a rotated value
            read_at_s[revision] = time.monotonic()
            try:
                if added := await _secret_values(place, revision) - values:
                    values |= added
                    mask = redactor({value: value for value in values})
                unreadable.discard(revision)
            except BackendError as error:
                if revision not in unreadable:
                    yield evolve(line, text=f"(not shown, because the secrets to mask cannot be read: {error})")
                unreadable.add(revision)
        if revision not in unreadable:
            plain = as_displayed(line.text)  # a color inside a secret would hide it, until the color is removed
            masked = mask(plain)
            yield evolve(line, text=mask(line.text) if masked == plain else masked)


async def _secret_values(place: Place, revision: RevisionId) -> set[str]:
    directory = SecretCopies(place).external_directory()
    with closing(StateStore(place)) as store:
        stored = read_settings(store, revision) or store.revision(revision)
        pod = read_pod(stored.template, command=("unused",))[0] if stored else None
        launcher = Launcher(place, store, DirectorySecrets(directory) if directory else None)
        return await launcher.secret_values(revision, pod)
