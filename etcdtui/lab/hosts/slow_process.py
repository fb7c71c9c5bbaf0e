"""Slows down a member: it is stopped most of the time, but runs often enough to stay in the cluster."""

from __future__ import annotations

import signal
import threading

from etcdtui.children import processes
from etcdtui.lab.hosts.kubelet import Kubelet

# Well below the election timeout of 1000 ms.
STOPPED = 0.35
AWAKE = 0.05


class Slowness:
    """Duty cycle of one host's etcd, whichever process that is."""

    def __init__(self, kubelet: Kubelet) -> None:
        self._kubelet = kubelet
        self._ended = threading.Event()
        self._thread: threading.Thread | None = None

    @property
    def on(self) -> bool:
        return self._thread is not None

    def begin(self) -> None:
        """Start slowing it down."""
        if self._thread is None:
            self._ended.clear()
            self._thread = threading.Thread(target=self._cycle, daemon=True)
            self._thread.start()

    def end(self) -> None:
        """Return to full speed."""
        thread, self._thread = self._thread, None
        self._ended.set()
        if thread is not None:
            thread.join()

    def _cycle(self) -> None:
        while not self._ended.is_set():
            pid = self._kubelet.pid
            if pid is not None:
                processes.signal_group(pid, signal.SIGSTOP)
            self._ended.wait(STOPPED)
            if pid is not None:
                processes.signal_group(pid, signal.SIGCONT)
            self._ended.wait(AWAKE)
