"""Routers that switch traffic by editing Kubernetes objects."""
