"""Identifies the user and process behind a run or a debug pod, and checks whether that process still runs."""

import os
import socket
from dataclasses import dataclass
from pathlib import Path

from etcdtui.config.user import get_user_name

_START_TIME_INDEX = 19  # of starttime in /proc/PID/stat, counted from the field after the command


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
        if self.started:
            return read_process_start_time(self.pid) == self.started
        return _is_pid_in_use(self.pid)


def get_current_process() -> OperatorProcess:
    return OperatorProcess(
        get_user_name(), socket.gethostname(), os.getpid(), read_process_start_time(os.getpid())
    )


def read_process_start_time(pid: int) -> str:
    """Return a process's start time, or "" if it is gone or unknown.

    Start times can only be compared on the same machine.
    """
    try:
        stat = Path(f"/proc/{pid}/stat").read_text(encoding="ascii", errors="replace")
        boot_id = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
    except OSError:
        return ""
    _, _, after_command = stat.rpartition(")")
    fields = after_command.split()
    state, start_ticks = fields[0], fields[_START_TIME_INDEX]
    if state in "ZX":  # a zombie, or a process that is being removed
        return ""
    return f"{boot_id}/{start_ticks}"


def _is_pid_in_use(pid: int) -> bool:
    if pid <= 0:  # kill(2) would treat it as a process group
        return False
    try:
        os.kill(pid, 0)
    except OverflowError, ProcessLookupError:
        return False
    except OSError:  # it exists, but belongs to another user
        return True
    return True
