"""The `istio` router, which routes a VirtualService to one revision at a time.

Each revision is a destination: either a subset of a DestinationRule, or its own Service. `prepare` creates the
destinations and waits for the proxies to learn of them. `point` then changes the routes in a single write.

Read the modules `options`, `destinations`, `routes` and `router` in this order. The module `validation` reports why a
VirtualService cannot be switched. It needs only manifests, not a cluster:
`problems(virtual_service, rollout, read(layer), root_of(destination_rule, namespace))`. The module `gateways` checks
that the gateways get the subsets, and `release` resets the routes.
"""

from __future__ import annotations

from bluegreen.backends.kubernetes.routers.istio.destinations import root_of as root_of
from bluegreen.backends.kubernetes.routers.istio.options import read as read
from bluegreen.backends.kubernetes.routers.istio.router import IstioRouter as IstioRouter
from bluegreen.backends.kubernetes.routers.istio.validation import problems as problems
