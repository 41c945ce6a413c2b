"""Secrets that a metric provider reads itself: those that its metric names, and nothing of them comes back."""

import asyncio
import base64
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar

import pytest
from attrs import evolve

from bluegreen.backends import memory
from bluegreen.backends.kubernetes.secrets import KubernetesSecrets
from bluegreen.backends.local.secrets import DirectorySecrets
from bluegreen.core.actions import Measure
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import RevisionId, SecretKeyRef
from bluegreen.engine.clock import Clock
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics import Context
from bluegreen.ports import Reading, Secrets
from bluegreen.testing import virtual_time
from tests.support.worlds import rollout

REF = {"valueFrom": {"secretKeyRef": {"name": "orders", "key": "token"}}}


class Safe:
    """Secrets that can be changed."""

    def __init__(self, **values: str) -> None:
        self.values = {"orders/token": "first-token", "orders/other": "other-token", **values}

    async def read(self, name: str, key: str) -> str:
        """The secret, or that there is none."""
        if f"{name}/{key}" not in self.values:
            raise PermanentBackendError(f"there is no secret {name}/{key}", remedy="make one")
        return self.values[f"{name}/{key}"]


class Orders:
    """Reads a key, and says it as the query wants: in an error, in a label, in the result, or not."""

    def __init__(self, context: Context) -> None:
        self._secrets = context.secrets
        self.token = ""

    async def measure(self, query: Mapping[str, Any]) -> Any:
        """The length of the key."""
        if query["how"] != "kept":
            self.token = await asyncio.create_task(self._secrets.read("orders", query.get("read", "token")))
        match query["how"]:
            case "error" | "kept":
                raise BackendError(f"the key {self.token} is refused")
            case "label":
                return Reading([1], [{"asked with": self.token}])
            case "value":
                return {"token": self.token}
            case _:
                return len(self.token)


def outcomes(context: Context, safe: Secrets | None, *queries: Mapping[str, Any], **more: Any) -> list[Outcome]:
    """What comes of these queries, one after the other, with one provider."""

    async def run() -> list[Outcome]:
        found: list[Outcome] = []
        done = asyncio.Event()

        def finished(outcome: Outcome) -> None:
            found.append(outcome)
            done.set()

        backend = memory.backend_for(memory.World(rollout()), metrics={"orders": Orders(context)}, secrets=safe)
        async with Tasks(backend, Clock(), finished) as tasks:
            for number, query in enumerate(queries):
                key = Key(RevisionId("r"), 1, "check", "orders", number)
                if isinstance(safe, Safe) and "now" in query:
                    safe.values["orders/token"] = query["now"]
                tasks.start(evolve(Measure(key, "orders", query, 10), **more))
                await done.wait()
                done.clear()
        return found

    return virtual_time.run(run())


def test_a_provider_reads_what_its_query_names() -> None:
    (outcome,) = outcomes(Context("shop"), Safe(), {"key": REF, "how": "well"})
    assert (outcome.value, outcome.error) == (len("first-token"), "")


def test_it_reads_them_from_a_folder_of_this_machine(tmp_path: Path) -> None:
    (tmp_path / "orders").mkdir()
    (tmp_path / "orders" / "token").write_text("from-a-file\n")
    (outcome,) = outcomes(Context("shop"), DirectorySecrets(tmp_path), {"key": REF, "how": "well"})
    assert outcome.value == len("from-a-file")


def test_it_reads_them_from_the_namespace_of_the_rollout_and_no_other() -> None:
    class Api:
        """An API server with one Secret in every namespace."""

        asked: ClassVar[list[tuple[str, str]]] = []

        async def get(self, _kind: Any, namespace: str, name: str) -> dict[str, Any]:
            self.asked.append((namespace, name))
            return {"data": {"token": base64.b64encode(b"of-the-cluster").decode()}}

    secrets = KubernetesSecrets(Api(), "prod")  # type: ignore[arg-type]
    found = outcomes(Context("shop"), secrets, {"key": REF, "how": "well"}, {"key": REF, "how": "error"})
    assert [found[0].value, found[1].error] == [len("of-the-cluster"), "the key *** is refused"]
    assert set(Api.asked) == {("prod", "orders")}


def test_a_provider_reads_what_an_argument_of_the_analysis_names() -> None:
    refs = {"t": SecretKeyRef("orders", "token")}
    (outcome,) = outcomes(Context("shop"), Safe(), {"how": "well"}, secrets=refs)
    assert outcome.value == len("first-token")


def test_nothing_of_it_comes_back() -> None:
    found = outcomes(Context("shop"), Safe(), *({"key": REF, "how": how} for how in ("error", "label", "value")))
    assert "first-token" not in repr(found)
    assert [found[0].error, found[1].labels] == ["the key *** is refused", [{"asked with": "***"}]]
    assert "contains a secret used in the query" in found[2].error


def test_one_that_the_provider_kept_is_masked_when_it_has_changed_since() -> None:
    queries = [{"key": REF, "how": "well"}, {"key": REF, "how": "kept", "now": "second-token"}]
    assert outcomes(Context("shop"), Safe(), *queries)[1].error == "the key *** is refused"


def test_what_the_metric_does_not_name_is_refused() -> None:
    (outcome,) = outcomes(Context("shop"), Safe(), {"key": REF, "how": "well", "read": "other"})
    assert outcome.error.startswith("the metric does not reference the secret orders/other (add secretKeyRef")
    assert not outcome.retry


def test_a_program_may_give_a_reader_of_its_own_whose_secrets_are_masked_too() -> None:
    context = Context("shop", secrets=Safe(**{"orders/token": "own-token"}))
    found = outcomes(evolve(context, namespace="prod"), Safe(), {"how": "well"}, {"how": "error"})
    assert [found[0].value, found[1].error] == [len("own-token"), "the key *** is refused"]


def test_with_nowhere_to_read_the_error_says_what_to_do() -> None:
    (outcome,) = outcomes(Context("shop"), None, {"key": REF, "how": "well"})
    said = "needs the secret orders/token, but no source of secrets is configured (pass --secrets DIRECTORY"
    assert said in outcome.error


async def test_outside_of_an_engine_only_a_reader_of_its_own_is_asked() -> None:
    assert await Orders(Context("shop", secrets=Safe())).measure({"how": "well"}) == len("first-token")
    with pytest.raises(PermanentBackendError, match="no source of secrets is configured"):
        await Orders(Context("shop")).measure({"how": "well"})
