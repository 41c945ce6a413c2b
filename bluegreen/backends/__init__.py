"""Adapters that run workloads and switch traffic on real systems.

Each adapter depends on the interfaces in `bluegreen.ports` and on the core's data types, never on another adapter.
"""

from typing import TYPE_CHECKING

from bluegreen import deprecated_names

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
