"""Reads `runAsUser` and its related fields, and runs a program as that user."""

from __future__ import annotations

import os
import pwd
import shutil
from collections.abc import Mapping
from typing import Final

from attrs import frozen

from bluegreen.backends.local.runtime.pod_support import CLUSTER_ONLY, FieldPath, PodFindings
from bluegreen.core.spec import JSON
from bluegreen.errors import PermanentBackendError, Problem

_POD: Final[FieldPath] = ("spec", "template", "spec")
_FIELDS: Final = ("runAsUser", "runAsGroup", "runAsNonRoot", "supplementalGroups")
_SYSTEM_PATH: Final = "/usr/bin:/bin:/usr/sbin:/sbin"
_ID_MAX: Final = 2**31 - 1


@frozen
class User:
    """The user ID, the group ID and the supplementary groups of a process."""

    uid: int
    gid: int
    groups: tuple[int, ...] = ()

    @property
    def home(self) -> str:
        """The user's home directory, or `/` if the user has no account, as in a container."""
        account = _account(self.uid)
        return account.pw_dir if account else "/"

    def wrapper(self) -> tuple[str, ...]:
        """Return the start of a command line that runs the rest as this user, with the same pid.

        Raises `PermanentBackendError` if `setpriv` is not installed.
        """
        program = shutil.which("setpriv", path=f"{_SYSTEM_PATH}:{os.environ.get('PATH', '')}".rstrip(":"))
        if program is None:
            raise PermanentBackendError("runAsUser needs the program setpriv", remedy="install util-linux")
        groups = f"--groups={','.join(map(str, self.groups))}" if self.groups else "--clear-groups"
        return (program, f"--reuid={self.uid}", f"--regid={self.gid}", groups, "--no-new-privs", "--")


def read_user(template: Mapping[str, JSON]) -> tuple[User | None, PodFindings]:
    """Return the user that this process would start the template's replicas as, or None for its own user.

    The findings have an error if the replicas must not start, and a warning for each field that has no effect.
    """
    findings = PodFindings()
    fields = _security_fields(template, findings)
    values = {name: value for name, (value, _) in fields.items()}
    own = os.geteuid()
    if own != 0:
        _warn_without_root(fields, findings)
        return None, findings
    uid = values.get("runAsUser", own)
    if values.get("runAsNonRoot") and uid == 0:
        remedy = "set runAsUser to the ID of another user, or run bluegreen as another user"
        findings.refuse(fields["runAsNonRoot"][1], "runAsNonRoot is set, but the replicas would run as root", remedy)
    if not values.keys() - {"runAsNonRoot"}:
        return None, findings
    account = _account(uid)
    gid = values.get("runAsGroup", account.pw_gid if account else uid)
    groups = {*values.get("supplementalGroups", ()), *(os.getgrouplist(account.pw_name, gid) if account else ())}
    return User(uid, gid, tuple(sorted(groups))), findings


def _security_fields(template: Mapping[str, JSON], findings: PodFindings) -> dict[str, tuple[JSON, FieldPath]]:
    """Return the value and path of each supported field. The container's take precedence over the pod's."""
    pod = template["spec"]
    fields: dict[str, tuple[JSON, FieldPath]] = {}
    for owner, owner_path in ((pod, _POD), (pod["containers"][0], (*_POD, "containers", 0))):
        context = owner.get("securityContext")
        for name, value in context.items() if isinstance(context, Mapping) else ():
            path: FieldPath = (*owner_path, "securityContext", name)
            if value in (None, [], {}):
                continue
            if name not in _FIELDS:
                findings.warnings.append(Problem(path, CLUSTER_ONLY))
            elif _is_valid(name, value):
                fields[name] = (value, path)
            else:
                findings.refuse(path, f"{value!r} is not a valid value for {name}", "use numeric IDs, as `id` prints")
    return fields


def _is_valid(name: str, value: JSON) -> bool:
    if name == "runAsNonRoot":
        return isinstance(value, bool)
    ids = value if name == "supplementalGroups" else [value]
    return isinstance(ids, list | tuple) and all(type(number) is int and 0 <= number <= _ID_MAX for number in ids)


def _warn_without_root(fields: Mapping[str, tuple[JSON, FieldPath]], findings: PodFindings) -> None:
    own = {"runAsUser": {os.geteuid()}, "runAsGroup": {os.getegid()}, "supplementalGroups": set(os.getgroups())}
    for name, (value, path) in fields.items():
        if name in own and not set(value if isinstance(value, list | tuple) else [value]) <= own[name]:
            message = f"ignored, because only root can change the user or groups: replicas run as user {os.geteuid()}"
            findings.warnings.append(Problem(path, message, "run bluegreen as root, or as the user that you want"))


def _account(uid: int) -> pwd.struct_passwd | None:
    try:
        return pwd.getpwuid(uid)
    except KeyError:
        return None
