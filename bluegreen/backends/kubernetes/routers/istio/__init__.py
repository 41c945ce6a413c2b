"""The router `istio`: the routes of a VirtualService lead to one revision at a time.

A revision is a destination: a subset of a DestinationRule, or a Service of its own. `prepare` makes those of all
revisions that are needed, and gives the proxies time to hear of them; `point` then changes the routes in one write.

To read: `options` (what the policy says), `destinations`, `routes`, `router`. `validation` finds what keeps a
VirtualService from being switched, also from manifests alone:
`problems(virtual_service, rollout, read(layer), root_of(destination_rule, namespace))`.
"""

from __future__ import annotations

from bluegreen.backends.kubernetes.routers.istio.destinations import Root, root_of
from bluegreen.backends.kubernetes.routers.istio.options import Options, read
from bluegreen.backends.kubernetes.routers.istio.release import PointedRoutes
from bluegreen.backends.kubernetes.routers.istio.router import IstioRouter
from bluegreen.backends.kubernetes.routers.istio.validation import problems

__all__ = ["IstioRouter", "Options", "PointedRoutes", "Root", "problems", "read", "root_of"]
