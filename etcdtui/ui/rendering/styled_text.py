"""Styled text as plain data: comparable, testable, and never parsed as markup.

A span is a text with a role; the theme (``Palette``) determines how a role looks.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol, cast

from rich.cells import cell_len, set_cell_size
from rich.segment import Segment
from rich.style import Style
from textual.color import Color, ColorParseError
from textual.strip import Strip
from textual.widget import Widget


class Role(StrEnum):
    """The meaning of a text, not its appearance."""

    PLAIN = "plain"
    MUTED = "muted"
    STRONG = "strong"
    GOOD = "good"
    ADVICE = "advice"
    WARN = "warn"
    BAD = "bad"
    KEY = "key"
    BADGE = "badge"  # the cluster's name, in its colour
    NOTICE = "notice"  # READ-ONLY, PAUSED
    FIRST_LINE = "first line"  # graph lines, in colours that suggest neither good nor bad
    SECOND_LINE = "second line"
    THIRD_LINE = "third line"


Span = tuple[str, Role]
Line = tuple[Span, ...]


@dataclass(frozen=True, slots=True)
class Paragraph:
    """A line before wrapping; its continuation lines are indented by ``indent``."""

    line: Line
    indent: int = 0


_VARIABLES = {
    Role.GOOD: "text-success",
    Role.ADVICE: "text-primary",
    Role.WARN: "text-warning",
    Role.BAD: "text-error",
    Role.KEY: "text-accent",
}
_BADGES = {
    "red": "#c0392b",
    "orange": "#d9822b",
    "yellow": "#e3c23c",
    "green": "#3f9b53",
    "blue": "#3f7fc0",
    "purple": "#8e5cc2",
    "grey": "#7d8794",
}
_LINES = {Role.FIRST_LINE: "#4a9eea", Role.SECOND_LINE: "#cf6fd8", Role.THIRD_LINE: "#2fb8a0"}
_BOLD = frozenset({Role.STRONG, Role.BAD, Role.KEY})


@dataclass(frozen=True, slots=True)
class Palette:
    """The style of each role in the current theme."""

    styles: Mapping[Role, Style]
    cursor: Style
    cursor_away: Style

    def __getitem__(self, role: Role) -> Style:
        return self.styles[role]


def palette(variables: Mapping[str, str], *, badge: str = "", colour: bool = True) -> Palette:
    """Build the styles from a theme's CSS variables. Without colours, the cursor uses reverse video."""
    styles = {role: Style(bold=role in _BOLD or None) for role in Role}
    for role, name in _VARIABLES.items():
        styles[role] += _foreground(variables.get(name, ""))
    styles |= {role: _foreground(value) for role, value in _LINES.items()}
    front, back = _colour(variables.get("foreground", "")), _colour(variables.get("background", ""))
    if not colour or front is None or back is None or front.ansi is not None or back.ansi is not None:
        styles[Role.MUTED] = Style(dim=True) if colour else Style()
        styles[Role.BADGE] = styles[Role.NOTICE] = Style(reverse=True, bold=True)
        return Palette(styles, Style(reverse=True), Style(bold=True))
    styles[Role.MUTED] = Style(color=front.blend(back, 0.42).rich_color)
    accent = _colour(variables.get("primary", "")) or front
    styles[Role.BADGE] = _on(_colour(_BADGES.get(badge, "")) or front.blend(back, 0.7))
    styles[Role.NOTICE] = _on(_colour(variables.get("warning", "")) or front)
    return Palette(
        styles,
        Style(bgcolor=back.blend(accent, 0.38).rich_color),
        Style(bgcolor=back.blend(accent, 0.14).rich_color),
    )


def _colour(value: str) -> Color | None:
    try:
        return Color.parse(value)
    except ColorParseError:
        return None


def _foreground(value: str) -> Style:
    colour = _colour(value)
    return Style(color=colour.rich_color) if colour is not None else Style()


