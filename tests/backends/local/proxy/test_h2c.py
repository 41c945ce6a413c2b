"""A Service that declares h2c serves HTTP/2 clients, and still serves HTTP/1.1 clients."""

import asyncio
import json
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen.backends import local
from bluegreen.backends.local.proxy import executable
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core.record import Healthy
from bluegreen.core.spec import Rollout, Service, ServicePort
from bluegreen.engine import Engine
from tests.backends.local.support import MakeRollout, active_url, point, rows, start
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.servers]
HTTP2 = "--http2-prior-knowledge"
STATUS = ("--output", "/dev/null", "--write-out", "%{http_code}")


def with_h2c(rollout: Rollout) -> Rollout:
    """Declare h2c on the active Service, and return the rollout as a supervisor reads it from the database."""
    service = Service("shop", (ServicePort(80, 8080, app_protocol="kubernetes.io/h2c"),))
    return load_rollout(dump_rollout(evolve(rollout, services=(service,))))


def h2c_only(make_rollout: MakeRollout, folder: Path, version: str, *, resets_get: bool = False) -> Rollout:
    """Return a rollout of a server that speaks only h2c. It echoes the request's body, and sends a trailer."""
    headers = {"Trailer:Grpc-Status": ["0"], "Content-Length": []}  # curl ignores trailers after a known length
    body = version + " {http.request.proto}{http.request.body}"
    echo = {"handler": "static_response", "headers": headers, "body": body}
    reset = {"match": [{"not": [{"protocol": "grpc"}]}], "handle": [{"handler": "static_response", "abort": True}]}
    routes = [*([reset] if resets_get else []), {"handle": [echo]}]
    server = {"listen": ["127.0.0.1:{env.PORT}"], "protocols": ["h2c"], "routes": routes}
    config = folder / f"{version}.json"
    config.write_text(json.dumps({"admin": {"disabled": True}, "apps": {"http": {"servers": {"shop": server}}}}))
    command = [str(executable.choose()), "run", "--config", str(config)]
    container = {"command": command, "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1}}
    env = dict.fromkeys(("XDG_CONFIG_HOME", "XDG_DATA_HOME"), str(folder / version))
    return with_h2c(make_rollout(version, env=env, container=container, pod={"terminationGracePeriodSeconds": 60}))


async def start_curl(*arguments: str) -> asyncio.subprocess.Process:
    pipe = asyncio.subprocess.PIPE
    options = ("--disable", "--silent", "--noproxy", "*", "--max-time", "120")
    return await asyncio.create_subprocess_exec("curl", *options, *arguments, stdin=pipe, stdout=pipe)


async def curl(*arguments: str) -> str:
    return (await (await start_curl(*arguments)).communicate(b""))[0].decode()


@pytest.mark.usefixtures("each_caddy")
async def test_a_program_that_speaks_only_h2c_is_released_and_drained(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    first, second = (h2c_only(make_rollout, tmp_path, version) for version in ("v1", "v2"))
    url = active_url(first)
    async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        (old,) = rows(state_dir)
        assert (await curl(HTTP2, "--include", url)).endswith("v1 HTTP/2.0grpc-status: 0\r\n")
        assert await curl("--http1.1", url) == "v1 HTTP/2.0"
        assert await curl("--http1.1", "--request", "POST", *STATUS, url) == "502"
        assert await curl("--http1.1", "--request", "GET", "--data", "x", *STATUS, url) == "502"

        async def is_streaming() -> bool:
            return bool((await Caddy(local.place(state_dir, "shop").folder / "proxy").in_flight()).get(old.address))

        async def is_idle() -> bool:
            return not await is_streaming()

        await until(is_idle)
        stream = await start_curl(HTTP2, "--upload-file", "-", url)
        try:
            await until(is_streaming)
            await engine.apply(second)
            await until(backend.routers[0].observe, holds=lambda state: old.revision in (state.in_flight or ()))
            assert await curl(HTTP2, url) == "v2 HTTP/2.0"
        finally:
            answer, _ = await stream.communicate(b" late")
        assert answer == b"v1 HTTP/2.0 late"
        await engine.wait_for(Healthy, timeout_s=60)
        await until(lambda: all(row.revision != old.revision for row in rows(state_dir)))


async def test_the_routing_probe_confirms_a_grpc_server_that_resets_every_get(
    state_dir: Path, make_rollout: MakeRollout, tmp_path: Path
) -> None:
    rollout = h2c_only(make_rollout, tmp_path, "v1", resets_get=True)
    async with local.connect(rollout, state_dir=state_dir) as backend, Engine(rollout, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        assert await curl("--http1.1", *STATUS, active_url(rollout)) == "502"


async def test_a_program_that_speaks_only_http_1_keeps_serving_when_its_service_declares_h2c(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    plain = make_rollout("v1", replicas=2)
    url = active_url(plain)
    caddy = Caddy(local.place(state_dir, "shop").folder / "proxy")
    async with local.connect(plain, state_dir=state_dir) as backend:
        await point(backend, (await start(backend, plain, 2)).id)
        before = caddy.running(), await caddy.config()
        assert backend.prepare is not None
        await backend.prepare(with_h2c(plain))
        assert await curl(HTTP2, *STATUS, url) == "502"
        assert await curl("--http1.1", "--data", "x", url) == "v1"
        assert await curl("--http2", "--data", "x", url) == "v1"  # offers an upgrade, as Java's client does
        await backend.prepare(plain)
        assert (caddy.running(), await caddy.config()) == before
    async with local.connect(with_h2c(plain), state_dir=state_dir):
        assert await curl("--http1.1", *STATUS, active_url(plain, "/exit/1")) == "502"
    logs = local.place(state_dir, "shop").folder.glob("logs/*.log")
    assert sum(log.read_text().count("told to exit") for log in logs) == 1
