"""Exports a screen as SVG in which every cell is in its place, whatever fonts the viewer has.

Lines, blocks, braille and the status symbols are shapes, and each letter has its own position.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from html import escape
from itertools import groupby
from typing import Any

from rich.cells import cell_len
from rich.segment import Segment
from rich.style import Style
from textual.app import App

from screenshots.cell_shapes import CELL_HEIGHT, CELL_WIDTH, draw_shape

MARGIN = 10  # pixels around the cells
BASELINE = 14  # pixels below the top of a cell
FONT = "font-family=\"'DejaVu Sans Mono',Menlo,Consolas,'Liberation Mono',monospace\" font-size=\"15\""


@dataclass(frozen=True, slots=True)
class Cell:
    """One cell of the terminal. The cell after a wide character has no text."""

    text: str
    colour: str
    background: str
    attributes: str = ""  # of its SVG text element


@dataclass(frozen=True, slots=True)
class Screenshot:
    rows: Sequence[Sequence[Cell]]
    background: str

    @property
    def size(self) -> tuple[int, int]:
        """The width and height in pixels."""
        return len(self.rows[0]) * CELL_WIDTH + 2 * MARGIN, len(self.rows) * CELL_HEIGHT + 2 * MARGIN


def capture_screen(app: App[Any]) -> Screenshot:
    """Return the cells that the app shows. Textual has no public way to read them."""
    strips = app.screen._compositor.render_strips()
    rows = [[cell for segment in strip for cell in _split_segment(app, segment)] for strip in strips]
    return Screenshot(rows, app.theme_variables["background"].lower())


def _split_segment(app: App[Any], segment: Segment) -> list[Cell]:
    style = segment.style or Style()
    colour, background = app.theme_variables["foreground"].lower(), app.theme_variables["background"].lower()
    if style.color and not style.color.is_default:
        colour = style.color.get_truecolor(app.ansi_theme).hex
    if style.bgcolor and not style.bgcolor.is_default:
        background = style.bgcolor.get_truecolor(app.ansi_theme, foreground=False).hex
    if style.reverse:
        colour, background = background, colour
    attributes = {
        ' font-weight="bold"': style.bold,
        ' font-style="italic"': style.italic,
        ' text-decoration="underline"': style.underline,
        ' opacity=".6"': style.dim,
    }
    attribute_text = "".join(text for text, is_set in attributes.items() if is_set)
    texts: list[str] = []
    for character in segment.text:
        if width := cell_len(character):
            texts += [character, ""][:width]
        elif texts and character.isprintable():
            texts[-1] += character  # a combining mark
    return [Cell(text, colour, background, attribute_text) for text in texts]


def remove_text(screenshot: Screenshot, pattern: str) -> Screenshot:
    """Cut every match out of its row. The text after it moves left, up to a border or another background."""
    rows = []
    for row in map(list, screenshot.rows):
        text = "".join(cell.text[:1] or " " for cell in row)
        for match in reversed(list(re.finditer(pattern, text))):
            background = row[match.start()].background
            end = match.end()
            while end < len(row) and row[end].text != "│" and row[end].background == background:
                end += 1
            blanks = [replace(row[end - 1], text=" ")] * len(match[0])
            row[match.start() : end] = row[match.end() : end] + blanks
        rows.append(row)
    return replace(screenshot, rows=rows)


def render_svg(screenshot: Screenshot, id_prefix: str = "u") -> str:
    """Return a complete SVG document that refers to no other file."""
    width, height = screenshot.size
    characters = {cell.text for row in screenshot.rows for cell in row if not cell.text.isascii()}
    shapes = {text: shape for text in sorted(characters) if (shape := draw_shape(text)) is not None}
    elements = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" {FONT} style="font-variant-ligatures:none">',
        "<defs>",
        *(f'<g id="{id_prefix}{ord(text[0]):x}">{shape}</g>' for text, shape in shapes.items()),
        "</defs>",
        f'<rect width="{width}" height="{height}" rx="8" fill="{screenshot.background}"/>',
    ]
    for draw_row, argument in ((_draw_backgrounds, screenshot.background), (_draw_characters, id_prefix)):
        for number, row in enumerate(screenshot.rows):
            elements.append("".join(draw_row(row, MARGIN + number * CELL_HEIGHT, argument)))
    return "\n".join([*filter(None, elements), "</svg>\n"])


def _draw_backgrounds(row: Sequence[Cell], y: int, default_background: str) -> Iterator[str]:
    x = MARGIN
    for background, cells in groupby(row, lambda cell: cell.background):
        width = len(list(cells)) * CELL_WIDTH
        if background != default_background:
            yield (
                f'<rect x="{x}" y="{y}" width="{width}" height="{CELL_HEIGHT}" fill="{background}" '
                'shape-rendering="crispEdges"/>'
            )
        x += width


def _draw_characters(row: Sequence[Cell], y: int, id_prefix: str) -> Iterator[str]:
    """Draw each word as one element. Other characters stand alone, as a fallback font may be wider."""

    def group_key(cell: Cell) -> tuple[str, str, str]:
        is_letter = cell.text.isascii() and bool(cell.text.strip())
        return "word" if is_letter else cell.text, cell.colour, cell.attributes

    x = MARGIN
    for (kind, colour, attributes), group in groupby(row, group_key):
        texts = [cell.text for cell in group]
        positions = range(x, x + len(texts) * CELL_WIDTH, CELL_WIDTH)
        x = positions.stop
        look = f'y="{y + BASELINE}" fill="{colour}"{attributes}'
        if kind == "word":
            yield f'<text x="{" ".join(map(str, positions))}" {look}>{escape("".join(texts))}</text>'
        elif kind == "─":  # one element for the whole line keeps the file small
            yield f'<path d="M{positions.start} {y + 9.5}H{positions.stop}" stroke="{colour}"/>'
        elif not kind.strip():
            continue
        elif draw_shape(kind) is not None:
            uses = "".join(
                f'<use href="#{id_prefix}{ord(kind[0]):x}" x="{left}" y="{y}"/>' for left in positions
            )
            yield f'<g color="{colour}">{uses}</g>'
        else:
            for left in positions:
                middle = left + cell_len(kind) * CELL_WIDTH / 2
                yield f'<text x="{middle}" text-anchor="middle" {look}>{escape(kind)}</text>'
