"""Finds the cluster, user and namespace in a kubeconfig, or in the service account of the pod this process runs in.

The loader of `kubernetes_asyncio` is not used. With `KUBECONFIG=a:b` it takes the wrong current context, and it
ignores impersonation. Either could release to the wrong cluster, or as the wrong user.

Kubeconfig files contain secrets, and so may the exceptions raised while parsing them. Their text is never shown.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from difflib import get_close_matches
from pathlib import Path
from typing import Any, Final

import yaml
from attrs import field, frozen

from bluegreen.errors import PermanentBackendError

ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
"""The directory where a pod finds its service account's token, CA certificate and namespace."""
_PATHS: Final = ("certificate-authority", "client-certificate", "client-key", "tokenFile")


@frozen
class KubeContext:
    """One kubeconfig context: its namespace, and its cluster and user entries with paths made absolute.

    `name` is empty for a pod's service account. `folder` is the directory of the file that defines the user entry. Any
    relative paths that remain in that entry, such as a credential command, are relative to `folder`.
    """

    name: str
    namespace: str
    cluster: Mapping[str, Any] = field(repr=False)
    user: Mapping[str, Any] = field(repr=False)
    folder: Path

    def __str__(self) -> str:
        return f"the context {self.name!r}" if self.name else "the pod's service account"


def find_context(context: str | None = None, kubeconfig: str | None = None) -> KubeContext:
    """Return the kubeconfig context named `context`, or the current context if no name is given.

    It is read from the file `kubeconfig`, else from the files in `KUBECONFIG`, else from ~/.kube/config. In a pod
    without such a file, the pod's service account is used, unless a context or file was named. Raises
    `PermanentBackendError` if no usable context is found.
    """
    default = os.path.expanduser("~/.kube/config")  # unlike Path.home(), this works for a user without a home
    search_path = kubeconfig or os.environ.get("KUBECONFIG") or default
    files = [Path(os.path.expanduser(path)).absolute() for path in search_path.split(os.pathsep) if path]
    existing = [file for file in files if file.is_file()]
    if existing:
        return _select_context(context, existing)
    if not kubeconfig and not context and os.environ.get("KUBERNETES_SERVICE_HOST") and ACCOUNT.is_dir():
        return _in_cluster_context()
    raise PermanentBackendError(
        f"there is no kubeconfig at {' or '.join(map(str, files))}",
        remedy="log in to the cluster, or set KUBECONFIG to the file's path",
    )


def _in_cluster_context() -> KubeContext:
    host = os.environ["KUBERNETES_SERVICE_HOST"]
    port = os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster = {"server": server, "certificate-authority": str(ACCOUNT / "ca.crt")}
    user = {"tokenFile": str(ACCOUNT / "token")}
    return KubeContext("", (ACCOUNT / "namespace").read_text().strip(), cluster, user, ACCOUNT)


def _select_context(context: str | None, files: list[Path]) -> KubeContext:
    """Merge the files as kubectl does, where the first entry of each name wins, and return the context."""
    where = " and ".join(map(str, files))
    sections: dict[str, dict[str, tuple[Path, Mapping[str, Any]]]] = {"clusters": {}, "users": {}, "contexts": {}}
    for file in files:
        tree = _read(file)
        context = context or tree.get("current-context")
        for section, entries in sections.items():
            for entry in tree.get(section) or ():
                entries.setdefault(entry["name"], (file.parent, entry.get(section[:-1]) or {}))
    if not context:
        known = ", ".join(sections["contexts"]) or "none"
        raise PermanentBackendError(f"{where}: no current context is set", remedy=f"choose one of: {known}")
    _, chosen = _entry(sections["contexts"], context, f"{where}: there is no context named")
    missing_cluster = f"{where}: the context {context!r} refers to a missing cluster"
    missing_user = f"{where}: the context {context!r} refers to a missing user"
    cluster_folder, cluster = _entry(sections["clusters"], chosen.get("cluster", ""), missing_cluster)
    user_name = chosen.get("user")
    user_folder, user = _entry(sections["users"], user_name, missing_user) if user_name else (Path(), {})
    namespace = chosen.get("namespace") or "default"
    return KubeContext(
        context, namespace, _absolute(cluster, cluster_folder), _absolute(user, user_folder), user_folder
    )


def _read(file: Path) -> Mapping[str, Any]:
    try:
        tree = yaml.safe_load(file.read_text()) or {}
        sections = [tree.get(section) or [] for section in ("clusters", "users", "contexts")]
        if all(isinstance(entry["name"], str) for section in sections for entry in section):
            return dict(tree)
    except OSError as error:
        remedy = "check the file's permissions"
        raise PermanentBackendError(f"kubeconfig {file} cannot be read: {error.strerror}", remedy=remedy) from None
    except (yaml.YAMLError, ValueError, TypeError, LookupError, AttributeError):
        pass
    raise PermanentBackendError(f"{file} is not a valid kubeconfig", remedy="run kubectl config view for details")


def _entry(
    entries: Mapping[str, tuple[Path, Mapping[str, Any]]], name: str, missing: str
) -> tuple[Path, Mapping[str, Any]]:
    if name in entries:
        return entries[name]
    near = get_close_matches(name, entries, 1)
    remedy = f"did you mean {near[0]}?" if near else f"available: {', '.join(entries) or 'none'}"
    raise PermanentBackendError(f"{missing} {name!r}", remedy=remedy)


def _absolute(entry: Mapping[str, Any], folder: Path) -> Mapping[str, Any]:
    return {key: str(folder / value) if key in _PATHS and value else value for key, value in entry.items()}
