"""Styled text as plain data: comparable, testable, and never parsed as markup.

A span is a text with a role; the theme (``Palette``) determines how a role looks.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from functools import lru_cache
from itertools import groupby
from operator import itemgetter
from typing import Protocol, cast

from rich.cells import cell_len, set_cell_size
from rich.segment import Segment
from rich.style import Style
from textual.color import Color, ColorParseError
from textual.strip import Strip
from textual.widget import Widget

from etcdtui.advice_text import Advice, ShellCommand, format_commands_to_paste, list_parts
from etcdtui.ui.rendering.command_lines import break_command
from etcdtui.ui.rendering.host_roots import are_host_roots_hidden, strip_host_roots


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
    FOURTH_LINE = "fourth line"
    FIFTH_LINE = "fifth line"
    GRID = "grid"  # axes and guide lines, which are fainter than any text
    LIMIT = "limit"  # thresholds and markers in a graph, which are fainter than its data
    ACTIVE_TAB = "active tab"


LINE_ROLES = (Role.FIRST_LINE, Role.SECOND_LINE, Role.THIRD_LINE, Role.FOURTH_LINE, Role.FIFTH_LINE)

Span = tuple[str, Role]
Line = tuple[Span, ...]


@dataclass(frozen=True, slots=True)
class Paragraph:
    """A line before wrapping; its continuation lines are indented by ``indent``."""

    line: Line
    indent: int = 0


_THEME_VARIABLES = {
    Role.GOOD: "text-success",
    Role.ADVICE: "text-primary",
    Role.WARN: "text-warning",
    Role.BAD: "text-error",
    Role.KEY: "text-accent",
}
_BADGE_COLOURS = {
    "red": "#c0392b",
    "orange": "#d9822b",
    "yellow": "#e3c23c",
    "green": "#3f9b53",
    "blue": "#3f7fc0",
    "purple": "#8e5cc2",
    "grey": "#7d8794",
}
# The colours of LINE_ROLES, on a dark and on a light background.
_LIGHT_LINE_COLOURS = ("#6cb8ff", "#ee9cf5", "#45dcc0", "#e6dfa8", "#f0f2f5")
_DARK_LINE_COLOURS = ("#0a55c4", "#9c1fa8", "#00695c", "#5f5410", "#20252c")
_BOLD_ROLES = frozenset({Role.STRONG, Role.BAD, Role.KEY})


@dataclass(frozen=True, slots=True)
class Palette:
    """The style of each role in the current theme."""

    styles: Mapping[Role, Style]
    cursor: Style
    unfocused_cursor: Style

    def __getitem__(self, role: Role) -> Style:
        return self.styles[role]


def make_palette(variables: Mapping[str, str], *, badge: str = "", colour: bool = True) -> Palette:
    """Build the styles from a theme's CSS variables. Without colours, the cursor uses reverse video."""
    styles = {role: Style(bold=role in _BOLD_ROLES or None) for role in Role}
    for role, name in _THEME_VARIABLES.items():
        styles[role] += _make_foreground_style(variables.get(name, ""))
    foreground = _parse_colour(variables.get("foreground", ""))
    background = _parse_colour(variables.get("background", ""))
    is_light = background is not None and background.ansi is None and background.brightness > 0.5
    line_colours = _DARK_LINE_COLOURS if is_light else _LIGHT_LINE_COLOURS
    styles |= dict(zip(LINE_ROLES, map(_make_foreground_style, line_colours), strict=True))
    # Missing colours and the terminal's own (ANSI) colours cannot be blended.
    if (
        not colour
        or foreground is None
        or background is None
        or foreground.ansi is not None
        or background.ansi is not None
    ):
        styles[Role.MUTED] = styles[Role.GRID] = styles[Role.LIMIT] = Style(dim=True) if colour else Style()
        styles[Role.BADGE] = styles[Role.NOTICE] = styles[Role.ACTIVE_TAB] = Style(reverse=True, bold=True)
        return Palette(styles, cursor=Style(reverse=True), unfocused_cursor=Style(bold=True))
    muted = _parse_colour(variables.get("text-muted", "")) or foreground.blend(background, 0.42)
    warning = _parse_colour(variables.get("warning", "")) or foreground
    accent = _parse_colour(variables.get("primary", "")) or foreground
    cursor_background = _parse_colour(variables.get("row-cursor", "")) or background.blend(accent, 0.38)
    cursor = Style(bgcolor=cursor_background.rich_color)
    styles[Role.MUTED] = Style(color=muted.rich_color)
    styles[Role.GRID] = Style(color=muted.blend(background, 0.5).rich_color)
    styles[Role.LIMIT] = Style(color=(_parse_colour(variables.get("graph-limit", "")) or muted).rich_color)
    styles[Role.ACTIVE_TAB] = cursor + Style(color=foreground.rich_color, bold=True)
    styles[Role.BADGE] = _make_badge_style(
        _parse_colour(_BADGE_COLOURS.get(badge, "")) or foreground.blend(background, 0.7)
    )
    styles[Role.NOTICE] = _make_badge_style(warning)
    unfocused_cursor = Style(bgcolor=background.blend(cursor_background, 0.4).rich_color)
    return Palette(styles, cursor, unfocused_cursor)


