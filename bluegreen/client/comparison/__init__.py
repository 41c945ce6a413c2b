"""Compares a manifest with the cluster before a release, because a release does not apply all of its objects.

compare    runs the comparisons, and refuses or warns
services   the Services, and the ports that they target
spec       the AnalysisTemplates and RolloutPolicies that a controller reads
workload   the workload that `workloadRef` names
"""
