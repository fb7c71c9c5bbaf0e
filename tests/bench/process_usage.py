"""CPU time and memory of processes from /proc; None on systems without it."""

import os
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

PROC = Path("/proc")
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")


@dataclass(frozen=True, slots=True)
class CpuTimes:
    """CPU seconds of a process, and of its children that have exited."""

    parent: int
    own: float
    reaped: float


def read_cpu_times(pid: int) -> CpuTimes | None:
    """Return None if the process has exited, or if there is no /proc."""
    try:
        # The name may contain blanks and brackets; the numbers start after its last bracket.
        fields = (PROC / str(pid) / "stat").read_text().rpartition(")")[2].split()
    except OSError:
        return None
    user, system, child_user, child_system = (int(field) / TICKS_PER_SECOND for field in fields[11:15])
    return CpuTimes(int(fields[1]), user + system, child_user + child_system)


def read_cpu_seconds(pid: int) -> float | None:
    """CPU seconds of all threads of a process."""
    cpu_times = read_cpu_times(pid)
    return None if cpu_times is None else cpu_times.own


def list_process_tree(roots: Iterable[int]) -> set[int]:
    """``roots`` and all their descendants."""
    children: dict[int, list[int]] = {}
    for name in os.listdir(PROC) if PROC.is_dir() else ():
        if name.isdigit() and (cpu_times := read_cpu_times(int(name))):
            children.setdefault(cpu_times.parent, []).append(int(name))
    known, waiting = set[int](), list(roots)
    while waiting:
        pid = waiting.pop()
        if pid not in known:
            known.add(pid)
            waiting.extend(children.get(pid, ()))
    return known


def read_tree_cpu_seconds(roots: Iterable[int]) -> float | None:
    """CPU seconds of processes with all descendants, including ended ones.
    Only for single-threaded processes.

    Uses the scheduler's count in nanoseconds if available; the usual ticks of 10 ms would hide a refresh.
    """
    total = 0.0
    for pid in list_process_tree(roots):
        cpu_times = read_cpu_times(pid)
        if cpu_times is not None:
            total += (_read_scheduler_seconds(pid) or cpu_times.own) + cpu_times.reaped
    return total or None


def find_sshd_listeners(directory: Path) -> list[int]:
    """Return the sshd servers whose configuration is in this directory, without their sessions."""
    pids = []
    for name in os.listdir(PROC) if PROC.is_dir() else ():
        if name.isdigit():
            try:
                command_line = (PROC / name / "cmdline").read_text(errors="replace").replace("\0", " ")
            except OSError:
                continue
            if str(directory) in command_line and "sshd" in command_line and "-f" in command_line:
                pids.append(int(name))
    return pids


def read_resident_megabytes(pid: int) -> float | None:
    """Resident memory in megabytes (VmRSS)."""
    try:
        text = (PROC / str(pid) / "status").read_text()
    except OSError:
        return None
    line = next((line for line in text.splitlines() if line.startswith("VmRSS:")), "")
    return int(line.split()[1]) / 1024 if line else None


def _read_scheduler_seconds(pid: int) -> float | None:
    try:
        return int((PROC / str(pid) / "schedstat").read_text().split()[0]) / 1e9
    except OSError, ValueError, IndexError:
        return None