def _parse_colour(value: str) -> Color | None:
    try:
        return Color.parse(value)
    except ColorParseError:
        return None


def _make_foreground_style(value: str) -> Style:
    colour = _parse_colour(value)
    return Style(color=colour.rich_color) if colour is not None else Style()


def _make_badge_style(background: Color) -> Style:
    return Style(bold=True, color=background.get_contrast_text(1.0).rich_color, bgcolor=background.rich_color)


class HasPalette(Protocol):
    palette: Palette


def get_palette(widget: Widget) -> Palette:
    """Return the palette of the app that a widget belongs to."""
    return cast(HasPalette, widget.app).palette


def plain_line(text: str) -> Line:
    return ((text, Role.PLAIN),)


def muted_line(text: str) -> Line:
    return ((text, Role.MUTED),)


def to_plain_text(line: Line) -> str:
    return "".join([text for text, _ in line])


def measure_width(line: Line) -> int:
    return cell_len(to_plain_text(line))


@lru_cache(maxsize=1024)
def fit_to_width(text: str, width: int, *, align_right: bool = False) -> str:
    """Pad the text with spaces, or truncate it with an ellipsis, to exactly ``width`` cells."""
    length = cell_len(text)
    if length > width:
        return set_cell_size(text, width - 1) + "…" if width > 0 else ""
    padding = " " * (width - length)
    return padding + text if align_right else text + padding


def align_left_and_right(left: Line, right: Line, width: int, *, gap: int = 2) -> list[Line]:
    """Put the two parts at opposite ends of one line, or on two lines if they do not fit."""
    left = _shorten_paths(left)
    free = width - measure_width(left) - measure_width(right)
    if free >= gap:
        return [(*left, (" " * free, Role.PLAIN), *right)]
    return [left, right]


def pack_lines(parts: Iterable[Line], width: int, separator: Span) -> list[Line]:
    """Put as many parts on each line as fit, without splitting one."""
    lines: list[Line] = []
    for part in parts:
        if lines and measure_width(joined := (*lines[-1], separator, *part)) <= width:
            lines[-1] = joined
        else:
            lines.append(part)
    return lines


def to_strip(line: Line, width: int, styles: Palette, base: Style) -> Strip:
    """Convert a line to a Textual strip of exactly ``width`` cells."""
    # Textual handles each segment several times, so neighbours of the same role share one.
    segments = [
        Segment("".join(map(itemgetter(0), spans)), base + styles[role])
        for role, spans in groupby(_shorten_paths(line), itemgetter(1))
    ]
    return Strip(segments).adjust_cell_length(width, base)


def wrap_line(line: Line, width: int, indent: int = 0) -> list[Line]:
    """Wrap at spaces to at most ``width`` cells; continuation lines are indented by ``indent``.

    Each command that the line holds starts a line of its own. Rich's ``Text.wrap`` has no hanging indent.
    """
    if not any(isinstance(text, Advice | ShellCommand) for text, _ in line):
        return _wrap_sentences(line, width, indent)
    lines: list[Line] = []
    sentences: Line = ()
    for text, role in line:
        for part in list_parts(text):
            if isinstance(part, ShellCommand):
                lines += [*_wrap_sentences(sentences, width, indent), *wrap_command(part, width, indent)]
                sentences = plain_line(" " * indent)
            else:
                sentences += ((part, role),)
    lines += _wrap_sentences(sentences, width, indent)
    return [row for row in lines if to_plain_text(row).strip()] or [()]


