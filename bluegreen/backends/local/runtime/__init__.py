"""Runs a pod template as a local process, with its probes."""
