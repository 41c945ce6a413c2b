"""Runs the command line interface for `python -m bluegreen`."""

from __future__ import annotations

from bluegreen.cli import main

if __name__ == "__main__":
    main()
