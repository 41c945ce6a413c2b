"""Compares a manifest with the cluster before a release, because a release does not apply all of its objects.

compare      runs the comparisons, and refuses or warns
services     the Services
argo_ports   the ports that the active Service targets, under Argo's controller
spec         the AnalysisTemplates and RolloutPolicies that a controller reads
workload     the workload that `workloadRef` names
"""
