"""The state directory: database, lock and logs."""
