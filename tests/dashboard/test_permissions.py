"""The dashboard's permission checks when the answer changes or fails. A real API server is in tests/controller."""

from types import SimpleNamespace

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT
from bluegreen.dashboard import cluster
from bluegreen.dashboard.buttons import Button
from bluegreen.errors import BackendError

ABORT = Button("abort", "Abort", "abort")


async def test_a_button_stays_enabled_if_its_check_fails():
    async def create(*_):
        raise BackendError("the API server is unavailable")

    assert not await cluster.Permissions(SimpleNamespace(create=create)).refusal(ROLLOUT, "default", "shop", ABORT)


async def test_a_new_role_for_one_rollout_enables_its_buttons_after_half_a_minute(monkeypatch):
    allowed = []

    async def create(_kind, _namespace, review):
        return {"status": {"allowed": review["spec"]["resourceAttributes"]["name"] in allowed}}

    clock = SimpleNamespace(monotonic=lambda: 0)
    monkeypatch.setattr(cluster, "time", clock)
    permissions = cluster.Permissions(SimpleNamespace(create=create))
    assert await permissions.refusal(ROLLOUT, "default", "shop", ABORT)
    allowed.append("shop")
    assert await permissions.refusal(ROLLOUT, "default", "shop", ABORT), "the answer is cached"
    clock.monotonic = lambda: 31
    assert not await permissions.refusal(ROLLOUT, "default", "shop", ABORT)
    assert await permissions.refusal(ROLLOUT, "default", "cart", ABORT)
