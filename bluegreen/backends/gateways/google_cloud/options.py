"""What a manifest says of a load balancer of Google Cloud."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from attrs import field, frozen

from bluegreen.backends.gateways.common.options import OptionReader
from bluegreen.core.spec import JSON, SecretKeyRef

SETTLE_S: Final = 60.0
"""Google gives no figure for how soon its edge heeds a URL map. This is less than a layer's usual deadline."""
ENDPOINT: Final = "https://compute.googleapis.com"
_NAME: Final = r"[a-z]([-a-z0-9]{0,61}[a-z0-9])?"
_MAP: Final = rf"projects/[a-z0-9.:-]{{1,100}}/(global|regions/[a-z0-9-]{{1,60}})/urlMaps/{_NAME}"


@frozen
class GoogleCloudOptions:
    """The options, checked. `preview` empty: the layer has no preview. Without a key, Google's own places are asked."""

    url_map: str
    active: str
    preview: str
    services: tuple[str, ...]
    settle_s: float
    endpoint: str
    key: SecretKeyRef | None = field(repr=False)

    @property
    def scope(self) -> str:
        """Where the URL map is: `projects/P/global`, or `projects/P/regions/R`."""
        return re.sub(r"/urlMaps/.*", "", self.url_map)


def read(given: Mapping[str, JSON]) -> GoogleCloudOptions:
    """The options. Raises `SpecError` with all that is wrong with them."""
    options = OptionReader(given)
    remedy = "write it like projects/acme/global/urlMaps/shop, or projects/acme/regions/europe-west1/urlMaps/shop"
    url_map = options.text("urlMap", _MAP, "the URL map of the load balancer is needed", remedy)
    if re.search(r"/(k8s[0-9]?-|gkegw[0-9]-)[^/]*$", url_map):
        message = "the URL map has a name of GKE's, which takes back what others write there"
        options.wrong("urlMap", message, "write the layer gatewayApi, with pools")
    matcher = "write the name of the path matcher for the rollout's hosts, as in the URL map"
    active = options.text("pathMatcher", _NAME, "the path matcher for live traffic is needed", matcher)
    preview = options.text("previewPathMatcher", _NAME, "it is no name of a path matcher", matcher, default="")
    if preview and preview == active:
        options.wrong("previewPathMatcher", "it is that of live traffic", "write another one, or leave it out")
    services = options.texts(
        "backendServices",
        _NAME,
        range(2, 11),
        "the names of two to ten backend services are needed",
        "make three that nothing else uses, each with a network endpoint group: [shop-1, shop-2, shop-3]",
    )
    settle_s = options.settle_s(SETTLE_S)
    key = options.secret("credentials")
    endpoint = options.url("endpoint", "the address of the API is no URL", default=ENDPOINT)
    options.finish()
    return GoogleCloudOptions(url_map, active, preview, services, settle_s, endpoint, key)
