"""Calls the plain functions that a program supplies as gates or metrics."""

from __future__ import annotations

import asyncio
import inspect
import traceback
from annotationlib import Format
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import cast

from attrs import field, frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError
from bluegreen.ports.metrics import MetricProvider

type MetricSource = MetricProvider | Callable[[Mapping[str, JSON]], object] | Callable[[], object]
"""A metric provider, or a plain or coroutine function that takes the metric's query and returns the measurement."""


async def call_function(name: str, function: Callable[..., object], argument: object) -> object:
    """Call a function without blocking the event loop, and return its result. It may take `argument` or nothing.

    A plain function runs in a thread. Any exception becomes a `BackendError` that gives only its type and location,
    because its message may contain a secret. A `BackendError` is passed on.
    """
    arguments = (argument,) if _accepts(function, argument) else ()
    try:
        if inspect.iscoroutinefunction(function):
            return await function(*arguments)
        result = await asyncio.to_thread(_call_in_thread, name, function, arguments)
        return await result if inspect.isawaitable(result) else result
    except BackendError:
        raise
    except (Exception, SystemExit) as error:
        raise _failure(name, error) from None


def _call_in_thread(name: str, function: Callable[..., object], arguments: tuple[object, ...]) -> object:
    try:
        return function(*arguments)
    except StopIteration as error:  # a future cannot hold this exception, and would never finish
        raise _failure(name, error) from None


def _failure(name: str, error: BaseException) -> BackendError:
    frame = traceback.extract_tb(error.__traceback__)[-1]
    location = f"{Path(frame.filename).name}, line {frame.lineno}"
    return BackendError(f"the function {name} raised {type(error).__name__} in {location}")


def is_callable_with_one_argument_or_none(function: Callable[..., object]) -> bool:
    """Return True if `call_function` can call the function."""
    return _accepts(function, None) or _accepts(function)


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    """Return the signature of a user's function, whose annotations may name what only a type checker imports."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)


def _accepts(function: Callable[..., object], *arguments: object) -> bool:
    try:
        signature_of(function).bind(*arguments)
    except TypeError:
        return False
    except ValueError:  # some built-in functions have no signature
        pass
    return True


@frozen
class FunctionProvider:
    """A metric provider that passes each query to one function."""

    name: str
    function: Callable[..., object] = field(repr=False)

    async def measure(self, query: Mapping[str, JSON]) -> JSON:
        return await call_function(self.name, self.function, query)


def as_provider(name: str, source: MetricSource) -> MetricProvider:
    """Return `source` if it is a metric provider, or else a provider that calls it."""
    if callable(source) and not hasattr(source, "measure"):
        return FunctionProvider(name, source)
    return cast("MetricProvider", source)


def as_providers(sources: Mapping[str, MetricSource]) -> Mapping[str, MetricProvider]:
    """Return a dictionary with its functions wrapped as providers. Other mappings may be lazy, and are not read."""
    if isinstance(sources, dict) and any(as_provider(name, source) is not source for name, source in sources.items()):
        return {name: as_provider(name, source) for name, source in sources.items()}
    return cast("Mapping[str, MetricProvider]", sources)
