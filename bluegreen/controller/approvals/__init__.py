"""Gives the engine the approval rules of a Rollout object, and the RolloutApproval objects that can be trusted.

rules        which approvals the current attempt needs, also while a policy is invalid, deleted or unreadable
admission    the admission policies that `install --with approvals` prints
enforcement  whether the admission policies are enforced, and since when
decisions    which RolloutApproval objects count, and why the others do not

`core.restrictions.approvals` counts the decisions.
"""
