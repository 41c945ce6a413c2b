"""Builds the table of the controller's RBAC permissions for docs/reference/rbac.md.

Print it with `python -m tests.controller.install.rights_table`.
"""

from __future__ import annotations

import sys

from bluegreen.controller.install.rbac import CONTROLLER, FEATURES, USUAL


def rights_table() -> str:
    """Return a Markdown table of all RBAC permissions of the controller, grouped by feature and verbs."""
    rows = ["| Feature | Verbs | Resources |", "|---|---|---|"]
    for feature, rights in CONTROLLER.items():
        optional = "" if feature in USUAL else " (off by default)"
        heading = f"`{feature}`: {FEATURES[feature]}{optional}" if feature else "always"
        resources: dict[str, list[str]] = {}
        for kind, right in rights.items():
            verbs = right.partition(": ")[0]
            plural, slash, subresource = kind.plural.partition("/")
            resource = ".".join(filter(None, (plural, kind.group))) + slash + subresource
            resources.setdefault(verbs, []).append(f"`{resource}`")
        for verbs, names in resources.items():
            rows.append(f"| {heading} | {verbs} | {', '.join(names)} |")
            heading = ""
    return "\n".join(rows)


if __name__ == "__main__":
    sys.stdout.write(f"{rights_table()}\n")
