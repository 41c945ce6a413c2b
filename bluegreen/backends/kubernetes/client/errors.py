"""Errors for the API server's HTTP statuses. Each names the verb, the object and the remedy."""

from __future__ import annotations

from bluegreen.errors import BackendError, Conflict, PermanentBackendError


class NotFound(BackendError):
    """The object does not exist."""


class Missing(NotFound):
    """A required object does not exist, and an operator has to create it."""

    permanent = True


class NotInstalled(NotFound):
    """The cluster does not have this kind, or not in this API version.

    The error counts as transient, because an API server that has just started briefly reports every custom resource as
    not installed.
    """


class AlreadyExists(BackendError):
    """An object with this name already exists."""


class Gone(BackendError):
    """The resourceVersion of a watch or a list page has expired. The caller has to list again."""


class WatchCut(BackendError):
    """The connection of an established watch was closed, for example by a load balancer because it was idle."""


class InvalidResponse(BackendError):
    """The response is not Kubernetes API JSON, or has a line that is too long to read."""


class Unauthorized(BackendError):
    """The API server rejected the credentials.

    The client reloads its credentials before each retry, so the user only needs to log in again, without a restart.
    """


class Forbidden(PermanentBackendError):
    """The account lacks an RBAC permission. The error's suggested fix (`remedy`) names the permission."""


class OverQuota(BackendError):
    """A ResourceQuota of the namespace is used up until other objects are deleted. The message is the server's."""


class DisruptionBudgetExceeded(BackendError):
    """A PodDisruptionBudget forbids this eviction until enough other pods are available."""


class CacheNotReady(BackendError):
    """The API server's watch cache for one kind is not ready, for example because a conversion webhook is down."""


class ServerFailure(BackendError):
    """The API server or a proxy answered with HTTP 5xx, and asked for a retry. A write may have been applied."""


class Refused(PermanentBackendError):
    """The server rejected the object, and retrying it unchanged will not help. The message is the server's."""


def error_for_status(
    status: int, verb: str, what: str, message: str, retry_after_s: float | None = None, *, permission: str = ""
) -> BackendError:
    """Return the error for an HTTP status.

    `verb` is the Kubernetes verb, `what` the object (`Service default/shop`), `message` the server's message, and
    `permission` the RBAC rule that would allow the request.
    """
    text = f"{verb} {what}: {message}"
    match status:
        case 401:
            return Unauthorized(f"{text} (the credentials were rejected: log in again)")
        case 403:
            return _forbidden(text, permission or f"the verb {verb}")
        case 404 if "page not found" in message or "could not find the requested resource" in message:
            return NotInstalled(
                f"{text} (the cluster does not have this kind: install its CRD, or stop using the kind)"
            )
        case 404:
            return NotFound(text)
        case 409 if "already exists" in message:
            return AlreadyExists(text)
        case 409:
            return Conflict(text)
        case 410 | 504 if status == 410 or "Too large resource version" in message:  # the latter after an etcd restore
            return Gone(text)
        case 400 | 405 | 406 | 413 | 415 | 422:
            return Refused(text, remedy="correct the manifest")
        case _:
            return _transient_type(status, message, retry_after_s)(text, retry_after_s=retry_after_s)


def server_message(error: PermanentBackendError) -> str:
    """Return the API server's refusal without the client's general remedy, which is about manifests and Roles."""
    return str(error).removesuffix(f" ({error.remedy})")


def _transient_type(status: int, message: str, retry_after_s: float | None) -> type[BackendError]:
    """Return the error class for a status after which the same request may succeed."""
    if status == 429 and "disruption budget" in message:
        return DisruptionBudgetExceeded
    if status == 429 and "storage is (re)initializing" in message:
        return CacheNotReady
    return ServerFailure if status >= 500 and retry_after_s is not None else BackendError


def _forbidden(text: str, permission: str) -> BackendError:
    """Return the error for an HTTP 403, based on the cause that the server's message (`text`) gives.

    The possible causes are missing credentials, RBAC, a quota, a terminating namespace and an admission policy.
    `permission` describes the RBAC rule that would allow the request.
    """
    if '"system:anonymous"' in text:
        return Unauthorized(f"{text} (no credentials were sent: log in)")
    if '" cannot ' in text:
        remedy = f"the account's Role lacks {permission}; bluegreen rbac prints the Role for use without a controller"
        return Forbidden(text, remedy=remedy)
    if "exceeded quota" in text:
        return OverQuota(text)
    if "being terminated" in text:
        remedy = "the namespace is being deleted: use another namespace, or recreate this one once it is gone"
        return Refused(text, remedy=remedy)
    return Refused(text, remedy="a cluster policy rejects the object: change the manifest or the policy")
