"""Runs a page of the manual as a reader would. CONTRIBUTING.md, "Writing the manual", has the rules for pages."""

# ruff: noqa: T201

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Generator, Sequence, Set
from contextlib import ExitStack, contextmanager
from itertools import zip_longest
from pathlib import Path
from typing import Final

from tests.cluster import conda
from tests.cluster.cache import Missing
from tests.manual import wheel
from tests.manual.exceptions import exception_for
from tests.manual.markdown import ROOT, Block, blocks, commands
from tests.manual.output import matches
from tests.manual.shell import Shell, shell

GIVEN: Final = Path(__file__).with_name("given")
SYSTEM_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
EXIT_CODE: Final = "echo $?"
NEEDS: Final = {"clone", "cluster", "pods", "servers"}


def given_file(page: Path) -> Path:
    """Return the path of the file with a page's prerequisites. The README's is `PROJECT.md`."""
    if page.is_relative_to(ROOT / "docs"):
        return GIVEN / page.relative_to(ROOT / "docs")
    return GIVEN / "PROJECT.md" if page == ROOT / "README.md" else page.with_suffix(".given.md")


def given(page: Path) -> str:
    """Return a page's prerequisites as Markdown, or an empty string if it has none."""
    return given_file(page).read_text() if given_file(page).exists() else ""


def needs(page: Path) -> set[str]:
    """Return the names of the environments that the first line of the page's prerequisites asks for."""
    match = re.match(r"needs: (.+)\n", given(page))
    names = set(match[1].split(", ")) if match else set()
    assert names <= NEEDS, f"{given_file(page)}: choose from {sorted(NEEDS)}"
    return names


def is_runnable(page: Path) -> bool:
    """Return True if the page has commands or programs."""
    return any(block.language in ("sh", "console", "python") for block in blocks(page.read_text()))


def run_page(page: Path, directory: Path) -> None:
    """Run a page in `directory`, and print a transcript. Raises `AssertionError` at the first step that fails."""
    prerequisites = _by_heading(blocks(given(page)))
    page_blocks = blocks(page.read_text())
    with _session(needs(page), directory) as session:
        _run_blocks(session, prerequisites.pop("", []))
        for block, following in zip_longest(page_blocks, page_blocks[1:]):
            for heading in block.headings:
                _run_blocks(session, prerequisites.pop(heading, []))
            _run_block(session, block, following)
    assert not prerequisites, f"{given_file(page)} has sections that the page lacks: {list(prerequisites)}"


def _by_heading(given_blocks: Sequence[Block]) -> dict[str, list[Block]]:
    sections: dict[str, list[Block]] = {}
    heading = ""
    for block in given_blocks:
        heading = block.headings[-1] if block.headings else heading
        sections.setdefault(heading, []).append(block)
    return sections


@contextmanager
def _session(needed: Set[str], directory: Path) -> Generator[Shell]:
    """Start a shell in an empty directory with the wheel installed, or in a clone with nothing installed."""
    if not (wheel.BIN / "bluegreen").exists():
        raise Missing(f"the wheel is not installed: run {sys.executable} -m tests.manual.wheel")
    home, work, scratch = (directory / name for name in ("home", "work", "scratch"))
    for path in (home, work, scratch):
        path.mkdir()
    environment = {
        "HOME": str(home),
        "LANG": "C.UTF-8",
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
        "PIP_FIND_LINKS": str(wheel.WHEELS),
        "PIP_NO_INDEX": "1",
        "CLONE": str(ROOT),
        "PROJECT_PYTHON": sys.executable,
    }
    if "clone" in needed:
        _copy_repository(work)
        path = [str(Path(sys.base_prefix) / "bin"), SYSTEM_PATH]
    else:
        path = [str(wheel.overlay(directory / "env")), SYSTEM_PATH]
    if "servers" in needed:
        path.insert(1, str(conda.find("nginx").parent))  # Debian's is too old to keep connections open
    with ExitStack() as stack:
        on_kubernetes = bool(needed & {"cluster", "pods"})
        if on_kubernetes:
            from tests.manual.cluster import cluster
            from tests.manual.pods import real_pods

            environment |= stack.enter_context(real_pods() if "pods" in needed else cluster())
            path.insert(0, environment["PATH"])
        environment["PATH"] = ":".join(path)
        yield stack.enter_context(shell(work, scratch, environment, own_network=not on_kubernetes))


def _copy_repository(target: Path) -> None:
    """Make a Git repository with the current content of the project's files."""
    listed = ["git", "ls-files", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listed, cwd=ROOT, text=True).splitlines():
        if (ROOT / name).is_file():
            (target / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, target / name)
    author = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
    for arguments in (["init", "-q"], ["add", "."], [*author, "commit", "-qm", "Copy the project"]):
        subprocess.run(["git", *arguments], cwd=target, check=True)


def _run_blocks(session: Shell, sequence: Sequence[Block]) -> None:
    for block, following in zip_longest(sequence, sequence[1:]):
        _run_block(session, block, following)


def _run_block(session: Shell, block: Block, following: Block | None) -> None:
    if block.title:
        if not block.title.startswith("/"):
            session.write(block.title, block.body)
    elif block.language == "python":
        is_output = following and (following.language, following.title, following.prose.strip()) == ("text", None, "")
        program = session.scratch / f"line_{block.line}.py"
        program.write_text(block.body)
        command = f"PYTHONPATH=. python -W error::DeprecationWarning:__main__ {shlex.quote(str(program))}"
        _check(session, block, command, following.body if following and is_output else "", may_fail=False)
    else:
        listed = list(commands(block))
        for command, after in zip_longest(listed, listed[1:]):
            if exception_for(command.text) is None:
                shows_code = after is not None and after.text == EXIT_CODE and bool(after.shown)
                _check(session, block, command.text, command.shown, may_fail=shows_code)


def _check(session: Shell, block: Block, command: str, shown: str, *, may_fail: bool) -> None:
    print(f"$ {command}", flush=True)
    code, printed = session.run(command)
    print(printed.rstrip("\n"), flush=True)
    place = f"the block at line {block.line}: `{command}`"
    assert code == 0 or may_fail, f"{place} exited with code {code}:\n{printed}"
    assert not shown or matches(shown, printed), f"{place} printed:\n{printed}\nbut the page shows:\n{shown}"
