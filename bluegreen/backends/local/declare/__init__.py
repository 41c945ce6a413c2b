"""Fixes how a revision runs at the moment when it is declared: its directory, environment, user and secrets."""
