"""Shell wrappers that end a command after its limit and separate its output from login messages. Pure."""

from __future__ import annotations

import math
import secrets
from collections.abc import Sequence

# Detects GNU timeout(1), which ends a whole process group; busybox's ends a single process.
PROBE = ("timeout", "--foreground", "-k", "2", "5", "true")

# Replacement for timeout(1): ends the process group (the command's own, over SSH and in LocalRunner) after
# "$1" seconds. Standard input goes through descriptor 3, because a shell gives background commands /dev/null.
_WATCH = """t=$1; shift; exec 3<&0
"$@" <&3 3<&- & p=$!
( exec </dev/null >/dev/null 2>&1 3<&-; sleep "$t"; trap '' TERM; kill -TERM 0; sleep 2; kill -KILL 0 ) & w=$!
exec 3<&-; wait $p; s=$?; kill $w 2>/dev/null; exit $s"""

# Copies standard input to the command and ends the whole group at its end. If the command ends first, only
# the copier is killed, whose PID is in its first line.
_TETHER = """{ sh -c 'echo $$; exec cat' && kill -TERM 0; } |
{ read -r c; "$@"; s=$?; kill "$c" 2>/dev/null; exit "$s"; }"""

# Exit codes of a timeout: that of timeout(1), and those of SIGTERM and SIGKILL.
LIMITED = frozenset({124, 137, 143})

_TOKEN = secrets.token_hex(8)  # random, so that no file contains it by accident
BEGIN, END = f"--begin-{_TOKEN}--\n".encode(), f"--end-{_TOKEN}--".encode()

# Markers around a command's output. Login shells, sudo and the locale print messages with
# every command, which are never the cause of a failure; they fall outside. LC_ALL=C,
# because causes are recognised in English.
_FRAMED = f"""LC_ALL=C; export LC_ALL; echo "$0"; echo "$0" >&2
"$@"; s=$?; printf %s {END.decode()}; printf %s {END.decode()} >&2; exit $s"""

_SUDO_FLAGS = frozenset(
    {"-n", "-E", "-H", "-k", "-S", "-b", "--non-interactive", "--preserve-env", "--set-home"}
)
_SUDO_WITH_VALUE = frozenset({"-u", "-g", "--user", "--group"})


def split_sudo(argv: Sequence[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Split off a leading ``sudo -n …`` or ``oc exec … --``; the first part is empty where there is neither.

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
    """``argv`` with a time limit enforced on the host itself, ``seconds`` rounded up to whole ones.

    The limit goes inside sudo, because an ordinary user may not signal root's processes. ``has_timeout`` is
    the result of ``PROBE`` on that host.
    """
    sudo, command = split_sudo(argv)
    if not command:
        return tuple(argv)
    limit = str(max(1, math.ceil(seconds)))
    guard = ("timeout", "-k", "2", limit) if has_timeout else ("sh", "-c", _WATCH, "sh", limit)
    return (*sudo, *guard, *command)


def ending_with_stdin(argv: Sequence[str]) -> tuple[str, ...]:
    """``argv`` tied to its standard input: it ends with it, even if it does not read it or ignores its end.

    For commands of ``Runner.stream`` (which have a process group of their own) that would otherwise survive a
    lost connection, like ``openssl s_client -quiet``. Costs one ``cat`` on the host.
    """
    sudo, command = split_sudo(argv)
    return (*sudo, "sh", "-c", _TETHER, "sh", *command)


def framed(argv: Sequence[str]) -> tuple[str, ...]:
    """``argv`` with markers around both outputs, for ``Frame``."""
    sudo, command = split_sudo(argv)
    return (*sudo, "sh", "-c", _FRAMED, BEGIN.decode().strip(), *command) if command else tuple(argv)


class Frame:
    """Incremental parser of one marked output; returns what is between the markers."""

    KEPT = 65536

    def __init__(self, *, marked: bool = True) -> None:
        self._marked, self.begun, self._ended = marked, not marked, False
        self._held = b""  # everything before the first marker, later a possible beginning of the last one

    def feed(self, data: bytes) -> bytes:
        """The command's own part of ``data``, as far as it is certain."""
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
        """The bytes held back, after the end. If the command never started: all of the host's output."""
        held, self._held = self._held, b""
        return held


def unframed(output: bytes) -> bytes:
    """The command's part of a complete output; all of it if there are no
    markers: it never ran, or had none."""
    if BEGIN not in output:
        return output
    frame = Frame()
    return frame.feed(output) + frame.rest()


class Frames:
    """Both outputs of a streaming command; only the beginning of standard error is kept."""

    KEPT = 65536

    def __init__(self, *, marked: bool = True) -> None:
        self._out, self._err = Frame(marked=marked), Frame(marked=marked)
        self._said = bytearray()

    def feed(self, out: bytes, err: bytes) -> bytes:
        """Add received bytes; returns the command's standard output."""
        self._keep(self._err.feed(err))
        return self._out.feed(out)

    def end(self) -> bytes:
        """The last bytes of standard output. If the command never started, they count as standard error."""
        rest = self._out.rest()
        if not self._out.begun:
            self._keep(rest)  # first, because a login banner must not be the last words
        self._keep(self._err.rest())
        return rest if self._out.begun else b""

    def stderr(self) -> bytes:
        return bytes(self._said)

    def _keep(self, said: bytes) -> None:
        self._said += said[: max(0, self.KEPT - len(self._said))]
