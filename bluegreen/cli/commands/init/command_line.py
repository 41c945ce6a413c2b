"""Converts a command, as a user types it in a shell, into the `args` and `env` of a container."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from attrs import define, field

from bluegreen.errors import CommandError
from bluegreen.io.paths import is_file

PORT: Final = "$(PORT)"
_SET_BY_BLUEGREEN: Final = r"PORT|BLUEGREEN_IMAGE|BLUEGREEN_REVISION"
_REFERENCE: Final = re.compile(rf"\$\((?:{_SET_BY_BLUEGREEN})\)")
_SHELL_REFERENCE: Final = re.compile(rf"\$(?:({_SET_BY_BLUEGREEN})\b|\{{({_SET_BY_BLUEGREEN})(?::?-\w*)?\}})")
_INHERITED: Final = re.compile(r"(\$(?:HOME|PATH|LANG)\b|\$\{(?:HOME|PATH|LANG)\})")
_OPERATOR: Final = re.compile(r"&&|\|\||[|;&<]|[12]?>>?|2>&1")
_SINGLE_QUOTED: Final = re.compile(r"""('[^']*')|"(?:[^"\\]|\\.)*"|\\.""", re.DOTALL)
_ASSIGNMENT: Final = re.compile(r"([A-Za-z_]\w*)=(.*)", re.ASCII | re.DOTALL)
_CODE_FOLLOWS: Final = re.compile(r"-[a-z]*[ce]")
"""Matches an interpreter option such as `-c`. The next argument is source code, in which `$PORT` may be a variable."""
_HOST: Final = r"(?:(?:tcp|http)://)?(?:127\.0\.0\.1|0\.0\.0\.0|localhost|\[::1?\]|\*)?:"
_NUMBER: Final = r"(?P<number>[1-9]\d{1,4})(?![\w.:/@-])"
_ADDRESS_NAME: Final = r"bind|listen|http|(?:(?:bind|listen|http|(?:web|http)[.-]listen)[._-]?)?addr(?:ess)?"
_LISTEN_OPTION: Final = (
    rf"(?:--?(?:port|{_ADDRESS_NAME}|http-port|http-socket|server\.port)[= ]|-Dserver\.port=|PORT="
    r"|-b(?=\S*:)|(?:-[blS]|runserver|http\.server) )"
)
_CERTAIN_PORT: Final = re.compile(rf"""(?<![^\s'"]){_LISTEN_OPTION}['"]?(?:{_HOST})?{_NUMBER}""")
"""Matches a port after an option that says where a server listens."""
_LIKELY_PORT: Final = re.compile(rf"""(?<![^\s'"=])(?:-p ?|{_HOST})?{_NUMBER}""")
"""Matches a number that is taken for the port only if it is the one that the user has named."""
_LOST_PORT: Final = re.compile(r"(?:-[\w-]+=)?(?:127\.0\.0\.1|0\.0\.0\.0|localhost|\[::1?\]):|--?port=")
"""Matches what is left of an argument if the user's shell has replaced `$PORT` with nothing."""
_ADDRESS_OPTION: Final = rf"(?:-b|--?(?:{_ADDRESS_NAME}))"
_PYTHON: Final = re.compile(
    r"(?<![^\s/])(?:(?:python|pypy)[\d.]*|\S+\.py|uvx?|poetry|pipenv|pdm|django-admin|flask|fastapi|sanic|streamlit"
    r"|gunicorn|uvicorn|hypercorn|daphne|granian|uwsgi|waitress-serve)(?!\S)"
)


@define
class StartCommand:
    """The command of a container.

    `port` is the port that was hard-coded in it, if any. `notes` tell the user what was changed, or needs attention.
    """

    args: list[str]
    env: dict[str, str] = field(factory=dict[str, str])
    port: int | None = None
    notes: list[str] = field(factory=list[str])


