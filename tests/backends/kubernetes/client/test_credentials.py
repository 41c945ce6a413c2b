"""Ways into a cluster: kubeconfigs, a pod's account, plugins; and logins that end while a connection lives on."""

import asyncio
import json
import os
import signal
import threading
import time
from collections.abc import AsyncGenerator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from aiohttp import web

from bluegreen.backends.kubernetes.client import credentials, exec_credentials, kubeconfig, plugin_login
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import Unauthorized
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.errors import BackendError, PermanentBackendError
from tests.backends.kubernetes.authority import Authority
from tests.backends.kubernetes.fault_proxy import write_kubeconfig
from tests.hooks.server import Server, serving
from tests.support.waiting import until

pytestmark = pytest.mark.real
VERSION = "client.authentication.k8s.io/v1"
PRINTER = """#!/bin/sh
cd "$1" && printf %s "$WHO" >> runs && echo $$ > pid || exit 9
if [ -e script ]; then . ./script; fi
while [ -e hold ]; do sleep 0.02; done
cat status
"""
"""The plugin runs the file `script` if there is one, and waits for as long as the file `hold` exists."""


@pytest.fixture(autouse=True)
def _no_cooldown(monkeypatch):
    monkeypatch.setattr(credentials, "COOLDOWN_S", 0)
    monkeypatch.setattr(plugin_login, "COOLDOWN_S", 0)


class Door:
    """An API server that lets some tokens in, and says whose it was."""

    def __init__(self) -> None:
        self.open_to = {"one"}

    async def answer(self, request: web.Request, _number: int) -> web.StreamResponse:
        """An object that is named like the token."""
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        if token not in self.open_to:
            return web.json_response({"message": "Unauthorized"}, status=401)
        return web.json_response({"metadata": {"name": token}})


@pytest.fixture
def door() -> Door:
    """Who is let in."""
    return Door()


@pytest.fixture
async def server(door: Door, tmp_path: Path) -> AsyncGenerator[Server]:
    """The server with that door."""
    async with serving(door.answer, Authority().server_context(tmp_path, ["127.0.0.1"])) as server:
        yield server


def config_for(server, folder, user):
    """Write a kubeconfig for the server, and return its path."""
    write_kubeconfig(folder / "config", f"https://127.0.0.1:{server.port}", user, ca="ca.crt")
    return str(folder / "config")


async def who(api: Api) -> str:
    """Whose token the connection has."""
    return str((await api.get(SERVICE, "default", "x"))["metadata"]["name"])


def plugin(folder: Path, **status: Any) -> dict[str, Any]:
    """A user whose login is a program beside the kubeconfig, which prints this status."""
    program = folder / "log-in"
    program.write_text(PRINTER)
    program.chmod(0o755)
    prints(folder, **status)
    env = [{"name": "WHO", "value": "x"}]
    entry = {"apiVersion": VERSION, "command": "./log-in", "args": [str(folder)], "env": env}
    return {"exec": {**entry, "interactiveMode": "IfAvailable"}}


def prints(folder: Path, **status: Any) -> None:
    """What the plugin prints from now on."""
    (folder / "status").write_text(json.dumps({"apiVersion": VERSION, "kind": "ExecCredential", "status": status}))


def runs(folder: Path) -> int:
    """How often the plugin ran."""
    return len((folder / "runs").read_text())


async def test_a_plugins_token_that_is_refused_is_renewed_in_the_same_connection(
    door: Door, server: Server, tmp_path: Path
) -> None:
    async with connect(kubeconfig=config_for(server, tmp_path, plugin(tmp_path, token="one"))) as api:
        assert await who(api) == "one"
        prints(tmp_path, token="two")
        door.open_to = {"two"}
        assert set(await asyncio.gather(*(who(api) for _ in range(20)))) == {"two"}
    assert runs(tmp_path) == 2


@pytest.fixture
def wall_clock(monkeypatch):
    """The time that the credentials see. A test sets `time` to another function to move it."""
    clock = SimpleNamespace(time=time.time)
    monkeypatch.setattr(plugin_login, "time", clock)
    return clock


