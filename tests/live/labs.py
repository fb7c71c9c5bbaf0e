"""Labs for tests: at most one for each core at a time, whatever the number of workers."""

import fcntl
import os
import tempfile
import threading
import time
from pathlib import Path
from typing import IO, ClassVar

from etcdtui.lab import demo

MAX_CONCURRENT_LABS = os.cpu_count() or 1


class Lab(demo.Lab):
    """A lab that waits for a free slot before it starts. All labs of a process share one slot."""

    _lock = threading.Lock()
    _running: ClassVar[set[int]] = set()
    _slot: IO[str] | None = None

    def start(self) -> None:
        with self._lock:
            if not self._running:
                Lab._slot = acquire_lab_slot()
            self._running.add(id(self))
        super().start()

    def close(self) -> None:
        super().close()
        with self._lock:
            self._running.discard(id(self))
            if not self._running and Lab._slot is not None:
                Lab._slot.close()


def acquire_lab_slot(*, skips_queue: bool = False) -> IO[str]:
    """Wait until another lab may run. Closing the returned file frees the slot."""
    prefix = Path(tempfile.gettempdir()) / f"etcdtui-tests-{os.getuid()}"
    # Without a queue, a worker takes its slot again at once, and another one waits until the end of the run.
    with Path(f"{prefix}-queue").open("w") as queue:
        if not skips_queue:
            fcntl.flock(queue, fcntl.LOCK_EX)
        while True:
            for number in range(MAX_CONCURRENT_LABS):
                slot = Path(f"{prefix}-{number}").open("w")  # noqa: SIM115
                try:
                    fcntl.flock(slot, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    return slot
                except BlockingIOError:
                    slot.close()
            time.sleep(0.01 if skips_queue else 0.2)
