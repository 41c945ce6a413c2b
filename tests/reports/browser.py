"""A headless Chromium, driven over the DevTools protocol."""

from __future__ import annotations

import asyncio
import base64
import os
import signal
import subprocess
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp

from tests.metrics.servers.running import needed
from tests.support.waiting import until

FLAGS = (
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--remote-debugging-port=0",
)


class Tab:
    """One browser tab. `events` has every notification that the browser has sent."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self._socket = socket
        self._last_id = 0
        self.events: list[dict[str, Any]] = []

    async def call(self, method: str, **params: Any) -> dict[str, Any]:
        """Call a method of the protocol and return its result."""
        self._last_id += 1
        await self._socket.send_json({"id": self._last_id, "method": method, "params": params})
        while (message := await self._socket.receive_json()).get("id") != self._last_id:
            if "id" not in message:  # otherwise it answers a call that was cancelled
                self.events.append(message)
        assert "result" in message, message
        return message["result"]

    async def value(self, expression: str) -> Any:
        """Evaluate JavaScript in the page. The page's own policy does not apply to the debugger."""
        reply = await self.call("Runtime.evaluate", expression=expression, returnByValue=True)
        assert "exceptionDetails" not in reply, reply
        return reply["result"].get("value")

    async def open(self, path: Path | str, *, width: int = 1000, scheme: str = "light") -> None:
        """Load a file or a URL in a window of this width and colour scheme."""
        await self.call("Emulation.setDeviceMetricsOverride", width=width, height=800, deviceScaleFactor=1, mobile=True)
        await self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        self.events.clear()
        await self.call("Page.navigate", url=path if isinstance(path, str) else path.as_uri())
        while not any(event["method"] == "Page.loadEventFired" for event in self.events):
            self.events.append(await self._socket.receive_json())

    async def until(self, expression: str) -> Any:
        """Wait until JavaScript returns a true value, also across navigations, and return it."""
        try:  # `value` fails while the page is being replaced
            return await until(lambda: self.value(expression), expression, ignoring=(AssertionError,))
        except AssertionError as error:
            error.add_note(await self.value("document.body.innerText"))
            raise

    async def press(self, key: str) -> None:
        """Press and release Tab, Enter or Escape."""
        code = {"Tab": 9, "Enter": 13, "Escape": 27}[key]
        text = "\r" if key == "Enter" else ""
        await self.call("Input.dispatchKeyEvent", type="keyDown", key=key, windowsVirtualKeyCode=code, text=text)
        await self.call("Input.dispatchKeyEvent", type="keyUp", key=key, windowsVirtualKeyCode=code)

    async def screenshot(self, path: Path, *, height: int | None = None) -> None:
        """Save a PNG of the whole page, or of its top `height` pixels."""
        width, whole = await self.value("[innerWidth, document.documentElement.scrollHeight]")
        clip = {"x": 0, "y": 0, "width": width, "height": height or whole, "scale": 1}
        reply = await self.call("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)
        path.write_bytes(base64.b64decode(reply["data"]))


@asynccontextmanager
async def chromium(profile: Path) -> AsyncGenerator[Tab]:
    """Start the browser with a new profile in this directory, and yield its tab."""
    sandbox = ["--no-sandbox"] if os.geteuid() == 0 else []  # Chromium refuses to start as root otherwise
    command = [needed("chromium", "chromium"), *FLAGS, *sandbox, f"--user-data-dir={profile}", "about:blank"]
    quiet = subprocess.DEVNULL
    process = await asyncio.create_subprocess_exec(*command, stdout=quiet, stderr=quiet, start_new_session=True)
    try:
        port_file = profile / "DevToolsActivePort"
        await until(lambda: process.returncode is not None or (port_file.exists() and "\n" in port_file.read_text()))
        assert process.returncode is None, "Chromium has exited"
        async with aiohttp.ClientSession() as session:
            async with session.put(f"http://127.0.0.1:{port_file.read_text().split()[0]}/json/new") as response:
                address = (await response.json())["webSocketDebuggerUrl"]
            async with session.ws_connect(address, max_msg_size=0) as socket:
                tab = Tab(socket)
                for domain in ("Page", "Log", "Network"):
                    await tab.call(f"{domain}.enable")
                yield tab
    finally:
        if process.returncode is None:
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()
