"""The client: everything that asks for a release, follows it and reports it. The library and the CLI share this code.

deploy      the public `deploy()`; `deploy_all`, `promote_and_undo` and `release` have the other calls
ci_call     what those calls share: their options, their signals and their store
run         the steps of one release: check the files, create what is missing, run the job
order       releases several rollouts in the order of their `after` lists
job         one request, followed to its end: its check, its abort and its report
status      waits for a result, and changes nothing
client      the interface to a rollout, with the kinds `stored` and `controlled`; `opening` chooses one
stores      the rollouts in a state directory or a cluster; `lookup` finds one by its name
comparison  compares the job's files with the cluster
unstarted   finds the revision that a command applies to
undo        plans a rollback
dependents  finds the rollouts that a rollback or a deletion may break; `version_label` does so for a new image
restart     restarts the replicas on one machine, and `cluster_restart` those of a Rollout object
state       one observation, with the engine's next decision
signals     stops a wait on a signal or a timeout
output      where progress is shown
"""
