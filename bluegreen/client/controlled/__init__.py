"""The client of a Rollout object. Only its controller writes the record, so each command is a request.

client           `ObjectClient`
rollout_object   reads the object, its record and its progress
argo             derives those two from the status of Argo's controller
send             leaves a request in the object's status
approval         creates a RolloutApproval
spec             changes one field of the spec
ownership        keeps a changed pod template with the tool that applies it
undo             checks and declares an earlier revision
receipt          what was sent, and whether the controller has recorded it
status_text      describes the release from the status
inspection       adds an invalid spec and a silent controller to a view

Requests need to read only the Rollout object, so they work with the smallest roles, and while the spec is invalid.
"""
