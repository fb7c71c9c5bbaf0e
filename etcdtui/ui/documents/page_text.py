"""Renders a manual page in a single widget. One widget for each table cell would make it slow to open."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from itertools import zip_longest
from typing import ClassVar

from markdown_it import MarkdownIt
from markdown_it.tree import SyntaxTreeNode
from textual.content import Content
from textual.css.styles import RulesMap
from textual.message import Message
from textual.selection import Selection
from textual.strip import Strip
from textual.style import Style
from textual.visual import RenderOptions, Visual
from textual.widgets import Static

LEAST = 20  # cells; a page on a narrower screen is cut off
GAP = 3  # cells between the columns of a table
NARROW = 8  # cells
_MARKS = {"code_inline": ".page--code", "strong": "bold", "em": "italic"}

Highlight = Callable[[str, str], Content]


class PageText(Static):
    """Markdown wrapped to the width of its container. Links work with the mouse."""

    COMPONENT_CLASSES: ClassVar[set[str]] = {
        "page--heading-1",
        "page--heading-2",
        "page--heading-3",
        "page--columns",
        "page--marker",
        "page--code",
        "page--example",
    }

    @dataclass
    class Followed(Message):
        """A link was clicked."""

        link: str

    def __init__(self, markdown: str) -> None:
        self._page = PageLayout(markdown, self._highlighted)
        super().__init__(self._page)

    def line_of(self, anchor: str) -> int:
        """Return the line at which the section with this anchor starts, or 0 if there is none."""
        self._page.at(self.size.width)
        return self._page.sections.get(anchor, 0)

    def action_link(self, link: str) -> None:
        self.post_message(self.Followed(link))

    def get_selection(self, selection: Selection) -> tuple[str, str]:
        return selection.extract(self._page.at(self.size.width).plain), "\n"

    def _highlighted(self, code: str, language: str) -> Content:
        from textual import highlight  # loads slowly, and not every page has an example

        theme = highlight.HighlightTheme
        if self.app.native_ansi_color:
            dark = self.app.current_theme.dark
            theme = highlight.ANSIDarkHighlightTheme if dark else highlight.ANSILightHighlightTheme
        return highlight.highlight(code, language=language, theme=theme)


class PageLayout(Visual):
    """Blocks with an empty line between them, laid out again when the width changes."""

    def __init__(self, markdown: str, highlight: Highlight) -> None:
        self._blocks = SyntaxTreeNode(MarkdownIt().enable("table").parse(markdown)).children
        self._highlight = highlight
        self._width, self._text = 0, Content()
        self.sections: dict[str, int] = {}  # the first line of each section, by anchor

    def at(self, width: int) -> Content:
        """Return the whole text, laid out for this width."""
        if width != self._width:
            lines: list[Content] = []
            self.sections = {}
            for block in self._blocks:
                if block.type == "heading":
                    self.sections.setdefault(_anchor(block), len(lines))
                lines += [*_lines(block, max(width, LEAST), self._highlight), Content()]
            self._width, self._text = width, Content("\n").join(lines[:-1])
        return self._text

    def get_optimal_width(self, rules: RulesMap, container_width: int) -> int:
        return container_width

    def get_height(self, rules: RulesMap, width: int) -> int:
        return self.at(width).plain.count("\n") + 1

    def render_strips(
        self, width: int, height: int | None, style: Style, options: RenderOptions
    ) -> list[Strip]:
        return self.at(width).render_strips(width, height, style, options)


def _lines(block: SyntaxTreeNode, width: int, highlight: Highlight) -> list[Content]:
    match block.type:
        case "heading":
            return _content(block).stylize(f".page--heading-{min(len(block.markup), 3)}").wrap(width)
        case "bullet_list" | "ordered_list":
            return _items(block, width, highlight)
        case "table":
            return _rows(block, width)
        case "fence":
            return _example(highlight(block.content.rstrip("\n"), block.info), width)
    return _content(block).wrap(width)


def _content(node: SyntaxTreeNode) -> Content:
    """Return the styled text of a node and its children."""
    if node.type == "softbreak":
        return Content(" ")
    text = Content().join(map(_content, node.children)) if node.children else Content(node.content)
    if node.type == "link":
        return text.stylize(Style.from_meta({"@click": f"link({node.attrs['href']!r})"}))
    return text.stylize(_MARKS.get(node.type, ""))


def _anchor(heading: SyntaxTreeNode) -> str:
    """Return the name by which links refer to a heading, as on GitHub."""
    return re.sub(r"[^\w -]", "", _content(heading).plain).lower().replace(" ", "-")


def _items(block: SyntaxTreeNode, width: int, highlight: Highlight) -> list[Content]:
    """Render each item of a list beside its bullet or number."""
    markers = [f"{item.info}." if item.info else "•" for item in block.children]
    indent = max(map(len, markers)) + 1
    lines: list[Content] = []
    for marker, item in zip(markers, block.children, strict=True):
        first, *others = [line for part in item.children for line in _lines(part, width - indent, highlight)]
        lines.append(Content.styled(f"{marker:>{indent - 1}} ", ".page--marker") + first)
        lines += [line.pad_left(indent) for line in others]
    return lines


def _rows(block: SyntaxTreeNode, width: int) -> list[Content]:
    """Render a table. If the columns are too wide together, the widest ones wrap."""
    table = [[_content(cell) for cell in row.children] for row in block.walk() if row.type == "tr"]
    table[0] = [title.stylize(".page--columns") for title in table[0]]
    widths = [max(cell.cell_length for cell in column) for column in zip(*table, strict=True)]
    while sum(widths) + GAP * (len(widths) - 1) > width and max(widths) > NARROW:
        widths[widths.index(max(widths))] -= 1
    lines: list[Content] = []
    for row in table:
        wrapped = [cell.wrap(wide) for cell, wide in zip(row, widths, strict=True)]
        for parts in zip_longest(*wrapped, fillvalue=Content()):
            cells = [
                part.pad_right(wide + GAP - part.cell_length)
                for part, wide in zip(parts, widths, strict=True)
            ]
            lines.append(Content().join(cells).rstrip())
    return lines


def _example(code: Content, width: int) -> list[Content]:
    """Render code on its own background, which spans the full width."""
    wrapped = [part for line in code.split(allow_blank=True) for part in line.wrap(width - 2)]
    return [line.pad(1, width - 1 - line.cell_length).stylize_before(".page--example") for line in wrapped]
