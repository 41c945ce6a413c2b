"""The descriptions of the built-in routers' options. Each router reads and validates its own."""

from __future__ import annotations

from typing import Final

from bluegreen.manifests.schema.table import options_schema

_SETTLE: Final = {"settleSeconds": "Seconds that the gateway needs to apply a change after it has accepted it."}
_ROOT: Final = {"rootService": "A Service that selects all revisions. Each revision gets a copy of it."}
_MIRROR: Final = {"mirror": "Copies live requests to the new revision, as {percentage: 10}."}

ROUTER_TYPES: Final = {
    "service": options_schema(
        "Switches a Kubernetes Service, or the proxy of the local backend.",
        {
            "active": "The Service for live traffic. Default: the Rollout's activeService.",
            "preview": "The Service for the preview. Default: the Rollout's previewService, unless active is set.",
        },
    ),
    "istio": options_schema(
        "Switches the routes of an Istio VirtualService.",
        {
            "virtualService": "The VirtualService, as {name, routes, tlsRoutes, tcpRoutes, previewRoutes}.",
            "destinationRule": "The DestinationRule that gets a subset for each revision, as {name}.",
            **_ROOT,
            **_MIRROR,
        },
    ),
    "gatewayApi": options_schema(
        "Switches a route of the Gateway API.",
        {
            "httpRoute": "The HTTPRoute, as {name, rules, previewRules}.",
            "grpcRoute": "The GRPCRoute, as {name, rules, previewRules}.",
            "pools": "Two or more existing Services. Each new revision gets an idle one.",
            **_ROOT,
            **_MIRROR,
            **_SETTLE,
        },
    ),
    "ingressWeights": options_schema(
        "Switches the Service name in an Ingress or in a gateway's own object.",
        {
            "kind": "The kind of the object that routes live traffic, such as IngressRoute.",
            "name": "The name of the object that routes live traffic.",
            "path": "A JSON pointer to the field that holds the Service name. The default depends on kind.",
            "preview": "The field that routes to the preview, as {kind, name, path}.",
            **_ROOT,
            **_SETTLE,
        },
    ),
    "alb": options_schema(
        "Switches the listener rules of an AWS Application Load Balancer.",
        {
            "listener": "The ARN of the listener.",
            "hosts": "The host patterns of the rollout's requests. Default: all hosts.",
            "paths": "The path patterns of the rollout's requests. Default: all paths.",
            "priorities": "The first of the 20 rule priorities that only this rollout uses.",
            "targetGroups": "The names of two to five target groups that only this rollout uses.",
            "previewHosts": "The host patterns of preview requests.",
            "previewHeader": "The header of preview requests, as {name, value}.",
            "credentials": "Secret references for accessKeyId and secretAccessKey. Default: the AWS credential chain.",
            "oidcClientSecret": "A Secret reference for the client secret of the application's OIDC login.",
            "endpoint": "The URL of the AWS API. Default: the regional endpoint.",
            **_SETTLE,
        },
    ),
    "envoy": options_schema(
        "Switches Envoy through a configuration file.",
        {"file": "The absolute path of the .json file to write.", "admin": "The URL of Envoy's admin API.", **_SETTLE},
    ),
    "googleCloud": options_schema(
        "Switches the URL map of a Google Cloud load balancer.",
        {
            "urlMap": "The path of the URL map, such as projects/PROJECT/global/urlMaps/NAME.",
            "pathMatcher": "The name of the path matcher for live traffic.",
            "previewPathMatcher": "The name of the path matcher for the preview.",
            "backendServices": "The names of two to ten backend services that only this rollout uses.",
            "credentials": "A Secret reference for a service account key. Default: Application Default Credentials.",
            "endpoint": "The URL of the Compute Engine API.",
            **_SETTLE,
        },
    ),
    "haproxy": options_schema(
        "Switches HAProxy through its runtime API.",
        {
            "socket": "The absolute path or the host:port of the stats socket.",
            "map": "The name of the map, as written in the HAProxy configuration.",
            "backends": "The names of two or more HAProxy backends that only this rollout uses.",
        },
    ),
    "kong": options_schema(
        "Switches a Kong service through the Admin API.",
        {
            "admin": "The URL of Kong's Admin API.",
            "service": "The name of the Kong service for live traffic.",
            "previewService": "The name of the Kong service for the preview.",
            "token": "A Secret reference for the Admin API token.",
            "tokenHeader": "The request header that carries the token. Default: Kong-Admin-Token.",
            **_SETTLE,
        },
    ),
    "nginx": options_schema(
        "Switches nginx through a configuration file and a reload.",
        {
            "file": "The absolute path of the .conf file to write.",
            "pid": "The absolute path of nginx's PID file.",
            "status": "The URL at which nginx returns the router's status variable.",
            **_SETTLE,
        },
    ),
    "traefik": options_schema(
        "Switches Traefik through its file provider.",
        {"file": "The absolute path of the .yaml file to write.", "api": "The URL of Traefik's API.", **_SETTLE},
    ),
    "webhook": options_schema(
        "Switches any gateway through an HTTP server that you provide.",
        {"url": "The URL of your server.", "secret": "A Secret reference for the key that signs the requests."},
    ),
}
"""The schema of each built-in router's options, by the router's key in a manifest."""
