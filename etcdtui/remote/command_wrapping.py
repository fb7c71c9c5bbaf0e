"""Shell wrappers that enforce a command's time limit and separate its output from login messages.

This module does no I/O.
"""

import math
import secrets
from collections.abc import Sequence

LOGIN_SHELL_HINT = (
    "Log in as a user with sudo (core on OpenShift) whose login shell is bash, sh, zsh, tcsh or fish."
)

# Detects GNU timeout(1), which kills a whole process group. The busybox version kills a single process.
TIMEOUT_PROBE_COMMAND = ("timeout", "--foreground", "-k", "2", "5", "true")

# A substitute for timeout(1). After "$1" seconds it kills the process group, which is the command's own both
# over SSH and in LocalRunner. Standard input is passed through descriptor 3, because a shell gives background
# commands /dev/null.
_TIMEOUT_SCRIPT = """t=$1; shift; exec 3<&0
"$@" <&3 3<&- & p=$!
( exec </dev/null >/dev/null 2>&1 3<&-; sleep "$t"; trap '' TERM; kill -TERM 0; sleep 2; kill -KILL 0 ) & w=$!
exec 3<&-; wait $p; s=$?; kill $w 2>/dev/null; exit $s"""

# Copies standard input to the command and kills the whole group when the input ends. If the command exits
# first, only the copying process is killed. That process sends its PID as the first line.
_EXIT_ON_EOF_SCRIPT = """{ sh -c 'echo $$; exec cat' && kill -TERM 0; } |
{ read -r c; "$@"; s=$?; kill "$c" 2>/dev/null; exit "$s"; }"""

# Exit codes of a timeout: that of timeout(1), and those of SIGTERM and SIGKILL.
TIMEOUT_EXIT_CODES = frozenset({124, 137, 143})

_TOKEN = secrets.token_hex(8)  # random, so that no file contains it by accident
START_MARKER, END_MARKER = f"--begin-{_TOKEN}--\n".encode(), f"--end-{_TOKEN}--".encode()

# Prints markers around a command's output. Login shells, sudo and the locale print messages with every
# command. Those never explain a failure, and they fall outside the markers. LC_ALL=C is set because error
# messages are recognised in English.
# It is one line, because over SSH a command with a newline costs another start of sh.
_MARKER_SCRIPT = (
    'LC_ALL=C; export LC_ALL; echo "$0"; echo "$0" >&2; "$@"; s=$?; '
    f"printf %s {END_MARKER.decode()}; printf %s {END_MARKER.decode()} >&2; exit $s"
)

_SUDO_FLAGS = frozenset(
    {"-n", "-E", "-H", "-k", "-S", "-b", "--non-interactive", "--preserve-env", "--set-home"}
)
_SUDO_OPTIONS_WITH_VALUE = frozenset({"-u", "-g", "--user", "--group"})