def _on(back: Color) -> Style:
    return Style(bold=True, color=back.get_contrast_text(1.0).rich_color, bgcolor=back.rich_color)


class HasPalette(Protocol):
    palette: Palette


def palette_of(widget: Widget) -> Palette:
    """Return the palette of the app that a widget belongs to."""
    return cast(HasPalette, widget.app).palette


def plain(text: str) -> Line:
    return ((text, Role.PLAIN),)


def muted(text: str) -> Line:
    return ((text, Role.MUTED),)


def as_text(line: Line) -> str:
    return "".join(text for text, _ in line)


def width_of(line: Line) -> int:
    return sum(cell_len(text) for text, _ in line)


def fit(text: str, width: int, *, right: bool = False) -> str:
    """Pad the text with spaces, or truncate it with an ellipsis, to exactly ``width`` cells."""
    length = cell_len(text)
    if length > width:
        return set_cell_size(text, width - 1) + "…" if width > 0 else ""
    return " " * (width - length) + text if right else text + " " * (width - length)


def spread(left: Line, right: Line, width: int, *, gap: int = 2) -> list[Line]:
    """Put the two parts at opposite ends of one line, or on two lines if they do not fit."""
    free = width - width_of(left) - width_of(right)
    if free >= gap:
        return [(*left, (" " * free, Role.PLAIN), *right)]
    return [left, right]


def to_strip(line: Line, width: int, styles: Palette, base: Style) -> Strip:
    """Convert a line to a Textual strip of exactly ``width`` cells."""
    segments = [Segment(text, base + styles[role]) for text, role in line]
    return Strip(segments).adjust_cell_length(width, base)


def wrap(line: Line, width: int, indent: int = 0) -> list[Line]:
    """Wrap at spaces to at most ``width`` cells; continuation lines are indented by ``indent``."""
    if width_of(line) <= width:
        return [line]
    width = max(width, indent + 4)
    out: list[Line] = []
    row: list[tuple[str, Role]] = []
    used = 0
    for word, role in _words(line):
        for piece in _pieces(word, width - indent):
            length = cell_len(piece)
            if used + length > width and piece.strip():
                out.append(_joined(row))
                row, used = ([(" " * indent, Role.PLAIN)] if indent else []), indent
            elif used + length > width:
                continue  # a space at the line's end
            row.append((piece, role))
            used += length
    out.append(_joined(row))
    return out


def first_of(lines: Sequence[Line], most: int, width: int) -> list[Line]:
    """Return the first ``max_lines`` lines. If any are dropped, the last one ends with an ellipsis."""
    if len(lines) <= most:
        return list(lines)
    kept: list[Span] = []
    room = max(0, width - 2)
    for text, role in lines[most - 1]:
        kept.append((text if cell_len(text) <= room else set_cell_size(text, room), role))
        room = max(0, room - cell_len(text))
    return [*lines[: most - 1], (*kept, (" …", Role.MUTED))]


def _words(line: Line) -> Iterable[Span]:
    for text, role in line:
        start = 0
        for place in range(1, len(text) + 1):
            if place == len(text) or (text[place] == " ") != (text[start] == " "):
                yield text[start:place], role
                start = place


def _pieces(word: str, width: int) -> Iterable[str]:
    """Split a word that is longer than a line."""
    while cell_len(word) > width:
        taken = set_cell_size(word, width).rstrip(" ") or word[:1]
        yield taken
        word = word[len(taken) :]
    if word:
        yield word


def _joined(row: list[Span]) -> Line:
    """Merge neighbours of the same role, and strip trailing spaces."""
    out: list[Span] = []
    for text, role in row:
        if out and out[-1][1] is role:
            out[-1] = (out[-1][0] + text, role)
        else:
            out.append((text, role))
    if out:
        out[-1] = (out[-1][0].rstrip(" "), out[-1][1])
    return tuple(out)
