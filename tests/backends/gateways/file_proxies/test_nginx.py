"""What only nginx has: a reload, which may be refused, or cut connections; and options."""

import logging
import os
import re

import pytest

from bluegreen.backends.gateways.nginx import Nginx, _cuts_connections
from bluegreen.backends.gateways.nginx.processes import configuration_options
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError, SpecError
from tests.backends.gateways.file_proxies.nginx import DebianNginxProxy, NginxProxy
from tests.backends.gateways.file_proxies.proxy import SHOP
from tests.support.manual import documented, documented_file
from tests.support.waiting import until

A = Target(RevisionId("aaa"), ("10.0.0.7:80", "[::1]:80"))


@pytest.mark.real
@pytest.mark.servers
async def test_a_configuration_that_is_refused_holds_a_write_up(tmp_path) -> None:
    async with NginxProxy(tmp_path).running() as made:
        before, main = made.file.read_text(), tmp_path / "nginx.conf"
        right = main.read_text()
        main.write_text(right.replace("location /", "locatoin /", 1))
        edge = made.router()
        assert (await edge.observe()).active == NOTHING
        with pytest.raises(PermanentBackendError, match=r'nothing was written: unknown directive "locatoin"'):
            await edge.prepare([A])
        assert made.file.read_text() == before
        main.write_text(right)
        await edge.prepare([A])
        assert (await edge.observe()).prepared == {A}


@pytest.mark.real
@pytest.mark.servers
async def test_a_reload_that_cuts_connections_is_told_once(tmp_path, caplog) -> None:
    async with NginxProxy(tmp_path).running() as made:
        main = tmp_path / "nginx.conf"
        main.write_text(main.read_text().replace("keepalive_min_timeout", "# keepalive_min_timeout"))
        edge = made.router()
        with caplog.at_level(logging.WARNING):
            for _ in range(2):
                await edge.prepare([A])
        (said,) = caplog.messages
        assert said.startswith(
            "router edge: each traffic switch closes clients' keep-alive connections: add keepalive_min_timeout"
        )


@pytest.mark.real
@pytest.mark.servers
async def test_debians_nginx_is_told_to_be_too_old_to_keep_connections(tmp_path, caplog) -> None:
    async with DebianNginxProxy(tmp_path).running() as made:
        with caplog.at_level(logging.WARNING):
            await made.router().prepare([A])
        (said,) = caplog.messages
        assert re.fullmatch(
            r"router edge: each traffic switch closes .*: this is nginx 1\.2\d\.\d+; upgrade to 1\.27\.4 .*", said
        )


@pytest.mark.real
@pytest.mark.servers
async def test_a_write_of_which_nginx_was_never_told_is_made_again(tmp_path) -> None:
    """Its writer died in between."""
    async with NginxProxy(tmp_path).running() as made:
        edge = made.router()
        await edge.prepare([A])
        made.file.write_text(made.edited(made.file.read_text(), Slot.ACTIVE, "shop-aaa"))
        assert not (await edge.observe()).converged
        os.utime(made.file, (0, 0))
        assert (await edge.observe()).prepared == frozenset()  # so that the engine prepares anew
        await edge.prepare([A])
        await until(edge.observe, holds=lambda state: state.converged)
        assert (await edge.observe()).active == "aaa"


def test_older_versions_cut_connections_whatever_is_configured() -> None:
    told = "keepalive_min_timeout 10s;"
    assert "this is nginx 1.22.1" in _cuts_connections("nginx version: nginx/1.22.1\n", told)
    assert _cuts_connections("nginx version: nginx/1.27.4\n", f"http {{\n  {told}\n}}") == ""


@pytest.mark.parametrize(
    ("arguments", "options"),
    [
        ("", ()),
        (" -g daemon on; master_process on;", ("-g", "daemon on; master_process on;")),
        (" -q -c/etc/my site.conf -e stderr -q", ("-c", "/etc/my site.conf", "-e", "stderr")),
        (" -qgenv 'A=x -c y'; -p .", ("-g", "env 'A=x -c y';", "-p", ".")),
    ],
)
def test_the_options_of_the_master_are_read_from_its_title(arguments, options) -> None:
    assert configuration_options(f"nginx: master process /usr/sbin/nginx{arguments}") == options


async def test_no_other_process_is_told_to_reload(tmp_path) -> None:
    """A HUP would end this one."""
    (tmp_path / "pid").write_text(f"{os.getpid()}\n")
    (tmp_path / "shop.conf").touch()
    given = {"file": str(tmp_path / "shop.conf"), "pid": str(tmp_path / "pid"), "status": "http://127.0.0.1:1"}
    edge = Nginx(RouterContext("edge", SHOP, given))
    with pytest.raises(BackendError, match="does not point to a running nginx"):
        edge.reload()
    with pytest.raises(BackendError, match="does not point to a running nginx"):
        await edge.prepare([A])
    await edge.close()


def test_the_file_of_the_manual_leads_nowhere_or_to_an_upstream_of_others() -> None:
    (given,) = documented("nginx")
    edge = Nginx(RouterContext("edge", SHOP, given))
    first = documented_file("nginx", "/etc/nginx/bluegreen/shop.conf")
    assert edge._shown(edge.parse(first), Slot.ACTIVE) == NOTHING
    other = first.replace('active { default "shop_nobody"', 'active { default "legacy"')
    assert edge._shown(edge.parse(other), Slot.ACTIVE) == Foreign("legacy")


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        (
            {"file": "shop.conf"},
            "file: expected the path of the file that the proxy reads (use a path like /etc/nginx/",
        ),
        ({"file": "/etc/nginx/my-shop.conf"}, "file: expected the path of the file that the proxy reads"),
        ({"pid": 17}, "pid: expected the path of nginx's PID file"),
        ({"status": "127.0.0.1:81"}, "status: expected the URL at which nginx returns its routing status"),
        ({"settleSeconds": -1}, "settleSeconds: expected a number of seconds"),
        ({"sttus": "x"}, "sttus: unknown field"),
    ],
)
def test_wrong_options_are_told_with_their_place(changes, said) -> None:
    (given,) = documented("nginx")
    with pytest.raises(SpecError) as caught:
        Nginx(RouterContext("edge", SHOP, {**given, **changes}))
    (problem,) = caught.value.problems
    assert str(problem).startswith(said)
