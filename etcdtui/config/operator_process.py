"""The operator and the process behind a run or a debug pod, and whether that process still runs."""

from __future__ import annotations

import os
import socket
from dataclasses import dataclass
from pathlib import Path

from etcdtui.config.user import user_name


@dataclass(frozen=True, slots=True)
class Who:
    """An operator and one process. ``started`` distinguishes it from a later process with its PID; empty
    where start times are unknown."""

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
    """This process."""
    return Who(user_name(), socket.gethostname(), os.getpid(), process_start(os.getpid()))


def process_start(pid: int) -> str:
    """Start time of a process, comparable only on this machine; empty if it is gone or unknown."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace").rpartition(")")[2]
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    except OSError:
        return ""
    state, ticks = fields.split()[0], fields.split()[19]
    return "" if state in "ZX" else f"{boot}/{ticks}"


def _exists(pid: int) -> bool:
    if pid <= 0:  # kill(2) would take it for a group of processes
        return False
    try:
        os.kill(pid, 0)
    except (OverflowError, ProcessLookupError):
        return False
    except OSError:
        return True
    return True
