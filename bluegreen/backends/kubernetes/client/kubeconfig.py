"""What a kubeconfig says, or the account of the pod that this runs in: which cluster, which user, which namespace.

The files hold secrets, and so may the texts of the exceptions that reading them raises: none of those is shown.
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
"""Where a pod finds the token, the certificate and the namespace of its account."""
_PATHS: Final = ("certificate-authority", "client-certificate", "client-key", "tokenFile")


@frozen
class KubeContext:
    """One context of a kubeconfig: its namespace, and its cluster and user as they are there, paths made absolute.

    The account of a pod has no name. `folder` is where the user's other relative paths begin.
    """

    name: str
    namespace: str
    cluster: Mapping[str, Any] = field(repr=False)
    user: Mapping[str, Any] = field(repr=False)
    folder: Path

    def __str__(self) -> str:
        return f"the context {self.name!r}" if self.name else "the pod's account"


def find_context(context: str | None = None, kubeconfig: str | None = None) -> KubeContext:
    """The named context, or the current one, of `kubeconfig`, of the files that `KUBECONFIG` names, or of
    ~/.kube/config; with none of these, the account of the pod. Raises `PermanentBackendError`."""
    own = os.path.expanduser("~/.kube/config")  # unlike Path.home() it does not mind who has none
    named = kubeconfig or os.environ.get("KUBECONFIG") or own
    files = [Path(os.path.expanduser(one)).absolute() for one in named.split(os.pathsep) if one]
    there = [one for one in files if one.is_file()]
    if there:
        return _select_context(context, there)
    if not kubeconfig and not context and os.environ.get("KUBERNETES_SERVICE_HOST") and ACCOUNT.is_dir():
        return _in_cluster_context()
    raise PermanentBackendError(
        f"there is no kubeconfig at {' or '.join(map(str, files))}",
        remedy="log in to the cluster, or name the file in KUBECONFIG",
    )


def _in_cluster_context() -> KubeContext:
    host = os.environ["KUBERNETES_SERVICE_HOST"]
    port = os.environ.get("KUBERNETES_SERVICE_PORT", "443")
    server = f"https://[{host}]:{port}" if ":" in host else f"https://{host}:{port}"
    cluster = {"server": server, "certificate-authority": str(ACCOUNT / "ca.crt")}
    user = {"tokenFile": str(ACCOUNT / "token")}
    return KubeContext("", (ACCOUNT / "namespace").read_text().strip(), cluster, user, ACCOUNT)


def _select_context(context: str | None, files: list[Path]) -> KubeContext:
    """As kubectl merges them: of several entries of one name, the first counts."""
    where = " and ".join(map(str, files))
    found: dict[str, dict[str, tuple[Path, Mapping[str, Any]]]] = {"clusters": {}, "users": {}, "contexts": {}}
    for file in files:
        tree = _read(file)
        context = context or tree.get("current-context")
        for section, entries in found.items():
            for one in tree.get(section) or ():
                entries.setdefault(one["name"], (file.parent, one.get(section[:-1]) or {}))
    if not context:
        known = ", ".join(found["contexts"]) or "none"
        raise PermanentBackendError(f"{where}: no context is chosen", remedy=f"name one of: {known}")
    _, chosen = _entry(found["contexts"], context, f"{where}: there is no context")
    told = f"{where}: the context {context!r} needs what is not there, the"
    cluster_folder, cluster = _entry(found["clusters"], chosen.get("cluster", ""), f"{told} cluster")
    user_folder, user = _entry(found["users"], chosen["user"], f"{told} user") if chosen.get("user") else (Path(), {})
    namespace = chosen.get("namespace") or "default"
    return KubeContext(
        context, namespace, _absolute(cluster, cluster_folder), _absolute(user, user_folder), user_folder
    )


def _read(file: Path) -> Mapping[str, Any]:
    try:
        tree = yaml.safe_load(file.read_text()) or {}
        sections = [tree.get(section) or [] for section in ("clusters", "users", "contexts")]
        if all(isinstance(one["name"], str) for section in sections for one in section):
            return dict(tree)
    except OSError as error:
        raise PermanentBackendError(f"{file} cannot be read: {error.strerror}", remedy="mend it") from None
    except (yaml.YAMLError, ValueError, TypeError, LookupError, AttributeError):
        pass
    raise PermanentBackendError(f"{file} is no kubeconfig", remedy="kubectl config view says what is wrong")


def _entry(
    entries: Mapping[str, tuple[Path, Mapping[str, Any]]], name: str, missing: str
) -> tuple[Path, Mapping[str, Any]]:
    if name in entries:
        return entries[name]
    near = get_close_matches(name, entries, 1)
    remedy = f"did you mean {near[0]}?" if near else f"there are: {', '.join(entries) or 'none'}"
    raise PermanentBackendError(f"{missing} {name!r}", remedy=remedy)


def _absolute(entry: Mapping[str, Any], folder: Path) -> Mapping[str, Any]:
    return {key: str(folder / value) if key in _PATHS and value else value for key, value in entry.items()}
