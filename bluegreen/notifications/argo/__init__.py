"""The notifications of Argo Rollouts, without I/O. `controller.observability.notifications` runs them in a cluster.

config          reads the ConfigMap and the Secret. An invalid key stops only what uses it.
subscriptions   finds the recipients of a Rollout, in its annotations and in the ConfigMap
expressions     evaluates `when` and `oncePer`
triggers        decides which messages are due, and maintains the annotation that lists the sent ones
messages        renders the templates of a message
lint, example   check a configuration against an example of a blue-green Rollout
"""
