"""Selects and words what a report shows, so that all formats agree. The renderers escape the text."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.json_values import brief
from bluegreen.core.record import Degraded, Entry, EntryKind, Reason, Record, elapsed
from bluegreen.reports.gates import GateSection, Grade, MetricSection, gate_sections, grade_of
from bluegreen.reports.text import time_of_day, timestamp
from bluegreen.views.history import history_rows, history_table
from bluegreen.views.live_period import is_rolled_back, live_period
from bluegreen.views.report_content import NOT_STARTED, ReportContent
from bluegreen.views.rollout import LayerView, RolloutView
from bluegreen.views.text import format_duration

IN_PROGRESS: Final = "unfinished"
"""The reason of a release that is still running."""


@frozen
class Grid:
    """A table of plain text."""

    columns: tuple[str, ...]
    rows: tuple[tuple[str, ...], ...]


@frozen
class Outline:
    """Everything that a report shows, in order. `grade` is `PASSED` only if the release succeeded."""

    name: str
    namespace: str
    reason: str
    started_at: datetime
    grade: Grade
    headline: str
    why: str
    traffic: str
    facts: tuple[tuple[str, str], ...]
    routers: Grid
    revisions: Grid
    gates: tuple[GateSection, ...]
    history: Grid
    seconds: float
    revision: str = ""


def outline_of(content: ReportContent) -> Outline:
    """Return the outline of the report. A record of another revision is ignored: its gates prove nothing here."""
    record = content.record if content.record and content.record.current == content.revision else None
    status = content.status
    gates = gate_sections(content, record)
    waived = [gate.name for gate in gates if gate.is_waived]
    if content.reason == "gates_waived" and not waived:  # the attempt had no gate that its waiver covers
        content = evolve(content, reason="released")
    grade, headline = _verdict(content, record)
    seconds = elapsed(content.started_at, content.finished_at).total_seconds()
    routers = tuple(_router(status, layer) for layer in status.layers) if status else ()
    return Outline(
        name=content.name,
        namespace=content.namespace,
        reason=content.reason,
        started_at=content.started_at,
        grade=grade,
        headline=headline,
        why=content.why,
        traffic=_traffic(content),
        facts=_facts(content, record, seconds, waived),
        routers=Grid(("Router", "Live traffic", "Preview"), routers),
        revisions=_revisions(content),
        gates=gates,
        history=_history(record, status),
        seconds=seconds,
        revision=content.revision or "",
    )


def _verdict(content: ReportContent, record: Record | None) -> tuple[Grade, str]:
    is_return = record is not None and record.is_return
    if content.ok and is_return and content.reason != "already_live":
        return Grade.PASSED, "rollback completed"
    if content.ok:
        headlines = {"already_live": "already live", "gates_waived": "released with gates waived"}
        return Grade.PASSED, headlines.get(content.reason, "released")
    if content.result == "error":
        return Grade.ERROR, "release ended with an error"
    if content.reason in ("superseded", "cancelled"):
        return Grade.FAILED, f"release {content.reason}"
    if content.reason == NOT_STARTED:
        return Grade.FAILED if content.result == "refused" else Grade.PENDING, "release not started"
    if is_rolled_back(content):
        return Grade.FAILED, "release rolled back"
    if (content.result, content.reason) == ("late", "stalled"):
        return Grade.FAILED, "release stalled"
    degraded = record is not None and isinstance(record.phase, Degraded)
    if degraded or content.result == "refused" or content.reason == "check_failed":
        return Grade.FAILED, f"rollback {_result_text(content)}" if is_return else "release failed"
    if content.result == "waiting":
        return Grade.PENDING, "release waiting for an operator"
    headlines = {IN_PROGRESS: "release in progress", "timed_out": "release timed out"}
    return Grade.PENDING, headlines.get(content.reason, "release not confirmed")


def _revision_text(status: RolloutView, target: str) -> str:
    """Describe a router's destination with its images: `revision 2 (3f2a91c0de), shop:v2`."""
    images = next((revision.images for revision in status.revisions if revision.id == target), ())
    return ", ".join((status.describe(target), *images))


def _traffic(content: ReportContent) -> str:
    """Return a few sentences on where live traffic is."""
    if content.reason == NOT_STARTED:
        return "The rollout and its live traffic were not changed."
    status = content.status
    observed = [layer for layer in status.layers if not layer.error] if status else []
    if status is None or not observed:
        return "Live traffic is unknown: no router was observed."
    targets = list(dict.fromkeys(layer.active for layer in observed))
    places = " and ".join(_revision_text(status, target) for target in targets)
    sentences = [f"Live traffic is {'split between' if len(targets) > 1 else 'on'} {places}."]
    sentences += [f"Router {layer.name} could not be observed." for layer in status.layers if layer.error]
    sentences += [f"Router {layer.name} has not confirmed that yet." for layer in observed if not layer.converged]
    is_unfinished = not (content.ok or status.is_return)
    if is_unfinished and content.revision in targets and content.revision != status.stable:
        sentences.append("The new revision has live traffic although its release has not succeeded.")
    return " ".join(sentences)


