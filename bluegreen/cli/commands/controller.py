"""The Kubernetes commands: `controller`, `install`, and `rbac` for releases that run without a controller."""

from __future__ import annotations

import asyncio
import gc
import ipaddress
import re
from importlib.metadata import version
from typing import Any

import click

from bluegreen.cli.commands.preflight import show_skipped_rollouts
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option, run_to_exit_code, seconds
from bluegreen.cli.output.screen import Screen
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit
from bluegreen.manifests import read

IMAGE = f"bluegreen:{version('bluegreen')}"
GC_THRESHOLDS = 10_000, 2, 2
"""The garbage collector's thresholds in the controller.

With Python's defaults (700, 10, 10), the objects of API calls in flight are scanned repeatedly, which takes 5% of the
controller's time. These values collect old garbage about as soon as the defaults do.
"""
_INSTANCE_HELP = "Reconcile only rollouts that are labeled with this instance ID."
_KUBECONFIG_HELP = "Kubeconfig file. Default: KUBECONFIG, ~/.kube/config, or the pod's ServiceAccount."
_LEASE_NAME = "bluegreen-controller"


def _check_instance(_: click.Context, __: click.Parameter, value: str) -> str:
    if value and not re.fullmatch(r"[A-Za-z0-9]([A-Za-z0-9_.-]{0,61}[A-Za-z0-9])?", value):
        raise click.BadParameter(f"{value!r} is not a label value: use up to 63 letters, digits, '-', '_' and '.'")
    return value


def _lease_seconds(text: str) -> int:
    if (value := seconds(text)) not in range(1, 61):
        raise click.BadParameter(f"{text!r} is not a whole number of seconds from 1 to 60")
    return int(value)


def _check_lease_name(_: click.Context, __: click.Parameter, value: str) -> str:
    if len(value) > 253 or not all(re.fullmatch(r"[a-z0-9]([a-z0-9-]*[a-z0-9])?", part) for part in value.split(".")):
        raise click.BadParameter(f"{value!r} is not an object name: use lowercase letters, digits, '-' and '.'")
    return value


def _check_namespace(_: click.Context, __: click.Parameter, value: str) -> str:
    if value and not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", value):
        raise click.BadParameter(f"{value!r} is not a namespace: use up to 63 lowercase letters, digits and '-'")
    return value


def _check_address(_: click.Context, __: click.Parameter, value: str) -> str:
    try:
        return value and str(ipaddress.ip_address(value))
    except ValueError:
        raise click.BadParameter(f"{value!r} is not an IP address, such as 127.0.0.1 or ::1") from None


def _check_port(_: click.Context, __: click.Parameter, value: int) -> int:
    if not 0 <= value <= 65535:
        raise click.BadParameter(f"{value} is not a port: use a number from 0 to 65535")
    return value


_instance_option = click.option(
    "--instance-id", "instance", default="", metavar="ID", callback=_check_instance, help=_INSTANCE_HELP
)
_lease_name_option = click.option(
    "--lease-name",
    default=_LEASE_NAME,
    show_default=True,
    metavar="NAME",
    callback=_check_lease_name,
    help="Leader election Lease. Controllers that share a namespace each need their own.",
)
_lease_duration_option = click.option(
    "--lease-duration",
    "lease_duration_s",
    type=_lease_seconds,
    metavar="DURATION",
    help="Time after which a standby replaces a leader that has crashed, from 1s to 60s. Default: 30s.",
)
_metrics_address_option = click.option(
    "--metrics-address",
    default="",
    metavar="IP",
    callback=_check_address,
    help="Address for /metrics, /healthz and /readyz. Default: all addresses.",
)
_notification_namespace_option = click.option(
    "--notification-namespace",
    default="",
    metavar="NAME",
    callback=_check_namespace,
    help="Namespace of Argo's notification ConfigMap and Secret. Default: the controller's own, or else argo-rollouts.",
)
_self_service_option = click.option(
    "--self-service-notification-enabled",
    "self_service_notifications",
    is_flag=True,
    help="Also use the notification ConfigMap and Secret in each Rollout's namespace.",
)


@click.command("controller")
@click.option("--kubeconfig", metavar="FILE", help=_KUBECONFIG_HELP)
@click.option("--context", metavar="NAME", help="Kubeconfig context. Default: the current context.")
@click.option("-n", "--namespace", default="", metavar="NAME", help="Namespace to reconcile. Default: all.")
@_instance_option
@click.option("--qps", default=0.0, help="Maximum API server requests per second. Default: no limit.")
@click.option("--burst", type=int, help="Maximum burst of API server requests. Default: twice --qps.")
@click.option("--workers", default=32, show_default=True, help="Maximum concurrent reconciles.")
@click.option(
    "--metrics-port",
    default=8090,
    show_default=True,
    callback=_check_port,
    help="Port for /metrics, /healthz and /readyz.",
)
@_metrics_address_option
@click.option(
    "--leader-elect/--no-leader-elect",
    default=True,
    show_default=True,
    help="Use leader election among controller replicas.",
)
@_lease_name_option
@_lease_duration_option
@_notification_namespace_option
@_self_service_option
@click.option(
    "--log-format", type=click.Choice(["text", "json"]), default="text", show_default=True, help="Log format."
)
@click.option("--dry-run", is_flag=True, help="Log decisions without writing to the cluster.")
@click.option("--debug", is_flag=True, help="Print tracebacks of internal errors.")
def controller(log_format: str, debug: bool, **options: Any) -> None:
    """Run the Kubernetes controller that replaces the Argo Rollouts controller.

    It reconciles Rollout objects. `bluegreen install` prints the manifests that the cluster needs. The controller stays
    idle while an Argo Rollouts controller is running. Use --dry-run to see what it would do. See
    docs/reference/kubernetes.md.

    Example: bluegreen controller --context staging --dry-run
    """
    from bluegreen.controller.manager import ManagerOptions, run_manager
    from bluegreen.controller.observability.log import start_logging

    given = {name: value for name, value in options.items() if value is not None}

    async def main() -> Exit | None:
        with StopSignal() as stop:
            running = asyncio.create_task(run_manager(ManagerOptions(**given)))
            try:
                return await stop.or_(running)
            finally:
                running.cancel()
                await asyncio.wait([running])

    start_logging(log_format)
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
    raise SystemExit(run_to_exit_code(main, debug=debug))


