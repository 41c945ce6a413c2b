"""Secrets from the directory of --secrets, and the check that all of them are there before a release begins."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from bluegreen.backends import local
from bluegreen.core.spec import Rollout, SecretKeyRef
from bluegreen.errors import PermanentBackendError
from bluegreen.ports import Secrets


def secrets_in(directory: Path | None) -> Secrets | None:
    """The secrets of this directory; None without one."""
    return local.DirectorySecrets(directory) if directory else None


async def check_rollout_secrets(rollout: Rollout, directory: Path | None) -> None:
    """Raises `PermanentBackendError` when a secret that the rollout needs cannot be read there."""
    strategy = rollout.strategy
    for analysis in (strategy.pre_promotion_analysis, strategy.post_promotion_analysis):
        await check_secrets((arg.secret for arg in analysis.args) if analysis else (), directory, rollout.name)
    for hook in rollout.policy.hooks:
        await check_secrets(hook.secrets.values(), directory, rollout.name)


async def check_secrets(wanted: Iterable[SecretKeyRef | None], directory: Path | None, who: str) -> None:
    """Raises `PermanentBackendError` when one of these secrets cannot be read, or there is no directory for them."""
    for ref in filter(None, wanted):
        if (secrets := secrets_in(directory)) is None:
            message = f"{who} needs the secret {ref.name}/{ref.key}, and there is nowhere to read it"
            raise PermanentBackendError(message, remedy="name a directory with --secrets")
        await secrets.read(ref.name, ref.key)