def _result_text(content: ReportContent) -> str:
    """Return the result in words for people. `refused` and `late`, the values for programs, each cover several."""
    if is_rolled_back(content):
        return "rolled back"
    if content.reason == NOT_STARTED:
        return "not started"
    if content.result == "refused":
        return content.reason if content.reason in ("superseded", "deleted", "aborted") else "failed"
    return "unfinished" if content.result == "late" else content.result


def _live_fact(content: ReportContent, record: Record | None) -> tuple[str, str]:
    """Return the label and the text for the time during which a failed or undone revision was live."""
    period = live_period(content)
    if period is None or record is None:
        return "", ""
    duration = format_duration(period.seconds)
    if isinstance(record.phase, Degraded) and record.phase.reason is Reason.LAYER_DEADLINE:
        duration = f"at most {duration}"  # a router did not confirm the switch
    text = f"{duration}{'' if period.is_over else ' so far'}, from {timestamp(period.start)}"
    if period.revision == content.revision:
        return "Live for", text
    return "Undone revision live for", f"{text} ({period.revision})"


def _facts(
    content: ReportContent, record: Record | None, seconds: float, waived: list[str]
) -> tuple[tuple[str, str], ...]:
    revision = content.revision or "unknown"
    if content.status and content.revision:
        revision = _revision_text(content.status, content.revision).removeprefix("revision ")
    waiver = record.waived() if record else None
    facts = (
        ("Revision", revision),
        ("Namespace", content.namespace),
        ("Attempt", str(record.attempt) if record else ""),
        ("Result", _result_text(content)),
        ("Reason", content.reason),
        ("Started", timestamp(content.started_at)),
        ("Duration", format_duration(round(seconds))),
        _live_fact(content, record),
        ("Gates waived", f"{', '.join(waived)} ({waiver.why})" if waiver and waived else ""),
    )
    return tuple((label, value) for label, value in facts if value)


def _router(status: RolloutView, layer: LayerView) -> tuple[str, ...]:
    if layer.error:
        return (layer.name, f"unknown: {layer.error}", "unknown")
    live = status.describe(layer.active) + ("" if layer.converged else ", not confirmed yet")
    return (layer.name, live, status.describe(layer.preview) if layer.preview is not None else "-")


def _revisions(content: ReportContent) -> Grid:
    """Return the revisions that have replicas, traffic or a role."""
    rows = list[tuple[str, ...]]()
    for revision in content.status.revisions if content.status else ():
        roles = ["this release"] if revision.id == content.revision else []
        roles += [role for role in revision.roles if role != "current" or revision.id != content.revision]
        roles += ["live"] if revision.live_on else []
        if roles or revision.replicas:
            replicas = "; ".join((f"{revision.available} of {revision.replicas}", *revision.reasons))
            label = f"{revision.ordinal} ({revision.id})"
            rows.append((label, ", ".join(revision.images) or "-", ", ".join(roles) or "-", replicas))
    return Grid(("Revision", "Image", "Role", "Available"), tuple(rows))


def attempt_entries(record: Record) -> tuple[Entry, ...]:
    """Return the history of the latest attempt, including the change of the manifest or the retry that started it."""
    history = record.history
    start = max((index for index, entry in enumerate(history) if entry.kind is EntryKind.STARTED), default=0)
    causes = (EntryKind.DECLARED, EntryKind.RETRIED)
    if start and history[start - 1].kind in causes and history[start - 1].revision == record.current:
        start -= 1
    return history[start:]


def _history(record: Record | None, status: RolloutView | None) -> Grid:
    columns = ("Time (UTC)", "Event", "By", "Reason")
    if record is None:
        return Grid(columns, ())
    runs = tuple(run for run in record.runs if run.attempt == record.attempt)
    record = evolve(record, history=attempt_entries(record), runs=runs)
    return Grid(columns, tuple((at, event, by, why) for at, event, _, by, why in history_grid(record, status).rows))


def history_grid(record: Record, status: RolloutView | None) -> Grid:
    """Return the history of all attempts that the record keeps, oldest first."""
    times = (timestamp(datetime.fromisoformat(row["at"])).removesuffix(" UTC") for row in history_rows(record))
    table = history_table(record, status.revision_numbers if status else {})
    rows = tuple((at, *row[1:]) for at, row in zip(times, table, strict=True))
    return Grid(("Time (UTC)", "Event", "Revision", "By", "Reason"), rows)


def measurement_grid(metric: MetricSection) -> Grid:
    """Return the recorded measurements of a metric, oldest first."""
    rows = (
        (
            str(measurement.number + 1),
            time_of_day(measurement.finished_at),
            "-" if measurement.value is None else brief(measurement.value),
            str(grade_of(measurement)),
            measurement.why,
        )
        for measurement in metric.measurements
    )
    return Grid(("No.", "Time (UTC)", "Value", "Verdict", "Detail"), tuple(rows))
