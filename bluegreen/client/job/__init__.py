"""One release from start to finish, as `release()`, `deploy()` and `bluegreen run` carry it out.

job             `ReleaseJob` applies the rollout, runs the caller's check, and aborts if it is stopped
outcome         what an observation means for the job: released, refused, superseded and so on
evidence        collects the job's observations, and builds the report
report          `ReleaseReport`
check           calls the caller's check
end_condition   when a command that follows a release can exit
state           one observation, with the engine's next decision
signals         stops a wait on a signal or a timeout
exit_code       the exit codes
"""
