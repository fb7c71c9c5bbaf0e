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

_LINE_PREFIX_PATTERN = re.compile(r" *(?:[^\w\s] |\w+ {2,})?")  # indentation, plus a symbol or a first column
# A trailing command stays on one line so that it can be copied.
_TRAILING_COMMAND_PATTERN = re.compile(
    r"(?<=: )etcdtui(?: --\w+ (?:'[^']*'|\S+))*(?: (?:'[^']*'|[\w.:/-]+)){1,4}$"
)
PROGRESS_BAR_WIDTH = 16  # columns
MIN_WRAP_WIDTH = 40  # columns
MIN_TEXT_WIDTH = 20  # columns that the indentation of a continuation line must leave free
_ERASE_LINE = "\r\x1b[K"


def wrap_for_terminal(line: str, stream: TextIO | None = None, *, column: int = 0) -> str:
    """Wrap a line at word boundaries if it goes to a terminal, and otherwise return it unchanged.

    Continuation lines are aligned with the start of the text, or with ``column`` for the last column of a
    table.
    """
    width = shutil.get_terminal_size().columns
    if len(line) <= width or not is_terminal(sys.stdout if stream is None else stream):
        return line
    prefix = _LINE_PREFIX_PATTERN.match(line)
    text_column = column or (prefix.end() if prefix else 0)
    indent = " " * min(text_column, max(0, width - MIN_TEXT_WIDTH))
    # The spaces of a trailing command become NUL characters for a moment, so that it is not broken up.
    line = _TRAILING_COMMAND_PATTERN.sub(lambda command: command[0].replace(" ", "\0"), line)
    wrapped = textwrap.fill(
        line,
        max(width, MIN_WRAP_WIDTH),
        subsequent_indent=indent,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return wrapped.replace("\0", " ")


def truncate_to_terminal(line: str, reserved_columns: int = 0) -> str:
    """Truncate a line to the terminal's width minus ``reserved_columns``.

    The last column stays free, because writing to it may wrap the line.
    """
    available_width = shutil.get_terminal_size().columns - 1 - reserved_columns
    for end, character in enumerate(line):
        is_wide = unicodedata.east_asian_width(character) in ("W", "F")
        available_width -= 2 if is_wide else 1
        if available_width < 0:
            return f"{line[: max(0, end - 1)]}…"
    return line


def format_progress_bar(done: int, total: int) -> str:
    """Return a progress bar without colours."""
    from rich.bar import Bar
    from rich.console import Console

    segments = Console(width=PROGRESS_BAR_WIDTH).render(Bar(total, 0, done))
    bar = "".join(segment.text for segment in segments).rstrip("\n")
    return f"▕{bar}▏"


def is_terminal(stream: TextIO | None) -> bool:
    try:
        return stream is not None and stream.isatty()
    except ValueError:  # closed
        return False


def print_line(line: str, stream: TextIO | None = None, end: str = "\n") -> None:
    """Print and flush, by default to standard output. After an error the stream is silenced."""
    out = sys.stdout if stream is None else stream
    try:
        out.write(line + end)
        out.flush()
    except (OSError, ValueError, AttributeError):  # closed by the reader, disk full, closed, or missing
        silence_stream(out)


def print_wrapped(message: str, stream: TextIO | None = None) -> None:
    print_line(wrap_for_terminal(message, stream), stream)


class StatusLine:
    """Prints permanent lines and, on a terminal only, a status line that is updated in place."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._is_showing = False

    def update(self, line: str) -> None:
        if is_terminal(self._stream) and os.environ.get("TERM") != "dumb":
            print_line(f"{_ERASE_LINE}{truncate_to_terminal(line)}", self._stream, end="")
            self._is_showing = True

    def print_permanent(self, line: str, *, no_wrap: bool = False) -> None:
        """Print a line that stays on the screen. Set ``no_wrap`` for a command, which must not be wrapped."""
        text = line if no_wrap else wrap_for_terminal(line, self._stream)
        print_line(self._take_erase_sequence() + text, self._stream)

    def clear(self) -> None:
        """Remove the status line."""
        if erase_sequence := self._take_erase_sequence():
            print_line(erase_sequence, self._stream, end="")

    def _take_erase_sequence(self) -> str:
        """Return the sequence that erases the status line, if one is showing, and mark it as erased."""
        erase_sequence = _ERASE_LINE if self._is_showing else ""
        self._is_showing = False
        return erase_sequence


def silence_stream(stream: TextIO | None) -> None:
    """Discard everything written to the stream from now on, and its buffer."""
    with suppress(OSError, ValueError, AttributeError):
        devnull = os.open(os.devnull, os.O_WRONLY | os.O_CLOEXEC)
        try:
            os.dup2(devnull, stream.fileno())  # type: ignore[union-attr]
        finally:
            os.close(devnull)
