"""The two ValidatingAdmissionPolicies that make approvals trustworthy, with their bindings.

The first binds each RolloutApproval to the user who creates it. The second reserves the record, and everything else in
a Rollout's status that a record can be built from, for controllers.

The objects are the same for every installation, so several controllers share them. A controller counts no approval
while the objects in the cluster differ from these. The fields that the API server defaults are therefore written out.

A controller also distrusts a policy that has been updated. So a version that changes a policy must give it a new name.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, ROLLOUTS, Kind, Object

_VERSION: Final = "admissionregistration.k8s.io/v1"
ADMISSION_POLICY: Final = Kind(_VERSION, "ValidatingAdmissionPolicy", "validatingadmissionpolicies", namespaced=False)
ADMISSION_BINDING: Final = Kind(
    _VERSION, "ValidatingAdmissionPolicyBinding", "validatingadmissionpolicybindings", namespaced=False
)
APPROVER_POLICY: Final = "rolloutapprovals.bluegreen.dev"
RECORD_POLICY: Final = "records.bluegreen.dev"

PROTECTED_CONDITIONS: Final = (
    "bluegreen.dev/Record",
    "bluegreen.dev/Defaults",
    "bluegreen.dev/Approvals",
    "Progressing",
    "Healthy",
)
"""The record, the attempt's copies of its policies, and the conditions that start a takeover from Argo's status."""
_PROTECTED_FIELDS: Final = {"stableRS": "''", "currentPodHash": "''", "blueGreen": "{}"}
"""The status fields that a takeover reads the live revision from, each with its empty value in CEL."""

_USER: Final = "request.userInfo.username"
_IS_UPDATE: Final = "request.operation == 'UPDATE'"
_MAY_APPROVE: Final = (
    f"authorizer.group('{ROLLOUT_APPROVAL.group}').resource('gates').namespace(request.namespace)"
    ".name(object.spec.gate).check('approve').allowed()"
)
_IS_CONTROLLER: Final = (
    "authorizer.group(request.resource.group).resource('rollouts').subresource('finalizers')"
    ".namespace(request.namespace).name(request.name).check('update').allowed()"
)
"""Every controller role has this permission, as do Argo's controller and dashboard. No user role has it."""


def admission_objects() -> list[Object]:
    """Return the policies, each followed by its binding."""
    return [
        *_policy(APPROVER_POLICY, [ROLLOUT_APPROVAL.group], [ROLLOUT_APPROVAL.plural], _approver_validations()),
        *_policy(
            RECORD_POLICY, [kind.group for kind in ROLLOUTS], ["rollouts", "rollouts/status"], _record_validations()
        ),
    ]


def _approver_validations() -> Mapping[str, str]:
    return {
        f"!({_IS_UPDATE}) || object.spec == oldObject.spec": "'a RolloutApproval cannot be changed'",
        f"{_IS_UPDATE} || object.spec.approver == {_USER}": f"'spec.approver must be your own user name: ' + {_USER}",
        f"{_IS_UPDATE} || !({_USER}.startsWith('system:serviceaccount:') || {_USER} == 'system:anonymous')": (
            "'only a person can approve or reject a release, not a ServiceAccount or an anonymous user'"
        ),
        f"{_IS_UPDATE} || {_MAY_APPROVE}": (
            f"{_USER} + ' may not approve gate ' + object.spec.gate + ' in namespace ' + request.namespace"
            " + ': this needs the verb approve on gates.bluegreen.dev with that name'"
        ),
    }


def _record_validations() -> Mapping[str, str]:
    def protected(body: str) -> list[str]:
        conditions = f"{body}.?status.?conditions.orValue([])"
        return [
            f"{conditions}.filter(c, c.?type.orValue('') in {list(PROTECTED_CONDITIONS)})",
            *(f"{body}.?status.?{name}.orValue({empty})" for name, empty in _PROTECTED_FIELDS.items()),
        ]

    after = protected("object")
    empty = " && ".join(f"size({part}) == 0" for part in after)
    unchanged = " && ".join(f"{new} == {old}" for new, old in zip(after, protected("oldObject"), strict=True))
    return {
        f"(oldObject == null ? {empty} : {unchanged}) || {_IS_CONTROLLER}": (
            "'only the controller may write the record and the revisions in the status of a Rollout;"
            " to promote or abort, use bluegreen or kubectl argo rollouts'"
        )
    }


def _policy(name: str, groups: Sequence[str], resources: Sequence[str], validations: Mapping[str, str]) -> list[Object]:
    """Return a policy and its binding. `validations` maps each CEL condition to the CEL expression of its message."""
    rule = {
        "apiGroups": list(groups),
        "apiVersions": ["*"],
        "operations": ["CREATE", "UPDATE"],
        "resources": list(resources),
        "scope": "*",
    }
    policy = {
        "failurePolicy": "Fail",
        "matchConstraints": {"matchPolicy": "Equivalent", "resourceRules": [rule]},
        "validations": [
            {"expression": condition, "messageExpression": message, "reason": "Forbidden"}
            for condition, message in validations.items()
        ],
    }
    binding = {"policyName": name, "validationActions": ["Deny"]}
    return [
        {"apiVersion": _VERSION, "kind": kind.name, "metadata": {"name": name}, "spec": spec}
        for kind, spec in ((ADMISSION_POLICY, policy), (ADMISSION_BINDING, binding))
    ]
