"""The `dashboard` command, which serves a web page with all rollouts to the user who runs it."""

from __future__ import annotations

import asyncio
from typing import TYPE_CHECKING

import click

from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import LOCAL, CommonOptions, reconciling_command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit

if TYPE_CHECKING:
    from bluegreen.dashboard.source import RolloutSource


@click.command("dashboard")
@click.option(
    "-p", "--port", type=click.IntRange(0, 65535), default=0, metavar="PORT", help="Local port. Default: a free port."
)
@click.option("--no-open", is_flag=True, help="Print the address without opening a browser.")
@reconciling_command
async def dashboard(common: CommonOptions, screen: Screen, port: int, no_open: bool) -> Exit:
    """Show all rollouts in a browser, with buttons to promote, approve and abort.

    The dashboard listens only on 127.0.0.1, and acts with your permissions. Its address contains a random key, so do
    not share it. The key is valid until the command ends.

    If a rollout has no supervisor, the dashboard runs it until a button's command is carried out.

    On a cluster without --namespace, it shows all namespaces if you may list them, or else that of the context.

    Example: bluegreen dashboard --port 8400
    """
    # Imported late, because --help does not need a web server.
    from bluegreen.dashboard.browser import open_browser
    from bluegreen.dashboard.server import serve

    source = await _open_source(common)
    with StopSignal() as stop:
        async with serve(source, port=port, flags=common.flags) as url:
            if screen.output is OutputFormat.TEXT:
                echo(
                    f"Dashboard: {url}\nThe address acts with your permissions: do not share it. Press Ctrl-C to stop."
                )
            else:
                screen.data_line({"url": url})
            if not no_open:
                common.closing.enter_context(open_browser(url))
            await stop.or_(asyncio.get_running_loop().create_future())
    return Exit.OK


async def _open_source(common: CommonOptions) -> RolloutSource:
    if common.backend == LOCAL:
        from bluegreen.dashboard.local import LocalSource

        return LocalSource(store_of(common), common.state_dir)
    from bluegreen.dashboard.cluster import watch_cluster

    return await common.closing.enter_async_context(watch_cluster(common.context, common.namespace, common.secrets))
