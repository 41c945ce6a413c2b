"""The pure state machine and its data. Nothing here does I/O, reads a clock or uses randomness."""
