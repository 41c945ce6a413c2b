"""`logs --hook` prints what the record keeps of a hook, and where its full output is."""

from contextlib import AsyncExitStack
from datetime import UTC, datetime
from pathlib import Path

import pytest

from bluegreen import Progressing, Record
from bluegreen.backends.kubernetes.jobs.manifest import job_object
from bluegreen.cli.commands.hook_logs import ALL_HOOKS, print_hook_logs
from bluegreen.client.stores.cluster import ClusterRollout, ClusterRolloutStore
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import BlueGreen, Hook, HookPoint, RevisionId, Rollout, RolloutPolicy
from bluegreen.ports import Stored
from tests.cli.support import Cli, Manifest


@pytest.mark.search
@pytest.mark.real
@pytest.mark.timeout(120)
def test_the_output_of_command_hooks(cli: Cli, manifest: Manifest) -> None:
    hooks = [
        {"name": "migrate", "command": ["seq", "30"]},
        {"name": "seed", "command": ["sh", "-c", "echo no such table; exit 3"]},
    ]
    run = cli("run", "-f", manifest.write(policy={"hooks": {"beforePreview": hooks}}), code=Exit.DEGRADED).stdout
    for line in ("Running hook beforePreview/migrate", "Hook migrate succeeded", "Hook seed failed"):
        assert f"shop: {line}\n" in run
    assert "exitCode" not in run + cli("history").stdout + cli("get").stdout

    migrate = cli("logs", "shop", "--hook", "migrate")
    assert migrate.stdout.split() == [str(number) for number in range(11, 31)]
    result, location = migrate.stderr.splitlines()
    assert result == "Hook beforePreview/migrate succeeded"
    assert len(Path(location.partition("masked): ")[2]).read_text().split()) == 30
    seed = cli("logs", "--hook", "beforePreview/seed")
    assert seed.stdout.endswith("3: no such table\n")
    assert seed.stderr.startswith("Hook beforePreview/seed failed\n")
    assert cli("logs", "shop", "--hook").stdout == migrate.stdout + seed.stdout
    unknown = cli("logs", "--hook", "typo", code=Exit.BAD_INPUT)
    assert unknown.stderr.endswith("choose from: beforePreview/migrate, beforePreview/seed\n")


@pytest.mark.parametrize(("incarnation", "label"), [("", ""), ("7", ",bluegreen.dev/incarnation=7")])
async def test_jobs_and_webhooks_on_a_cluster(capsys: pytest.CaptureFixture[str], incarnation: str, label: str) -> None:
    now = datetime.now(UTC)
    revision = RevisionId("abc")
    job, webhook, running = (Key(revision, 1, f"beforePreview/{name}") for name in ("migrate", "notify", "seed"))
    outcomes = (
        Outcome(job, now, now, value={"job": "shop-migrate", "output": "3 tables"}),
        Outcome(webhook, now, now, value={"ok": True}),
    )
    record = Record(
        Progressing(revision, now),
        current=revision,
        attempt=1,
        outcomes=outcomes,
        asked=(running,),
        incarnation=incarnation,
    )
    policy = RolloutPolicy(hooks=(Hook("notify", HookPoint.BEFORE_PREVIEW, "webhook"),))

    class Handle(ClusterRollout):
        async def stored(self) -> Stored:
            return Stored(record=record, rollout=Rollout("shop", BlueGreen("shop"), policy=policy), version="1")

    await print_hook_logs(Handle(ClusterRolloutStore(AsyncExitStack()), "shop", "prod"), ALL_HOOKS)
    output = capsys.readouterr()
    assert output.out == '3 tables\n{"ok": true}\n'
    kubectl = "Full output (secrets are not masked): kubectl logs -n prod --tail=-1 -l "
    selector = "bluegreen.dev/revision=abc,bluegreen.dev/hook="
    assert output.err.splitlines() == [
        "Hook beforePreview/migrate succeeded",
        f"{kubectl}{selector}migrate{label}",
        "Hook beforePreview/notify succeeded",
        "Hook beforePreview/seed has not finished",
        f"{kubectl}{selector}seed{label}",
    ]
    created = job_object({"spec": {"template": {"spec": {}}}}, "job", {"revision": "abc", "hook": "migrate"}, {})
    labels = {f"{name}={value}" for name, value in created["spec"]["template"]["metadata"]["labels"].items()}
    assert set(f"{selector}migrate".split(",")) <= labels
