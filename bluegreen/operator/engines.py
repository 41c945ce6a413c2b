"""`Engines`, which keeps an engine running for each object of an operator."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import AsyncExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, Self

from bluegreen.core.record import OwnerGeneration
from bluegreen.core.spec import Rollout
from bluegreen.engine.engine import Engine
from bluegreen.engine.events import Observer
from bluegreen.errors import CommandError, Problem, SpecError
from bluegreen.io.cancellation import run_to_completion
from bluegreen.operator.managed import DesiredRollout, ManagedRollout
from bluegreen.operator.opener import BackendOpener, Connect, opener_for
from bluegreen.ports.functions import MetricSource

if TYPE_CHECKING:
    from kubernetes_asyncio.client import ApiClient

    from bluegreen.backends.kubernetes import Connection


class Engines:
    """Runs an `Engine` for each rollout that you apply, until you forget it or the `async with` block ends.

    An error of one rollout never affects another. An engine that stops by itself is started again.

    - `backend`: `kubernetes`, `local`, an open `kubernetes.connection()`, or a function that opens the backend of one
      rollout, such as `memory.connect`. The function gets `owner=` if it has that parameter.
    - `context`, `client`: the kubeconfig context or your own `ApiClient`, for `kubernetes`.
    - `state_dir`: the state directory, for `local`.
    - `metrics`: metric providers or functions by name, in addition to the installed providers.
    - `observers`: they receive the events of all engines.
    """

    def __init__(
        self,
        backend: Literal["kubernetes", "local"] | Connection | Connect,
        *,
        context: str | None = None,
        client: ApiClient | None = None,
        state_dir: Path | str | None = None,
        metrics: Mapping[str, MetricSource] | None = None,
        observers: Iterable[Observer] = (),
    ) -> None:
        self._backend = backend
        self._options = {"context": context, "client": client, "state_dir": state_dir, "metrics": metrics}
        self._observers = tuple(observers)
        self._opener: BackendOpener | None = None
        self._connections = AsyncExitStack()
        self._rollouts: dict[tuple[str, str], ManagedRollout] = {}
        self._closing: dict[tuple[str, str], asyncio.Task[None]] = {}

    async def __aenter__(self) -> Self:
        if self._opener is not None:
            raise RuntimeError("these engines are already running: enter them only once")
        async with AsyncExitStack() as stack:
            self._opener = await opener_for(self._backend, self._options, stack)
            self._connections = stack.pop_all()
        return self

    async def __aexit__(self, *_: object) -> None:
        self._opener = None
        for key in list(self._rollouts):
            self._close(key)
        async with self._connections:  # the engines need the connection to release their Leases
            await run_to_completion(asyncio.gather(*self._closing.values()))

    async def apply(self, rollout: Rollout | Callable[[Any], Rollout], *, owner: object = None, by: str = "") -> Engine:
        """Store `rollout` as the desired state, and return its running engine. An unchanged object needs no request.

        `owner` is your Kubernetes object. Deleting it deletes the rollout's objects. `by` is the history's author.

        `rollout` can be a function that builds the rollout from `owner`, with the owner's name and namespace. An
        exception in that function then counts as an invalid spec.

        Raises `SpecError` for an invalid spec, and `StaleCommand` if any process has applied a later generation of
        `owner`. Any other error, such as a `BackendError`, is raised too, and the call is repeated in the background
        until the next `apply` or `forget`. In all cases, the error is logged and the stored rollout keeps running.
        A cancelled call continues in the background.
        """
        if self._opener is None:
            raise CommandError("the engines are not running: use `async with Engines(...) as engines:`")
        if isinstance(rollout, Rollout):
            key = rollout.namespace, rollout.name
        elif name := _metadata(owner, "name"):
            key = _metadata(owner, "namespace") or "default", name
        else:
            raise TypeError("apply needs a Rollout, or a function together with an owner that has metadata.name")
        built = rollout if isinstance(rollout, Rollout) else _build(rollout, owner, key)
        if key not in self._rollouts:
            self._rollouts[key] = ManagedRollout(key, self._opener, self._observers, self._closing.get(key))
        uid = _metadata(owner, "uid")
        generation = _metadata(owner, "generation") or ""
        source = OwnerGeneration(uid, int(generation)) if uid and generation.isdecimal() else None
        return await self._rollouts[key].apply(DesiredRollout(built, owner, uid, by, source))

    def get(self, name: str, namespace: str = "default") -> Engine | None:
        """Return the rollout's running engine, or None.

        Do not keep it. A new owner, or a change of the policy or Services, replaces the engine and ends its `watch`.
        """
        managed = self._rollouts.get((namespace, name))
        return managed.engine if managed else None

    async def forget(self, name: str, namespace: str = "default", *, owner: object = None) -> None:
        """Stop the rollout's engine and release its Lease. This deletes nothing, and ignores an unknown name.

        With `owner`, the engine keeps running if another object has applied that name, such as the owner's successor.
        """
        key = namespace, name
        if managed := self._rollouts.get(key):
            managed.owners -= {_metadata(owner, "uid"), None}
            if owner is None or not managed.owners:
                self._close(key)
        if closing := self._closing.get(key):
            await asyncio.shield(closing)

    def _close(self, key: tuple[str, str]) -> None:
        def remove(task: asyncio.Task[None]) -> None:
            if self._closing.get(key) is task:
                del self._closing[key]

        self._closing[key] = asyncio.create_task(self._rollouts.pop(key).close(), name=f"forget {key[1]}")
        self._closing[key].add_done_callback(remove)


def _metadata(owner: object, name: str) -> str | None:
    """Return a field of the metadata of a mapping or of a model object, or None."""
    value: Any = owner
    for key in ("metadata", name):
        value = value.get(key) if isinstance(value, Mapping) else getattr(value, key, None)
    return str(value) if value else None


def _build(function: Callable[[Any], Rollout], owner: object, key: tuple[str, str]) -> Rollout | SpecError:
    """Return the rollout that the caller's function builds from `owner`, or the reason why there is none."""
    try:
        rollout = function(owner)
        if (rollout.namespace, rollout.name) == key:
            return rollout
    except SpecError as error:
        return error
    except Exception as error:
        # The text of any other exception may quote a secret value of the object.
        cause = repr(error) if isinstance(error, KeyError) else type(error).__name__
        invalid = SpecError([Problem(("spec",), f"building the rollout raised {cause}", "check the object's fields")])
        invalid.__cause__ = error
        return invalid
    message = f"the rollout is {rollout.namespace}/{rollout.name}, but its owner is {'/'.join(key)}"
    return SpecError([Problem(("metadata",), message, "use the owner's name and namespace, or pass a Rollout")])