@click.command("install")
@click.option(
    "-n", "--namespace", default="bluegreen", show_default=True, metavar="NAME", help="Namespace of the controller."
)
@click.option("--image", default=IMAGE, show_default=True, help="Controller image, built from the Containerfile.")
@click.option("--namespaced", is_flag=True, help="Manage only rollouts in the controller's namespace, using a Role.")
@_instance_option
@_lease_name_option
@_lease_duration_option
@_metrics_address_option
@_notification_namespace_option
@_self_service_option
@click.option("--with", "added", multiple=True, metavar="FEATURE", help="Add a feature: gatewayApi, approvals, ...")
@click.option("--without", "omitted", multiple=True, metavar="FEATURE", help="Omit RBAC for a feature, such as istio.")
@click.option("--no-flow-schema", is_flag=True, help="Omit the FlowSchema object. Use this on Kubernetes before 1.29.")
@click.option("--argo-kinds", is_flag=True, help="Print only the Argo Rollouts CRDs, for a cluster that lacks them.")
def install(
    namespace: str,
    image: str,
    namespaced: bool,
    instance: str,
    lease_name: str,
    lease_duration_s: int | None,
    metrics_address: str,
    notification_namespace: str,
    self_service_notifications: bool,
    added: tuple[str, ...],
    omitted: tuple[str, ...],
    no_flow_schema: bool,
    argo_kinds: bool,
) -> None:
    """Print the controller's manifests, for kubectl apply -f -.

    The Argo Rollouts CRDs (Rollout, AnalysisTemplate and others) are not included, because a cluster that runs Argo
    Rollouts already has them. If they are missing, create them first. kubectl create does not change existing CRDs.

    Example: bluegreen install --argo-kinds | kubectl create -f -
    """
    from bluegreen.backends.kubernetes.rbac_manifest import to_yaml
    from bluegreen.controller.install import argo_crds, installation
    from bluegreen.controller.install.rbac import CALENDAR_READERS, FEATURES, USUAL

    if unknown := sorted({*added, *omitted} - FEATURES.keys()):
        raise click.UsageError(f"unknown feature {unknown[0]!r}; choose from: {', '.join(FEATURES)}")
    if namespaced and CALENDAR_READERS in added:
        raise click.UsageError(f"{CALENDAR_READERS} needs a cluster-wide installation; use bluegreen rbac --calendars")
    features = {*USUAL, *added} - set(omitted)
    objects = installation(
        image,
        namespace,
        instance=instance,
        namespaced=namespaced,
        features=features,
        flow_schema=not no_flow_schema,
        lease_name="" if lease_name == _LEASE_NAME else lease_name,
        lease_duration=str(lease_duration_s or ""),
        metrics_address=metrics_address,
        notification_namespace=notification_namespace,
        self_service_notifications=self_service_notifications,
    )
    click.echo(to_yaml(argo_crds() if argo_kinds else objects), nl=False)


@click.command("rbac")
@manifest_option
@click.option("--account", default="bluegreen", show_default=True, help="Name of the ServiceAccount.")
@click.option("--calendars", is_flag=True, help="Add a ClusterRole to read release calendars, which releases need.")
@checking_command
async def rbac(common: CommonOptions, screen: Screen, files: tuple[str, ...], account: str, calendars: bool) -> Exit:
    """Print the ServiceAccount, Role and RoleBinding needed to release a manifest.

    They grant only the permissions that these rollouts need in their namespace. Pipe them into kubectl apply -f -.

    Example: bluegreen rbac -f shop.yaml
    """
    from bluegreen.backends.kubernetes.rbac_manifest import calendar_manifest, cluster_template_manifest, manifest

    loaded = read(*files, elsewhere=("Service",))
    show_skipped_rollouts(loaded)
    rollouts = loaded.rollouts
    namespaces = dict.fromkeys(common.namespace or rollout.namespace for rollout in rollouts)
    documents = [
        manifest(
            [rollout for rollout in rollouts if (common.namespace or rollout.namespace) == namespace],
            namespace,
            account,
        )
        for namespace in namespaces
    ]
    if templates := {obj["metadata"]["name"] for obj in loaded.objects if obj["kind"] == "ClusterAnalysisTemplate"}:
        documents += [cluster_template_manifest(templates, namespace, account) for namespace in namespaces]
    documents += [calendar_manifest(namespace, account) for namespace in namespaces if calendars]
    click.echo("---\n".join(documents), nl=False)
    return Exit.OK
