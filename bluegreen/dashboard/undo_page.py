"""The page that confirms a rollback to an earlier revision. The plan needs several reads, so it has its own page.

The confirmation is valid until another revision is declared or another attempt starts. If two users confirm the same
rollback, it happens once.
"""

from __future__ import annotations

from xml.etree.ElementTree import Element

from bluegreen.client.undo import UndoPlan
from bluegreen.core.undo import outcome
from bluegreen.dashboard.buttons import UNDO_PREFIX
from bluegreen.dashboard.page import add_form, new_frame, notice
from bluegreen.reports.html import add_facts, add_message
from bluegreen.reports.markup import add
from bluegreen.views.rollout import images_of


def undo_page(plan: UndoPlan, path: str, base: str, where: str) -> Element:
    """Return the page. `path` is that of the rollout's page. The form applies only to the state that the plan saw."""
    target = plan.choice.revision
    record = plan.source.record
    heading = f"Roll {plan.undone.name} back to revision {target.ordinal}?"
    root, main = new_frame(heading, base, where)
    card = add(main, "section", css="card verdict warn")
    add(card, "h1", heading)
    add_message(card, plan.headline)
    facts = {
        "Namespace": plan.undone.namespace,
        "Revision": f"{target.ordinal} ({target.id})",
        "Images": " ".join(images_of(target.template)),
        "Outcome": outcome(record, target.id),
    }
    add_facts(card, facts.items())
    card.extend(
        notice(f"warning-{number}", "warn", f"Warning: {text}").element for number, text in enumerate(plan.warnings)
    )
    buttons = add(card, "div", css="buttons")
    form = add_form(buttons, path, UNDO_PREFIX + target.id, plan.source.workloads.template, record.attempt)
    add(form, "button", "Confirm: roll back", "button solid danger")
    add(buttons, "a", "Cancel", "button", href=path)
    return root
