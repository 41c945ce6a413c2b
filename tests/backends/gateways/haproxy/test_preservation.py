"""A release through the `haproxy` router keeps how HAProxy handles requests and moves all of them, or is refused."""

import os
import re
from pathlib import Path

import pytest

from bluegreen.backends.gateways.haproxy import HAProxy
from bluegreen.core.snapshot import Slot, Target
from bluegreen.errors import PermanentBackendError
from tests.backends.gateways.haproxy.gateway import Gateway, gateway, target
from tests.metrics.servers.running import free_port

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.timeout(180)]
Targets = tuple[Target, Target, Target]
LOGIN = "http-request deny unless { req.hdr(key) sesame }"
TEMPLATE = "    server-template pod 1-20 unset:80 init-addr last,0.0.0.0 disabled"
LEGACY = ("backend shop-1\n", "backend legacy\n    server vm 127.0.0.1:1\n\nbackend shop-1\n")
LIVE = "slots shop-1//0/old=shop-1"
OLD = target("old", [])


def add(section: str, *lines: str) -> tuple[str, str]:
    """Return the replacement that adds lines at the start of a section."""
    return f"\n{section}\n", "\n    ".join((f"\n{section}", *lines)) + "\n"


async def point(router: HAProxy, to: Target) -> None:
    """Switch live traffic with the current concurrency token."""
    await router.point(Slot.ACTIVE, to.revision, if_version=(await router.observe()).version)


REFUSED = {
    "one backend has a login": (LIVE, [add("backend shop-2", LOGIN)], "differ in `http-request` at .*cfg:"),
    "one backend has a timeout": (LIVE, [add("backend shop-1", "timeout server 1h")], "differ in `timeout`"),
    "rules are in another order": (
        LIVE,
        [add("backend shop-1", LOGIN, "http-request allow"), add("backend shop-2", "http-request allow", LOGIN)],
        "shop-1 and shop-2 differ in the order of `http-request`",
    ),
    "one backend has other defaults": (
        LIVE,
        [("backend shop-3\n", "defaults other\n    mode http\n\nbackend shop-3\n")],
        "shop-1 and shop-3 differ in `timeout`",
    ),
    "one backend uses TLS": (LIVE, [add("backend shop-3", "default-server ssl verify none")], "TLS or protocol"),
    "the live backend has a login": ("slots legacy", [LEGACY, add("backend legacy", LOGIN)], "legacy has `http-req"),
    "the preview backend has a login": ("slots /legacy", [LEGACY, add("backend legacy", LOGIN)], "legacy has `http"),
    "the default backend has a login": (
        "",
        [LEGACY, add("backend legacy", LOGIN), add("frontend shop", "default_backend legacy")],
        "legacy has `http-request`",
    ),
    "the fallback has a login": (
        "slots //",
        [LEGACY, add("backend legacy", LOGIN), add("frontend shop", "default_backend legacy")],
        "legacy has `http-request`",
    ),
    "a rule selects a pool": (
        LIVE,
        [add("frontend shop", "use_backend shop-2 if { path /a }"), add("backend shop-2", "server vm 127.0.0.1:1")],
        "`use_backend` at .* selects the backend shop-2",
    ),
    "a pool is the default": (LIVE, [add("frontend shop", "default_backend shop-1")], "`default_backend` at .* shop-1"),
    "a rule selects the live backend": (
        "slots legacy",
        [LEGACY, add("frontend shop", "use_backend legacy if { path /a }")],
        "selects the backend legacy",
    ),
    "another entry selects a pool": (f"{LIVE}\nsesame shop-3", [], "entry in the map .* selects the backend shop-3"),
}


@pytest.mark.parametrize(("entries", "changes", "message"), REFUSED.values(), ids=REFUSED)
async def test_a_release_that_would_change_requests_is_refused_before_any_write(
    tmp_path: Path, entries: str, changes: list[tuple[str, str]], message: str
) -> None:
    (tmp_path / "shop.map").write_text(f"{entries}\n")
    async with gateway(tmp_path, *changes) as haproxy:

        async def state() -> object:
            return await haproxy.say(f"show map {haproxy.map}"), re.findall("MAINT", await haproxy.say("show stat"))

        before = await state()
        with pytest.raises(PermanentBackendError, match=message) as refusal:
            await haproxy.router().prepare([OLD, target("a", ["127.0.0.1:2"])])
        assert await state() == before
        assert "sesame" not in str(refusal.value)


async def test_another_map_that_selects_a_pool_is_refused(tmp_path: Path, targets: Targets) -> None:
    (tmp_path / "hosts.map").write_text("admin.example shop-1\n")
    async with gateway(tmp_path, add("frontend shop", f"use_backend %[hdr(host),map({tmp_path}/hosts.map)]")) as made:
        await made.router().prepare([OLD])
        with pytest.raises(PermanentBackendError, match=r"hosts\.map selects the backend shop-1"):
            await made.router().prepare([OLD, targets[0]])


