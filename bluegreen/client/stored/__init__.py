"""The client of a rollout whose record this process may write.

client     `StoredClient`
writer     saves a job's rollout and commands through an engine
supervise  reconciles the rollout, or follows the process that does and takes over when it exits
watch      follows it without ever taking over
reading    the work that must be finished before a verdict counts
undo       checks and declares an earlier revision
"""
