"""The user's ProxyCommand as a socket."""

import contextlib
import os
import signal
import socket
import subprocess
import threading

from etcdtui.text import sanitize

MAX_STDERR_BYTES = 2000


class ProxyCommand:
    """Runs the command in its own process group until ``close``. ``socket`` is our end of the connection."""

    def __init__(self, command: str) -> None:
        self.socket, child_socket = socket.socketpair()
        self._stderr = b""
        # Messages leave out the arguments, which may contain a proxy's password.
        self.program = sanitize(os.path.basename(command.split()[0]), 40)
        with child_socket:
            self._process = subprocess.Popen(
                # In the user's shell, as ssh does.
                [os.environ.get("SHELL") or "/bin/sh", "-c", f"exec {command}"],
                stdin=child_socket.fileno(),
                stdout=child_socket.fileno(),
                stderr=subprocess.PIPE,
                start_new_session=True,
            )
        self._stderr_reader = threading.Thread(target=self._read_stderr, name="ProxyCommand", daemon=True)
        self._stderr_reader.start()

    def describe_failure(self) -> str:
        """Return the last line of standard error if the command failed, and otherwise an empty string."""
        try:
            if self._process.wait(0.5) == 0:
                return ""
        except subprocess.TimeoutExpired:
            return ""
        self._stderr_reader.join(0.5)
        return self.last_error_line or f"it exited with {self._process.returncode}"

    @property
    def last_error_line(self) -> str:
        lines = self._stderr.decode("utf-8", "replace").strip().splitlines()
        return sanitize(lines[-1], 300).rstrip(".") if lines else ""

    def close(self) -> None:
        """Terminate the command and its children."""
        self.socket.close()
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self._process.pid, signal.SIGTERM)
        try:
            self._process.wait(1.0)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()

    def _read_stderr(self) -> None:
        assert self._process.stderr
        with self._process.stderr as stream:
            while block := stream.read1(4096):  # type: ignore[attr-defined]
                self._stderr = (self._stderr + block)[-MAX_STDERR_BYTES:]
