"""Backends and routers. Each adapter depends on the ports and the core's data types, and never on another adapter."""

from typing import TYPE_CHECKING

from bluegreen import deprecated_names

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
