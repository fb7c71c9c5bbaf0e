"""Formats numbers and text for display, and sanitizes untrusted text.

humanize is imported inside the functions that need it, because neither the first frame nor the help shows a
number.
"""

from __future__ import annotations

import shlex
import unicodedata
from collections.abc import Sequence

LIMIT = 400  # characters of untrusted text


def clean(foreign: str, limit: int = LIMIT) -> str:
    """Make untrusted text safe to print on one line of a terminal.

    Control characters are shown as ``\\x1b``, line breaks and tabs become spaces, invisible characters are
    removed, and text longer than ``limit`` characters is shortened with an ellipsis.
    """
    cut = foreign[: limit + 1]
    shown = "".join(_shown(character) for character in cut)
    return shown if len(foreign) <= limit else shown[: max(0, limit - 1)] + "…"


def clean_lines(foreign: str, limit: int = 2000) -> list[str]:
    """Split untrusted text into sanitized lines. A carriage return also ends a line."""
    return [clean(line, limit) for line in foreign.replace("\r\n", "\n").replace("\r", "\n").split("\n")]


def _shown(character: str) -> str:
    if character in "\n\r\t\v\f":
        return " "
    category = unicodedata.category(character)
    if category == "Cf":  # invisible, and some reverse the direction of the following text
        return ""
    if category == "Cc":
        return f"\\x{ord(character):02x}"
    if category in {"Cs", "Co", "Cn", "Zl", "Zp"}:
        return "\ufffd"
    return character


def size(count: float | None) -> str:
    """Format bytes in short form, such as 92M or 1.2G. The units are binary, like those of etcd's quota."""
    if count is None:
        return "–"
    import humanize

    exact = humanize.naturalsize(count, gnu=True)
    return exact if len(exact) < 5 else humanize.naturalsize(count, gnu=True, format="%.0f")


def milliseconds(seconds: float | None) -> str:
    """Format a latency in milliseconds without the unit, such as 2.1 or 812, or a dash for None."""
    if seconds is None:
        return "–"
    value = seconds * 1000
    return f"{value:.1f}" if value < 99.95 else f"{value:.0f}"


def age(seconds: float | None) -> str:
    """Format a duration in at most two units: 3 s, 14 min, 1 h 12 m, 3 d 4 h.

    The formats of humanize are too long for tables.
    """
    if seconds is None:
        return "never"
    whole = max(0, int(seconds))
    if whole < 60:
        return f"{whole} s"
    minutes, hours, days = whole // 60, whole // 3600, whole // 86400
    if minutes < 60:
        return f"{minutes} min"
    if hours < 48:
        return f"{hours} h {minutes % 60} m" if minutes % 60 else f"{hours} h"
    return f"{days} d {hours % 24} h" if hours % 24 else f"{days} d"


def grouped(number: int | None) -> str:
    """Format a number with thousands separators, such as 18,442,107."""
    import humanize

    return "–" if number is None else humanize.intcomma(number)


def reason(exc: BaseException, otherwise: str = "") -> str:
    """Return an exception's message without error number and path, for use in the middle of a sentence.

    If it has no message, return ``default`` or else the name of its type.
    """
    told = getattr(exc, "strerror", None) or str(exc)
    return clean(told, 300).strip().rstrip(".") or otherwise or type(exc).__name__


def counted(number: int, one: str, many: str | None = None) -> str:
    """Format a number with its noun, such as "1 voter" or "2 voters"."""
    return f"{number} {one if number == 1 else many or one + 's'}"


def listed(words: Sequence[str]) -> str:
    """Join items as in "a, b and c"."""
    import humanize

    return humanize.natural_list(list(words)) if words else ""


_SHELLS = frozenset({"sh", "bash"})


def command_line(argv: Sequence[str]) -> str:
    """Format a command as it would be typed in a shell.

    ``sh -c SCRIPT NAME`` with a multi-line script becomes ``sh [script NAME]``, which cannot be mistaken for
    a program on the host.
    """
    shown: list[str] = []
    words = list(argv)
    while words:
        shell = words[0].rpartition("/")[2] in _SHELLS and len(words) > 3 and words[1] == "-c"
        if shell and "\n" in words[2]:
            shown += [words[0], f"[script {words[3]}]"]
            words = words[4:]
        else:
            shown.append(shlex.quote(words.pop(0)))
    return " ".join(shown)
