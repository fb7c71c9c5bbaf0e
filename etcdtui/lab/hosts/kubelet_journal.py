"""The journal of a simulated kubelet, which the lab's journalctl reads."""

import contextlib
import json
import secrets
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal

_MAX_PID = 30_000


class KubeletJournal:
    """Appends entries to a file. Each line has the time in epoch seconds, the sender and the message."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._pid: int | None = None  # invented, because the kubelet is only a thread

    @property
    def is_unit_running(self) -> bool:
        """Whether the unit's last entry says that it has started."""
        return self._pid is not None

    def record_unit_start(self) -> None:
        self._pid = 1000 + secrets.randbelow(_MAX_PID)
        self._append(time.time(), "systemd[1]", "Started the lab's Kubelet.")

    def record_unit_stop(self) -> None:
        self._pid = None
        self._append(time.time(), "systemd[1]", "Stopped the lab's Kubelet.")

    def log(self, level: Literal["I", "E"], message: str, **fields: str | int) -> None:
        """Write a line in the structured format of klog. A kubelet that is stopped writes nothing."""
        if self._pid is None:
            return
        now = time.time()
        header = f"{level}{datetime.fromtimestamp(now, UTC):%m%d %H:%M:%S.%f} {self._pid:7d} kubelet.go:1]"
        pairs = (f"{name}={json.dumps(value)}" for name, value in fields.items())
        self._append(now, f"kubenswrapper[{self._pid}]", " ".join((header, json.dumps(message), *pairs)))

    def _append(self, at: float, sender: str, message: str) -> None:
        # The host's disk may just have been destroyed.
        with contextlib.suppress(OSError), self._path.open("a", encoding="utf-8") as file:
            file.write(f"{at:.6f} {sender}: {message}\n")
