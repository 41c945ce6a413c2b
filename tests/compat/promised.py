"""Reads `public_names.txt`, the list of everything that programs may use.

It imports nothing from bluegreen, because `record.py` also runs with released versions.
"""

from pathlib import Path

FILE = Path(__file__).with_name("public_names.txt")


def lines(file=FILE):
    """Return the entries of the list, without its comments."""
    return [line for line in file.read_text().splitlines() if line and not line.startswith("#")]


def current():
    """Return each `module:name` and `module:Class.member` that is not deprecated."""
    return [line for line in lines() if " -> " not in line]


def deprecated():
    """Return each deprecated module, name, member and parameter, with its successor."""
    return dict(line.split(" -> ") for line in lines() if " -> " in line)


def module_level(file=FILE):
    """Return each `module:name`, deprecated or not."""
    places = (line.partition(" -> ")[0] for line in lines(file))
    return [place for place in places if place.partition(":")[2].isidentifier()]
