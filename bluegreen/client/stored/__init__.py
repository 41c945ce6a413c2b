"""The client of a rollout whose record this process may write."""
