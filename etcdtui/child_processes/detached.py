"""A shell command that outlives this process, and that a later process can still follow.

Its output goes to a file, which it holds locked for as long as it runs. A pipe would kill it once its reader
is gone.
"""

from __future__ import annotations

import fcntl
import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from etcdtui.child_processes.processes import stop_process_group

STOP_GRACE_SECONDS = 3.0
MAX_READ_BYTES = 1 << 16


class DetachedCommand:
    """Its methods raise OSError."""

    def __init__(self, output: Path) -> None:
        self._output, self._offset = output, 0
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, command: str, directory: str, variables: Mapping[str, str]) -> None:
        self._output.unlink(missing_ok=True)
        self._output.touch(0o600)
        self._offset = 0
        with self._output.open("ab") as output:
            fcntl.flock(output, fcntl.LOCK_EX)
            self._process = subprocess.Popen(
                ("/bin/sh", "-c", command),
                cwd=directory,
                env={**os.environ, **variables},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    @property
    def exit_code(self) -> int | None:
        """None while it runs, and if another process has started it."""
        return self._process.poll() if self._process else None

    @property
    def is_running(self) -> bool:
        if self._process:
            return self._process.poll() is None
        try:
            with self._output.open("rb") as output:
                fcntl.flock(output, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        except FileNotFoundError:
            pass
        return False

    def read_new_output(self) -> str:
        """Return the end of what it has printed since the last call."""
        if not self._output.exists():
            return ""
        with self._output.open("rb") as output:
            output.seek(max(self._offset, os.fstat(output.fileno()).st_size - MAX_READ_BYTES))
            data = output.read(MAX_READ_BYTES)
            self._offset = output.tell()
        return data.decode(errors="replace")

    def stop(self) -> None:
        """Stop it, if this process has started it."""
        if self._process:
            stop_process_group(self._process, STOP_GRACE_SECONDS)
