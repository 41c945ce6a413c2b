"""Keeps users' text from being read as markup by a chat service."""

from __future__ import annotations

import html
import re
from typing import Final

_MARKUP: Final = re.compile(r"(?<![A-Za-z0-9])@(?=\w)|\](?=\()")
"""The start of a mention such as `@channel`, and the middle of a Markdown link."""
_TAG_START: Final = re.compile(r"<(?=[!@#]|users/|\s*[A-Za-z][\w+.-]*:\S|[^\s<>|]+\|(?!\|))")
"""The bracket that starts a mention or a link, as in `<!channel>` or `<http://host|text>`, but not a comparison."""


def chat_text(text: str) -> str:
    """Escape text so that a chat service finds no mention and no disguised link in it.

    Slack's markup for both is in angle brackets. Slack's blocks and other services also parse `@name` or `[text](url)`,
    which a zero-width space disables.
    """
    return _MARKUP.sub("\\g<0>\N{ZERO WIDTH SPACE}", html.escape(text, quote=False))


def without_markup(text: str) -> str:
    """Disable only the mentions and links in text, for a receiver that may or may not be a chat service.

    Other text, such as `result < 0.05 && result > 0`, is unchanged.
    """
    return _MARKUP.sub("\\g<0>\N{ZERO WIDTH SPACE}", _TAG_START.sub("&lt;", text))
