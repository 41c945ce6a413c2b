"""The router `gatewayApi`: the rules of an HTTPRoute or a GRPCRoute lead to one revision at a time.

What always holds
    - A revision is reached by a Service of its own (`rootService`), or by one of some fixed Services (`pools`).
    - `prepare` names those of all needed revisions in each rule, with weight 0, so that gateways know them before a
      switch. `point` then changes the weights, in one write.
    - Between releases one Service alone has a weight. Any number does for it, so each write takes another one: it
      always changes the route's `generation`, which is the layer's version.
    - A Service is deleted only after no rule names it, and only if nobody has prepared it again meanwhile.

To read: `options` (what the policy says), `backends` (the Services), `rules` (what they lead to, and the patches),
`acceptance` (what gateways say of a route), `validation` (what keeps a route from being switched), `router`.
"""

from __future__ import annotations

from bluegreen.backends.kubernetes.routers.gateway_api.options import GatewayApiOptions, read
from bluegreen.backends.kubernetes.routers.gateway_api.router import GatewayApiRouter
from bluegreen.backends.kubernetes.routers.gateway_api.validation import problems

__all__ = ["GatewayApiOptions", "GatewayApiRouter", "problems", "read"]