def in_seconds(seconds):
    return (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat()


async def test_requests_do_not_wait_for_an_early_renewal(door, server, tmp_path, wall_clock):
    door.open_to = {"one", "two"}
    user = plugin(tmp_path, token="one", expirationTimestamp=in_seconds(1000))
    async with connect(kubeconfig=config_for(server, tmp_path, user)) as api:
        prints(tmp_path, token="two")
        (tmp_path / "hold").touch()
        wall_clock.time = lambda: time.time() + 850
        assert [await who(api), await who(api)] == ["one", "one"]
        (tmp_path / "hold").unlink()
        await until(lambda: who(api), holds=lambda user: user != "one")
    assert runs(tmp_path) == 2


@pytest.mark.parametrize("early_run", ["", "exit 1"], ids=["cached", "failed"])
async def test_a_fruitless_early_renewal_is_repeated_at_expiry(door, server, tmp_path, wall_clock, early_run):
    door.open_to = {"one", "two"}
    user = plugin(tmp_path, token="one", expirationTimestamp=in_seconds(1000))
    async with connect(kubeconfig=config_for(server, tmp_path, user)) as api:
        (tmp_path / "script").write_text(early_run)
        for seconds in (810, 850):
            wall_clock.time = lambda seconds=seconds: time.time() + seconds
            assert await who(api) == "one"
            await until(api._credentials._plugin._task.done)
        assert runs(tmp_path) == 2
        (tmp_path / "script").unlink()
        prints(tmp_path, token="two")
        wall_clock.time = lambda: time.time() + 1001
        assert await who(api) == "two"


async def test_the_plugin_runs_again_after_each_401(door, server, tmp_path):
    async with connect(kubeconfig=config_for(server, tmp_path, plugin(tmp_path, token="one"))) as api:
        door.open_to = {"two"}
        with pytest.raises(Unauthorized):
            await who(api)
        prints(tmp_path, token="two")
        (tmp_path / "config").unlink()  # CI jobs often delete it
        assert await who(api) == "two"


async def test_connections_share_a_plugins_runs_unless_their_environments_differ(door, server, tmp_path, monkeypatch):
    config = config_for(server, tmp_path, plugin(tmp_path, token="one"))
    async with connect(kubeconfig=config) as first:
        async with connect(kubeconfig=config) as second, connect(kubeconfig=config) as third:
            door.open_to = {"two"}
            prints(tmp_path, token="two")
            assert await asyncio.gather(who(second), who(third)) == ["two", "two"]
        assert (await who(first), runs(tmp_path)) == ("two", 2)
        monkeypatch.setenv("AWS_PROFILE", "other")
        async with connect(kubeconfig=config):
            assert runs(tmp_path) == 3


async def test_a_hanging_plugin_times_out_or_ends_with_the_connection(door, server, tmp_path, monkeypatch):
    async with connect(kubeconfig=config_for(server, tmp_path, plugin(tmp_path, token="one"))) as api:
        door.open_to = set()
        (tmp_path / "hold").touch()
        with monkeypatch.context() as patched:
            patched.setattr(exec_credentials, "TIMEOUT_S", 0.05)
            with pytest.raises(BackendError, match="log-in timed out"):
                await who(api)
        (tmp_path / "script").write_text("touch started")
        request = asyncio.create_task(who(api))
        await until((tmp_path / "started").exists)
    assert not Path(f"/proc/{int((tmp_path / 'pid').read_text())}").exists()
    with pytest.raises(BackendError):
        await request


async def test_a_browser_that_keeps_stderr_open_does_not_block_the_login(server, tmp_path):
    (tmp_path / "script").write_text("sleep 600 > /dev/null & echo $! > browser")
    try:
        async with connect(kubeconfig=config_for(server, tmp_path, plugin(tmp_path, token="one"))) as api:
            assert await who(api) == "one"
    finally:
        os.kill(int((tmp_path / "browser").read_text()), signal.SIGKILL)


@pytest.mark.parametrize(("mode", "typed"), [("Never", ""), ("IfAvailable", "1234"), ("Always", "1234")])
async def test_a_plugin_gets_the_terminal_unless_its_mode_is_never(server, tmp_path, mode, typed):
    user = plugin(tmp_path, token="one")
    user["exec"]["interactiveMode"] = mode
    (tmp_path / "script").write_text('read code; printf %s "$code" > typed; echo "$KUBERNETES_EXEC_INFO" > info')
    keyboard, terminal = os.openpty()
    stdin = os.dup(0)
    try:
        os.dup2(terminal, 0)
        os.write(keyboard, b"1234\n")
        async with connect(kubeconfig=config_for(server, tmp_path, user)):
            assert (tmp_path / "typed").read_text() == typed
            assert json.loads((tmp_path / "info").read_text())["spec"]["interactive"] is bool(typed)
    finally:
        os.dup2(stdin, 0)
        for descriptor in (keyboard, terminal, stdin):
            os.close(descriptor)


async def test_a_pods_token_is_read_again_regularly_and_after_a_401(door, server, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    monkeypatch.delenv("POD_NAMESPACE", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(server.port))
    monkeypatch.setattr(kubeconfig, "ACCOUNT", tmp_path)
    (tmp_path / "namespace").write_text("shop\n")
    (tmp_path / "token").write_text("one\n")
    async with connect() as api:
        assert (api.namespace, await who(api)) == ("shop", "one")
        config_for(server, tmp_path, {"token": "admin"})  # a kubeconfig that appears later does not change the user
        door.open_to = {"two", "three", "admin"}
        (tmp_path / "token").write_text("two\n")
        assert await who(api) == "two"
        monkeypatch.setattr(credentials, "FILES_TTL_S", 0)
        (tmp_path / "token").write_text("")
        assert await who(api) == "two"
        (tmp_path / "token").write_text("three\n")
        assert await who(api) == "three"


async def test_a_new_login_in_the_kubeconfig_is_used_after_a_401(door, server, tmp_path):
    async with connect(kubeconfig=config_for(server, tmp_path, {"token": "one"})) as api:
        door.open_to = {"two"}
        with pytest.raises(Unauthorized, match=r"get Service default/x.*log in again") as expired:
            await who(api)
        assert not expired.value.permanent
        config_for(server, tmp_path, {"token": "two"})
        assert await who(api) == "two"
        write_kubeconfig(tmp_path / "config", f"https://localhost:{server.port}", {"token": "three"})
        door.open_to = {"three"}
        with pytest.raises(BackendError, match="now points to another server"):
            await who(api)


async def test_a_kubeconfig_may_be_a_pipe(door, server, tmp_path):
    text = Path(config_for(server, tmp_path, {"token": "one"})).read_text()
    os.mkfifo(tmp_path / "pipe")
    threading.Thread(target=(tmp_path / "pipe").write_text, args=[text], daemon=True).start()
    async with connect(kubeconfig=str(tmp_path / "pipe")) as api:
        assert await who(api) == "one"
        door.open_to = set()
        with pytest.raises(Unauthorized):
            await who(api)


async def test_a_login_that_fails_says_why_and_shows_no_secret(server: Server, tmp_path: Path) -> None:
    secret = "eyJhbGciOiJSUzI1NiIsImtpZCI6IjEyMzQ1Njc4OTAifQ"
    entry = plugin(tmp_path, secret=secret)["exec"]
    complains = f"echo warning >&2; echo the session {secret} has ended >&2; exit 1"
    fails = {"exec": {**entry, "command": "sh", "args": ["-c", complains]}}
    missing = {"exec": {**entry, "command": "no-such-login", "installHint": "get it\nfrom us"}}
    for user, said in (
        (fails, r"failed: the session \.\.\. has ended \(log in again\)"),
        (missing, r"plugin no-such-login was not found \(get it from us\)"),
        ({"exec": entry}, "printed no credentials"),
        ({"exec": {**entry, "command": "echo", "args": [f"a: b: {secret}"]}}, "printed no credentials"),
        ({"exec": {**entry, "args": [f"{secret}\0"]}}, "an argument or a variable is invalid"),
        ({"as-groups": ["admin"], "token": secret}, "need a user name in `as`"),
        ({"tokenFile": "nowhere"}, "nowhere cannot be read"),
        ({"auth-provider": {"name": "gcp"}}, "use the provider's exec plugin"),
    ):
        with pytest.raises(BackendError, match=said) as failed:
            async with connect(kubeconfig=config_for(server, tmp_path, user)):
                pass
        assert secret not in str(failed.value)


def test_several_files_are_one_as_kubectl_reads_them(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "far").mkdir()
    write_kubeconfig(tmp_path / "first", "https://first", {"tokenFile": "token"}, "shop")
    second = {
        "current-context": "there",
        "clusters": [{"name": "here", "cluster": {"server": "https://late"}}, {"name": "there", "cluster": {}}],
        "users": [{"name": "there", "user": {"client-key": "key"}}],
        "contexts": [{"name": "there", "context": {"cluster": "there", "user": "there"}}],
    }
    (tmp_path / "far" / "second").write_text(yaml.safe_dump(second))
    (tmp_path / "empty").touch()
    files = (tmp_path / "no-such", tmp_path / "empty", tmp_path / "first", tmp_path / "far" / "second")
    monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, files)))
    current, other = kubeconfig.find_context(), kubeconfig.find_context("there")
    assert (current.name, current.namespace, current.cluster["server"]) == ("here", "shop", "https://first")
    assert current.user["tokenFile"] == str(tmp_path / "token")
    assert (other.namespace, other.user["client-key"]) == ("default", str(tmp_path / "far" / "key"))


def test_what_is_wrong_with_a_kubeconfig_is_told_without_its_content(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    with pytest.raises(PermanentBackendError, match=r"no kubeconfig at .*/\.kube/config \(log in"):
        kubeconfig.find_context()
    file = tmp_path / "config"
    write_kubeconfig(file, "https://here", {"token": "secret"})
    good = file.read_text()
    for text, context, said in (
        (good, "hear", "no context named 'hear' .did you mean here?"),
        (good.replace("current-context: here", ""), None, "no current context is set .choose one of: here"),
        (good.replace("user: here", "user: me"), None, "'here' refers to a missing user 'me'"),
        ("users: [{name: u, user: {token: secret}}\nx: : 1", None, "is not a valid kubeconfig"),
        ("users: {token: secret}", None, "is not a valid kubeconfig"),
        (good.replace("server:", "insecure-skip-tls-verify: 'secret'\n    server:"), None, "must be true or false"),
        ("secret", None, "is not a valid kubeconfig"),
    ):
        file.write_text(text)
        with pytest.raises(PermanentBackendError, match=said) as wrong:
            kubeconfig.find_context(context, str(file))
        assert "secret" not in str(wrong.value)
