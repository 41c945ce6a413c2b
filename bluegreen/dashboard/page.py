"""The frame, the notices and the buttons that all pages of the dashboard share.

A page consists of fragments. A live update sends only the fragments that have changed, and their order.
"""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from functools import cached_property
from importlib.resources import files
from typing import Final
from urllib.parse import quote
from xml.etree.ElementTree import Element, tostring

from attrs import frozen

from bluegreen.core.history import WHY_MAX
from bluegreen.dashboard.buttons import Button
from bluegreen.dashboard.rows import RolloutRow, RowGroup
from bluegreen.reports.gates import Grade
from bluegreen.reports.html import add_icon, add_message, hash_source, new_document
from bluegreen.reports.markup import add
from bluegreen.reports.style import STYLE
from bluegreen.reports.text import timestamp

REASON_MAX: Final = WHY_MAX
"""Maximum length of a reason that a user types, in characters."""

_STYLE: Final = STYLE + files(__package__).joinpath("dashboard.css").read_text(encoding="utf-8")
_SCRIPT: Final = files(__package__).joinpath("dashboard.js").read_text(encoding="utf-8")
POLICY: Final = (
    f"default-src 'none'; script-src {hash_source(_SCRIPT)}; style-src {hash_source(_STYLE)}; img-src data:; "
    "connect-src 'self'; form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)
"""The Content Security Policy of every response. The only image is the icon."""
_ICON: Final = "data:image/svg+xml," + quote(
    '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 24 24"><circle cx="8" cy="12" r="7" fill="#2f7de1"/>'
    '<circle cx="16" cy="12" r="7" fill="#22a861" fill-opacity=".85"/></svg>'
)
_LOOKS: Final = {
    RowGroup.DOWN: ("bad", Grade.FAILED),
    RowGroup.ACTION: ("warn", Grade.IGNORED),
    RowGroup.DEGRADED: ("bad", Grade.FAILED),
    RowGroup.UNKNOWN: ("quiet", Grade.INCONCLUSIVE),
    RowGroup.PROGRESS: ("info", Grade.PENDING),
    RowGroup.HEALTHY: ("good", Grade.PASSED),
}
"""The colour of each group, and the verdict whose icon it uses."""


@frozen(eq=False)
class Fragment:
    """An element with an `id`, which a live update can replace or move. It must not be modified."""

    element: Element

    @property
    def id(self) -> str:
        """The element's ID."""
        return self.element.attrib["id"]

    @cached_property
    def html(self) -> str:
        """The element as HTML."""
        return tostring(self.element, encoding="unicode", method="html")


Layout = Mapping[str, Sequence[Fragment]]
"""The changing content of a page: the fragments in each container, by the container's ID."""


def digest_of(layout: Layout) -> str:
    """Return a hash of the content. A page sends it to find out whether it needs an update."""
    text = "".join(name + "".join(fragment.html for fragment in fragments) for name, fragments in layout.items())
    return hashlib.sha256(text.encode()).hexdigest()[:20]


def new_frame(title: str, base: str, where: str, *, events: str = "", digest: str = "") -> tuple[Element, Element]:
    """Return the root and the `main` element of an empty page.

    `base` is the path of the overview. `events` is the path of the page's live updates, if it has any.
    """
    root, head, body = new_document(f"{title} · bluegreen", _STYLE)
    add(head, "link", rel="icon", href=_ICON)
    bar = add(add(body, "header", css="bar"), "div")
    brand = add(bar, "a", css="brand", href=base, aria_label="bluegreen: all rollouts")
    add(brand, "img", src=_ICON, alt="", width=24, height=24).tail = "bluegreen"
    add(bar, "span", where, "where")
    alerts = add(body, "div", css="alerts")
    main = add(body, "main")
    if events:
        now = timestamp(datetime.now(UTC))
        add(bar, "span", f"As of {now}", "connection", id="connection", data_events=events, data_digest=digest)
        add(alerts, "p", css="notice bad", id="offline", role="alert", hidden="")
        add(alerts, "p", css="notice warn", id="moved", role="alert", hidden="")
        add(body, "script").text = _SCRIPT
    return root, main


def message_page(heading: str, message: str, base: str, where: str, path: str, command: str = "") -> Element:
    """Return a page with one message, a link to the rollout's page at `path`, and any command to copy."""
    root, main = new_frame(heading, base, where)
    card = add(main, "section", css="card verdict bad")
    title = add(card, "h1")
    add_icon(title, Grade.ERROR)
    add(title, "span", heading)
    add_message(add(card, "div", role="alert"), sentence(message))
    if command:
        add(add(card, "p", "The same request on the command line: ", "why"), "code", command, "command")
    add(add(card, "div", css="buttons"), "a", "Show the current state", "button primary", href=path)
    return root


def notice(fragment_id: str, tone: str, text: str) -> Fragment:
    """Return a coloured box with a message. Screen readers announce it at once if the tone is `bad`."""
    return Fragment(
        add(Element("div"), "p", text, f"notice {tone}", id=fragment_id, role="alert" if tone == "bad" else "status")
    )


def hold_notices(holds: Iterable[str]) -> list[Fragment]:
    """Return a notice for each reason why a calendar holds promotions."""
    return [notice(f"hold-{number}", "warn", sentence(text)) for number, text in enumerate(holds)]


def sentence(text: str) -> str:
    """Return the text with a capital first letter."""
    return text[:1].upper() + text[1:]


def path_of(base: str, namespace: str, name: str) -> str:
    """Return the path of a rollout's page."""
    return f"{base}rollouts/{quote(namespace, safe='')}/{quote(name, safe='')}"


def tone_of_row(row: RolloutRow) -> str:
    """Return the CSS class that gives a row its colour."""
    return _LOOKS[row.group][0]


def add_status(parent: Element, row: RolloutRow) -> None:
    """Append the badge with the row's status."""
    add_icon(add(parent, "span", css=f"badge {tone_of_row(row)}"), _LOOKS[row.group][1]).tail = row.status


def add_time(parent: Element, at: datetime) -> Element:
    """Append a time and return it. The script shows it relative to the present, unless its class is `exact`."""
    exact = at.astimezone(UTC).isoformat(timespec="seconds")
    return add(parent, "time", timestamp(at), datetime=exact, title=timestamp(at))


def add_since(parent: Element, row: RolloutRow, css: str) -> None:
    """Append the time at which the row's status began. An outage may have begun before any process saw it."""
    if row.since and row.group is RowGroup.DOWN:
        add_time(add(parent, "span", "since at least ", css), row.since).set("class", "exact")
    elif row.since:
        add_time(add(parent, "span", css=css), row.since)


def add_buttons(parent: Element, row: RolloutRow, buttons: Iterable[Button], base: str) -> None:
    """Append a form for each button. Each form carries the revision and the attempt that the row shows.

    The ID of a form includes all that it submits. A live update therefore replaces a form whose meaning has changed,
    so that neither the focus nor an open confirmation carries over to another release.
    """
    path = path_of(base, row.namespace, row.name)
    rollout = f"{row.namespace}/{row.name}"
    release = f"{row.revision}/{row.attempt}"
    box = add(parent, "div", css="actions", data_rollout=rollout, data_release=release)
    changed = add(box, "p", f"Changed to revision {row.revision}, attempt {row.attempt}. ", "changed", hidden="")
    add(changed, "button", "Show its buttons", "button", type="button")
    forms = add(box, "div", css="buttons")
    refused: dict[str, list[str]] = {}
    for button in buttons:
        if button.refusal:
            add(forms, "button", button.label, "button", type="button", disabled="", title=sentence(button.refusal))
            refused.setdefault(button.refusal, []).append(button.label)
            continue
        form = add_form(forms, path, button.id, row.revision, row.attempt)
        form.set("id", f"{rollout}/{release}/{quote(button.id)}")
        target = f"revision {row.revision} of {row.name}"
        if button.question:
            _confirmation(form, button, target)
        else:
            submit = add(form, "button", f"{button.label} ", f"button {button.css}", title=f"{button.label}: {target}")
            add(submit, "span", row.revision, "revision")
            add(submit, "span", f" of {row.name}", "unseen")
    for refusal, labels in refused.items():
        add(box, "p", f"{', '.join(labels)}: {refusal}.", "sub refusal")


def add_form(parent: Element, path: str, button_id: str, revision: str, attempt: int) -> Element:
    """Append a form that submits a button for this revision and attempt, and return it."""
    form = add(parent, "form", method="post", action=path)
    for field, value in (("button", button_id), ("revision", revision), ("attempt", attempt)):
        add(form, "input", type="hidden", name=field, value=value)
    return form


def undo_command(namespace: str, name: str, number: int | None, flags: str) -> str:
    """Return the command that rolls back to the revision with this number, or to the one that it chooses."""
    option = "" if number is None else f" --to-revision {number}"
    return f"bluegreen undo {shlex.quote(f'{namespace}/{name}')}{option}{flags}"


def _confirmation(form: Element, button: Button, target: str) -> None:
    details = add(form, "details", css="confirm")
    add(details, "summary", f"{button.label}…", f"button {button.css}")
    panel = add(details, "div", css="panel")
    add(add(panel, "p"), "strong", f"{button.label}{' from' if button.name == 'rollback' else ':'} {target}")
    add(panel, "p", button.question, "why")
    if button.warning:
        add(panel, "p", button.warning, "notice warn")
    label = add(panel, "label", "Reason" if button.needs_reason else "Reason (optional)")
    field = add(label, "input", type="text", name="reason", maxlength=REASON_MAX, autocomplete="off")
    if button.needs_reason:
        field.attrib.update(required="", pattern=r".*\S.*")
    add(
        panel, "button", f"Confirm: {button.label.lower()}", f"button solid {button.css}", name="confirmed", value="yes"
    )
