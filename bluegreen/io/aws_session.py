"""A session of aiobotocore, for all that speaks with AWS. Import it only when it is used: aiobotocore is an extra."""

from __future__ import annotations

from functools import cache
from typing import Any


def new_session() -> Any:
    """One of its own, whose credentials are looked for anew; AWS's description of its services is read once for all."""
    from aiobotocore.session import get_session  # type: ignore[import-untyped]

    session = get_session()
    session.register_component("data_loader", _loader(session.get_config_variable("data_path")))
    return session


@cache
def _loader(data_path: str | None) -> Any:
    from botocore.loaders import create_loader  # type: ignore[import-untyped]

    return create_loader(data_path)
