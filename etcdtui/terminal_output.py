"""Prints to streams that may be closed by the reader, which must not interrupt the work."""

from __future__ import annotations

import os
import re
import shutil
import sys
import textwrap
import unicodedata
from contextlib import suppress
from typing import TextIO

_LEAD = re.compile(r" *(?:[^\w\s] |\w+ {2,})?")  # indentation, plus a symbol or a first column
# A trailing command stays on one line so that it can be copied.
_COMMAND = re.compile(r"(?<=: )etcdtui(?: --\w+ (?:'[^']*'|\S+))*(?: (?:'[^']*'|[\w.:/-]+)){1,4}$")
BAR = 16  # columns


def fitted(line: str, stream: TextIO | None = None, *, column: int = 0) -> str:
    """Wrap a line at word boundaries if it goes to a terminal, and otherwise return it unchanged.

    Continuation lines are aligned with the start of the text, or with ``column`` for the last column of a
    table.
    """
    width = shutil.get_terminal_size().columns
    if len(line) <= width or not is_terminal(sys.stdout if stream is None else stream):
        return line
    lead = _LEAD.match(line)
    indent = " " * min(column or (lead.end() if lead else 0), max(0, width - 20))
    line = _COMMAND.sub(lambda command: command[0].replace(" ", "\0"), line)
    return textwrap.fill(
        line, max(width, 40), subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
    ).replace("\0", " ")


def shorten(line: str, spare: int = 0) -> str:
    """Truncate a line to the terminal's width minus ``reserved_columns``.

    The last column stays free, because writing to it may wrap the line.
    """
    room = shutil.get_terminal_size().columns - 1 - spare
    for end, character in enumerate(line):
        room -= 2 if unicodedata.east_asian_width(character) in "WF" else 1
        if room < 0:
            return f"{line[: max(0, end - 1)]}…"
    return line


def draw_bar(done: int, total: int) -> str:
    """Return a progress bar without colours."""
    from rich.bar import Bar
    from rich.console import Console

    segments = Console(width=BAR).render(Bar(total, 0, done))
    return f"▕{''.join(segment.text for segment in segments).rstrip(chr(10))}▏"


def is_terminal(stream: TextIO | None) -> bool:
    try:
        return stream is not None and stream.isatty()
    except ValueError:  # closed
        return False


def say(line: str, stream: TextIO | None = None, end: str = "\n") -> None:
    """Print and flush, by default to standard output. After an error the stream is silenced."""
    out = sys.stdout if stream is None else stream
    try:
        out.write(line + end)
        out.flush()
    except (OSError, ValueError, AttributeError):  # closed by the reader, disk full, closed, or missing
        silence(out)


def tell(sentence: str, stream: TextIO | None = None) -> None:
    say(fitted(sentence, stream), stream)


class Ticker:
    """Prints permanent lines and, on a terminal only, a status line that is updated in place."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._open = False

    def over(self, line: str) -> None:
        if is_terminal(self._stream) and os.environ.get("TERM") != "dumb":
            say(f"\r\x1b[K{shorten(line)}", self._stream, end="")
            self._open = True

    def stay(self, line: str, *, whole: bool = False) -> None:
        """Print a line that stays on the screen. Set ``no_wrap`` for a command, which must not be wrapped."""
        say(self._wiped() + (line if whole else fitted(line, self._stream)), self._stream)

    def wipe(self) -> None:
        """Remove the status line."""
        if wiped := self._wiped():
            say(wiped, self._stream, end="")

    def _wiped(self) -> str:
        wiped, self._open = ("\r\x1b[K" if self._open else ""), False
        return wiped


def silence(stream: TextIO | None) -> None:
    """Discard everything written to the stream from now on, and its buffer."""
    with suppress(OSError, ValueError, AttributeError):
        nowhere = os.open(os.devnull, os.O_WRONLY | os.O_CLOEXEC)
        try:
            os.dup2(nowhere, stream.fileno())  # type: ignore[union-attr]
        finally:
            os.close(nowhere)
