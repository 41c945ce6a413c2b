"""Starts a release and follows it to its result."""
