"""AnalysisRun objects: those that show a Rollout's analysis to clients, and standalone ones that users create.

A Rollout's analysis runs are stored in its record, and their AnalysisRun objects are only copies. The module `sync`
writes these objects, and `manifest` builds their metadata and spec.

A standalone run is stored only in its AnalysisRun object. The module `reconcilers.analysis_run` takes its measurements.

For both, the module `status` converts between a run and the status fields that Argo's clients read.
"""
