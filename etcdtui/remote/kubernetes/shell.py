"""A persistent shell in a container that runs one command after another.

An exec for each command would cost a process of the container runtime, a connection and an audit log entry
with the whole script, several times a second while a job is followed.
"""

import secrets
import shlex
import time
from collections.abc import Sequence

from etcdtui.errors import ConnectionDropped, EtcdTuiError
from etcdtui.remote.kubernetes.pod_exec import PodExecStream
from etcdtui.remote.output_capture import OutputCapture
from etcdtui.text import sanitize

SHELL_COMMAND = ("sh",)
# A shell that has been idle for longer is tested before use, as a proxy may have closed the connection.
MAX_UNCHECKED_IDLE_SECONDS = 3.0


class PersistentShell:
    """A shell on ``stream``, which must be running ``SHELL_COMMAND``. It is not thread-safe."""

    def __init__(self, stream: PodExecStream) -> None:
        self._stream = stream
        self._marker = f"etcdtui-{secrets.token_hex(12)}"  # marks the end of a command's output
        self._last_used_at = time.monotonic()

    def is_alive(self, deadline: float) -> bool:
        """Return whether the shell responds. One that was used recently is assumed to respond.

        This is checked first, because with a broken shell we could not tell whether a command ran.
        """
        if time.monotonic() - self._last_used_at < MAX_UNCHECKED_IDLE_SECONDS:
            return True
        try:
            return self.run_command((":",), OutputCapture("", (), 1024), deadline) == 0
        except EtcdTuiError:
            return False

    def run_command(self, argv: Sequence[str], capture: OutputCapture, deadline: float) -> int | None:
        """Run a command and return its exit code, or None if it has not finished by the deadline.

        After None or an error, the shell cannot be used again. Raises the errors of sending, receiving and
        capturing the output.
        """
        print_markers = f"printf '{self._marker} %s\\n' $?; printf '{self._marker}\\n' >&2"
        command_line = f"({shlex.join(argv)}) </dev/null; {print_markers}\n".encode(
            "utf-8", "surrogateescape"
        )
        self._stream.send(command_line, max(0.1, deadline - time.monotonic()))
        stdout_parser = _ShellOutputParser(self._marker.encode())
        stderr_parser = _ShellOutputParser(self._marker.encode())
        last_stderr = b""  # the API sends its own error last
        while not (stdout_parser.finished and stderr_parser.finished):
            chunks = self._stream.read_output(deadline)
            if chunks is None:
                return None
            out, err = chunks
            if not out and not err:  # the shell has exited
                detail = ""
                if last_stderr:
                    error_text = sanitize(last_stderr.decode("utf-8", "replace").strip(), 200)
                    detail = f": {error_text}"
                raise ConnectionDropped(
                    f"The shell on {self._stream.container.host} has exited{detail}.",
                    "Check the connection. It is unknown whether the command ran.",
                )
            last_stderr = err
            capture.add(stdout_parser.feed(out), stderr_parser.feed(err))
        self._last_used_at = time.monotonic()
        return int(stdout_parser.trailer.split()[0])  # the exit code follows the marker

    def close(self) -> None:
        self._stream.close()


class _ShellOutputParser:
    """An incremental parser for one output up to the marker. ``trailer`` is the rest of the marker's line."""

    def __init__(self, marker: bytes) -> None:
        self._marker, self._buffer = marker, b""
        self.trailer = b""
        self.finished = False

    def feed(self, chunk: bytes) -> bytes:
        """Return the part of the received bytes that is known to be the command's own output."""
        data, self._buffer = self._buffer + chunk, b""
        before, marker, after = data.partition(self._marker)
        if marker:
            # Until the line is complete, the exit code may lack a digit.
            self.finished = after.endswith(b"\n")
            self.trailer = after
            self._buffer = b"" if self.finished else marker + after
            return before
        # Hold back any bytes that may be the start of the marker.
        longest_overlap = min(len(self._marker) - 1, len(data))
        for length in range(longest_overlap, 0, -1):
            if data.endswith(self._marker[:length]):
                self._buffer = data[-length:]
                return data[:-length]
        return data
