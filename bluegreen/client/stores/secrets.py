"""Reads secrets from the --secrets directory, and checks that all of them exist before a release starts."""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path

from bluegreen.backends import local
from bluegreen.core.spec import Rollout, SecretKeyRef
from bluegreen.core.spec.notify import notify_secrets
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports import Secrets


def secrets_in(directory: Path | None) -> Secrets | None:
    """Return a reader for the secrets in `directory`, or None if `directory` is None."""
    return local.DirectorySecrets(directory) if directory else None


async def warn_about_notify_secrets(rollout: Rollout, check: Callable[[SecretKeyRef], Awaitable[object]]) -> None:
    """Log a warning for each secret of `notify` for which `check` raises. A release does not need these secrets."""
    for ref in dict.fromkeys(notify_secrets(rollout.policy.notify)):
        try:
            await check(ref)
        except BackendError as error:
            logging.getLogger("bluegreen.notifications").warning(
                "%s cannot send notifications: %s", rollout.name, error
            )


async def check_secrets(refs: Iterable[SecretKeyRef | None], directory: Path | None, owner: str) -> None:
    """Raise `PermanentBackendError` if a secret in `refs` cannot be read from `directory`, or `directory` is None.

    Nothing is raised if `refs` has no secret. `owner` names what needs the secrets, for the error message.
    """
    for ref in filter(None, refs):
        if (secrets := secrets_in(directory)) is None:
            message = f"{owner} needs the secret {ref.name}/{ref.key}, but no secrets directory is set"
            raise PermanentBackendError(message, remedy="pass --secrets DIRECTORY, or secrets_dir= in Python")
        await secrets.read(ref.name, ref.key)
