"""Bounded buffer for a command's output."""

import shlex
from collections.abc import Sequence

from etcdtui.errors import TimedOut, UnexpectedOutput
from etcdtui.remote.command_wrapping import split_sudo_prefix, strip_markers
from etcdtui.remote.runner import CommandResult
from etcdtui.text import sanitize

MAX_OUTPUT_BYTES = 8 * 1024 * 1024
"""How much standard output and standard error, combined, ``run`` keeps. Use ``stream`` for more."""

EXIT_GRACE_SECONDS = 0.5
"""Extra time after the deadline to read a result that has arrived, in case Ctrl-Z suspended this process."""


class OutputCapture:
    """Collects both outputs of one command. Raises UnexpectedOutput beyond ``limit`` bytes."""

    def __init__(self, host: str, argv: tuple[str, ...], limit: int) -> None:
        self._host, self._argv, self._limit = host, argv, limit
        self._out, self._err = bytearray(), bytearray()

    def add(self, out: bytes, err: bytes) -> None:
        self._out += out
        self._err += err
        if len(self._out) + len(self._err) > self._limit:
            raise UnexpectedOutput(
                f"{self._host}: {format_short_command(self._argv)} printed more than {self._limit} bytes "
                "and was stopped."
            )

    def make_result(self, status: int) -> CommandResult:
        return CommandResult(
            self._argv, status, strip_markers(bytes(self._out)), strip_markers(bytes(self._err))
        )


def format_short_command(argv: Sequence[str]) -> str:
    """Format a command on one line of at most 80 characters. etcdtui's own scripts appear by name."""
    _, command = split_sudo_prefix(argv)
    args = command or tuple(argv)
    is_named_script = len(args) > 3 and args[1] == "-c" and "\n" in args[2]  # sh -c SCRIPT NAME …
    if is_named_script:
        script_name = args[3]
        return sanitize(script_name, 80)
    first_lines = [arg.strip().partition("\n")[0] for arg in args]
    return sanitize(shlex.join(first_lines), 80)


def make_timeout_error(host: str, argv: Sequence[str], timeout: float) -> TimedOut:
    """Return the error for a command that took longer than ``timeout`` seconds."""
    return TimedOut(
        f"On {host}, {format_short_command(argv)} did not finish within {timeout:g} s.",
        "It may be waiting for a hung disk, mount or service. Check that host.",
    )