async def test_harmless_differences_and_a_fallback_are_accepted(tmp_path: Path, targets: Targets) -> None:
    changes = (
        LEGACY,
        add("backend legacy", "option httpchk", "option forwardfor"),
        add("defaults", "option forwardfor"),
        add("frontend shop", "default_backend legacy"),
        add("frontend shop-preview", "default_backend closed"),
        ("\nbackend legacy\n", "\nbackend closed\n    http-request deny\n\nbackend legacy\n"),
        *(add(f"backend shop-{n}", f"http-response  set-header X-Pool shop-{n}  # pool {n}") for n in (1, 2, 3)),
        add("backend shop-2", "description green", "# http-request deny", "log-tag green"),
        *(add(f"backend shop-{n}", "http-response set-header X-Free %[nbsrv(shop-1)]") for n in (1, 2, 3)),
        ("\nbackend shop-2\n", "\n.if defined(DEBUG)\nbackend debug\n.endif\n\nbackend shop-2\n"),
    )
    async with gateway(tmp_path, *changes) as haproxy:
        await haproxy.router().prepare(targets[:1])
        await haproxy.router().prepare(targets)
        assert (await haproxy.router().observe()).prepared == set(targets)


async def test_over_a_port_the_settings_that_the_socket_shows_are_compared(tmp_path: Path, targets: Targets) -> None:
    port = free_port()
    socket = (
        add("backend shop-2", "balance source"),
        ("admin\n", f"admin\n    stats socket 127.0.0.1:{port} level admin\n"),
    )
    (tmp_path / "shop.map").write_text(f"{LIVE}\n")
    async with gateway(tmp_path, *socket) as haproxy:
        with pytest.raises(PermanentBackendError, match="differ in `balance` \\("):
            await haproxy.router(socket=f"127.0.0.1:{port}").prepare([OLD, targets[0]])
        Path(haproxy.map).write_text("slots legacy\nadmin.example legacy\n")
        await haproxy.start(instead=True)
        with pytest.raises(PermanentBackendError, match="selects the backend legacy"):
            await haproxy.router(socket=f"127.0.0.1:{port}").prepare(targets)


async def test_a_release_does_not_converge_while_a_rule_selects_the_old_revision(
    haproxy: Gateway, targets: Targets
) -> None:
    new, old, _ = targets
    router = haproxy.router()
    await router.prepare([old])
    await point(router, old)
    await router.prepare([old, new])
    await haproxy.reload(add("frontend shop", "use_backend shop-1 if { path /a }", "use_backend shop-2 if { path /b }"))
    await point(router, new)
    state = await router.observe()
    assert not state.converged
    assert re.fullmatch(rf"HAProxy's `use_backend` at \S+ still sends requests to revision {old.revision}", state.note)
    assert state._warning == state.note
    await point(router, old)
    assert (await router.observe()).converged


async def test_a_removed_backend_blocks_a_release_but_not_a_rollback(haproxy: Gateway, targets: Targets) -> None:
    a, b, _ = targets
    router = haproxy.router()
    await router.prepare([a, b])
    await point(router, b)
    await haproxy.reload((f"backend shop-3\n{TEMPLATE}", ""))
    await point(router, a)
    assert await haproxy.answers(Slot.ACTIVE) == a.revision
    with pytest.raises(PermanentBackendError, match="has no backend shop-3"):
        await router.prepare(targets)


async def test_a_backup_server_stays_in_service(tmp_path: Path, targets: Targets) -> None:
    a, sorry, _ = targets
    async with gateway(tmp_path, (TEMPLATE, f"    server sorry {sorry.addresses[0]} backup\n{TEMPLATE}")) as haproxy:
        router = haproxy.router()
        await router.prepare([a])
        await point(router, a)
        assert (await router.observe()).prepared == {a}
        await router.prepare([target(a.revision, [])])
        assert await haproxy.answers(Slot.ACTIVE) == sorry.revision


async def test_saving_the_state_keeps_comments_entries_and_ownership(tmp_path: Path, targets: Targets) -> None:
    file = tmp_path / "shop.map"
    file.write_text("# Routing\nblog.example blog\nslots //\n# The end\n")
    file.chmod(0o640)
    if os.geteuid() == 0:
        os.chown(file, 1234, 5678)
    before = file.stat()
    async with gateway(tmp_path) as haproxy:
        await haproxy.router().prepare(targets)
        await point(haproxy.router(), targets[0])
        await haproxy.reload()
        assert await haproxy.answers(Slot.ACTIVE) == targets[0].revision
    after = file.stat()
    assert (after.st_uid, after.st_gid, after.st_mode) == (before.st_uid, before.st_gid, before.st_mode)
    assert re.fullmatch(r"# Routing\nblog.example blog\nslots shop-1/\S+\n# The end\n", file.read_text())
