"""Files of processes, which may end at any moment. ``Path.glob`` raises if one does while it is listed."""

from __future__ import annotations

import os
from pathlib import Path


def read_process(pid: int, name: str) -> bytes:
    """Empty if it is gone."""
    try:
        return Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


def read_processes(name: str) -> dict[int, bytes]:
    pids = (int(entry) for entry in os.listdir("/proc") if entry.isdigit())
    return {pid: content for pid in pids if (content := read_process(pid, name))}


def has_ended(pid: int) -> bool:
    """Also if it is not collected yet."""
    return read_process(pid, "stat").rpartition(b")")[2].split()[:1] in ([], [b"Z"])
