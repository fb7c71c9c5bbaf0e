"""Identifies the user and process behind a run or a debug pod, and checks whether that process still runs."""

from __future__ import annotations

import os
import socket
from dataclasses import dataclass
from pathlib import Path

from etcdtui.config.user import get_user_name


@dataclass(frozen=True, slots=True)
class OperatorProcess:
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
    def is_alive(self) -> bool | None:
        """Whether the process still runs; None if it was on another machine."""
        if self.host != socket.gethostname():
            return None
        return read_process_start_time(self.pid) == self.started if self.started else _is_pid_in_use(self.pid)


def get_current_process() -> OperatorProcess:
    return OperatorProcess(
        get_user_name(), socket.gethostname(), os.getpid(), read_process_start_time(os.getpid())
    )


def read_process_start_time(pid: int) -> str:
    """Return a process's start time, or "" if it is gone or unknown.

    Start times can only be compared on the same machine.
    """
    try:
        fields = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace").rpartition(")")[2]
        boot_id = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    except OSError:
        return ""
    state, ticks = fields.split()[0], fields.split()[19]
    return "" if state in "ZX" else f"{boot_id}/{ticks}"


def _is_pid_in_use(pid: int) -> bool:
    if pid <= 0:  # kill(2) would treat it as a process group
        return False
    try:
        os.kill(pid, 0)
    except (OverflowError, ProcessLookupError):
        return False
    except OSError:
        return True
    return True
