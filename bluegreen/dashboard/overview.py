"""The dashboard's first page: all rollouts, with those that are down or need action at the top.

The tab's title counts those rollouts.
"""

from __future__ import annotations

from typing import Final
from xml.etree.ElementTree import Comment, Element

from bluegreen.dashboard.buttons import PROMOTE
from bluegreen.dashboard.page import (
    Fragment,
    Layout,
    add_buttons,
    add_since,
    add_status,
    digest_of,
    hold_notices,
    new_frame,
    notice,
    path_of,
    sentence,
)
from bluegreen.dashboard.rows import RolloutRow, RowGroup
from bluegreen.dashboard.source import RolloutListing
from bluegreen.reports.html import page_text, set_prose
from bluegreen.reports.markup import add
from bluegreen.reports.text import cleaned

_MESSAGE_MAX: Final = 240
_PLACEHOLDER: Final = "<!---->"


class Overview:
    """Renders the overview. A row is rendered again only if it has changed. `base` is the overview's path."""

    def __init__(self, base: str) -> None:
        self._base = base
        self._fragments: dict[RolloutRow, Fragment] = {}

    def layout(self, listing: RolloutListing) -> Layout:
        """Return the notices, and the rows of each group."""
        known = self._fragments
        rows = sorted(listing.rows, key=lambda row: (row.namespace, row.name))
        self._fragments = {row: known.get(row) or self._row(row) for row in rows}
        notices = [notice(f"problem-{number}", "bad", text) for number, text in enumerate(listing.problems)]
        notices += hold_notices(listing.holds)
        if not rows and not listing.problems:
            notices.append(_empty(listing.where))
        groups = {_id_of(group): [self._fragments[row] for row in rows if row.group is group] for group in RowGroup}
        notes = [notice(f"note-{number}", "quiet", text) for number, text in enumerate(listing.notes)]
        return {"notices": notices, **groups, "notes": notes}

    def page(self, listing: RolloutListing, query: str) -> str:
        """Return the complete page, with the rows that contain every word of `query`."""
        words = query.lower().split()
        layout = dict(self.layout(listing))
        for name in map(_id_of, RowGroup) if words else ():
            layout[name] = [
                row for row in layout[name] if all(word in row.element.attrib["data-text"] for word in words)
            ]
        base = self._base
        root, main = new_frame("Rollouts", base, listing.where, events=f"{base}events", digest=digest_of(layout))
        top = add(main, "div", css="top")
        add(top, "h1", "Rollouts")
        search = add(top, "form", role="search", action=base)
        add(search, "label", "Filter rollouts", "unseen", **{"for": "filter"})
        hint = "Filter by name, image or status"
        add(search, "input", id="filter", type="search", name="q", value=query, placeholder=hint, autocomplete="off")
        _container(main, "div", "notices")
        for group in RowGroup:
            name = _id_of(group)
            section = add(main, "section", css="group", aria_labelledby=f"{name}-heading")
            add(add(section, "h2", f"{group} ", id=f"{name}-heading"), "span", str(len(layout[name])), "count")
            _container(section, "ul", name).set("class", "card rollouts")
            if not layout[name]:
                section.set("hidden", "")
        no_match = add(main, "p", "No rollout matches the filter.", "notice quiet", id="no-match", role="status")
        if not listing.rows or any(layout[_id_of(group)] for group in RowGroup):
            no_match.set("hidden", "")
        _container(main, "div", "notes")
        # The fragments are serialized already. No text can contain the placeholder, because `>` is escaped.
        first, *rest = page_text(root).split(_PLACEHOLDER, len(layout))
        contents = ("".join(fragment.html for fragment in fragments) for fragments in layout.values())
        return first + "".join(content + following for content, following in zip(contents, rest, strict=True))

    def _row(self, row: RolloutRow) -> Fragment:
        path = path_of(self._base, row.namespace, row.name)
        text = " ".join((f"{row.namespace}/{row.name}", row.status, *row.images)).lower()
        item = add(Element("ul"), "li", id=f"rollout/{row.namespace}/{row.name}", data_text=text)
        name = add(item, "div", css="name")
        add(name, "a", row.name, href=path)
        add(name, "span", row.namespace, "sub")
        status = add(item, "div", css="status")
        add_status(status, row)
        add_since(status, row, "sub")
        detail = add(item, "div", css="detail")
        add(detail, "span", " → ".join(row.images), "images")
        message = sentence(cleaned((row.brief or row.message).partition("\n")[0], _MESSAGE_MAX))
        if message:
            set_prose(add(detail, "span", css="sub message"), message)
        if row.lacks_supervisor:
            add(detail, "span", "No supervisor is running", "sub unsupervised")
        is_urgent = row.group in (RowGroup.DOWN, RowGroup.ACTION)
        if is_urgent and PROMOTE in row.buttons:
            add_buttons(item, row, [PROMOTE], self._base)
        elif is_urgent:
            add(add(item, "div", css="review"), "a", "Review", "button", href=path, aria_label=f"Review {row.name}")
        return Fragment(item)


def _id_of(group: RowGroup) -> str:
    return f"group-{group.name.lower()}"


def _container(parent: Element, tag: str, name: str) -> Element:
    container = add(parent, tag, id=name)
    container.append(Comment(""))
    return container


def _empty(where: str) -> Fragment:
    card = add(Element("div"), "section", css="card empty", id="empty")
    add(card, "h2", "No rollouts yet")
    add(card, "p", f"There are no rollouts in {where}.", "why")
    add(add(card, "p", "A rollout appears here as soon as you run ", "why"), "code", "bluegreen run -f FILE")
    return Fragment(card)
