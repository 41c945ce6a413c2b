"""Opens the dashboard in the user's browser without revealing its key to other users of the machine."""

from __future__ import annotations

import os
import sys
import tempfile
import threading
import webbrowser
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from bluegreen.reports.html import new_document, page_text
from bluegreen.reports.markup import add


@contextmanager
def open_browser(url: str) -> Generator[None]:
    """Open `url` through a private file that redirects to it, and delete the file when the block ends.

    Every user can read a browser's command line, so the URL must not be an argument. Without a graphical session
    nothing is opened, because a text browser would take over the terminal.
    """
    if sys.platform == "linux" and not any(map(os.environ.get, ("BROWSER", "DISPLAY", "WAYLAND_DISPLAY"))):
        yield
        return
    root, head, body = new_document("bluegreen", "")
    add(head, "meta", http_equiv="refresh", content=f"0;url={url}")
    add(body, "a", "Open the dashboard", href=url)
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", prefix="bluegreen-", suffix=".html") as file:  # mode 0600
        file.write(page_text(root))
        file.flush()
        # Some browsers' commands do not return until the browser is closed.
        threading.Thread(target=webbrowser.open, args=(Path(file.name).as_uri(),), daemon=True).start()
        yield
