"""Builds the declared `Rollout` from a Rollout object and the objects it refers to."""
