"""Starts, watches and restarts the replicas of a revision."""
