"""A separate process that cleans up after etcdtui, no matter how etcdtui exits.

It receives the list of child processes through a pipe. When the pipe closes, after a normal exit or kill -9,
it kills them and removes the registered files.
"""

from __future__ import annotations

import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import TextIO

from etcdtui.children import processes

LATE_START = 60.0  # seconds to keep looking for a child that holds the tether


class Reaper:
    """Client of the reaper process.

    A child has no marker between fork and exec. If it inherits the ``tether`` pipe, the reaper keeps looking
    for it until it has exited, and only then removes files.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        watched, held = os.pipe()
        self.tether = os.fdopen(held, "wb")
        with os.fdopen(watched, "rb"):
            self._process = subprocess.Popen(
                processes.module("etcdtui.children.reaper", str(watched)),
                pass_fds=(watched,),
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=processes.python_environment(),
                cwd="/",
                start_new_session=True,
            )

    def _tell(self, *words: object) -> None:
        with self._lock, contextlib.suppress(OSError, ValueError):
            assert self._process.stdin is not None
            self._process.stdin.write((" ".join(map(str, words)) + "\n").encode())
            self._process.stdin.flush()

    def family(self, pid: int) -> None:
        """Register a process that leads its own group; it is killed with its group and descendants."""
        self._tell("family", pid)

    def forget(self, pid: int) -> None:
        """Unregister a process that has exited, because its PID may be reused."""
        self._tell("forget", pid)

    def mark(self, identity: str) -> None:
        """Register all processes that have this marker in their environment."""
        self._tell("mark", identity)

    def remove(self, path: Path) -> None:
        """Register a file or directory to be removed on exit."""
        self._tell("remove", path)

    def finish(self, patience: float = 15.0) -> None:
        """Start the cleanup now and wait for it to finish."""
        with self._lock:
            self.tether.close()
            assert self._process.stdin is not None
            with contextlib.suppress(OSError):
                self._process.stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(patience)


def listen(pipe: TextIO, tether: int) -> None:
    """Read registrations until the pipe closes, then clean up."""
    families: set[int] = set()
    marks: set[str] = set()
    paths: list[Path] = []
    for line in pipe:
        word, _, rest = line.rstrip("\n").partition(" ")
        if word == "family":
            families.add(int(rest))
        elif word == "forget":
            families.discard(int(rest))
        elif word == "mark":
            marks.add(rest)
        elif word == "remove":
            paths.append(Path(rest))
    _end(families, marks)
    deadline = time.monotonic() + LATE_START
    released = select.poll()
    released.register(tether, select.POLLIN)
    while not released.poll(50) and time.monotonic() < deadline:
        _end(set(), marks)
    for path in paths:
        _remove(path)


def _end(families: set[int], marks: set[str]) -> None:
    # Collect all PIDs before killing any, because orphans can no longer be traced to their parent.
    everyone = processes.family(families) if families else []
    for identity in marks:
        everyone.extend(processes.marked(identity))
    for group in families:
        processes.signal_group(group, signal.SIGKILL)
    processes.signal_all((pid for pid in everyone if pid != os.getpid()), signal.SIGKILL)
    processes.wait_gone(everyone, 3.0)


def _remove(path: Path) -> None:
    for _ in range(50):
        with contextlib.suppress(OSError):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink(missing_ok=True)
        if not os.path.lexists(path):
            return
        time.sleep(0.1)


if __name__ == "__main__":
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    listen(sys.stdin, int(sys.argv[1]))
