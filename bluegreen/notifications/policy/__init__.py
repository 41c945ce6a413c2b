"""The `notify` list of a RolloutPolicy.

An event is a change of the record. The engine that saves a decision passes the old and the new record to its
`PolicyNotifier`. A save is a compare-and-swap, so only one process sees each change, and no event is sent twice. A
command such as `abort` sends nothing itself: the engine that acts on it does, because that one has the secrets.

Modules: `notifier` (queues the messages), `events` (describes the events of `core.events`), `webhook` and `command`.
"""
