"""Creates aiobotocore sessions. aiobotocore is an optional dependency, so it is imported on first use."""

from __future__ import annotations

from functools import cache
from typing import Any


def new_session() -> Any:
    """Return a new session that looks up credentials afresh. AWS's service models are loaded once and shared."""
    from aiobotocore.session import get_session  # type: ignore[import-untyped]

    session = get_session()
    session.register_component("data_loader", _loader(session.get_config_variable("data_path")))
    return session


@cache
def _loader(data_path: str | None) -> Any:
    from botocore.loaders import create_loader  # type: ignore[import-untyped]

    return create_loader(data_path)
