"""Masks all secrets of a rollout in what tasks and routers report. A hook may print the replicas' password."""

from __future__ import annotations

import asyncio
import hmac
import os
from collections.abc import Iterable, Iterator, Mapping
from itertools import accumulate
from typing import Final

from attrs import evolve

from bluegreen.core.actions import Measure, Task
from bluegreen.core.caches import LruDict
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Observed, Outcome, RouterState, Snapshot
from bluegreen.core.spec import Metric, Rollout, SecretKeyRef
from bluegreen.errors import BackendError, is_permanent
from bluegreen.ports import Secrets
from bluegreen.ports.abilities import CopiedSecrets, WholeSecrets, has_ability
from bluegreen.ports.masking import HIDDEN, redacted
from bluegreen.ports.passwords import SECRET_MIN, passwords_in
from bluegreen.ports.secret_references import pod_secrets, rollout_secrets
from bluegreen.ports.withheld_text import WITHHOLDS_TEXT, without_text

READ_S: Final = 5.0
"""Timeout for reading a secret that is needed only for masking, in seconds."""
FRESH_S: Final = 60.0
"""Seconds for which the tasks of one attempt share such a read."""
TEXT_MAX: Final = 16 * 1024
"""The number of characters that are taken from the values of a whole Secret, and again from the passwords in them."""
_CHANGED_VERDICT: Final = (
    "the result contains a secret of the rollout, and masking it would change the verdict "
    "(change the query so that it does not return the secret)"
)
_NEEDS_TEXT: Final = (
    "the verdict depends on text that is not stored, because it may quote a Secret of the pods that bluegreen cannot "
    "read (compare the result with a literal string or a number, or let this account get the Secret)"
)


