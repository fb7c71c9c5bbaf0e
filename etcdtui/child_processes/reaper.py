"""A separate process that cleans up after etcdtui, no matter how etcdtui exits.

It receives the list of child processes through a pipe. When the pipe closes, after a normal exit or kill -9,
it kills them and removes the registered files.
"""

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

from etcdtui.child_processes import processes

LATE_CHILD_TIMEOUT = 60.0  # seconds to keep looking for a child that holds the tether
KILL_TIMEOUT = 3.0  # seconds to wait for killed processes to exit


class Reaper:
    """Client of the reaper process.

    A child has no marker between fork and exec. If it inherits the ``tether`` pipe, the reaper keeps looking
    for it until it has exited, and only then removes files.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        read_fd, write_fd = os.pipe()
        self.tether = os.fdopen(write_fd, "wb")
        with os.fdopen(read_fd, "rb"):
            self._process = subprocess.Popen(
                processes.make_module_command("etcdtui.child_processes.reaper", str(read_fd)),
                pass_fds=(read_fd,),
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                env=processes.make_python_environment(),
                cwd="/",
                start_new_session=True,
            )

    def _send(self, *args: object) -> None:
        with self._lock, contextlib.suppress(OSError, ValueError):
            assert self._process.stdin is not None
            self._process.stdin.write((" ".join(map(str, args)) + "\n").encode())
            self._process.stdin.flush()

    def register_process_tree(self, pid: int) -> None:
        """Register a process that leads its own group; it is killed with its group and descendants."""
        self._send("family", pid)

    def unregister_process(self, pid: int) -> None:
        """Unregister a process that has exited, because its PID may be reused."""
        self._send("forget", pid)

    def register_marker(self, marker: str) -> None:
        """Register all processes that have this marker in their environment."""
        self._send("mark", marker)

    def register_for_removal(self, path: Path) -> None:
        """Register a file or directory to be removed on exit."""
        self._send("remove", path)

    def finish(self, timeout: float = 15.0) -> None:
        """Start the cleanup now and wait for it to finish."""
        with self._lock:
            self.tether.close()
            assert self._process.stdin is not None
            with contextlib.suppress(OSError):
                self._process.stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(timeout)


def run_reaper(pipe: TextIO, tether: int) -> None:
    """Read registrations until the pipe closes, then clean up."""
    group_leaders: set[int] = set()
    markers: set[str] = set()
    paths: list[Path] = []
    for line in pipe:
        command, _, argument = line.rstrip("\n").partition(" ")
        if command == "family":
            group_leaders.add(int(argument))
        elif command == "forget":
            group_leaders.discard(int(argument))
        elif command == "mark":
            markers.add(argument)
        elif command == "remove":
            paths.append(Path(argument))
    _kill_processes(group_leaders, markers)
    deadline = time.monotonic() + LATE_CHILD_TIMEOUT
    tether_poll = select.poll()
    tether_poll.register(tether, select.POLLIN)
    # The tether becomes readable when the last process that inherited it has exited.
    while not tether_poll.poll(50) and time.monotonic() < deadline:
        _kill_processes(set(), markers)
    for path in paths:
        _remove_path(path)


def _kill_processes(group_leaders: set[int], markers: set[str]) -> None:
    # Collect all PIDs before killing any, because orphans can no longer be traced to their parent.
    pids = processes.list_process_tree(group_leaders) if group_leaders else []
    for marker in markers:
        pids.extend(processes.find_marked_processes(marker))
    for group in group_leaders:
        processes.signal_group(group, signal.SIGKILL)
    processes.signal_all((pid for pid in pids if pid != os.getpid()), signal.SIGKILL)
    processes.wait_for_exit(pids, KILL_TIMEOUT)


def _remove_path(path: Path) -> None:
    """Remove a file or a directory tree, retrying for up to five seconds."""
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
    run_reaper(sys.stdin, int(sys.argv[1]))
