"""Recorded output of real programs, and hostile strings that must not cause errors."""

import base64
import json
from dataclasses import dataclass
from pathlib import Path

DATA_DIRECTORY = Path(__file__).parents[1] / "data"
RECORDED_VERSIONS = ("3.4.23", "3.5.1")

HOSTILE_STRINGS = (
    "",
    " ",
    "\x1b[31mred\x1b[0m\x07",
    "[bold]markup[/bold] [/]",
    "a\rb\nc\x00d",
    "\u202egnp.exe\u2066",
    "x" * 4096,
    "ünïcödé 漢字 \U0001f600",
    "https://[fd00::10]:2379",
    '{"header":',
    "'; rm -rf / #$(reboot)`id`",
    "\ud800 lone surrogate".encode("utf-8", "replace").decode(),
)


@dataclass(frozen=True)
class RecordedOutput:
    """The output of a recorded run. ``raw`` holds the bytes of an HTTP response."""

    status: int
    stdout: str
    stderr: str
    raw: bytes


def load_recording(command: str, version: str, case: str) -> RecordedOutput:
    output = json.loads((DATA_DIRECTORY / command / f"{version}-{case}.json").read_text("utf-8"))["output"]
    return RecordedOutput(
        output.get("status", 0),
        output.get("stdout", ""),
        output.get("stderr", ""),
        base64.b64decode(output.get("base64", "")),
    )
