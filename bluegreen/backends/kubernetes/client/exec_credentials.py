"""Exec credential plugins: a kubeconfig names a program that prints credentials (`aws eks get-token`, `kubelogin`)."""

from __future__ import annotations

import asyncio
import json
import os
import re
import sys
import time
from asyncio.subprocess import DEVNULL, PIPE
from base64 import b64encode
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kubeconfig import KubeContext
from bluegreen.errors import BackendError, PermanentBackendError

TIMEOUT_S: Final = 60.0
"""So long a plugin may take: a person may have to log in, in a browser."""
_CLUSTER_FIELDS: Final = (
    *("server", "tls-server-name", "insecure-skip-tls-verify", "certificate-authority-data"),
    *("proxy-url", "disable-compression"),
)
"""What a cluster has in a kubeconfig and in client-go's `clientauthentication/v1` alike."""
_PLUGIN_EXTENSION: Final = "client.authentication.k8s.io/exec"
_LIKE_A_SECRET: Final = re.compile(r"[\w+/=.~-]{32,}")


async def run_plugin(context: KubeContext) -> tuple[dict[str, str], float | None]:
    """The credentials that the context's plugin prints, as a kubeconfig's user fields, and for how many seconds they
    are valid (None: for ever).

    Raises `BackendError`, which shows the last line of what the plugin complained of, and nothing like a secret in it.
    """
    plugin = context.user["exec"]
    command = str(plugin["command"])
    if os.sep in command:
        command = str(context.folder / command)
    try:
        printed = await _run([command, *map(str, plugin.get("args") or ())], _environment(context))
    except FileNotFoundError:
        hint = " ".join(str(plugin.get("installHint") or "install it, or mend the kubeconfig").split())
        raise BackendError(f"the login needs {plugin['command']}, which is not here ({hint})") from None
    except TimeoutError:
        raise BackendError(f"the login by {plugin['command']} took longer than {TIMEOUT_S:.0f} s") from None
    try:
        return _credentials(json.loads(printed)["status"])
    except (ValueError, LookupError, TypeError, AttributeError):
        raise BackendError(f"the login by {plugin['command']} printed no credentials") from None


async def _run(argv: list[str], environment: Mapping[str, str]) -> bytes:
    stdin = None if sys.stdin and sys.stdin.isatty() else DEVNULL
    process = await asyncio.create_subprocess_exec(*argv, env=environment, stdin=stdin, stdout=PIPE, stderr=PIPE)
    try:
        async with asyncio.timeout(TIMEOUT_S):
            printed, complaints = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    if process.returncode:
        last = complaints.decode(errors="replace").strip().rpartition("\n")[2]
        said = _LIKE_A_SECRET.sub("...", last)[:300] or f"it ended with {process.returncode}"
        raise BackendError(f"the login by {Path(argv[0]).name} failed: {said} (log in again)")
    return printed


def _environment(context: KubeContext) -> dict[str, str]:
    plugin = context.user["exec"]
    spec: dict[str, Any] = {"interactive": bool(sys.stdin and sys.stdin.isatty())}
    if plugin.get("provideClusterInfo"):
        spec["cluster"] = _cluster_info(context)
    info = {"apiVersion": plugin.get("apiVersion"), "kind": "ExecCredential", "spec": spec}
    given = {one["name"]: str(one["value"]) for one in plugin.get("env") or ()}
    return {**os.environ, **given, "KUBERNETES_EXEC_INFO": json.dumps(info)}


def _cluster_info(context: KubeContext) -> dict[str, Any]:
    """The cluster in the fields of `ExecCredential`: its certificate is always data there, and what the kubeconfig has
    for plugins is `config`."""
    cluster = context.cluster
    info = {key: cluster[key] for key in _CLUSTER_FIELDS if cluster.get(key)}
    if (path := cluster.get("certificate-authority")) and "certificate-authority-data" not in info:
        try:
            info["certificate-authority-data"] = b64encode(Path(path).read_bytes()).decode()
        except OSError as error:
            raise PermanentBackendError(f"{path} cannot be read: {error.strerror}", remedy=f"mend {context}") from None
    for one in cluster.get("extensions") or ():
        if one["name"] == _PLUGIN_EXTENSION:
            info["config"] = one["extension"]
    return info


def _credentials(status: Mapping[str, str]) -> tuple[dict[str, str], float | None]:
    user: dict[str, str] = {}
    if token := status.get("token"):
        user["token"] = token
    if certificate := status.get("clientCertificateData"):
        user["client-certificate-data"] = b64encode(certificate.encode()).decode()
        user["client-key-data"] = b64encode(status["clientKeyData"].encode()).decode()
    if not user:
        raise ValueError("neither a token nor a certificate")
    ends = status.get("expirationTimestamp")
    return user, datetime.fromisoformat(ends).timestamp() - time.time() if ends else None
