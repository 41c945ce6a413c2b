"""Build a `spec.Analysis` from AnalysisTemplates and the analysis fields of a Rollout.

Modules: `templates` (reads the documents and follows references), `args` and `substitution` (substitute arguments into
metrics), `metric` and `provider` (read one metric), `metric_rules` (dryRun, retention and policy settings),
`resolution` (combines these steps), `template_check` (validates a standalone template) and `warnings`.
"""
