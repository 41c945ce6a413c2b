"""Reconciles Rollout objects."""
