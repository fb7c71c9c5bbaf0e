"""Slows down a member without taking it out of the cluster, by pausing it or by delaying its flushes."""

import contextlib
import os
import shutil
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator

from etcdtui.child_processes import processes
from etcdtui.errors import ConfigError
from etcdtui.lab.hosts.kubelet import SYNC_INTERVAL, Kubelet

# The pause is far shorter than the election timeout of 1000 ms.
PAUSE_SECONDS = 0.35
RUN_SECONDS = 0.05
FLUSH_DELAY_SECONDS = 0.15


class DelayInjector:
    """Injects delays into the etcd of one host, even across restarts of its process."""

    def __init__(self, kubelet: Kubelet) -> None:
        self._kubelet = kubelet
        self._stop_requested = threading.Event()
        self._thread: threading.Thread | None = None

    @property
    def is_active(self) -> bool:
        return self._thread is not None

    def start_pausing(self) -> None:
        """Pause etcd over and over, so that it runs only a fraction of the time."""
        self._start_loop(self._pause)

    def delay_flushes(self) -> None:
        """Delay every flush of etcd. Raises ConfigError if this machine cannot do that."""
        require_strace()
        self._start_loop(self._delay_with_strace)

    def stop(self) -> None:
        """Let etcd run at full speed again."""
        thread, self._thread = self._thread, None
        self._stop_requested.set()
        if thread is not None:
            thread.join()

    def _start_loop(self, inject_delay: Callable[[int], None]) -> None:
        """Start a thread that calls ``inject_delay`` with etcd's process ID over and over, until stopped."""

        def loop() -> None:
            while not self._stop_requested.wait(RUN_SECONDS):
                if (pid := self._kubelet.pid) is not None:
                    inject_delay(pid)

        self.stop()
        self._stop_requested.clear()
        self._thread = threading.Thread(target=loop, daemon=True)
        self._thread.start()

    def _pause(self, pid: int) -> None:
        processes.signal_group(pid, signal.SIGSTOP)
        self._stop_requested.wait(PAUSE_SECONDS)
        processes.signal_group(pid, signal.SIGCONT)

    def _delay_with_strace(self, pid: int) -> None:
        """Keep strace attached until it exits or a stop is requested."""
        with _attach_strace(pid) as tracer:
            while not self._stop_requested.wait(SYNC_INTERVAL) and tracer.poll() is None:
                pass


def require_strace() -> None:
    """Raise ConfigError unless strace can delay the flushes of a running process."""
    if shutil.which("strace") is None:
        raise ConfigError("A slow disk needs strace, which is not installed.", "Install it (Linux only).")
    with (
        subprocess.Popen(["cat"], stdin=subprocess.PIPE) as test_process,
        _attach_strace(test_process.pid) as tracer,
    ):
        assert tracer.stderr is not None
        first_line = tracer.stderr.readline().strip()
    if not first_line.endswith(" attached"):
        raise ConfigError(
            f"A slow disk needs strace, which cannot attach to a process here: {first_line}.",
            "Run the lab as root, or on a machine where kernel.yama.ptrace_scope is 0.",
        )


@contextlib.contextmanager
def _attach_strace(pid: int) -> Iterator[subprocess.Popen[str]]:
    """Attach strace to a process to delay its flushes.

    strace exits with the process. Until then it reports only the threads that start and exit.
    """
    delay = f"inject=fdatasync:delay_exit={FLUSH_DELAY_SECONDS * 1e6:.0f}"
    argv = ["strace", "-f", "-o", os.devnull, "-e", "trace=fdatasync", "-e", delay, "-p", str(pid)]
    with subprocess.Popen(
        argv, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, start_new_session=True
    ) as tracer:
        try:
            yield tracer
        finally:
            tracer.kill()
