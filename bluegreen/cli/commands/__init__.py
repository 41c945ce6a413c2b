"""The commands of the `bluegreen` program."""
