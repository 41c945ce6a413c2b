"""Ways into a cluster: kubeconfigs, a pod's account, plugins; and logins that end while a connection lives on."""

import asyncio
import json
import os
import sys
from collections.abc import AsyncGenerator
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import web
from attrs import evolve

from bluegreen.backends.kubernetes.client import credentials, kubeconfig
from bluegreen.backends.kubernetes.client.api import Api, connect
from bluegreen.backends.kubernetes.client.errors import Unauthorized
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.errors import BackendError, PermanentBackendError
from tests.backends.kubernetes.fault_proxy import write_kubeconfig
from tests.hooks.server import Server, serving

pytestmark = pytest.mark.real
PRINTER = """
import json, os, pathlib, sys
folder = pathlib.Path(sys.argv[1])
assert json.loads(os.environ["KUBERNETES_EXEC_INFO"])["kind"] == "ExecCredential"
with (folder / "runs").open("a") as runs:
    runs.write(os.environ["WHO"])
print((folder / "status").read_text())
"""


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
async def server(door: Door) -> AsyncGenerator[Server]:
    """The server with that door."""
    async with serving(door.answer) as server:
        yield server


async def who(api: Api) -> str:
    """Whose token the connection has."""
    return str((await api.get(SERVICE, "default", "x"))["metadata"]["name"])


def plugin(folder: Path, **status: Any) -> dict[str, Any]:
    """A user whose login is a program beside the kubeconfig, which prints this status."""
    program = folder / "log-in"
    program.write_text(f"#!{sys.executable}\n{PRINTER}")
    program.chmod(0o755)
    prints(folder, **status)
    env = [{"name": "WHO", "value": "x"}]
    version = "client.authentication.k8s.io/v1"
    return {"exec": {"apiVersion": version, "command": "./log-in", "args": [str(folder)], "env": env}}


def prints(folder: Path, **status: Any) -> None:
    """What the plugin prints from now on."""
    version = "client.authentication.k8s.io/v1"
    (folder / "status").write_text(json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": status}))


def runs(folder: Path) -> int:
    """How often the plugin ran."""
    return len((folder / "runs").read_text())


async def test_a_plugins_token_that_is_refused_is_renewed_in_the_same_connection(
    door: Door, server: Server, tmp_path: Path
) -> None:
    write_kubeconfig(tmp_path / "config", server.url, plugin(tmp_path, token="one"))
    async with connect(kubeconfig=str(tmp_path / "config")) as api:
        assert await who(api) == "one"
        prints(tmp_path, token="two")
        door.open_to = {"two"}
        assert set(await asyncio.gather(*(who(api) for _ in range(20)))) == {"two"}
    assert runs(tmp_path) == 2


async def test_a_plugins_token_is_renewed_before_it_ends(
    door: Door, server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(credentials, "COOLDOWN_S", 0)
    ends = datetime.now(UTC) + timedelta(seconds=1)
    door.open_to = {"one", "two"}
    write_kubeconfig(
        tmp_path / "config", server.url, plugin(tmp_path, token="one", expirationTimestamp=ends.isoformat())
    )
    async with connect(kubeconfig=str(tmp_path / "config")) as api:
        prints(tmp_path, token="two")
        asked_at = datetime.now(UTC)  # when the answer comes is up to the machine
        while await who(api) == "one":
            assert asked_at < ends
            await asyncio.sleep(0.02)
            asked_at = datetime.now(UTC)
    assert runs(tmp_path) == 2


async def test_a_pods_account_is_used_where_there_is_no_kubeconfig_and_its_token_is_read_again(
    door: Door, server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "10.0.0.1")
    monkeypatch.setattr(kubeconfig, "ACCOUNT", tmp_path)
    (tmp_path / "namespace").write_text("shop\n")
    (tmp_path / "token").write_text("one\n")
    found = kubeconfig.find_context()
    assert found.cluster["server"] == "https://10.0.0.1:443"
    monkeypatch.setattr(credentials, "find_context", lambda *_: evolve(found, cluster={"server": server.url}))
    async with connect() as api:
        assert api.namespace == "shop"
        assert await who(api) == "one"
        (tmp_path / "token").write_text("two\n")
        door.open_to = {"two"}
        assert await who(api) == "two"


async def test_whoever_logs_in_again_beside_us_mends_the_connection(
    door: Door, server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(credentials, "PLUGIN_COOLDOWN_S", 0)
    monkeypatch.setattr(credentials, "COOLDOWN_S", 0)
    write_kubeconfig(tmp_path / "config", server.url, {"token": "one"})
    async with connect(kubeconfig=str(tmp_path / "config")) as api:
        door.open_to = {"two"}
        with pytest.raises(Unauthorized, match=r"get Service default/x.*log in again") as expired:
            await who(api)
        assert not expired.value.permanent
        write_kubeconfig(tmp_path / "config", server.url, {"token": "two"})
        assert await who(api) == "two"
        write_kubeconfig(tmp_path / "config", "http://127.0.0.1:1", {"token": "three"})
        door.open_to = {"three"}
        with pytest.raises(BackendError, match="now points to another server"):
            await who(api)


async def test_the_way_leads_through_the_proxy_that_the_environment_names(
    server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("http_proxy", server.url)
    monkeypatch.setenv("no_proxy", "near.example")
    for host, there in (("far.example", True), ("near.example", False)):
        write_kubeconfig(tmp_path / "config", f"http://{host}", {"token": "one"})
        async with connect(kubeconfig=str(tmp_path / "config")) as api:
            with nullcontext() if there else pytest.raises(BackendError, match=r"near.example:80 cannot be "):
                assert await who(api) == "one"


async def test_a_login_that_fails_says_why_and_shows_no_secret(server: Server, tmp_path: Path) -> None:
    secret = "eyJhbGciOiJSUzI1NiIsImtpZCI6IjEyMzQ1Njc4OTAifQ"
    complains = f"import sys; sys.exit('warning\\nthe session {secret} has ended')"
    fails = {"exec": {"command": sys.executable, "args": ["-c", complains]}}
    missing = {"exec": {"command": "no-such-login", "installHint": "get it\nfrom us"}}
    for user, said in (
        (fails, r"failed: the session \.\.\. has ended \(log in again\)"),
        (missing, r"plugin no-such-login was not found \(get it from us\)"),
        (plugin(tmp_path, secret=secret), "printed no credentials"),
        ({"as": "admin", "token": secret}, r"uses impersonation \(as\)"),
        ({"tokenFile": "nowhere"}, "nowhere cannot be read"),
        ({"auth-provider": {"name": "gcp"}}, "use the provider's exec plugin"),
    ):
        write_kubeconfig(tmp_path / "config", server.url, user)
        with pytest.raises(BackendError, match=said) as failed:
            async with connect(kubeconfig=str(tmp_path / "config")):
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
        ("secret", None, "is not a valid kubeconfig"),
    ):
        file.write_text(text)
        with pytest.raises(PermanentBackendError, match=said) as wrong:
            kubeconfig.find_context(context, str(file))
        assert "secret" not in str(wrong.value)
