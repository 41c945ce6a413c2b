"""Runs exec credential plugins, such as `aws eks get-token` or `kubelogin`, that a kubeconfig names."""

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
"""Timeout for a plugin, in seconds. It is long because the user may have to log in with a browser."""
_CLUSTER_FIELDS: Final = (
    *("server", "tls-server-name", "insecure-skip-tls-verify", "certificate-authority-data"),
    *("proxy-url", "disable-compression"),
)
"""Cluster fields that have the same name in a kubeconfig and in client-go's `clientauthentication/v1`."""
_PLUGIN_EXTENSION: Final = "client.authentication.k8s.io/exec"
_LIKE_A_SECRET: Final = re.compile(r"[\w+/=.~-]{32,}")


async def run_plugin(context: KubeContext) -> tuple[dict[str, str], float | None]:
    """Run the credential plugin of a kubeconfig context, and return the credentials and their lifetime.

    The credentials have the keys of a kubeconfig's `user` entry, such as `token`. The lifetime is in seconds, or None
    if they do not expire. If the plugin fails, raises `BackendError` with the last line of the plugin's stderr.
    Anything in that line that looks like a secret is masked.
    """
    plugin = context.user["exec"]
    command = str(plugin["command"])
    if os.sep in command:
        command = str(context.folder / command)
    try:
        stdout = await _run([command, *map(str, plugin.get("args") or ())], _environment(context))
    except FileNotFoundError:
        hint = " ".join(str(plugin.get("installHint") or "install the plugin, or correct the kubeconfig").split())
        raise BackendError(f"the credential plugin {plugin['command']} was not found ({hint})") from None
    except TimeoutError:
        raise BackendError(f"the credential plugin {plugin['command']} timed out after {TIMEOUT_S:.0f} s") from None
    try:
        return _credentials(json.loads(stdout)["status"])
    except (ValueError, LookupError, TypeError, AttributeError):
        remedy = "check the `exec` entry in the kubeconfig"
        raise BackendError(f"the credential plugin {plugin['command']} printed no credentials ({remedy})") from None


async def _run(argv: list[str], environment: Mapping[str, str]) -> bytes:
    stdin = None if sys.stdin and sys.stdin.isatty() else DEVNULL
    process = await asyncio.create_subprocess_exec(*argv, env=environment, stdin=stdin, stdout=PIPE, stderr=PIPE)
    try:
        async with asyncio.timeout(TIMEOUT_S):
            stdout, stderr = await process.communicate()
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    if process.returncode:
        last = stderr.decode(errors="replace").strip().rpartition("\n")[2]
        reason = _LIKE_A_SECRET.sub("...", last)[:300] or f"exit code {process.returncode}"
        raise BackendError(f"the credential plugin {Path(argv[0]).name} failed: {reason} (log in again)")
    return stdout


def _environment(context: KubeContext) -> dict[str, str]:
    plugin = context.user["exec"]
    spec: dict[str, Any] = {"interactive": bool(sys.stdin and sys.stdin.isatty())}
    if plugin.get("provideClusterInfo"):
        spec["cluster"] = _cluster_info(context)
    info = {"apiVersion": plugin.get("apiVersion"), "kind": "ExecCredential", "spec": spec}
    variables = {variable["name"]: str(variable["value"]) for variable in plugin.get("env") or ()}
    return {**os.environ, **variables, "KUBERNETES_EXEC_INFO": json.dumps(info)}


def _cluster_info(context: KubeContext) -> dict[str, Any]:
    """Return the `cluster` field of the `ExecCredential` that is passed to a credential plugin.

    The CA certificate is always included inline. `config` holds the plugin's settings from the `extensions` of the
    kubeconfig's cluster entry.
    """
    cluster = context.cluster
    info = {key: cluster[key] for key in _CLUSTER_FIELDS if cluster.get(key)}
    if (path := cluster.get("certificate-authority")) and "certificate-authority-data" not in info:
        try:
            info["certificate-authority-data"] = b64encode(Path(path).read_bytes()).decode()
        except OSError as error:
            message = f"the CA certificate file {path} cannot be read: {error.strerror}"
            raise PermanentBackendError(message, remedy=f"check {context}") from None
    for extension in cluster.get("extensions") or ():
        if extension["name"] == _PLUGIN_EXTENSION:
            info["config"] = extension["extension"]
    return info


def _credentials(status: Mapping[str, str]) -> tuple[dict[str, str], float | None]:
    user: dict[str, str] = {}
    if token := status.get("token"):
        user["token"] = token
    if certificate := status.get("clientCertificateData"):
        user["client-certificate-data"] = b64encode(certificate.encode()).decode()
        user["client-key-data"] = b64encode(status["clientKeyData"].encode()).decode()
    if not user:
        raise ValueError("the plugin returned neither a token nor a certificate")
    expires = status.get("expirationTimestamp")
    return user, datetime.fromisoformat(expires).timestamp() - time.time() if expires else None
