"""What the API server refuses, as errors that name the object, the verb and the remedy."""

from __future__ import annotations

from bluegreen.errors import BackendError, Conflict, PermanentBackendError


class NotFound(BackendError):
    """There is no such object."""


class Missing(NotFound):
    """This object is needed to go on, and only a person can create it."""

    permanent = True


class NotInstalled(NotFound):
    """The cluster does not know this kind of object, or not in this version. (It may pass: a server that has just
    started says so of all that is not built in.)"""


class AlreadyExists(BackendError):
    """An object of this name exists already."""


class Gone(BackendError):
    """A watch or a page of a list is too old to go on from: list anew."""


class Unauthorized(BackendError):
    """The credentials are not accepted, or no longer. They are read anew each time, so logging in again is enough."""


class Forbidden(PermanentBackendError):
    """The account may not do this; the remedy names the permission that it lacks."""


class OverQuota(BackendError):
    """A quota of the namespace is used up, until something else is deleted. The message is the server's own."""


class DisruptionBudgetExceeded(BackendError):
    """A PodDisruptionBudget does not allow this eviction now. It will when enough other pods are available."""


class Refused(PermanentBackendError):
    """The server will never take this object as it is; the message is the server's own."""


def error_for_status(
    status: int, verb: str, what: str, message: str, retry_after_s: float | None = None, *, permission: str = ""
) -> BackendError:
    """The error for a reply of this status to `verb` (get, list, watch, create, update, patch, delete) on `what`
    (`Service default/shop`). `message` is what the server said, `permission` the rule of a Role that would allow it."""
    said = f"{verb} {what}: {message}"
    match status:
        case 401:
            return Unauthorized(f"{said} (the credentials are not accepted: log in again)")
        case 403:
            return _forbidden(said, permission or f"the verb {verb}")
        case 404 if "page not found" in message or "could not find the requested resource" in message:
            return NotInstalled(f"{said} (the cluster does not know this kind: install it, or do without)")
        case 404:
            return NotFound(said)
        case 409 if "already exists" in message:
            return AlreadyExists(said)
        case 409:
            return Conflict(said)
        case 410:
            return Gone(said)
        case 429 if "disruption budget" in message:
            return DisruptionBudgetExceeded(said, retry_after_s=retry_after_s)
        case 400 | 405 | 406 | 413 | 415 | 422:
            return Refused(said, remedy="the declaration has to change")
        case _:
            return BackendError(said, retry_after_s=retry_after_s)


def _forbidden(said: str, permission: str) -> BackendError:
    """403 has many meanings: no credentials, no permission, no room, a namespace that goes, a rule of the cluster."""
    if '"system:anonymous"' in said:
        return Unauthorized(f"{said} (no credentials were sent: log in)")
    if '" cannot ' in said:
        remedy = f"the account's Role lacks {permission}; bluegreen rbac prints all that is needed"
        return Forbidden(said, remedy=remedy)
    if "exceeded quota" in said:
        return OverQuota(said)
    if "being terminated" in said:
        return Refused(said, remedy="the namespace is being deleted: use another, or wait and create it anew")
    return Refused(said, remedy="a rule of the cluster is against it: the declaration has to change, or the rule")
