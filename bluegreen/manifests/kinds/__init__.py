"""Readers for the Rollout, RolloutPolicy and Service kinds."""
