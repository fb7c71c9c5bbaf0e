"""Bounded buffer for a command's output."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from etcdtui.errors import TimedOut, UnexpectedOutput
from etcdtui.remote.command_wrapping import split_sudo, unframed
from etcdtui.remote.runner import Completed
from etcdtui.text import clean

OUTPUT_LIMIT = 8 * 1024 * 1024
"""How much standard output and standard error, combined, ``run`` keeps. Use ``stream`` for more."""

MOMENT = 0.5
"""Extra time after the deadline to read a result that has arrived, in case Ctrl-Z suspended this process."""


class Capture:
    """Collects both outputs of one command. Raises UnexpectedOutput beyond ``limit`` bytes."""

    def __init__(self, host: str, argv: tuple[str, ...], limit: int) -> None:
        self._host, self._argv, self._limit = host, argv, limit
        self._out, self._err = bytearray(), bytearray()

    def add(self, out: bytes, err: bytes) -> None:
        self._out += out
        self._err += err
        if len(self._out) + len(self._err) > self._limit:
            raise UnexpectedOutput(
                f"{self._host}: {short(self._argv)} printed more than {self._limit} bytes and was stopped."
            )

    def completed(self, status: int) -> Completed:
        return Completed(self._argv, status, unframed(bytes(self._out)), unframed(bytes(self._err)))


def short(argv: Sequence[str]) -> str:
    """Format a command on one line of at most 80 characters. etcdtui's own scripts appear by name."""
    words = split_sudo(argv)[1] or tuple(argv)
    if len(words) > 3 and words[1] == "-c" and "\n" in words[2]:
        return clean(words[3], 80)
    return clean(shlex.join(word.strip().partition("\n")[0] for word in words), 80)


def slow(host: str, argv: Sequence[str], timeout: float) -> TimedOut:
    """Return the error for a command that took longer than ``timeout`` seconds."""
    return TimedOut(
        f"On {host}, {short(argv)} did not finish within {timeout:g} s.",
        "It may be waiting for a hung disk, mount or service. Check that host.",
    )
