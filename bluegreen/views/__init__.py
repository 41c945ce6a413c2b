"""A rollout as data for display. Views do no I/O and know nothing about terminals."""
