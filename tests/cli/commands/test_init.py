"""`init` writes a manifest that passes lint and can be released."""

import json
import re
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner, Result

from bluegreen.backends.local.runtime.process import expand
from bluegreen.cli.commands.init import init
from bluegreen.cli.commands.init.command_line import read_command
from bluegreen.cli.commands.lint import lint
from bluegreen.manifests import load_path
from tests.cli.support import Cli, ask
from tests.metrics.servers.running import free_port

SERVER = (sys.executable, "-S", "-m", "http.server", "--bind", "127.0.0.1")


@pytest.fixture(autouse=True)
def in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run each test in a directory of its own."""
    monkeypatch.chdir(tmp_path)


def run_init(*words: str, code: int = 0) -> Result:
    """Run `init`, and check its exit code."""
    result = CliRunner().invoke(init, words, catch_exceptions=False)
    assert result.exit_code == code, result.output
    return result


def container_in(file: str) -> dict[str, Any]:
    """The container of a manifest, as bluegreen reads it."""
    return dict(load_path(file).template["spec"]["containers"][0])


def test_the_manifest_passes_lint_and_the_next_command_is_printed() -> None:
    Path("v1").mkdir()
    result = run_init("shop", "--image", "v1", "--port", "8200", "--health-path", "healthz", "--", *SERVER, "$(PORT)")
    assert "bluegreen run -f shop.yaml" in result.stdout
    assert result.stderr == ""
    linted = CliRunner().invoke(lint, ["--strict", "shop.yaml"])
    assert (linted.exit_code, linted.output) == (0, "shop.yaml: shop: no problems found\n")
    assert load_path("shop.yaml").policy.local.listen == {"shop": "127.0.0.1:8200", "shop-preview": "127.0.0.1:8201"}
    assert container_in("shop.yaml")["readinessProbe"]["httpGet"]["path"] == "/healthz"


@pytest.mark.parametrize(
    ("words", "args", "port"),
    [
        (["serve --bind 127.0.0.1:$PORT 'a b'"], ["serve", "--bind", "127.0.0.1:$(PORT)", "a b"], None),
        (["serve", "--port=${PORT:-80}", "$PORTAL"], ["serve", "--port=$(PORT)", "$PORTAL"], None),
        (["serve", "--bind", "127.0.0.1:"], ["serve", "--bind", "127.0.0.1:$(PORT)"], None),
        (["serve", "--port", "--quiet"], ["serve", "--port", "$(PORT)", "--quiet"], None),
        (["serve", "-b", "0.0.0.0:8000", "-t", "8000"], ["serve", "-b", "0.0.0.0:$(PORT)", "-t", "8000"], 8000),
        (["serve", "-b0.0.0.0:8000"], ["serve", "-b0.0.0.0:$(PORT)"], 8000),
        (["serve", "-addr", ":8080"], ["serve", "-addr", ":$(PORT)"], 8080),
        (["serve", "-port=8080"], ["serve", "-port=$(PORT)"], 8080),
        (["serve", "-bind=0.0.0.0:80"], ["serve", "-bind=0.0.0.0:$(PORT)"], 80),
        (["serve", "-redis-addr", ":6379"], ["serve", "-redis-addr", ":6379"], None),
        (["serve", "-addr", ":"], ["serve", "-addr", ":$(PORT)"], None),
        (["serve", "-addr=:"], ["serve", "-addr=:$(PORT)"], None),
        (["serve", "-addr=localhost:"], ["serve", "-addr=localhost:$(PORT)"], None),
        (["serve", "-port"], ["serve", "-port", "$(PORT)"], None),
        (["serve", "-separator", ":"], ["serve", "-separator", ":"], None),
        (["serve", "-p", "3000"], ["serve", "-p", "$(PORT)"], 3000),
        (["serve", "-p", "16", "--redis", "localhost:6379"], ["serve", "-p", "16", "--redis", "localhost:6379"], None),
        (["PORT=3000", "serve"], ["serve"], 3000),
        (["sh", "-c", "exec serve $PORT"], ["sh", "-c", "exec serve $PORT"], None),
        (["make && PORT=3000 serve 'a;b'"], ["sh", "-c", "make && exec env PORT=$(PORT) serve 'a;b'"], 3000),
        (["serve $PORT | tee log"], ["sh", "-c", "serve $PORT | tee log"], None),
        (["cd", "a b", "&&", "serve", "$HOME/x"], ["sh", "-c", "cd 'a b' && exec serve \"$HOME\"/x"], None),
    ],
)
def test_a_command_is_adapted_to_a_replica(words: list[str], args: list[str], port: int | None) -> None:
    command = read_command(words, None, Path())
    assert (command.args, command.port) == (args, port)


def test_a_bare_number_is_replaced_only_if_it_is_the_chosen_port() -> None:
    words = ["serve", "8080", "9090", "--timeout", "8080"]
    assert read_command(words, 8080, Path()).args == ["serve", "$(PORT)", "9090", "--timeout", "8080"]
    unchanged = read_command(words, None, Path())
    assert unchanged.args == words
    assert "does not mention the port" in unchanged.notes[0]


@pytest.mark.parametrize(
    ("line", "value"),
    [
        (".venv/bin/python3.12 -m shop", "1"),
        ("uv run gunicorn app:app", "1"),
        ("make && ./manage.py runserver", "1"),
        ("PYTHONUNBUFFERED= python app.py", ""),
        ("./server --root python/docs", None),
    ],
)
def test_python_writes_its_output_to_the_log_at_once(line: str, value: str | None) -> None:
    assert read_command([line], None, Path()).env.get("PYTHONUNBUFFERED") == value


def test_the_default_image_comes_with_advice_on_new_versions() -> None:
    assert "bluegreen set image shop" in run_init("shop", "--", *SERVER, "$(PORT)").stderr


def test_text_stays_text() -> None:
    texts = [
        "no",
        "1e3",
        "0o7",
        "1:20",
        "~",
        "",
        "a: b",
        "#",
        "*a",
        "{x}",
        "it's",
        '"',
        "$$",
        "a\n---\nb",
        "é\x85\t",
        "-",
    ]
    run_init("on", "--", "MODE=null", sys.executable, *texts)
    container = container_in("on.yaml")
    assert [expand(argument, {}) for argument in container["args"]] == [sys.executable, *texts]
    assert (container["name"], container["env"][0]) == ("on", {"name": "MODE", "value": "null"})
    other_parser = next(yaml.safe_load_all(Path("on.yaml").read_text()))
    assert other_parser["spec"]["template"]["spec"]["containers"][0] == container


def test_a_file_is_overwritten_only_with_force() -> None:
    Path("shop.yaml").write_text("mine")
    assert "pass --force" in run_init("shop", "--", "true", code=2).stderr
    assert Path("shop.yaml").read_text() == "mine"
    run_init("shop", "--force", "--", "true")
    assert container_in("shop.yaml")["args"] == ["true"]


def test_the_manifest_can_be_printed_as_text_or_json() -> None:
    printed = run_init("shop", "-f", "-", "--", "no-such-program", "--port", "9000")
    assert "program no-such-program not found" in printed.stderr
    assert list(Path().iterdir()) == []
    data = json.loads(run_init("shop", "-o", "json", "--", "no-such-program", "--port", "9000").stdout)
    assert printed.stdout == data["manifest"] == Path(data["file"]).read_text()
    assert data["next"][:2] == ["bluegreen run -f shop.yaml", "curl http://127.0.0.1:9000/"]
    assert [warning["rule"] for warning in data["warnings"]] == ["cannot-start"]


def test_the_image_is_relative_to_the_manifest() -> None:
    Path("deploy").mkdir()
    run_init("shop", "-f", "deploy/shop.yaml", "--image", "app", "--", "true")
    assert container_in("deploy/shop.yaml")["image"] == "../app"


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["My_Shop", "--", "serve"], "is not a valid name"),
        (["shop"], "no command was given"),
        (["shop", "serve", "--bind", "x"], "put -- before the program"),
        (["shop", "--", "A=1"], "names no program"),
        (["shop", "--", ""], "names no program"),
        (["shop", "--", "serve 'open"], "check its quotes"),
        (["shop", "--", "serve app:create(1)"], "the shell cannot parse"),
        (["shop", "--", "serve &"], "must stay in the foreground"),
        (["shop", "--", "serve", "\udcff"], "not valid UTF-8"),
        (["shop", "--preview-port", "8080", "--", "serve"], "cannot both use port 8080"),
        (["shop", "--backend", "kubernetes", "--", "serve"], "only for the local backend"),
        (["shop", "-f", "missing/shop.yaml", "--", "serve"], "cannot write missing/shop.yaml"),
    ],
)
def test_bad_input_is_explained_and_nothing_is_written(words: list[str], message: str) -> None:
    assert message in run_init(*words, code=2).stderr
    assert list(Path().iterdir()) == []


@pytest.mark.real
@pytest.mark.search
@pytest.mark.timeout(180)
def test_the_manifest_is_released_and_its_comments_lead_to_the_next_version(cli: Cli, tmp_path: Path) -> None:
    for folder, text in ((tmp_path, "version 1"), (tmp_path / "releases" / "v2", "version 2")):
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "index.html").write_text(text)
        (folder / "migrate").write_text(f"#!/bin/sh\necho {text} >> {tmp_path / 'migrated'}\n")
        (folder / "migrate").chmod(0o700)
    port = free_port()
    run_init("shop", "--port", str(port), "--preview-port", str(free_port()), "--", *SERVER, str(port))
    file = tmp_path / "shop.yaml"
    manifest, hooks, commented = file.read_text().partition("  # hooks:")
    file.write_text(manifest + re.sub("(?m)^  # ", "  ", hooks + commented))
    cli("lint", "--strict", str(file))
    cli("run", "-f", str(file))
    assert ask(port) == "version 1"
    cli("set", "image", "shop", "releases/v2")
    assert ask(port) == "version 2"
    assert (tmp_path / "migrated").read_text() == "version 1\nversion 2\n"


@pytest.mark.parametrize("option", ["--listen-addr ", "-http-addr ", "--http.addr=", "--web.listen-address="])
@pytest.mark.parametrize("port", [9000, None])
def test_a_listen_address_is_told_from_that_of_another_server(option: str, port: int | None) -> None:
    start = f"serve --redis-addr :6379 --consul-http-addr :8500 {option}:"
    command = read_command([f"{start}{port or ''}"], None, Path())
    assert (" ".join(command.args), command.port) == (f"{start}$(PORT)", port)


def test_the_advice_on_new_versions_overrides_the_default_backend(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BLUEGREEN_BACKEND", "kubernetes")
    assert "releases/v2 --backend local" in run_init("shop", "--backend=local", "--", *SERVER, "$(PORT)").stderr
