"""The names of the built-in gates. Records store them and users type them, so they never change."""

from typing import Final

WINDOW_GATE: Final = "window"
"""The name of the gate for release windows, and the `gate` of the approval rule that may override it."""
UNFIT_GATE: Final = "unfit"
"""The name of the gate that holds a revision from before an `afterRetirement` hook."""
AFTER_GATE_PREFIX: Final = "after/"
"""The start of the name of a gate that waits for another rollout. The rest is `NAME` or `NAMESPACE/NAME`."""
APPROVAL_GATE_PREFIX: Final = "approval/"
"""The start of the name of an approval gate. The rest is the `gate` of its rule."""
APPROVER_PREFIX: Final = "approver/"
"""The start of `Approval.gate` in a verified approval, so that it passes no gate by itself. The rest is as above."""
UNREADABLE_RULE: Final = "unreadable-policy"
"""The `gate` of the approval rule that the controller uses in place of rules that it cannot read."""
