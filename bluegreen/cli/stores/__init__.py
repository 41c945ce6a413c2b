"""Access to the rollouts on this machine or in a cluster."""