def read_command(words: Sequence[str], port: int | None, folder: Path) -> StartCommand:
    """Convert the words of a command, or one string that holds a whole command. Raises `CommandError`.

    `port` is the port that the user chose for live traffic, if any. `folder` is the directory that the command runs in.
    """
    words, script = _words_or_script(words, folder)
    command = StartCommand(["sh", "-c", script] if script else list(words))
    if script:
        _check_syntax(script)
        _exec_last_command(command)
    else:
        _move_assignments(command)
        _restore_lost_port(command)
        _convert_references(command)
    _replace_port(command, port)
    if not any(re.search(r"\bPORT\b", text) for text in (*command.args, *command.env.values())):
        command.notes.append(
            "the command does not mention the port, so the program must listen on the port in the environment variable "
            f"PORT; if it takes the port as an argument, pass '{PORT}' in single quotes"
        )
    if command.env:
        command.notes.append(f"wrote {', '.join(command.env)} to env as plain text; move any secret to an env file")
    if any(re.search(r"(?<!\w)-daemon(?:ize)?\b|\bunix:", text) for text in command.args):
        command.notes.append("the program must stay in the foreground, and listen on a TCP port, not on a Unix socket")
    if any(map(_PYTHON.search, command.args)):
        command.env.setdefault("PYTHONUNBUFFERED", "1")  # otherwise Python holds back what it prints to a log
    command.args = [text.replace("$$", "$$$$") for text in command.args]  # a container's `$$` means one `$`
    command.env = {name: text.replace("$$", "$$$$") for name, text in command.env.items()}
    return command


def _words_or_script(words: Sequence[str], folder: Path) -> tuple[Sequence[str], str]:
    """Return `(words, "")` for a command that can run without a shell, and `((), script)` for one that cannot."""
    if len(words) == 1 and not _is_file(folder / words[0]):
        try:
            split = shlex.split(words[0])
        except ValueError as error:
            raise CommandError(f"cannot split the command into arguments ({error}): check its quotes") from None
        return ((), words[0].strip()) if _needs_shell(words[0].strip()) else (split, "")
    if "find" not in words and any(
        _OPERATOR.fullmatch(word) or (_INHERITED.search(word) and not _is_code(words, index))
        for index, word in enumerate(words)
    ):
        return (), " ".join(word if _OPERATOR.fullmatch(word) else _shell_word(word) for word in words)
    return words, ""


def _is_file(path: Path) -> bool:
    try:
        return is_file(path)
    except OSError:  # a long command is not a valid file name
        return False


def _needs_shell(text: str) -> bool:
    """Return True if a command line has shell syntax other than quotes and the variables that bluegreen sets."""
    plain = _REFERENCE.sub("", _SHELL_REFERENCE.sub("", text))
    expanded = _SINGLE_QUOTED.sub(lambda match: "" if match[1] else match[0], plain)
    return bool(re.search(r"[$`]", expanded) or re.search(r"[|&;<>()*?\n]|(?<![^\s=])[~#]", _unquoted(plain)))


def _unquoted(script: str) -> str:
    """Return a script with each quoted part and each `$(PORT)` replaced by as many underscores."""
    for pattern in (_SINGLE_QUOTED, _REFERENCE):
        script = pattern.sub(lambda match: "_" * len(match[0]), script)
    return script


def _shell_word(word: str) -> str:
    """Quote an argument for a shell, which still expands the variables that a replica has."""
    name, equals, value = word.partition("=") if _ASSIGNMENT.fullmatch(word) else ("", "", word)
    parts = _INHERITED.split(_as_references(value))
    quoted = (f'"{part}"' if index % 2 else shlex.quote(part) for index, part in enumerate(parts) if part)
    return name + equals + ("".join(quoted) or "''")


def _is_code(words: Sequence[str], index: int) -> bool:
    return index > 0 and _CODE_FOLLOWS.fullmatch(words[index - 1]) is not None


def _as_references(text: str) -> str:
    return _SHELL_REFERENCE.sub(lambda match: f"$({match[1] or match[2]})", text)


def _check_syntax(script: str) -> None:
    """Raise `CommandError` if the shell cannot parse a script. The option `-n` keeps it from running anything."""
    parsed = subprocess.run(["/bin/sh", "-n"], input=os.fsencode(script), capture_output=True, check=False)
    if parsed.returncode:
        reason = parsed.stderr.decode(errors="replace").strip().partition("\n")[0]
        raise CommandError(f"the shell cannot parse the command ({reason}): quote the arguments that are plain text")


