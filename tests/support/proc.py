"""Reads /proc files of processes that may exit at any moment.

``Path.glob`` cannot be used for this: it raises if a process exits during the listing.
"""

import os
from contextlib import suppress
from pathlib import Path


def read_proc_file(pid: int, name: str) -> bytes:
    """Return the contents of /proc/PID/NAME, or nothing if the process has exited."""
    try:
        return Path(f"/proc/{pid}/{name}").read_bytes()
    except OSError:
        return b""


def read_proc_files(name: str) -> dict[int, bytes]:
    pids = (int(entry) for entry in os.listdir("/proc") if entry.isdigit())
    return {pid: content for pid in pids if (content := read_proc_file(pid, name))}


def has_exited(pid: int) -> bool:
    """Return whether the process has exited. A zombie counts as exited."""
    return read_proc_file(pid, "stat").rpartition(b")")[2].split()[:1] in ([], [b"Z"])


def read_terminal(terminal) -> str:
    """Read from a pseudo-terminal until its other end is closed."""
    received = bytearray()
    with suppress(OSError):  # Linux reports the end as an error
        while block := terminal.read(1 << 16):
            received += block
    return received.decode()
