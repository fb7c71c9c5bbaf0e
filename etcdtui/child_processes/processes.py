"""Starts child processes in their own groups, and finds, signals and stops them with their descendants."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

MARKER_VARIABLE = "ETCDTUI_LAB"
_PROC = Path("/proc")
_HAS_PROCFS = (_PROC / "self" / "stat").exists()  # not on macOS


def make_python_environment() -> dict[str, str]:
    """Return an environment in which a Python child process can import this package."""
    package_root = str(Path(__file__).resolve().parents[2])
    python_path = os.environ.get("PYTHONPATH")
    return {
        **os.environ,
        "PYTHONPATH": f"{package_root}{os.pathsep}{python_path}" if python_path else package_root,
    }


def make_module_command(name: str, *args: str) -> list[str]:
    """Return the command that runs a module of this package."""
    return [sys.executable, *(["-I"] if sys.flags.isolated else []), "-m", name, *args]


def signal_group(group: int, signal_number: int) -> None:
    """Send a signal to a process group, if it still exists."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(group, signal_number)


def signal_all(pids: Iterable[int], signal_number: int) -> None:
    """Send a signal to each process that still exists."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(pid, signal_number)


def list_process_tree(roots: Iterable[int]) -> list[int]:
    """Return ``roots`` and all their descendants, parents first."""
    children: dict[int, list[int]] = {}
    for pid, parent, _ in _list_processes():
        children.setdefault(parent, []).append(pid)
    pids: list[int] = []
    queue = list(roots)
    while queue:
        pid = queue.pop(0)
        if pid not in pids:
            pids.append(pid)
            queue.extend(children.get(pid, []))
    return pids


def find_marked_processes(marker: str, directory: str = "") -> list[int]:
    """Return the processes that have etcdtui's marker in their environment.

    The lab's SSH sessions and rehearsals leave such processes behind. With ``directory``, return only those
    whose home is below it.
    """
    home_prefix = f"HOME={directory}/" if directory else ""
    return find_processes_with_variable(f"{MARKER_VARIABLE}={marker}", home_prefix)


def find_processes_with_variable(variable: str, prefix: str = "") -> list[int]:
    """Return the processes whose environment has ``variable`` (NAME=value) and an entry that starts with
    ``prefix``.
    """
    return [
        pid
        for pid, entries in _list_environments()
        if variable in entries and any(entry.startswith(prefix) for entry in entries) and pid != os.getpid()
    ]


def kill_marked_processes(marker: str, directory: str) -> None:
    """Kill the processes that sessions left behind on the lab host whose files are in ``directory``."""
    signal_all(find_marked_processes(marker, directory), signal.SIGKILL)


def stop_process_group(process: subprocess.Popen[bytes], grace_seconds: float) -> int:
    """Terminate a process group, kill it after ``grace_seconds``, and return the exit code."""
    if process.poll() is None:
        signal_group(process.pid, signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(grace_seconds)
    signal_group(process.pid, signal.SIGKILL)
    return process.wait()


def start_process(
    argv: list[str], *, env: Mapping[str, str], log: Path, cwd: Path | None = None
) -> subprocess.Popen[bytes]:
    """Start a command in its own session, so that Ctrl-C does not reach it, with its output in ``log``."""
    log.parent.mkdir(parents=True, exist_ok=True)
    with log.open("ab") as log_file:
        return subprocess.Popen(
            argv,
            env=dict(env),
            cwd=cwd,
            stdin=subprocess.DEVNULL,
            stdout=log_file,
            stderr=log_file,
            start_new_session=True,
        )


def wait_for_exit(pids: Iterable[int], timeout: float) -> bool:
    """Wait until all of ``pids`` have exited, and return whether they did. Zombies count as exited."""
    deadline = time.monotonic() + timeout
    awaited_pids = set(pids)
    while True:
        running_pids = [
            pid for pid, _, state in _list_processes() if pid in awaited_pids and not state.startswith("Z")
        ]
        if not running_pids or time.monotonic() > deadline:
            return not running_pids
        time.sleep(0.05)


def _list_processes() -> Iterator[tuple[int, int, str]]:
    """Yield the PID, parent PID and state of each process."""
    if not _HAS_PROCFS:
        for line in _run_ps("-axo", "pid=,ppid=,stat=").splitlines():
            pid, parent, state = line.split()[:3]
            yield int(pid), int(parent), state
        return
    for process_id, stat in _read_proc_files("stat"):
        # The format is "PID (command) state parent ...", and the command may itself contain parentheses.
        _, _, after_command = stat.rpartition(b")")
        state, parent = after_command.decode().split()[:2]
        yield process_id, int(parent), state


def _list_environments() -> Iterator[tuple[int, list[str]]]:
    """Yield the PID and the environment entries of each process."""
    if not _HAS_PROCFS:
        ps_args = (
            ("-axww", "-E", "-o", "pid=,command=")
            if sys.platform == "darwin"
            else ("axeww", "-o", "pid=,args=")
        )
        for line in _run_ps(*ps_args).splitlines():
            pid, *entries = line.split()
            yield int(pid), entries
        return
    for process_id, environment in _read_proc_files("environ"):
        yield process_id, os.fsdecode(environment).split("\0")


def _read_proc_files(name: str) -> Iterator[tuple[int, bytes]]:
    """Yield the PID and the contents of /proc/PID/``name`` for each process.

    ps could provide the same data, but small container images do not include it.
    """
    for directory in _PROC.glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has exited, or belongs to another user
            yield int(directory.name), (directory / name).read_bytes()


def _run_ps(*args: str) -> str:
    result = subprocess.run(["ps", *args], capture_output=True, check=False)
    return result.stdout.decode("utf-8", "replace")
