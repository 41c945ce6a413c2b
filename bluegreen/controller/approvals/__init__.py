"""Gives the engine the approval rules of a Rollout object, and the RolloutApproval objects that can be trusted.

rules        which approvals the current attempt needs, also while a policy is invalid, deleted or unreadable
enforcement  whether the admission policies are in force, and since when
decisions    which RolloutApproval objects count, and why the others do not

`core.approvals` counts the decisions, and `controller.install.admission` defines the admission policies.
"""
