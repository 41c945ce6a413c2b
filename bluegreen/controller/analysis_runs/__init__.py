"""AnalysisRun objects: those that show a Rollout's analysis to clients, and standalone ones that users create.

A Rollout's runs are stored in its record, and the objects only mirror them. `sync` writes the objects, and `manifest`
builds their metadata and spec. A standalone run is stored only in its object, and `reconcilers.analysis_run` measures
it. For both kinds, `status` converts between a run and the status that Argo's clients read.
"""
