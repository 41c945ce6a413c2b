"""Masks a rollout's secrets in its replicas' logs when they are read. The replicas write the files themselves."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Callable
from contextlib import closing
from functools import cache
from pathlib import Path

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
    """Yield the lines without secrets. One notice replaces the lines of a replica whose secrets are unknown."""
    values = set[str]()
    mask = redactor({})
    read_at_s: dict[RevisionId, float] = {}
    hidden: dict[RevisionId, Callable[[Path], str]] = {}
    noticed = set[Path]()
    async for line in lines:
        revision = line.log.revision
        if time.monotonic() >= read_at_s.get(revision, 0) + TIMESTAMP_DELAY_S:  # a restart may bring a rotated value
            read_at_s[revision] = time.monotonic()
            current, hidden[revision] = await _read_secrets(place, revision)
            if current - values:
                values |= current
                mask = redactor({value: value for value in values})
        if cause := hidden[revision](line.log.path):
            if line.log.path not in noticed:
                yield evolve(line, text=f"(not shown, because {cause})")
            noticed.add(line.log.path)
        else:
            noticed.discard(line.log.path)
            plain = as_displayed(line.text)  # a color inside a secret would hide it, until the color is removed
            masked = mask(plain)
            yield evolve(line, text=mask(line.text) if masked == plain else masked)


async def _read_secrets(place: Place, revision: RevisionId) -> tuple[set[str], Callable[[Path], str]]:
    """Return the values to mask, and a function that says why a log cannot be masked with them, or returns ""."""
    directory = SecretCopies(place).external_directory()
    try:
        with closing(StateStore(place)) as store:
            stored = read_settings(store, revision) or store.revision(revision)
            pod = read_pod(stored.template, command=("unused",))[0] if stored else None
            launcher = Launcher(place, store, DirectorySecrets(directory) if directory else None)
            known = await launcher.known_values(revision, pod)
    except BackendError as error:
        unreadable = f"the secrets to mask cannot be read: {error}"
        return set(), lambda _log: unreadable
    changed = "a secret has changed since the replica started, and its earlier value cannot be masked. Read {}"
    return known.values, cache(lambda log: "" if known.covers(log) else changed.format(log))
