"""A persistent shell in a container that runs one command after another.

An exec for each command would cost a process of the container runtime, a connection and an audit log entry
with the whole script, several times a second while a job is followed.
"""

from __future__ import annotations

import secrets
import shlex
import time
from collections.abc import Sequence

from etcdtui.errors import Dropped, EtcdTuiError
from etcdtui.remote.kubernetes.exec import Exec
from etcdtui.remote.output_capture import Capture
from etcdtui.text import clean

WORDS = ("sh",)
# A shell that has been idle for longer is tested before use, as a proxy may have closed the connection.
FRESH = 3.0


class Shell:
    """A shell on ``stream``, which must be running ``SHELL_COMMAND``. It is not thread-safe."""

    def __init__(self, run: Exec) -> None:
        self._run = run
        self._mark = f"etcdtui-{secrets.token_hex(12)}"  # marks the end of a command's output
        self._used = time.monotonic()

    def alive(self, deadline: float) -> bool:
        """Return whether the shell responds. With a broken shell, we could not tell whether a command ran."""
        if time.monotonic() - self._used < FRESH:
            return True
        try:
            return self.ask((":",), Capture("", (), 1024), deadline) == 0
        except EtcdTuiError:
            return False

    def ask(self, argv: Sequence[str], capture: Capture, deadline: float) -> int | None:
        """Run a command and return its exit code, or None if it has not finished by the deadline.

        After None or an error, the shell cannot be used again. Raises the errors of sending, receiving and
        capturing the output.
        """
        ending = f"printf '{self._mark} %s\\n' $?; printf '{self._mark}\\n' >&2"
        typed = f"({shlex.join(argv)}) </dev/null; {ending}\n".encode("utf-8", "surrogateescape")
        self._run.send(typed, max(0.1, deadline - time.monotonic()))
        outputs = [_Output(self._mark.encode()), _Output(self._mark.encode())]
        said = b""  # the API sends its own error last
        while not all(output.ended for output in outputs):
            got = self._run.take(deadline)
            if got is None:
                return None
            if got == (b"", b""):
                why = f": {clean(said.decode('utf-8', 'replace').strip(), 200)}" if said else ""
                raise Dropped(
                    f"The shell on {self._run.container.host} has exited{why}.",
                    "It is unknown whether the command ran.",
                )
            said = got[1]
            capture.add(*(output.take(piece) for output, piece in zip(outputs, got, strict=True)))
        self._used = time.monotonic()
        return int(outputs[0].rest.split()[0])

    def close(self) -> None:
        self._run.close()


class _Output:
    """An incremental parser for one output up to the marker. ``trailer`` is the rest of the marker's line."""

    def __init__(self, mark: bytes) -> None:
        self._mark, self._held = mark, b""
        self.rest = b""
        self.ended = False

    def take(self, piece: bytes) -> bytes:
        """Return the part of the received bytes that is known to be the command's own output."""
        data, self._held = self._held + piece, b""
        before, mark, after = data.partition(self._mark)
        if mark:
            # Until the line is complete, the exit code may lack a digit.
            self.ended, self.rest = after.endswith(b"\n"), after
            self._held = b"" if self.ended else mark + after
            return before
        # Hold back any bytes that may be the start of the marker.
        lengths = range(min(len(self._mark) - 1, len(data)), 0, -1)
        keep = next((n for n in lengths if data.endswith(self._mark[:n])), 0)
        self._held = data[len(data) - keep :]
        return data[: len(data) - keep]
