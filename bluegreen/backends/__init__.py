"""Adapters: each knows the ports and the core's data, and none knows another."""

from typing import TYPE_CHECKING

from bluegreen import deprecated_names

if not TYPE_CHECKING:
    __getattr__ = deprecated_names.attributes(__name__)
