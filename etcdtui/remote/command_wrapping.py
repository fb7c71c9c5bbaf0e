"""Shell wrappers that enforce a command's time limit and separate its output from login messages.

This module does no I/O.
"""

from __future__ import annotations

import math
import secrets
from collections.abc import Sequence

# Detects GNU timeout(1), which kills a whole process group. The busybox version kills a single process.
PROBE = ("timeout", "--foreground", "-k", "2", "5", "true")

# A substitute for timeout(1). After "$1" seconds it kills the process group, which is the command's own both
# over SSH and in LocalRunner. Standard input is passed through descriptor 3, because a shell gives background
# commands /dev/null.
_WATCH = """t=$1; shift; exec 3<&0
"$@" <&3 3<&- & p=$!
( exec </dev/null >/dev/null 2>&1 3<&-; sleep "$t"; trap '' TERM; kill -TERM 0; sleep 2; kill -KILL 0 ) & w=$!
exec 3<&-; wait $p; s=$?; kill $w 2>/dev/null; exit $s"""

# Copies standard input to the command and kills the whole group when the input ends. If the command exits
# first, only the copying process is killed. That process sends its PID as the first line.
_TETHER = """{ sh -c 'echo $$; exec cat' && kill -TERM 0; } |
{ read -r c; "$@"; s=$?; kill "$c" 2>/dev/null; exit "$s"; }"""

# Exit codes of a timeout: that of timeout(1), and those of SIGTERM and SIGKILL.
LIMITED = frozenset({124, 137, 143})

_TOKEN = secrets.token_hex(8)  # random, so that no file contains it by accident
BEGIN, END = f"--begin-{_TOKEN}--\n".encode(), f"--end-{_TOKEN}--".encode()

# Prints markers around a command's output. Login shells, sudo and the locale print messages with every
# command. Those never explain a failure, and they fall outside the markers. LC_ALL=C is set because error
# messages are recognised in English.
_FRAMED = f"""LC_ALL=C; export LC_ALL; echo "$0"; echo "$0" >&2
"$@"; s=$?; printf %s {END.decode()}; printf %s {END.decode()} >&2; exit $s"""

_SUDO_FLAGS = frozenset(
    {"-n", "-E", "-H", "-k", "-S", "-b", "--non-interactive", "--preserve-env", "--set-home"}
)
_SUDO_WITH_VALUE = frozenset({"-u", "-g", "--user", "--group"})


def split_sudo(argv: Sequence[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Split off a leading ``sudo -n …`` or ``oc exec … --``. The prefix is empty if there is neither.

    A sudo with unknown options is treated as part of the command.
    """
    words = tuple(argv)
    if words[:2] == ("oc", "exec") and "--" in words:
        place = words.index("--") + 1
        return words[:place], words[place:]
    if not words or words[0].rpartition("/")[2] != "sudo":
        return (), words
    i = 1
    while i < len(words):
        word = words[i]
        if word == "--":
            i += 1
            break
        if word in _SUDO_FLAGS or (word.startswith("--") and "=" in word):
            i += 1
        elif word in _SUDO_WITH_VALUE:
            i += 2
        elif word.startswith("-"):
            return (), words
        else:
            break
    return words[:i], words[i:]


def bounded(argv: Sequence[str], seconds: float, has_timeout: bool) -> tuple[str, ...]:
    """Return ``argv`` with a time limit that the host itself enforces, rounded up to whole seconds.

    The limit goes inside sudo, because an ordinary user cannot signal root's processes. ``has_timeout`` is
    the result of ``TIMEOUT_PROBE_COMMAND`` on that host.
    """
    sudo, command = split_sudo(argv)
    if not command:
        return tuple(argv)
    limit = str(max(1, math.ceil(seconds)))
    guard = ("timeout", "-k", "2", limit) if has_timeout else ("sh", "-c", _WATCH, "sh", limit)
    return (*sudo, *guard, *command)


def ending_with_stdin(argv: Sequence[str]) -> tuple[str, ...]:
    """Wrap ``argv`` so that it exits when its standard input closes, even if it ignores that input.

    Use this for commands of ``Runner.stream``, which have their own process group, if they would otherwise
    survive a lost connection, as ``openssl s_client -quiet`` does. It costs one ``cat`` process on the host.
    """
    sudo, command = split_sudo(argv)
    return (*sudo, "sh", "-c", _TETHER, "sh", *command)


def framed(argv: Sequence[str]) -> tuple[str, ...]:
    """Wrap ``argv`` so that both of its outputs are enclosed in markers, for ``MarkerFilter``."""
    sudo, command = split_sudo(argv)
    return (*sudo, "sh", "-c", _FRAMED, BEGIN.decode().strip(), *command) if command else tuple(argv)


class Frame:
    """An incremental parser that passes on only the part of an output that is between the markers."""

    KEPT = 65536

    def __init__(self, *, marked: bool = True) -> None:
        self._marked, self.begun, self._ended = marked, not marked, False
        # Holds everything before the start marker, and later any bytes that may be the start of the end
        # marker.
        self._held = b""

    def feed(self, data: bytes) -> bytes:
        """Return the part of ``data`` that is known to be the command's own output."""
        if not self._marked or not data:
            return data
        if self._ended:
            return b""
        data = self._held + data
        if not self.begun:
            before, mark, data = data.partition(BEGIN)
            self.begun = bool(mark)
            if not mark:
                self._held = before[-self.KEPT :]
                return b""
        printed, mark, _ = data.partition(END)
        self._ended = bool(mark)
        if mark:
            self._held = b""
            return printed
        start = next((n for n in range(len(END) - 1, 0, -1) if data.endswith(END[:n])), 0)
        self._held = data[len(data) - start :]
        return data[: len(data) - start] if start else data

    def rest(self) -> bytes:
        """Return the buffered bytes at the end. If the command never started, that is all of the output."""
        held, self._held = self._held, b""
        return held


def unframed(output: bytes) -> bytes:
    """Return the command's own part of a complete output.

    Output without markers is returned unchanged: the command never ran, or it was not wrapped.
    """
    if BEGIN not in output:
        return output
    frame = Frame()
    return frame.feed(output) + frame.rest()


class Frames:
    """Filters both outputs of a streaming command. Only the beginning of standard error is kept."""

    KEPT = 65536

    def __init__(self, *, marked: bool = True) -> None:
        self._out, self._err = Frame(marked=marked), Frame(marked=marked)
        self._said = bytearray()

    def feed(self, out: bytes, err: bytes) -> bytes:
        """Add received bytes, and return the command's standard output from them."""
        self._keep(self._err.feed(err))
        return self._out.feed(out)

    def end(self) -> bytes:
        """Return the last bytes of standard output. If the command never started, they count as stderr."""
        rest = self._out.rest()
        if not self._out.begun:
            self._keep(rest)  # first, so that a login banner is not taken for the error
        self._keep(self._err.rest())
        return rest if self._out.begun else b""

    def stderr(self) -> bytes:
        return bytes(self._said)

    def _keep(self, said: bytes) -> None:
        self._said += said[: max(0, self.KEPT - len(self._said))]
