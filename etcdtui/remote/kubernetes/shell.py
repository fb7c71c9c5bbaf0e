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
FRESH = 3.0  # seconds of idleness after which it is tested before use: a proxy may have closed the connection


class Shell:
    """``run`` is the started ``WORDS``. For one thread at a time."""

    def __init__(self, run: Exec) -> None:
        self._run = run
        self._mark = f"etcdtui-{secrets.token_hex(12)}"  # marks the end of a command's output
        self._used = time.monotonic()

    def alive(self, deadline: float) -> bool:
        """Whether the shell answers: it would be unknown whether a command sent to a dead one ran."""
        if time.monotonic() - self._used < FRESH:
            return True
        try:
            return self.ask((":",), Capture("", (), 1024), deadline) == 0
        except EtcdTuiError:
            return False

    def ask(self, argv: Sequence[str], capture: Capture, deadline: float) -> int | None:
        """Run a command; returns its exit code, or None if it has not ended by the deadline.

        After None or an error the shell cannot be used again. Raises as ``Exec.send`` and
        ``Exec.take``, and as ``Capture.add``.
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
                    f"The shell on {self._run.container.host} has ended{why}.",
                    "Whether the command ran is not known.",
                )
            said = got[1]
            capture.add(*(output.take(piece) for output, piece in zip(outputs, got, strict=True)))
        self._used = time.monotonic()
        return int(outputs[0].rest.split()[0])

    def close(self) -> None:
        self._run.close()


class _Output:
    """Incremental parser of one output up to the mark. ``rest`` is the line after it."""

    def __init__(self, mark: bytes) -> None:
        self._mark, self._held = mark, b""
        self.rest = b""
        self.ended = False

    def take(self, piece: bytes) -> bytes:
        """The command's own part of the received bytes, as far as it is certain."""
        data, self._held = self._held + piece, b""
        before, mark, after = data.partition(self._mark)
        if mark:
            # Until the line is complete, the exit code may lack a digit.
            self.ended, self.rest = after.endswith(b"\n"), after
            self._held = b"" if self.ended else mark + after
            return before
        # A possible beginning of the mark is held back.
        lengths = range(min(len(self._mark) - 1, len(data)), 0, -1)
        keep = next((n for n in lengths if data.endswith(self._mark[:n])), 0)
        self._held = data[len(data) - keep :]
        return data[: len(data) - keep]
