"""Commands for a cluster: run the controller, print its manifests, print the RBAC of rollouts without a controller."""

from __future__ import annotations

import asyncio
import gc
from importlib.metadata import version
from typing import Any

import click

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, checking_command, manifest_option, run_to_exit_code
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.signals import StopSignal
from bluegreen.manifests import read

IMAGE = f"bluegreen:{version('bluegreen')}"
GC_THRESHOLDS = 10_000, 2, 2
"""With Python's 700, 10, 10 the objects of each call in flight are searched for garbage again and again, for a
twentieth of the controller's time. Old garbage is to be found about as soon as with those."""


@click.command("controller")
@click.option("--kubeconfig", metavar="FILE", help="Default: KUBECONFIG, ~/.kube/config, or the pod's ServiceAccount.")
@click.option("--context", metavar="NAME", help="Context in the kubeconfig; default: the current one.")
@click.option("-n", "--namespace", default="", metavar="NAME", help="Reconcile rollouts of this namespace only.")
@click.option("--instance-id", "instance", default="", metavar="ID", help="Reconcile rollouts with this label only.")
@click.option("--qps", default=0.0, help="Maximum requests to the API server a second; default: no limit.")
@click.option("--burst", type=int, help="Maximum requests at once; default: twice --qps.")
@click.option("--workers", default=32, show_default=True, help="Maximum concurrent reconciles.")
@click.option("--metrics-port", default=8090, show_default=True, help="Port of /metrics, /healthz and /readyz.")
@click.option("--leader-elect/--no-leader-elect", default=True, help="Stand by while another replica leads.")
@click.option("--log-format", "form", type=click.Choice(["text", "json"]), default="text", help="Format of the log.")
@click.option("--dry-run", is_flag=True, help="Log decisions, and write nothing to the cluster.")
@click.option("--debug", is_flag=True, help="Print tracebacks of internal errors.")
def controller(form: str, debug: bool, **options: Any) -> None:
    """Run the controller for Rollout objects, in place of Argo Rollouts' controller.

    It runs until it is stopped. `bluegreen install` prints the manifests that the cluster needs. While a controller of
    Argo Rollouts is running it does nothing; --dry-run shows what it would do.

    Example: bluegreen controller --context staging --dry-run
    """
    from bluegreen.controller.manager import ManagerOptions, run_manager
    from bluegreen.controller.observability.log import start_logging

    async def main() -> Exit | None:
        with StopSignal() as stop:
            running = asyncio.create_task(run_manager(ManagerOptions(**options)))
            try:
                return await stop.or_(running)
            finally:
                running.cancel()
                await asyncio.wait([running])

    start_logging(form)
    gc.freeze()
    gc.set_threshold(*GC_THRESHOLDS)
    raise SystemExit(run_to_exit_code(main, debug=debug))


@click.command("install")
@click.option("-n", "--namespace", default="bluegreen", show_default=True, metavar="NAME", help="Where it runs.")
@click.option("--image", default=IMAGE, show_default=True, help="Image built from the Containerfile.")
@click.option("--namespaced", is_flag=True, help="Only for rollouts of that namespace, with a Role for it alone.")
@click.option("--instance-id", "instance", default="", metavar="ID", help="Reconcile rollouts with this label only.")
@click.option("--with", "more", multiple=True, metavar="FEATURE", help="Add the rights for this: gatewayApi, ...")
@click.option("--without", "less", multiple=True, metavar="FEATURE", help="Leave out those for this: istio, ...")
@click.option("--no-flow-schema", is_flag=True, help="Leave out the FlowSchema, for Kubernetes before 1.29.")
@click.option("--argo-kinds", is_flag=True, help="Print only Argo's CRDs, for a cluster that has none of them.")
def install(
    namespace: str,
    image: str,
    namespaced: bool,
    instance: str,
    more: tuple[str, ...],
    less: tuple[str, ...],
    no_flow_schema: bool,
    argo_kinds: bool,
) -> None:
    """Print the controller's manifests, for kubectl apply -f -.

    Argo's CRDs (Rollout, AnalysisTemplate and others) are not included, since a cluster with Argo Rollouts has them.
    Where they are missing, create them first: kubectl create leaves existing ones alone.

    Example: bluegreen install --argo-kinds | kubectl create -f -
    """
    from bluegreen.backends.kubernetes.rbac_manifest import to_yaml
    from bluegreen.controller.install import argo_crds, installation
    from bluegreen.controller.install.rbac import FEATURES, USUAL

    if unknown := sorted({*more, *less} - FEATURES.keys()):
        raise click.UsageError(f"{unknown[0]!r} is none of the features {', '.join(FEATURES)}")
    features = {*USUAL, *more} - set(less)
    objects = installation(
        image, namespace, instance=instance, namespaced=namespaced, features=features, flow_schema=not no_flow_schema
    )
    click.echo(to_yaml(argo_crds() if argo_kinds else objects), nl=False)


@click.command("rbac")
@manifest_option
@click.option("--account", default="bluegreen", show_default=True, help="Name of the ServiceAccount.")
@checking_command
async def rbac(common: CommonOptions, screen: Screen, files: tuple[str, ...], account: str) -> Exit:
    """Print the ServiceAccount, Role and RoleBinding that releasing a manifest needs.

    They allow just what these rollouts need in their namespace. Pipe them into kubectl apply -f -.

    Example: bluegreen rbac -f shop.yaml
    """
    from bluegreen.backends.kubernetes.rbac_manifest import manifest

    rollouts = read(*files, elsewhere=("Service",)).rollouts
    namespaces = dict.fromkeys(common.namespace or one.namespace for one in rollouts)
    documents = [
        manifest([one for one in rollouts if (common.namespace or one.namespace) == namespace], namespace, account)
        for namespace in namespaces
    ]
    click.echo("---\n".join(documents), nl=False)
    return Exit.OK
