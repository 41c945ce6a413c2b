"""The `gatewayApi` router, which routes the rules of an HTTPRoute or a GRPCRoute to one revision at a time.

Invariants
    - Each revision is reached through its own Service (`rootService`), or through one of a fixed set (`pools`).
    - `prepare` adds the Services of all needed revisions to each rule with weight 0, so that gateways know them before
      a switch. `point` then changes the weights in a single write.
    - In each rule, only one Service has a non-zero weight, so the size of that weight does not affect traffic. Each
      write picks a new weight. That always changes the route's `generation`, which the router uses to detect
      concurrent writes.
    - A Service is deleted only after no rule refers to it, and only if no other process has started to use it again.

Modules: `options`, `backends` (the Services), `rules` (reads and patches rules), `acceptance` (the route's status),
`features` (mirroring support), `validation` (why a route cannot be switched) and `router`.
"""

from __future__ import annotations

from bluegreen.backends.kubernetes.routers.gateway_api.options import read as read
from bluegreen.backends.kubernetes.routers.gateway_api.router import GatewayApiRouter as GatewayApiRouter
from bluegreen.backends.kubernetes.routers.gateway_api.validation import problems as problems
