"""Explain YAML syntax errors, with a position, a readable message and a remedy."""

from __future__ import annotations

import json
import re
from collections import deque

import yaml

from bluegreen.manifests.syntax.copied_text import HIDDEN, hidden_character
from bluegreen.manifests.syntax.json_syntax import json_values
from bluegreen.manifests.syntax.source import Mark, Source

_UNRENDERED = ("this is an unrendered template, not a manifest", "render it first, for example with helm template")
_PLACEHOLDER = re.compile(r"\{\{ *(?:args\.[\w.-]+|revision) *\}\}")
_BARE = re.compile(rf"(?:^|[:,\[-]) *({_PLACEHOLDER.pattern})")

DEPTH_MAX = 100
TOO_DEEP = (f"the manifest is nested more than {DEPTH_MAX} levels deep", "reduce the nesting")
BAD_ESCAPE = ("invalid \\u escape: only JSON has surrogates, and only in pairs", "type the character, not its code")

_COLON = 'check the indentation and look for a missing colon above; quote any string that contains ": "'
_INDENTATION = "check the indentation of this line and the previous one"
_REMEDIES = (
    # (part of the parser's error, our message, remedy)
    ("found unexpected end of stream", "unterminated quoted string", "add the closing quote"),
    ("found unexpected document indicator", "unterminated quoted string", "add the closing quote"),
    ("mapping values are not allowed", "a field cannot start here", _COLON),
    ("could not find expected ':'", "expected a colon after the field name", 'write "name: value"'),
    ("did not find expected ',' or", "this bracket is not closed correctly", "look for a missing comma or bracket"),
    ("did not find expected node content", "a value is missing here", "look for a bracket that is not closed"),
    ("did not find expected '-' indicator", "expected another item of the list above", _INDENTATION),
    ("did not find expected key", "expected another field of the mapping above", _INDENTATION),
    ("did not find expected <document start>", "unexpected content after the end of the document", _INDENTATION),
    ("block sequence entries are not allowed", "a list item cannot start here", "start the list on a new line"),
    ("expected alphabetic or numeric", "an unquoted string cannot start with * or &", "put the string in quotes"),
    ("found unknown escape character", "invalid escape sequence in a double-quoted string", "use single quotes"),
    ("found invalid Unicode character escape", *BAD_ESCAPE),
    ("exceeded maximum nesting depth", *TOO_DEEP),  # the parser reads ahead, so it can reach its own limit first
    ("tag handle", "an unquoted string cannot start with !", "put the string in quotes"),
)
# Errors about an unclosed construct. They are shown at the position where the construct starts.
_UNCLOSED_ERRORS = (
    "found unexpected end of stream",
    "found unexpected document indicator",
    "expected ',' or",
    "expected ':'",
)


def explain_error(error: yaml.YAMLError, source: Source) -> tuple[Mark, str, str]:
    """Explain a syntax error. For JSON-like text, report the JSON error unless the YAML parser got further."""
    explained = _explain_yaml(error, source)
    if explained[1:] != _UNRENDERED and re.match(r'[\s\[-]*+\{\s*+"', source.text):
        try:
            deque(json_values(source.text), maxlen=0)
        except RecursionError:
            return explained
        except json.JSONDecodeError as invalid:
            mark = Mark.at(source.text, min(invalid.pos, len(source.text.rstrip())))
            if (mark.line, mark.column) >= (explained[0].line, explained[0].column):
                remedy = "check the commas, brackets, quotes and backslashes up to this place"
                return mark, f"invalid JSON: {re.sub('( starting)? at$', '', invalid.msg)}", remedy
    return explained


def _explain_yaml(error: yaml.YAMLError, source: Source) -> tuple[Mark, str, str]:
    """Translate a YAML parser error into a position, a readable message and a remedy."""
    marked = error if isinstance(error, yaml.MarkedYAMLError) else yaml.MarkedYAMLError()
    problem = marked.problem or str(error)
    at = marked.problem_mark
    if any(part in problem for part in _UNCLOSED_ERRORS):
        at = marked.context_mark or at
    mark = _clamp(Mark(at.line, at.column) if at else Mark(0, 0), source)
    line = source.lines[mark.line] if mark.line < len(source.lines) else ""
    if braces := explain_braces(line):
        return mark, *braces
    if copied := _find_paste_artifact(mark, source):
        return copied
    character = line[mark.column : mark.column + 1]
    if "cannot start any token" in problem or "found a tab" in problem:
        if character == "\t" or re.match(r" *\t", line):
            tab = Mark(mark.line, line.index("\t"))
            return tab, "tabs cannot be used for indentation", "indent with spaces"
        return mark, f"an unquoted string cannot start with {character}", "put the string in quotes"
    for fragment, message, remedy in _REMEDIES:
        if fragment in problem:
            return mark, message, remedy
    return mark, f"invalid YAML: {problem}", ""


def explain_braces(line: str) -> tuple[str, str] | None:
    """Return the error message and suggested fix for a line whose `{{ }}` breaks the YAML syntax.

    The cause is an unquoted placeholder such as `{{args.NAME}}`, or an unrendered template such as a Helm chart.
    Returns None if the line has neither.
    """
    if bare := _BARE.search(line):
        return "a string that starts with {{ must be quoted", f'write "{bare[1]}"'
    return _UNRENDERED if "{{" in _PLACEHOLDER.sub("", line) else None


def _find_paste_artifact(mark: Mark, source: Source) -> tuple[Mark, str, str] | None:
    """Look for a copy-and-paste mistake that explains the YAML syntax error at `mark`, such as a Markdown code fence.

    The line of the error, the line before it and the first line of the file are searched. Return the position, the
    error message and the suggested fix, or None.
    """
    for number in dict.fromkeys((*range(max(mark.line - 1, 0), min(mark.line + 1, len(source.lines))), 0)):
        line = source.lines[number]
        if line.lstrip().startswith(("```", "~~~")):
            message = "a Markdown code fence is not valid in a manifest"
            return Mark(number, 0), message, "delete the opening and closing fences"
        if hidden := HIDDEN.search(line):
            return Mark(number, hidden.start()), *hidden_character(hidden)
        if line.lstrip().startswith("//"):
            return Mark(number, line.index("//")), "YAML comments cannot start with //", "use # instead"
    return None


def _clamp(mark: Mark, source: Source) -> Mark:
    """Return the position `mark`, moved back to the end of the file's last non-empty line if it is beyond that line."""
    if any(line.strip() for line in source.lines[mark.line :]):
        return mark
    last = max((number for number, line in enumerate(source.lines) if line.strip()), default=0)
    return Mark(last, len(source.lines[last].rstrip()))
