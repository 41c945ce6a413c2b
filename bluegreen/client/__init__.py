"""Opens a backend by name and releases a manifest on it. `deploy()` and `bluegreen run` share this code.

deploy      the public `deploy()` and `deploy_async()`; `deploy_all` and `promote_and_undo` have the other calls for CI
ci_call     what those calls share: their options, their signals and their exit codes
lookup      finds a rollout or a revision by the name that a user gave
run         the steps of one release: prepare, apply, reconcile or follow, report
comparison  compares the manifest with the cluster before a release
order       releases several rollouts in the order of their `after` lists
follow      reconciles the rollout, or follows the process that does and takes over when it exits
hand_over   leaves the release to the controller, if the cluster has a Rollout object
commands    sends promote, abort, approve and retry on any backend; `operator_command` defines them
unstarted   refuses those commands while another revision is declared, but its release has not started
controlled  the same commands for a Rollout object, as requests to its controller
undo        plans and sends a rollback on any backend
dependents  finds the rollouts that a rollback or a deletion may break; `version_label` does so for a new image
engines     the public `Engines`, which keeps an engine running for each object of an operator
progress    where progress is shown
stores      the rollouts in a state directory or a cluster; `stores.observe` reads one without changing it
"""
