"""Runs revisions as ReplicaSets."""
