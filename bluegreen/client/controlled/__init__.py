"""Commands for a Rollout object. Only its controller writes the record, so each command is a request.

rollout_object   reads the object and its record
send             leaves a request in the object's status
approval         creates a RolloutApproval
spec             changes one field of the spec
ownership        keeps a changed pod template with the tool that applies it
undo             checks and declares an earlier revision
receipt          what was sent, and whether the controller has recorded it
follow           follows the release afterwards
command_job      does that for `promote()` and `undo()`, which abort and report as `deploy()` does

Requests need to read only the Rollout object, so they work with the smallest roles, and while the spec is invalid.
"""
