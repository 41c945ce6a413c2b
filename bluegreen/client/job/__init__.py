"""One request of a rollout, from start to finish.

job       `Job` makes the request, passes readings to `verdict`, and aborts its attempt if it must
check     runs the caller's test of the preview
limits    the time limits for a rollback and for a dependency
evidence  collects the job's readings, and builds the report
outcome   the report's result and reason: released, refused, superseded and so on
report    `ReleaseReport`
"""
