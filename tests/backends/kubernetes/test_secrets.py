"""Secrets of a real cluster, read live."""

import base64
import traceback

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import SECRET
from bluegreen.backends.kubernetes.secrets import KubernetesSecrets
from bluegreen.errors import PermanentBackendError
from tests.backends.kubernetes.fault_proxy import changed_access

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def test_a_secret_is_read_anew_each_time(api: Api, namespace: str) -> None:
    secrets = KubernetesSecrets(api, namespace)
    await api.create(SECRET, namespace, {"metadata": {"name": "db"}, "stringData": {"password": "hünter2\n"}})
    assert await secrets.read("db", "password") == "hünter2"
    await api.patch(SECRET, namespace, "db", {"stringData": {"password": "another"}})
    assert await secrets.read("db", "password") == "another"


@pytest.mark.parametrize(
    ("name", "key", "words"),
    [
        ("dbs", "password", r"there is no Secret .*/dbs \(create the Secret"),
        ("db", "pasword", r"has no key pasword \(did you mean password\?"),
        ("db", "token", r"has no key token \(available keys: icon, password"),
        ("db", "icon", "icon of the Secret .*/db is not text"),
        ("../configmaps/db", "password", "is not a valid Secret name"),
        ("", "password", "is not a valid Secret name"),
    ],
)
async def test_what_is_not_there_is_told_without_a_value(
    name: str, key: str, words: str, api: Api, namespace: str
) -> None:
    icon = base64.b64encode(b"\xffhunter2").decode()
    body = {"metadata": {"name": "db"}, "stringData": {"password": "hunter2"}, "data": {"icon": icon}}
    await api.create(SECRET, namespace, body)
    with pytest.raises(PermanentBackendError, match=words) as caught:
        await KubernetesSecrets(api, namespace).read(name, key)
    assert "hunter2" not in "".join(traceback.format_exception(caught.value))


async def test_who_may_not_read_secrets_is_told_which_permission_it_is(api: Api, namespace: str) -> None:
    """A service account without any role."""
    account = {"Impersonate-User": f"system:serviceaccount:{namespace}:default"}
    with (
        changed_access(api, headers={**api._transport.access.headers, **account}),
        pytest.raises(Forbidden, match=r'lacks .*"secrets".*"get"'),
    ):
        await KubernetesSecrets(api, namespace).read("db", "password")
