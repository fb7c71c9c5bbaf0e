"""Identifies the user and process behind a run or a debug pod, and checks whether that process still runs."""

from __future__ import annotations

import os
import socket
from dataclasses import dataclass
from pathlib import Path

from etcdtui.config.user import user_name


@dataclass(frozen=True, slots=True)
class Who:
    """A user and their etcdtui process.

    ``started`` distinguishes the process from a later one with the same PID. It is empty on systems where
    start times are unknown.
    """

    user: str
    host: str
    pid: int
    started: str = ""

    def __str__(self) -> str:
        return f"{self.user}@{self.host}"

    @property
    def alive(self) -> bool | None:
        """Whether the process still runs; None if it was on another machine."""
        if self.host != socket.gethostname():
            return None
        return process_start(self.pid) == self.started if self.started else _exists(self.pid)


def myself() -> Who:
    return Who(user_name(), socket.gethostname(), os.getpid(), process_start(os.getpid()))


def process_start(pid: int) -> str:
    """Return a process's start time, or "" if it is gone or unknown.

    Start times can only be compared on the same machine.
    """
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace").rpartition(")")[2]
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    except OSError:
        return ""
    state, ticks = fields.split()[0], fields.split()[19]
    return "" if state in "ZX" else f"{boot}/{ticks}"


def _exists(pid: int) -> bool:
    if pid <= 0:  # kill(2) would treat it as a process group
        return False
    try:
        os.kill(pid, 0)
    except (OverflowError, ProcessLookupError):
        return False
    except OSError:
        return True
    return True