def wrap_command(command: ShellCommand, width: int, indent: int) -> list[Line]:
    """Render a command after a prompt. Its host is a comment, so that it may be copied with it."""
    margin = " " * indent
    lines: list[Line] = []
    for text in break_command(strip_host_roots(str(command)), width - indent - 2):
        prompt = "  " if lines else "$ "
        lines += _wrap_sentences(((margin + prompt, Role.MUTED), (text, Role.STRONG)), width, indent + 2)
    if not command.host or not lines:
        return lines
    note = f"# on {command.host}"
    if measure_width(last := (*lines[-1], (f"   {note}", Role.MUTED))) <= width:
        return [*lines[:-1], last]
    return lines + _wrap_sentences(muted_line(f"{margin}  {note}"), width, indent + 2)


def join_commands(paragraphs: Iterable[Paragraph]) -> str:
    """Return the commands that the paragraphs hold, one on each line, for the clipboard."""
    return format_commands_to_paste(*(text for paragraph in paragraphs for text, _ in paragraph.line))


def _wrap_sentences(line: Line, width: int, indent: int) -> list[Line]:
    line = _shorten_paths(line)
    if measure_width(line) <= width:
        return [line]
    return list(_wrap_long_line(line, width, indent))


@lru_cache(maxsize=128)  # most text is the same from one redraw to the next
def _wrap_long_line(line: Line, width: int, indent: int) -> tuple[Line, ...]:
    width = max(width, indent + 4)
    lines: list[Line] = []
    row: list[tuple[str, Role]] = []
    used_width = 0
    for word, role in _split_words(line):
        for piece in _split_long_word(word, width - indent):
            length = cell_len(piece)
            if used_width + length > width and piece.strip():
                lines.append(_merge_spans(row))
                row = [(" " * indent, Role.PLAIN)] if indent else []
                used_width = indent
            elif used_width + length > width:
                continue  # a space at the line's end
            row.append((piece, role))
            used_width += length
    lines.append(_merge_spans(row))
    return tuple(lines)


def truncate_lines(lines: Sequence[Line], max_lines: int, width: int) -> list[Line]:
    """Return the first ``max_lines`` lines. If any are dropped, the last one ends with an ellipsis."""
    if len(lines) <= max_lines:
        return list(lines)
    last_line: list[Span] = []
    available_width = max(0, width - 2)  # without the ellipsis and its space
    for text, role in lines[max_lines - 1]:
        visible_text = text if cell_len(text) <= available_width else set_cell_size(text, available_width)
        last_line.append((visible_text, role))
        available_width = max(0, available_width - cell_len(text))
    return [*lines[: max_lines - 1], (*last_line, (" …", Role.MUTED))]


def _shorten_paths(line: Line) -> Line:
    if not are_host_roots_hidden():
        return line
    return tuple((strip_host_roots(text), role) for text, role in line)


def _split_words(line: Line) -> Iterable[Span]:
    """Split a line into words and runs of spaces, each with its role."""
    for text, role in line:
        start = 0
        for position in range(1, len(text) + 1):
            if position == len(text) or (text[position] == " ") != (text[start] == " "):
                yield text[start:position], role
                start = position


def _split_long_word(word: str, width: int) -> Iterable[str]:
    """Split a word that is longer than a line, if possible after a directory of a path."""
    while cell_len(word) > width:
        piece = set_cell_size(word, width).rstrip(" ") or word[:1]
        if (last_slash := piece.rfind("/")) > 0:
            piece = piece[: last_slash + 1]
        yield piece
        word = word[len(piece) :]
    if word:
        yield word


def _merge_spans(row: list[Span]) -> Line:
    """Merge neighbours of the same role, and strip trailing spaces."""
    merged: list[Span] = []
    previous_role: Role | None = None
    for text, role in row:
        if role is previous_role:
            previous_text, _ = merged[-1]
            merged[-1] = (previous_text + text, role)
        else:
            merged.append((text, role))
        previous_role = role
    if merged:
        last_text, last_role = merged[-1]
        merged[-1] = (last_text.rstrip(" "), last_role)
    return tuple(merged)
