"""The manual's previews behind a login or a header let in whom they should, and nobody else."""

import base64
import subprocess

import pytest
import yaml
from aiohttp import ClientSession, encode_basic_auth

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import SECRET, Kind
from bluegreen.core.spec import RevisionId
from tests.backends.kubernetes import shop
from tests.cluster.traefik import Traefik
from tests.manual.markdown import blocks
from tests.support.manual import DOCS
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
PAGE = DOCS / "how-to" / "previews.md"
FILES = ("preview-ingress.yaml", "preview-traefik.yaml", "route.yaml")
EXAMPLES = [block.body for block in blocks(PAGE.read_text()) if block.title in FILES]
OLD, NEW = (RevisionId(letter * 10) for letter in "ab")
TESTER, STRANGER = ({"Authorization": encode_basic_auth("tester", word)} for word in ("secret", "guess"))
ASKED: dict[str, list[tuple[dict[str, str], tuple[int, str]]]] = {
    "preview.shop.example": [({}, (401, "")), (STRANGER, (401, "")), (TESTER, (200, NEW))],
    "new.shop.example": [({}, (401, "")), (STRANGER, (401, "")), (TESTER, (200, NEW))],
    "shop.example": [({}, (200, OLD)), ({"X-Preview": "yes"}, (200, NEW))],
}
"""Who asks at which host, by which headers; the status, and who answers."""


async def test_they_let_in_whom_they_should(api: Api, namespace: str, traefik: Traefik) -> None:
    assert len(EXAMPLES) == 3
    known = subprocess.run(["openssl", "passwd", "-apr1", "secret"], capture_output=True, text=True, check=True).stdout
    text = base64.b64encode(f"tester:{known}".encode()).decode()
    await api.create(SECRET, namespace, {"metadata": {"name": "shop-testers"}, "data": {"auth": text}})
    await shop.expose(api, namespace, "shop", OLD)
    await shop.expose(api, namespace, "shop-preview", NEW)
    async with shop.answering(api, namespace, OLD, NEW), ClientSession() as http:
        for one in (one for example in EXAMPLES for one in yaml.safe_load_all(example)):
            plural = {"Ingress": "ingresses"}.get(one["kind"], f"{one['kind'].lower()}s")
            await api.create(Kind(one["apiVersion"], one["kind"], plural), namespace, one)

        async def answers(host: str, headers: dict[str, str], wanted: tuple[int, str]) -> bool:
            async with http.get(traefik.url, headers={"Host": host, **headers}) as reply:
                return (reply.status, reply.headers.get("X-Revision", "")) == wanted

        for host, requests in ASKED.items():
            for asked, wanted in requests:
                await until(lambda h=host, a=asked, w=wanted: answers(h, a, w))
