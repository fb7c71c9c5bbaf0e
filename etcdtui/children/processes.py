"""Starts child processes in their own groups, and finds, signals and stops them with their descendants."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

MARK = "ETCDTUI_LAB"
_PROC = Path("/proc")
_IN_PROC = (_PROC / "self" / "stat").exists()  # not on macOS


def python_environment() -> dict[str, str]:
    """Return an environment in which a Python child process can import this package."""
    package = str(Path(__file__).resolve().parents[2])
    known = os.environ.get("PYTHONPATH")
    return {**os.environ, "PYTHONPATH": f"{package}{os.pathsep}{known}" if known else package}


def module(name: str, *words: str) -> list[str]:
    """Return the command that runs a module of this package."""
    return [sys.executable, "-m", name, *words]


def signal_group(group: int, number: int) -> None:
    """Send a signal to a process group, if it still exists."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(group, number)


def signal_all(pids: Iterable[int], number: int) -> None:
    """Send a signal to each process that still exists."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.kill(pid, number)


def family(roots: Iterable[int]) -> list[int]:
    """Return ``roots`` and all their descendants, parents first."""
    children: dict[int, list[int]] = {}
    for pid, parent, _ in _all():
        children.setdefault(parent, []).append(pid)
    pids: list[int] = []
    waiting = list(roots)
    while waiting:
        pid = waiting.pop(0)
        if pid not in pids:
            pids.append(pid)
            waiting.extend(children.get(pid, []))
    return pids


def marked(identity: str, folder: str = "") -> list[int]:
    """Return the processes that have etcdtui's marker in their environment.

    The lab's SSH sessions and rehearsals leave such processes behind. With ``directory``, return only those
    whose home is below it.
    """
    return carrying(f"{MARK}={identity}", f"HOME={folder}/" if folder else "")


def carrying(variable: str, beginning: str = "") -> list[int]:
    """Return the processes whose environment has ``variable`` (NAME=value) and an entry that starts with
    ``prefix``.
    """
    return [
        pid
        for pid, words in _environments()
        if variable in words and any(word.startswith(beginning) for word in words) and pid != os.getpid()
    ]


def end_marked(identity: str, folder: str) -> None:
    """Kill the processes that sessions left behind on the lab host whose files are in ``directory``."""
    signal_all(marked(identity, folder), signal.SIGKILL)


def stop(process: subprocess.Popen[bytes], grace: float) -> int:
    """Terminate a process group, kill it after ``grace_seconds``, and return the exit code."""
    if process.poll() is None:
        signal_group(process.pid, signal.SIGTERM)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(grace)
    signal_group(process.pid, signal.SIGKILL)
    return process.wait()


def start(
    words: list[str], *, env: Mapping[str, str], log: Path, cwd: Path | None = None
) -> subprocess.Popen[bytes]:
    """Start a command in its own session, so that Ctrl-C does not reach it, with its output in ``log``."""
    log.parent.mkdir(parents=True, exist_ok=True)
    with log.open("ab") as out:
        return subprocess.Popen(
            words,
            env=dict(env),
            cwd=cwd,
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=out,
            start_new_session=True,
        )


def wait_gone(pids: Iterable[int], patience: float) -> bool:
    """Wait until all of ``pids`` have exited, and return whether they did. Zombies count as exited."""
    deadline = time.monotonic() + patience
    wanted = set(pids)
    while True:
        left = [pid for pid, _, state in _all() if pid in wanted and not state.startswith("Z")]
        if not left or time.monotonic() > deadline:
            return not left
        time.sleep(0.05)


def _all() -> Iterator[tuple[int, int, str]]:
    """Yield the PID, parent PID and state of each process."""
    if not _IN_PROC:
        for line in _ps("-axo", "pid=,ppid=,stat=").splitlines():
            pid, parent, state = line.split()[:3]
            yield int(pid), int(parent), state
        return
    for number, stat in _in_proc("stat"):
        state, parent = stat.rpartition(b")")[2].decode().split()[:2]
        yield number, int(parent), state


def _environments() -> Iterator[tuple[int, list[str]]]:
    """Yield the PID and the environment entries of each process."""
    if not _IN_PROC:
        show = (
            ("-axww", "-E", "-o", "pid=,command=")
            if sys.platform == "darwin"
            else ("axeww", "-o", "pid=,args=")
        )
        for line in _ps(*show).splitlines():
            pid, *words = line.split()
            yield int(pid), words
        return
    for number, environment in _in_proc("environ"):
        yield number, os.fsdecode(environment).split("\0")


def _in_proc(name: str) -> Iterator[tuple[int, bytes]]:
    """Yield the PID and the contents of /proc/PID/``name`` for each process.

    ps could provide the same data, but small container images do not include it.
    """
    for folder in _PROC.glob("[0-9]*"):
        with contextlib.suppress(OSError):  # it has exited, or belongs to another user
            yield int(folder.name), (folder / name).read_bytes()


def _ps(*words: str) -> str:
    done = subprocess.run(["ps", *words], capture_output=True, check=False)
    return done.stdout.decode("utf-8", "replace")