def _exec_last_command(command: StartCommand) -> None:
    """Put `exec` before the last command of the script, so that the program gets the signal that stops a replica."""
    script = command.args[2]
    syntax = _unquoted(script)
    start = re.match(r"(?:.*(?:&&|;|\n))?\s*", syntax, re.DOTALL)
    assert start is not None  # every part of the pattern is optional
    last = re.sub(r"\$\([^()]*\)|\$\{\w+[^{}]*\}|>&\d", "", syntax[start.end() :])
    if re.search(r"(?<![&>])&\s*$", syntax):
        raise CommandError("the command ends with &, but the program must stay in the foreground: remove the &")
    command.notes.append("the command has shell syntax, so it runs with sh -c")
    if last.startswith("exec "):
        return
    if re.search(r"[|&(){}`#]|^(?:done|fi|esac|\.|source)(?!\S)|^$", last) or "<<" in syntax:
        command.notes.append(
            "start the server with `exec` in the script, so that it receives SIGTERM when it must stop"
        )
    else:
        prefix = "exec env " if _ASSIGNMENT.match(last) else "exec "
        command.args[2] = script[: start.end()] + prefix + script[start.end() :]


def _move_assignments(command: StartCommand) -> None:
    """Move the `NAME=VALUE` words before the program to `env`. Raises `CommandError` if there is no program."""
    while command.args and (match := _ASSIGNMENT.fullmatch(command.args[0])):
        command.env[match[1]] = _as_references(match[2])
        del command.args[0]
    if command.args[:1] == ["exec"]:
        del command.args[0]
    if not command.args or not command.args[0].strip() or command.args[0].startswith("-"):
        raise CommandError("the command names no program: write the program after --, followed by its arguments")
    if (port := command.env.pop("PORT", "")).isascii() and port.isdigit() and 0 < int(port[:6]) < 65536:
        command.port = int(port)
        command.notes.append(f"removed PORT={port}, because each replica gets its own PORT")


def _restore_lost_port(command: StartCommand) -> None:
    args = command.args
    before = list(args)
    for index, word in reversed(list(enumerate(before))):
        following = before[index + 1] if index + 1 < len(before) else "--"
        option = f"{before[index - 1]}=:" if word == ":" else word
        if _LOST_PORT.fullmatch(word) or re.fullmatch(f"{_ADDRESS_OPTION}=:", option):
            args[index] += PORT
        elif word in ("--port", "-port") and (not following or following.startswith("-")):
            args[index + 1 : index + 1 + (not following)] = [PORT]
    if args != before:
        command.notes.append(
            f"added {PORT} where the port was missing; your shell may have replaced $PORT with nothing"
        )


def _convert_references(command: StartCommand) -> None:
    before = command.args
    command.args = [word if _is_code(before, index) else _as_references(word) for index, word in enumerate(before)]
    if command.args != before:
        command.notes.append(f"wrote $NAME as $(NAME), as in {PORT}, because no shell expands the arguments")
    plain = (word for index, word in enumerate(command.args) if not _is_code(before, index))
    if any(re.search(r"\$\{?[A-Z_]", word) for word in (*plain, *command.env.values())):
        command.notes.append("$NAME is passed on as text; to have a shell expand it, give the command as one string")


def _replace_port(command: StartCommand, port: int | None) -> None:
    """Replace a hard-coded port with `$(PORT)`, because two revisions cannot listen on the same port."""
    line = " ".join(command.args)
    if re.search(r"\$[({]?PORT\b", line):
        return
    certain = list(_CERTAIN_PORT.finditer(line))
    likely = [match for match in _LIKELY_PORT.finditer(line) if not _is_other_option(line, match)]
    named = [match for match in certain if int(match["number"]) == port] or certain[:1]
    named = named or [match for match in likely if int(match["number"]) == (port or _after_p(match))][-1:]
    if not named or not 0 < int(named[0]["number"]) < 65536:
        return
    command.port = int(named[0]["number"])
    end = len(line)
    for index, word in reversed(list(enumerate(command.args))):
        start = end - len(word)
        for match in reversed(named):
            if start <= match.start("number") < end:
                text = command.args[index]
                command.args[index] = text[: match.start("number") - start] + PORT + text[match.end("number") - start :]
        end = start - 1
    command.notes.append(f"replaced {command.port} with {PORT}, because each replica needs a port of its own")


def _after_p(match: re.Match[str]) -> int | None:
    """Return the number if it follows `-p`, and is too large to be a count of processes."""
    return int(match["number"]) if match[0].startswith("-p") and int(match["number"]) >= 1024 else None


def _is_other_option(line: str, match: re.Match[str]) -> bool:
    """Return True for a bare number that is the value of an unrelated option, as in `--timeout 8080`."""
    option = re.search(r"(?<!\S)(-[\w.-]+)[= ]$", line[: match.start()])
    return match[0].isdigit() and option is not None and "port" not in option[1].lower()