def split_sudo_prefix(argv: Sequence[str]) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Split off a leading ``sudo -n …`` or ``oc exec … --``. The prefix is empty if there is neither.

    A sudo with unknown options is treated as part of the command.
    """
    args = tuple(argv)
    if args[:2] == ("oc", "exec") and "--" in args:
        command_start = args.index("--") + 1
        return args[:command_start], args[command_start:]
    if not args or args[0].rpartition("/")[2] != "sudo":
        return (), args
    i = 1
    while i < len(args):
        arg = args[i]
        if arg == "--":
            i += 1
            break
        if arg in _SUDO_FLAGS or (arg.startswith("--") and "=" in arg):
            i += 1
        elif arg in _SUDO_OPTIONS_WITH_VALUE:
            i += 2
        elif arg.startswith("-"):
            return (), args
        else:
            break
    return args[:i], args[i:]


def wrap_with_timeout(argv: Sequence[str], seconds: float, has_timeout: bool) -> tuple[str, ...]:
    """Return ``argv`` with a time limit that the host itself enforces, rounded up to whole seconds.

    The limit goes inside sudo, because an ordinary user cannot signal root's processes. ``has_timeout`` is
    the result of ``TIMEOUT_PROBE_COMMAND`` on that host.
    """
    sudo, command = split_sudo_prefix(argv)
    if not command:
        return tuple(argv)
    limit = str(max(1, math.ceil(seconds)))
    wrapper = ("timeout", "-k", "2", limit) if has_timeout else ("sh", "-c", _TIMEOUT_SCRIPT, "sh", limit)
    return (*sudo, *wrapper, *command)


def wrap_to_exit_on_eof(argv: Sequence[str]) -> tuple[str, ...]:
    """Wrap ``argv`` so that it exits when its standard input closes, even if it ignores that input.

    Use this for commands of ``Runner.stream``, which have their own process group, if they would otherwise
    survive a lost connection, as ``openssl s_client -quiet`` does. It costs one ``cat`` process on the host.
    """
    sudo, command = split_sudo_prefix(argv)
    return (*sudo, "sh", "-c", _EXIT_ON_EOF_SCRIPT, "sh", *command)


def wrap_with_markers(argv: Sequence[str]) -> tuple[str, ...]:
    """Wrap ``argv`` so that both of its outputs are enclosed in markers, for ``MarkerFilter``."""
    sudo, command = split_sudo_prefix(argv)
    if not command:
        return tuple(argv)
    return (*sudo, "sh", "-c", _MARKER_SCRIPT, START_MARKER.decode().strip(), *command)


class MarkerFilter:
    """An incremental parser that passes on only the part of an output that is between the markers."""

    MAX_PREAMBLE_BYTES = 65536
    _PARTIAL_END_MARKERS = tuple(END_MARKER[:length] for length in range(1, len(END_MARKER)))

    def __init__(self, *, marked: bool = True) -> None:
        self._marked = marked
        self.started = not marked  # output without markers belongs to the command from the first byte
        self._finished = False
        # Holds everything before the start marker, and later any bytes that may be the start of the end
        # marker.
        self._buffer = b""

    def feed(self, data: bytes) -> bytes:
        """Return the part of ``data`` that is known to be the command's own output."""
        if not self._marked or not data:
            return data
        if self._finished:
            return b""
        data = self._buffer + data
        if not self.started:
            before, marker, data = data.partition(START_MARKER)
            self.started = bool(marker)
            if not marker:
                self._buffer = before[-self.MAX_PREAMBLE_BYTES :]
                return b""
        printed, marker, _ = data.partition(END_MARKER)
        self._finished = bool(marker)
        if marker:
            self._buffer = b""
            return printed
        # The end marker may be split across two reads, so hold back what could be its beginning.
        if data.endswith(self._PARTIAL_END_MARKERS):
            self._buffer = max(filter(data.endswith, self._PARTIAL_END_MARKERS), key=len)
            return data.removesuffix(self._buffer)
        self._buffer = b""
        return data

    def flush(self) -> bytes:
        """Return the buffered bytes at the end. If the command never started, that is all of the output."""
        buffered, self._buffer = self._buffer, b""
        return buffered


def strip_markers(output: bytes) -> bytes:
    """Return the command's own part of a complete output.

    Output without markers is returned unchanged: the command never ran, or it was not wrapped.
    """
    if START_MARKER not in output:
        return output
    marker_filter = MarkerFilter()
    return marker_filter.feed(output) + marker_filter.flush()


class CommandOutputFilter:
    """Filters both outputs of a streaming command. Only the beginning of standard error is kept."""

    MAX_STDERR_BYTES = 65536

    def __init__(self, *, marked: bool = True) -> None:
        self._stdout_filter = MarkerFilter(marked=marked)
        self._stderr_filter = MarkerFilter(marked=marked)
        self._stderr = bytearray()

    def feed(self, out: bytes, err: bytes) -> bytes:
        """Add received bytes, and return the command's standard output from them."""
        if err:
            self._append_stderr(self._stderr_filter.feed(err))
        return self._stdout_filter.feed(out)

    def flush(self) -> bytes:
        """Return the last bytes of standard output. If the command never started, they count as stderr."""
        rest = self._stdout_filter.flush()
        if not self._stdout_filter.started:
            self._append_stderr(rest)  # first, so that a login banner is not taken for the error
        self._append_stderr(self._stderr_filter.flush())
        return rest if self._stdout_filter.started else b""

    def stderr(self) -> bytes:
        return bytes(self._stderr)

    def _append_stderr(self, data: bytes) -> None:
        self._stderr += data[: max(0, self.MAX_STDERR_BYTES - len(self._stderr))]
