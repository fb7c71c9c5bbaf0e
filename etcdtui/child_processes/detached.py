"""A shell command that outlives this process, and that a later process can still follow and stop.

Its output goes to a file, which it holds locked for as long as it runs. A pipe would kill it once its reader
is gone. A second file gets its process group, and then its exit code.
"""

import fcntl
import os
import signal
import subprocess
import time
from collections.abc import Mapping
from pathlib import Path

from etcdtui.child_processes.processes import signal_group

STOP_GRACE_SECONDS = 2.0
MAX_READ_BYTES = 1 << 16
_WRAPPER = 'echo $$ >"$2" || exit; /bin/sh -c "$1"; echo $? >>"$2"'


class DetachedCommand:
    """Its methods raise OSError."""

    def __init__(self, output: Path) -> None:
        self._output, self._status, self._offset = output, output.with_suffix(".status"), 0
        self._process: subprocess.Popen[bytes] | None = None

    def start(self, command: str, directory: str, variables: Mapping[str, str]) -> None:
        self.remove_files()
        self._output.touch(0o600)
        with self._output.open("ab") as output:
            fcntl.flock(output, fcntl.LOCK_EX)
            self._process = subprocess.Popen(
                ("/bin/sh", "-c", _WRAPPER, "etcdtui-command", command, self._status),
                cwd=directory,
                env={**os.environ, **variables},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def remove_files(self) -> None:
        for path in (self._output, self._status):
            path.unlink(missing_ok=True)

    def _read_status(self) -> list[int]:
        return [int(word) for word in self._status.read_text().split()] if self._status.exists() else []

    @property
    def exit_code(self) -> int | None:
        """None while it runs, and if it was killed."""
        return next(iter(self._read_status()[1:]), None)

    @property
    def is_running(self) -> bool:
        if self._process:
            return self._process.poll() is None
        if self.exit_code is not None or not self._output.exists():
            return False
        with self._output.open("rb") as output:
            try:
                fcntl.flock(output, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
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
        groups = [self._process.pid] if self._process else self._read_status()
        if not (groups and self.is_running):
            return
        signal_group(groups[0], signal.SIGTERM)
        time.sleep(STOP_GRACE_SECONDS)
        signal_group(groups[0], signal.SIGKILL)
        if self._process:
            self._process.wait()
