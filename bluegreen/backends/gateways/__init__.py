"""Routers for proxies and load balancers outside Kubernetes. They work with any backend."""
