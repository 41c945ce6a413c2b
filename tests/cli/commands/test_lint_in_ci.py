"""`lint` as pre-commit and GitHub Actions call it."""

import json
import re
import shlex
from pathlib import Path
from urllib.parse import unquote

import pytest
import yaml
from click.testing import CliRunner, Result

from bluegreen.cli.program import program
from bluegreen.core.exit_code import Exit
from tests.cli.support import ROOT

ROLLOUT, SERVICE, PREVIEW, POLICY = (ROOT / "examples/minimal.yaml").read_text().split("---\n")
SERVICES = f"{SERVICE}---\n{PREVIEW}"
MISSPELLED = ROLLOUT.replace("replicas:", "replica:")
CANARY = ROLLOUT.replace("name: shop\nspec", "name: cart\nspec").replace("blueGreen", "canary")
(HOOK,) = yaml.safe_load((ROOT / ".pre-commit-hooks.yaml").read_text())


@pytest.fixture(autouse=True)
def _in_a_repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GITHUB_WORKSPACE", str(tmp_path))


def write(files: dict[str, str]) -> list[str]:
    """Write the files, and return their names."""
    for name, text in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_text(text)
    return list(files)


def lint(*arguments: str) -> Result:
    """Run `lint` in this process."""
    return CliRunner().invoke(program, ["lint", *arguments])


def hook(*files: str) -> Result:
    """Run the command of the pre-commit hook."""
    assert all(re.search(HOOK["files"], file) for file in files)
    return CliRunner().invoke(program, [*shlex.split(HOOK["entry"])[1:], *files])


def commands(output: str) -> list[tuple[str, dict[str, str], str]]:
    """Return the name, properties and message of each workflow command, by the rules of GitHub's runner."""
    assert "##[" not in output, "this starts a command in the older syntax, anywhere in a line"
    matches = [re.fullmatch(r"::(\S+) ?(.*?)::(.*)", line.lstrip()) for line in re.split("[\r\n]", output)]
    return [
        (name, {key: unquote(value) for key, value in re.findall("([^,=]+)=([^,]*)", properties)}, unquote(message))
        for name, properties, message in (match.groups() for match in matches if match)
    ]


@pytest.mark.parametrize("arguments", ["a.yaml b.yaml", "-f a.yaml b.yaml", "a.yaml,b.yaml", "*.yaml"])
def test_files_need_no_option_and_are_read_together(arguments: str) -> None:
    write({"a.yaml": ROLLOUT, "b.yaml": SERVICES})
    result = lint(*arguments.split())
    assert (result.exit_code, result.output) == (0, lint("-f", "a.yaml", "-f", "b.yaml").output)
    assert "a.yaml, b.yaml: shop: no errors" in result.stdout
    assert "not-in-files" not in result.output


@pytest.mark.parametrize(
    ("arguments", "message"), [((), "no manifest was given"), (("a.yaml", "--github", "-o", "json"), "cannot be comb")]
)
def test_wrong_usage_is_explained(arguments: tuple[str, ...], message: str) -> None:
    result = lint(*arguments)
    assert (result.exit_code, message in result.stderr) == (Exit.BAD_INPUT, True)


def test_the_hook_skips_files_that_are_not_part_of_a_rollout() -> None:
    files = {
        ".github/workflows/ci.yml": "on: push\njobs: {}\n",
        "playbook.yaml": "- hosts: all\n",
        "empty.yaml": "",
        "broken.yaml": "a: [\n",
        "tsconfig.json": '{\n// a comment\n"a": 1}',
        "application.yaml": "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: a}\n",
        "kruise.yaml": "apiVersion: rollouts.kruise.io/v1beta1\nkind: Rollout\nmetadata: {name: b}\n",
        "other/service.yaml": SERVICE.replace("ports:", "prots:"),
        "chart/Chart.yaml": "apiVersion: v2\nname: shop\n",
        "chart/templates/web/rollout.yaml": ROLLOUT.replace("2", "{{ .Values.replicas }}"),
        "overlay/kustomization.yaml": "patches: [{path: patches/size.yaml}]\n",
        "overlay/patches/size.yaml": ROLLOUT.partition("  selector")[0],
    }
    result = hook(*write(files))
    assert (result.exit_code, result.output) == (0, "nothing was checked: no changed file is part of a rollout\n")


@pytest.mark.parametrize("changed", ["rollout", "services", "policy"])
def test_the_hook_reads_the_unchanged_files_of_the_rollout_and_no_others(changed: str) -> None:
    unrelated = MISSPELLED.replace("shop", "search")
    write({"k/rollout.yaml": ROLLOUT, "k/services.yaml": SERVICES, "k/policy.yaml": POLICY})
    write({"k/search.yaml": unrelated, "k/canary.yaml": CANARY})
    result = hook(f"k/{changed}.yaml")
    assert result.exit_code == 0, result.output
    assert re.fullmatch(r"k/policy.yaml, k/rollout.yaml, k/services.yaml: shop: no errors.*\n", result.stdout)
    assert "not-in-files" not in result.output


