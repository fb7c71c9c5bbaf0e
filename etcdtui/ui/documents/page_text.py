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

MIN_PAGE_WIDTH = 20  # cells; a page on a narrower screen is cut off
COLUMN_GAP = 3  # cells between the columns of a table
MIN_COLUMN_WIDTH = 8  # cells
_INLINE_STYLES = {"code_inline": ".page--code", "strong": "bold", "em": "italic"}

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
        self._page_layout = PageLayout(markdown, self._highlight_code)
        super().__init__(self._page_layout)

    def show_markdown(self, markdown: str) -> None:
        self._page_layout = PageLayout(markdown, self._highlight_code)
        self.update(self._page_layout)

    def find_section_line(self, anchor: str) -> int:
        """Return the line at which the section with this anchor starts, or 0 if there is none."""
        self._page_layout.lay_out(self.size.width)
        return self._page_layout.sections.get(anchor, 0)

    def action_link(self, link: str) -> None:
        self.post_message(self.Followed(link))

    def get_selection(self, selection: Selection) -> tuple[str, str]:
        return selection.extract(self._page_layout.lay_out(self.size.width).plain), "\n"

    def _highlight_code(self, code: str, language: str) -> Content:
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

    def lay_out(self, width: int) -> Content:
        """Return the whole text, laid out for this width."""
        if width != self._width:
            lines: list[Content] = []
            self.sections = {}
            for block in self._blocks:
                if block.type == "heading":
                    self.sections.setdefault(_make_anchor(block), len(lines))
                lines += [*_render_block(block, max(width, MIN_PAGE_WIDTH), self._highlight), Content()]
            self._width = width
            self._text = Content("\n").join(lines[:-1])  # without the blank line after the last block
        return self._text

    def get_optimal_width(self, rules: RulesMap, container_width: int) -> int:
        return container_width

    def get_height(self, rules: RulesMap, width: int) -> int:
        return self.lay_out(width).plain.count("\n") + 1

    def render_strips(
        self, width: int, height: int | None, style: Style, options: RenderOptions
    ) -> list[Strip]:
        return self.lay_out(width).render_strips(width, height, style, options)


def list_sections(markdown: str) -> list[tuple[str, str]]:
    """Return the title and the anchor of each second-level heading."""
    blocks = SyntaxTreeNode(MarkdownIt().parse(markdown)).children
    headings = [block for block in blocks if block.type == "heading" and block.markup == "##"]
    return [(_render_inline(heading).plain, _make_anchor(heading)) for heading in headings]


def _render_block(block: SyntaxTreeNode, width: int, highlight: Highlight) -> list[Content]:
    match block.type:
        case "heading":
            level = min(len(block.markup), 3)  # the markup is "#", "##" and so on
            return _render_inline(block).stylize(f".page--heading-{level}").wrap(width)
        case "bullet_list" | "ordered_list":
            return _render_list(block, width, highlight)
        case "table":
            return _render_table(block, width)
        case "fence":
            return _render_code_block(highlight(block.content.rstrip("\n"), block.info), width)
    return _render_inline(block).wrap(width)


def _render_inline(node: SyntaxTreeNode) -> Content:
    """Return the styled text of a node and its children."""
    if node.type == "softbreak":
        return Content(" ")
    text = Content().join(map(_render_inline, node.children)) if node.children else Content(node.content)
    if node.type == "link":
        return text.stylize(Style.from_meta({"@click": f"link({node.attrs['href']!r})"}))
    return text.stylize(_INLINE_STYLES.get(node.type, ""))


def _make_anchor(heading: SyntaxTreeNode) -> str:
    """Return the name by which links refer to a heading, as on GitHub."""
    return re.sub(r"[^\w -]", "", _render_inline(heading).plain).lower().replace(" ", "-")


def _render_list(block: SyntaxTreeNode, width: int, highlight: Highlight) -> list[Content]:
    """Render each item of a list beside its bullet or number."""
    markers = [f"{item.info}." if item.info else "•" for item in block.children]
    indent = max(map(len, markers)) + 1
    lines: list[Content] = []
    for marker, item in zip(markers, block.children, strict=True):
        first_line, *other_lines = [
            line for part in item.children for line in _render_block(part, width - indent, highlight)
        ]
        lines.append(Content.styled(f"{marker:>{indent - 1}} ", ".page--marker") + first_line)
        lines += [line.pad_left(indent) for line in other_lines]
    return lines


def _render_table(block: SyntaxTreeNode, width: int) -> list[Content]:
    """Render a table. If the columns are too wide together, the widest ones wrap."""
    table = [[_render_inline(cell) for cell in row.children] for row in block.walk() if row.type == "tr"]
    table[0] = [title.stylize(".page--columns") for title in table[0]]
    widths = [max(cell.cell_length for cell in column) for column in zip(*table, strict=True)]
    while sum(widths) + COLUMN_GAP * (len(widths) - 1) > width and max(widths) > MIN_COLUMN_WIDTH:
        widths[widths.index(max(widths))] -= 1
    lines: list[Content] = []
    for row in table:
        wrapped = [cell.wrap(column_width) for cell, column_width in zip(row, widths, strict=True)]
        for parts in zip_longest(*wrapped, fillvalue=Content()):
            cells = [
                part.pad_right(column_width + COLUMN_GAP - part.cell_length)
                for part, column_width in zip(parts, widths, strict=True)
            ]
            lines.append(Content().join(cells).rstrip())
    return lines


def _render_code_block(code: Content, width: int) -> list[Content]:
    """Render code on its own background, which spans the full width."""
    wrapped = [part for line in code.split(allow_blank=True) for part in line.wrap(width - 2)]
    return [line.pad(1, width - 1 - line.cell_length).stylize_before(".page--example") for line in wrapped]