class KnownSecrets:
    """The values of a rollout's secrets that this process can read, including those that were rotated since."""

    def __init__(self, source: Secrets | None) -> None:
        self.observed: tuple[Rollout, Snapshot] | None = None
        """The inputs of the latest decision. An analysis that runs without a rollout has none."""
        self.rollout_name = ""
        self.values: dict[str, str] = {}
        self._source = source
        self._texts = LruDict[tuple[object, ...], str](16)
        """Masked texts. Each observation repeats a router's note, and masking a certificate takes tens of ms."""
        self._last_read: dict[SecretKeyRef, tuple[int, float]] = {}
        """The attempt, and the time of the event loop, at which each secret was last read."""
        self._readable: set[SecretKeyRef] = set()
        self._tag_key = os.urandom(16)

    async def refresh(self, task: Task) -> None:
        """Read the secrets that the task could print. If one of the pods is unreadable, make the task withhold text."""
        if (source := self._source) is None:
            return
        self._add_copies()
        of_pods = set(self._pod_references(task))
        refs = of_pods.union(rollout_secrets(self.observed[0]) if self.observed else ()) - {*task.secrets.values()}
        await asyncio.gather(*(self._read(source, ref, task.key.attempt) for ref in refs))
        # A source with copies has every value that it gave to a replica.
        WITHHOLDS_TEXT.set(bool(of_pods & refs - self._readable) and not has_ability(source, CopiedSecrets))

    def add(self, *values: str) -> None:
        """Remember these values. The rollout's name, often a user name too, is left out: it names the Jobs."""
        self.values |= {value: value for value in values if len(value) >= SECRET_MIN and value != self.rollout_name}

    def masked(self, task: Task, outcome: Outcome, own: Mapping[str, str]) -> Outcome:
        """Return the outcome without the known secrets and the task's `own`, or an error if that alters its verdict."""
        self.add(*own.values())
        if not isinstance(task, Measure):
            value, labels, error = redacted([outcome.value, outcome.labels, outcome.error], {**self.values, **own})
            return evolve(outcome, value=value, labels=labels, error=error)
        metric = task._metric
        # A value that a condition spells out, such as "production", is stored with the rollout anyway.
        conditions = f"{metric.success_condition} {metric.failure_condition}" if metric else ""
        value, *details = redacted([outcome.value, outcome.labels, outcome.error], self.values, public=conditions)
        labels, error = redacted(details, own)
        masked = evolve(outcome, value=value, labels=labels, error=error)
        if metric and masked != outcome and _verdict(metric, masked) != _verdict(metric, outcome):
            return Outcome(task.key, outcome.started_at, outcome.finished_at, error=_CHANGED_VERDICT, retry=False)
        return self._without_text(task, masked, conditions) if WITHHOLDS_TEXT.get() else masked

    def _without_text(self, task: Measure, outcome: Outcome, conditions: str) -> Outcome:
        """Return the outcome without the text of its value and labels, or an error if that alters its verdict."""
        from bluegreen.core.analysis.job_results import JOB  # slow to import

        metric = task._metric

        def replace(text: str) -> str:
            # The results of two revisions are judged together later, so different texts must stay different.
            tag = hmac.digest(self._tag_key, text.encode(errors="replace"), "sha256").hex()[:8]
            return f"{HIDDEN}{tag}" if metric and metric.both else HIDDEN

        value, labels = without_text([outcome.value, outcome.labels], conditions, replace)
        if task.provider == JOB and isinstance(value, dict):  # these fields come from Kubernetes, not from the log
            value |= {name: outcome.value[name] for name in ("job", "why") if name in value}
        withheld = evolve(outcome, value=value, labels=labels)
        if metric and withheld != outcome and _verdict(metric, withheld) != _verdict(metric, outcome):
            return Outcome(task.key, outcome.started_at, outcome.finished_at, error=_NEEDS_TEXT, retry=False)
        return withheld

    def masked_text(self, own: Mapping[str, str], text: str) -> str:
        """Mask a task's `own` secrets, and those known without a request: a rollback must not wait for a Secret."""
        self._add_copies()
        key = (text, len(self.values), *own.values())  # values are only added
        return self._texts.keep(key, self._texts.get(key) or str(redacted(text, {**self.values, **own})))

    def mask_error(self, error: Exception) -> None:
        """Mask an adapter's error, which may quote a server. It is changed in place, because observers get it too."""
        if isinstance(error, BackendError):
            error.args = (self.masked_text({}, str(error)),)

    def masked_note(self, state: RouterState) -> RouterState:
        """Return a router's state with its note masked."""
        if not state.note:
            return state
        return evolve(state, note=self.masked_text({}, state.note), _warning=self.masked_text({}, state._warning))

    def _add_copies(self) -> None:
        if has_ability(self._source, CopiedSecrets):
            self.add(*self._source._copied_values())

    def _pod_references(self, task: Task) -> Iterator[SecretKeyRef]:
        yield from pod_secrets(task.query if isinstance(task, Measure) else task.hook)
        if self.observed is None:
            return
        rollout, snapshot = self.observed
        revisions = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
        templates = [state.template for state in revisions if state.replicas or state.id == task.key.revision]
        yield from pod_secrets([rollout.template, *templates, *(hook.options for hook in rollout.policy.hooks)])

    async def _read(self, source: Secrets, ref: SecretKeyRef, attempt: int) -> None:
        now_s = asyncio.get_running_loop().time()
        if (last := self._last_read.get(ref)) and last > (attempt, now_s - FRESH_S):
            return
        try:
            async with asyncio.timeout(READ_S):
                if ref.key:
                    self.add(await source.read(ref.name, ref.key))
                elif has_ability(source, WholeSecrets):
                    texts = [text for text in (await source._read_all(ref.name)).values() if "\ufffd" not in text]
                    self.add(*_shortest(texts), *_shortest(passwords_in("\n".join(texts))))
            if ref.key or has_ability(source, WholeSecrets):
                self._readable.add(ref)
        except Exception as error:
            if not is_permanent(error):
                return  # the next call tries again
            self._readable.discard(ref)
        self._last_read[ref] = (attempt, now_s)


def _shortest(values: Iterable[str]) -> list[str]:
    """Return the values that fit in `TEXT_MAX`. Masking many certificates would block the event loop for seconds."""
    texts = sorted(values, key=len)
    return [text for text, total in zip(texts, accumulate(map(len, texts)), strict=True) if total <= TEXT_MAX]


def _verdict(metric: Metric, outcome: Outcome) -> AnalysisPhase:
    from bluegreen.core.analysis.measurement import join_outcomes, judge  # slow to import

    return judge(metric, join_outcomes(outcome, outcome) if metric.both else outcome).phase
