"""Formats numbers and text for display, and sanitizes untrusted text.

humanize is imported inside the functions that need it, because neither the first frame nor the help shows a
number.
"""

import shlex
import unicodedata
from collections.abc import Sequence
from functools import lru_cache
from typing import Literal

from etcdtui.advice_text import Advice, ShellCommand

MAX_TEXT_LENGTH = 400  # characters of untrusted text
MAX_COMMAND_LENGTH = 20_000  # characters
MAX_DAYS_WITH_HOURS = 9  # longer durations are shown in whole days
_HOUR, _DAY = 3600, 86400  # seconds


def sanitize(text: str, limit: int = MAX_TEXT_LENGTH) -> str:
    """Make untrusted text safe to print on one line of a terminal.

    Control characters are shown as ``\\x1b``, line breaks and tabs become spaces, invisible characters are
    removed, and text longer than ``limit`` characters is shortened with an ellipsis. Commands stay
    separate values, and have a limit of their own.
    """
    if isinstance(text, Advice):
        return Advice(*(sanitize(part, limit) for part in text.parts))
    if isinstance(text, ShellCommand):
        return ShellCommand(
            sanitize(str(text), MAX_COMMAND_LENGTH), sanitize(text.host), is_held=text.is_held
        )
    if len(text) <= limit and text.isprintable():  # nearly all text, and every redraw has a lot of it
        return str(text)
    sanitized = text[: limit + 1]
    if not sanitized.isprintable():
        sanitized = "".join(map(_sanitize_character, sanitized))
    return sanitized if len(text) <= limit else sanitized[: max(0, limit - 1)] + "…"


def sanitize_lines(text: str, limit: int = 2000) -> list[str]:
    """Split untrusted text into sanitized lines. A carriage return also ends a line."""
    return [sanitize(line, limit) for line in text.replace("\r\n", "\n").replace("\r", "\n").split("\n")]


def _sanitize_character(character: str) -> str:
    if character in "\n\r\t\v\f":
        return " "
    category = unicodedata.category(character)
    if category == "Cf":  # invisible, and some reverse the direction of the following text
        return ""
    if category == "Cc":  # a control character
        return f"\\x{ord(character):02x}"
    if category in {"Cs", "Co", "Cn", "Zl", "Zp"}:  # surrogate, private, unassigned, line or paragraph break
        return "\ufffd"
    return character


@lru_cache(maxsize=256)  # every redraw formats the same sizes
def format_size(byte_count: float | None) -> str:
    """Format bytes in short form, such as 92M or 1.2G. The units are binary, like those of etcd's quota."""
    if byte_count is None:
        return "–"
    import humanize

    with_decimal = humanize.naturalsize(byte_count, gnu=True)
    if len(with_decimal) < 5:  # 1.2G keeps its decimal, 92.0M does not
        return with_decimal
    return humanize.naturalsize(byte_count, gnu=True, format="%.0f")


def format_milliseconds(seconds: float | None) -> str:
    """Format a latency in milliseconds without the unit, such as 2.1 or 812, or a dash for None."""
    if seconds is None:
        return "–"
    value = seconds * 1000
    return f"{value:.1f}" if value < 99.95 else f"{value:.0f}"  # 99.95 would round to 100.0


def format_duration(seconds: float | None) -> str:
    """Format a duration for a sentence, in at most two units: 3 seconds, 1 hour and 12 minutes, 1094 days."""
    return "never" if seconds is None else _spell_duration(_round_duration(seconds))


@lru_cache(maxsize=256)  # every redraw formats the same durations
def _spell_duration(seconds: int) -> str:
    import humanize

    if seconds > (MAX_DAYS_WITH_HOURS + 1) * _DAY:  # humanize overflows at 2,000 years, as in a forecast
        return format_count(seconds // _DAY, "day")
    unused_units = ("months", "years") if seconds >= 2 * _DAY else ("days", "months", "years")
    return humanize.precisedelta(seconds, suppress=unused_units)


def format_short_duration(seconds: float | None, precision: Literal["min", "s", "ms"] = "min") -> str:
    """Format a duration for a table or a status line, where humanize is too long: 3 s, 1 h 12 m, 1094 d.

    With the precision "s", the first hour keeps its seconds, as in 2 min 05 s. With "ms", the first minute
    also keeps its fractions, as in 340 ms and 3.2 s.
    """
    if seconds is None:
        return "never"
    if precision == "ms" and seconds < 60:
        return f"{seconds * 1000:.0f} ms" if seconds < 1 else f"{seconds:.1f} s"
    rounded = _round_duration(seconds)
    if rounded < 60:
        return f"{rounded} s"
    if rounded < _HOUR:
        return f"{rounded // 60} min" + ("" if precision == "min" else f" {int(seconds) % 60:02} s")
    if rounded < 2 * _DAY:
        hours, minutes = divmod(rounded // 60, 60)
        return f"{hours} h {minutes} m" if minutes else f"{hours} h"
    days, hours = divmod(rounded // _HOUR, 24)
    return f"{days} d {hours} h" if hours else f"{days} d"


def _round_duration(seconds: float) -> int:
    """Round down to the smallest unit that matters at that length."""
    whole_seconds = max(0, int(seconds))
    for limit, unit in ((60, 1), (2 * _DAY, 60), ((MAX_DAYS_WITH_HOURS + 1) * _DAY, _HOUR)):
        if whole_seconds < limit:
            return whole_seconds // unit * unit
    return whole_seconds // _DAY * _DAY


def format_number(number: int | None) -> str:
    """Format a number with thousands separators, such as 18,442,107."""
    import humanize

    return "–" if number is None else humanize.intcomma(number)


def describe_exception(exc: BaseException, default: str = "") -> str:
    """Return an exception's message without error number and path, for use in the middle of a sentence.

    If it has no message, return ``default`` or else the name of its type.
    """
    message = getattr(exc, "strerror", None) or str(exc)
    return sanitize(message, 300).strip().rstrip(".") or default or type(exc).__name__


def format_count(number: int, singular: str, plural: str | None = None) -> str:
    """Format a number with its noun, such as "1 voter" or "2 voters"."""
    if number == 1:
        return f"{number} {singular}"
    return f"{number} {plural or singular + 's'}"


def format_large_count(number: int, singular: str, plural: str | None = None) -> str:
    """Format a count with thousands separators, such as "18,442,107 live keys"."""
    if number == 1:
        return f"1 {singular}"
    return f"{format_number(number)} {plural or singular + 's'}"


def join_with_and(items: Sequence[str]) -> str:
    """Join items as in "a, b and c"."""
    import humanize

    return humanize.natural_list(list(items)) if items else ""


_SHELLS = frozenset({"sh", "bash"})


def format_shell_command(argv: Sequence[str]) -> str:
    """Format a command as it would be typed in a shell.

    ``sh -c SCRIPT NAME`` with a multi-line script becomes ``sh [script NAME]``, which cannot be mistaken for
    a program on the host.
    """
    parts: list[str] = []
    remaining = list(argv)
    while remaining:
        match remaining:
            case [shell, "-c", script, name, *rest] if shell.rpartition("/")[2] in _SHELLS and "\n" in script:
                parts += [shell, f"[script {name}]"]
                remaining = rest
            case _:
                parts.append(shlex.quote(remaining.pop(0)))
    return " ".join(parts)


def find_common_prefix(texts: Sequence[str]) -> str:
    """Return the longest start that all texts share. Python 3.15 deprecates ``os.path.commonprefix``."""
    first, last = min(texts, default=""), max(texts, default="")
    length = next((index for index, letter in enumerate(first) if letter != last[index]), len(first))
    return first[:length]
