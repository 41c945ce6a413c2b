"""`logs` on real replicas: large logs, control characters and JSON."""

import json
import os
import signal
import subprocess
import sys
from datetime import datetime
from pathlib import Path

import pytest

from tests.cli.support import APP, PATIENCE_S, ROOT, Cli, Manifest, read_until
from tests.support.waiting import until_blocking

pytestmark = [pytest.mark.search, pytest.mark.real, pytest.mark.timeout(240)]
MIB = 1024 * 1024
MEASURED = """
import atexit, pathlib, sys
atexit.register(lambda: print(pathlib.Path("/proc/self/status").read_text().split("VmHWM:")[1], file=sys.stderr))
from bluegreen.cli import main
main()
"""


def serving_after(script: str) -> list[str]:
    """Return the command of a replica that runs a shell script and then serves."""
    return ["sh", "-c", f'{script}; exec "$0" -S "$1"', sys.executable, str(APP)]


def peak_memory(cli: Cli, *words: str) -> int:
    """Run `logs` in a new process, and return its peak memory in bytes."""
    command = [sys.executable, "-c", MEASURED, "logs", *words, "--state-dir", str(cli.state_dir)]
    pipes = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE}
    done = subprocess.run(command, check=True, cwd=ROOT, timeout=PATIENCE_S, **pipes)
    return int(done.stderr.split()[0]) * 1024


def files_in(folder: Path) -> dict[str, tuple[int, int]]:
    """Return the size and the modification time of each file."""
    return {file.name: (file.stat().st_size, file.stat().st_mtime_ns) for file in folder.iterdir()}


@pytest.mark.nightly
def test_a_log_that_grew_without_a_supervisor_is_read_in_little_memory_and_cut_by_the_next(
    cli: Cli, manifest: Manifest, tmp_path: Path
) -> None:
    chatter = f"yes {'x' * 4000} | head -c {100 * MIB}; head -c {100 * MIB} /dev/zero | tr '\\0' y; printf END"
    script = f"(until [ -e {tmp_path}/go ]; do sleep 0.1; done; {chatter}; touch {tmp_path}/done) & true"
    cli("run", "-f", manifest.write(command=serving_after(script)))
    usual = peak_memory(cli, "--tail", "1")
    (tmp_path / "go").touch()
    until_blocking((tmp_path / "done").exists)
    folder = cli.state_dir / "default.shop" / "logs"
    (log,) = folder.glob("*.log")
    inode = log.stat().st_ino
    os.utime(log, (0, 0))  # --since reads every line, but need not print them
    before = files_in(folder)
    assert before[log.name][0] > 200 * MIB

    assert peak_memory(cli, "--tail", "1") < usual + 30 * MIB
    assert peak_memory(cli, "--since", "1h") < usual + 30 * MIB
    assert cli("logs", "--tail", "1").stdout.endswith("yyyEND\n")
    assert files_in(folder) == before

    cli.start("serve")
    older = log.with_name(f"{log.name}.1")
    until_blocking(lambda: older.exists() and older.stat().st_size > 0)
    assert "yyyEND" in cli("logs", "--tail", "1").stdout
    assert sum(size for size, _ in files_in(folder).values()) < 9 * MIB
    assert log.stat().st_ino == inode
    assert manifest.live() == "shop:v1"


def test_text_is_cleaned_and_json_has_one_value_a_line_with_the_exact_text(cli: Cli, manifest: Manifest) -> None:
    printf = r"printf '\033[31mred\033[0m\033]0;title\007\tand\rmore\n'"
    hooks = [{"name": name, "command": ["seq", "2"]} for name in ("migrate", "seed")]
    cli("run", "-f", manifest.write(command=serving_after(printf), policy={"hooks": {"beforePreview": hooks}}))
    revision = json.loads(cli("get", "-o", "json").stdout)["stable"]
    assert cli("logs", "--since", "1h").stdout.split("\n")[0].endswith("  red\tand\N{REPLACEMENT CHARACTER}more")

    first, *_ = map(json.loads, cli("logs", "--since", "1h", "-o", "json").stdout.splitlines())
    assert datetime.fromisoformat(first.pop("at")).tzinfo
    text = "\x1b[31mred\x1b[0m\x1b]0;title\x07\tand\rmore"
    assert first == {"revision": revision, "ordinal": 1, "replica": "1", "text": text}

    following = cli.start("logs", "--since", "1h", "--follow", "-o", "json")
    printed = read_until(following, "more")
    with (cli.state_dir / "default.shop" / "logs" / f"{revision}-1.log").open("a") as log:
        log.write("later\n")
    printed += read_until(following, "later")
    assert [json.loads(line)["text"] for line in printed.splitlines()][-1] == "later"
    following.send_signal(signal.SIGINT)

    runs = [json.loads(line) for line in cli("logs", "--hook", "-o", "json").stdout.splitlines()]
    assert [Path(run.pop("location")).name for run in runs] == ["output.log"] * 2
    result = {"revision": revision, "attempt": 1, "state": "succeeded", "text": "1\n2"}
    assert runs == [{"hook": f"beforePreview/{name}", **result} for name in ("migrate", "seed")]
