"""Prints lines: wrapped and in colour on a terminal, and plain anywhere else.

The reader may close a stream, which must not interrupt the work.

Colour comes from the data, as a ``ColouredText``, and is added after wrapping. Screens take their colours
from the roles of the palette instead.
"""

import os
import re
import shutil
import sys
import textwrap
import unicodedata
from contextlib import suppress
from enum import Enum
from typing import Self, TextIO

from etcdtui.advice_text import ShellCommand, list_commands, list_parts
from etcdtui.guidance.step_text import format_manual_command

_LINE_PREFIX_PATTERN = re.compile(r" *(?:[^\w\s] |\w+ {2,})?")  # indentation, plus a symbol or a first column
PROGRESS_BAR_WIDTH = 16  # columns
MIN_WRAP_WIDTH = 40  # columns
MIN_TEXT_WIDTH = 20  # columns that the indentation of a continuation line must leave free
_ERASE_LINE = "\r\x1b[K"
_RESET_COLOUR = "\x1b[0m"


class Tone(Enum):
    """The meaning of a text. The values select the terminal's own colours, which suit its background."""

    PLAIN = ""
    MUTED = "\x1b[2m"
    STRONG = "\x1b[1m"
    GOOD = "\x1b[32m"
    WARN = "\x1b[33m"
    BAD = "\x1b[1;31m"
    ACTION = "\x1b[36m"  # a next step, a command, or work in progress


class ColouredText(str):
    """Plain text that knows the tone of each of its parts.

    It contains no escape sequences, so it can be measured, wrapped and written to a pipe like any other
    string. ``apply_colours`` adds them last. Untrusted parts must already be sanitized.
    """

    spans: tuple[tuple[str, Tone], ...]
    text_column = 0  # where continuation lines start, if it is a row of a table

    def __new__(cls, *parts: str | tuple[str, Tone]) -> Self:
        spans: list[tuple[str, Tone]] = []
        for part in parts:
            if isinstance(part, ColouredText):
                spans += part.spans
            else:
                spans.append((part, Tone.PLAIN) if isinstance(part, str) else part)
        text = super().__new__(cls, "".join(span_text for span_text, _ in spans))
        text.spans = tuple(spans)
        return text


def can_use_colour(stream: TextIO | None) -> bool:
    """Return whether the stream is a terminal that has colours, and the user has not turned them off."""
    return is_terminal(stream) and not os.environ.get("NO_COLOR") and os.environ.get("TERM", "dumb") != "dumb"


def apply_colours(line: str, stream: TextIO | None = None, *, laid_out: str | None = None) -> str:
    """Return the line with the escape sequences for its tones, if it has any and the stream shows them.

    ``laid_out`` is the same line after wrapping or truncating, and is returned in its place.
    """
    text = line if laid_out is None else laid_out
    if not isinstance(line, ColouredText) or not can_use_colour(sys.stdout if stream is None else stream):
        return text
    # Wrapping changes only white space, so the other characters are matched in their order.
    tones = (tone for span_text, tone in line.spans for character in span_text if not character.isspace())
    output: list[str] = []
    active_tone, pending_space = Tone.PLAIN, ""
    for character in text:
        if character.isspace():
            pending_space += character
            continue
        tone = next(tones, active_tone)
        if tone is active_tone:
            output.append(pending_space + character)
        else:
            reset = "" if active_tone is Tone.PLAIN else _RESET_COLOUR
            output.append(reset + pending_space + tone.value + character)
        active_tone, pending_space = tone, ""
    return "".join(output) + ("" if active_tone is Tone.PLAIN else _RESET_COLOUR) + pending_space


def wrap_for_terminal(line: str, stream: TextIO | None = None, *, column: int = 0) -> str:
    """Wrap a line at word boundaries and colour it if it goes to a terminal. Otherwise it is not wrapped.

    Continuation lines are aligned with the start of the text, or with ``column`` for the last column of a
    table. Each command that the line holds gets a line of its own, which is never wrapped.
    """
    line = line if isinstance(line, ColouredText) else ColouredText(line)
    prefix = _LINE_PREFIX_PATTERN.match(line)
    text_column = column or line.text_column or (prefix.end() if prefix else 0)
    if not list_commands(*(text for text, _ in line.spans)):
        return _wrap_sentences(line, stream, text_column)
    indent = " " * text_column
    rows: list[str] = []
    sentences = ColouredText()
    for text, tone in line.spans:
        for part in list_parts(text):
            if not isinstance(part, ShellCommand):
                sentences = ColouredText(sentences, (part, tone))
                continue
            command = ColouredText(indent or "  ", (format_manual_command(part, part.host), Tone.ACTION))
            rows += [_wrap_sentences(sentences, stream, text_column), apply_colours(command, stream)]
            sentences = ColouredText(indent)
    rows.append(_wrap_sentences(sentences, stream, text_column))
    return "\n".join(filter(str.strip, rows))


def _wrap_sentences(line: ColouredText, stream: TextIO | None, text_column: int) -> str:
    width = shutil.get_terminal_size().columns
    if len(line) <= width or not is_terminal(sys.stdout if stream is None else stream):
        return apply_colours(line, stream)
    indent = " " * min(text_column, max(0, width - MIN_TEXT_WIDTH))
    wrapped = textwrap.fill(
        line,
        max(width, MIN_WRAP_WIDTH),
        subsequent_indent=indent,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return apply_colours(line, stream, laid_out=wrapped)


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
    except OSError, ValueError, AttributeError:  # closed by the reader, disk full, closed, or missing
        silence_stream(out)


def print_wrapped(message: str, stream: TextIO | None = None) -> None:
    print_line(wrap_for_terminal(message, stream), stream)


def print_error(message: str) -> None:
    """Print a sanitized message about a failure to standard error."""
    print_wrapped(ColouredText(("etcdtui:", Tone.BAD), " ", message), sys.stderr)


def print_warning(message: str) -> None:
    """Print a sanitized message about a problem that does not end the command to standard error."""
    print_wrapped(ColouredText(("etcdtui:", Tone.WARN), " ", message), sys.stderr)


class StatusLine:
    """Prints permanent lines and, on a terminal only, a status line that is updated in place."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._is_showing = False

    def update(self, line: str) -> None:
        if is_terminal(self._stream) and os.environ.get("TERM") != "dumb":
            print_line(_ERASE_LINE + self._truncate(line), self._stream, end="")
            self._is_showing = True

    def print_permanent(self, line: str, *, no_wrap: bool = False) -> None:
        """Print a line that stays on the screen. Set ``no_wrap`` for a command, which must not be wrapped."""
        text = apply_colours(line, self._stream) if no_wrap else wrap_for_terminal(line, self._stream)
        print_line(self._take_erase_sequence() + text, self._stream)

    def print_truncated(self, line: str) -> None:
        """Print a line that stays on the screen, cut to the width of the terminal."""
        print_line(self._take_erase_sequence() + self._truncate(line), self._stream)

    def clear(self) -> None:
        """Remove the status line."""
        if erase_sequence := self._take_erase_sequence():
            print_line(erase_sequence, self._stream, end="")

    def _truncate(self, line: str) -> str:
        return apply_colours(line, self._stream, laid_out=truncate_to_terminal(line))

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