def test_the_hook_finds_that_a_changed_service_no_longer_fits_an_unchanged_rollout() -> None:
    write({"rollout.yaml": ROLLOUT, "services.yaml": SERVICES.replace("app: shop", "app: web")})
    result = hook("services.yaml")
    assert (result.exit_code, "the Service selects app: web" in result.stdout) == (Exit.BAD_INPUT, True)


def test_the_hook_checks_each_variant_of_a_rollout_separately() -> None:
    files = write({"live.yaml": ROLLOUT, "test.yaml": ROLLOUT, "services.yaml": SERVICES, "eu/live.yaml": ROLLOUT})
    result = hook(*files)
    assert result.exit_code == 0, result.output
    checked = [line.partition(":")[0] for line in result.stdout.splitlines()]
    assert checked == ["live.yaml, services.yaml", "services.yaml, test.yaml", "eu/live.yaml"]
    write({"test.yaml": MISSPELLED})
    problems = json.loads(lint("--changed", *files, "-o", "json").stdout)["problems"]
    assert [problem["file"] for problem in problems] == ["test.yaml"]


@pytest.mark.parametrize(
    "text",
    [
        MISSPELLED,
        CANARY,
        ROLLOUT.replace("{app: shop}", "{app: shop", 1),
        ROLLOUT.replace("kind: Rollout", "kind: Rolout"),
        ROLLOUT.replace("v1alpha1", "v1"),
        ROLLOUT.replace("argoproj.io", "argoproj.oi"),
        ROLLOUT.replace("argoproj.io/v1alpha1", "apps/v1"),
        ROLLOUT.replace("apiVersion", "apiversion"),
        ROLLOUT.replace("kind:", "knid:"),
        ROLLOUT + "\0",
        json.dumps({"apiVersion": "v1", "kind": "List", "items": [yaml.safe_load(MISSPELLED)]}),
    ],
    ids=range(11),
)
def test_the_hook_never_skips_a_broken_rollout(text: str) -> None:
    result = hook(*write({"shop.yaml": text, "notes.yaml": "a: b\n"}))
    assert (result.exit_code, result.stdout.startswith("error: shop.yaml:")) == (Exit.BAD_INPUT, True)


def test_the_hook_reports_a_missing_file() -> None:
    assert "error: gone.yaml: no such file" in hook("gone.yaml").stdout


def test_an_annotation_has_the_position_in_the_repository(monkeypatch: pytest.MonkeyPatch) -> None:
    write({"deploy/shop.yaml": f"{MISSPELLED}---\n{SERVICES}"})
    monkeypatch.chdir("deploy")
    result = lint("--github", "shop.yaml")
    assert (result.exit_code, result.output) == (
        Exit.BAD_INPUT,
        "::error file=deploy/shop.yaml,line=7,col=3,title=bluegreen lint::"
        "shop.yaml:7:3: spec.replica: unknown field%0Adid you mean replicas?\n",
    )


@pytest.mark.parametrize(("options", "level", "code"), [((), "warning", 0), (("--strict",), "error", Exit.BAD_INPUT)])
def test_a_warning_is_annotated_with_its_rule(options: tuple[str, ...], level: str, code: int) -> None:
    result = lint("--github", *options, *write({"shop.yaml": ROLLOUT}))
    titles = {(name, properties["title"]) for name, properties, _ in commands(result.output)}
    assert (level, "bluegreen lint (not-in-files)") in titles
    assert ({name for name, _ in titles}, result.exit_code) == ({level}, code)


def test_an_error_without_a_file_is_annotated_without_a_position() -> None:
    assert commands(lint("--github", "gone.yaml").output) == [
        ("error", {"title": "bluegreen lint"}, "gone.yaml: no such file")
    ]


@pytest.mark.parametrize("text", ["x\n::notice::y", "x\r::notice::y", "##[notice]y", "::notice::y", "a,line=9%0A"])
def test_text_from_a_manifest_or_a_file_name_stays_text(text: str) -> None:
    quoted = json.dumps(text)
    other = f"apiVersion: v1\nkind: {quoted}\nmetadata: {{name: a}}\n"
    name = f"{text}.yaml"
    write({name: f"{ROLLOUT.replace('replicas: 2', f'replicas: {quoted}')}---\n{SERVICES}---\n{other}"})
    ((command, properties, message),) = commands(lint("--github", name).output)
    assert (command, properties["line"], properties["file"]) == ("error", "7", name.replace("##[", "## ["))
    assert text.replace("##[", "## [") in message
    write({name: f"{ROLLOUT}---\n{other}"})
    assert {command for command, _, _ in commands(lint("--github", name).output)} == {"warning"}
