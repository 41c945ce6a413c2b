"""Parses a Kubernetes Rollout object, with the templates and policies it refers to, into a `Rollout` spec."""
