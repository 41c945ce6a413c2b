"""Basic type aliases that the rest of the package uses."""

from __future__ import annotations

from typing import Any, NewType, TypeAlias

RevisionId = NewType("RevisionId", str)
"""The ID that the workloads adapter assigns to a revision. On Kubernetes, it is the pod template hash."""

JSON: TypeAlias = Any
"""A JSON value. Values inside a frozen object are never changed in place."""
