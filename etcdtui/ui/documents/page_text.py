"""Renders a manual page in a single widget. One widget for each table cell would make it slow to open."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache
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

from etcdtui.manual.pages import make_anchor
from etcdtui.manual.search import compile_query

MIN_PAGE_WIDTH = 20  # cells; a page on a narrower screen is cut off
COLUMN_GAP = 3  # cells between the columns of a table
MIN_COLUMN_WIDTH = 8  # cells
_INLINE_STYLES = {"code_inline": ".page--code", "strong": "bold", "em": "italic"}
SCREEN_LANGUAGE = "screen"  # of a code block that quotes etcdtui's own screen
_TERMINAL_STYLES: dict[str | Style, Style] = {
    ".page--heading-1": Style(bold=True, underline=True),
    ".page--heading-2": Style(bold=True, underline=True),
    ".page--heading-3": Style(bold=True),
    ".page--columns": Style(bold=True),
    ".page--code": Style.parse("ansi_cyan"),
    "bold": Style(bold=True),
    "italic": Style(italic=True),
}

Highlight = Callable[[str, str], Content]


class PageText(Static):
    """Markdown wrapped to the width of its container, with the words of ``query`` marked."""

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

    def __init__(self, markdown: str, query: str = "") -> None:
        self._page_layout = PageLayout(markdown, self._highlight_code, query)
        super().__init__(self._page_layout)

    def show_markdown(self, markdown: str, query: str = "") -> None:
        self._page_layout = PageLayout(markdown, self._highlight_code, query)
        self.update(self._page_layout)

    def find_section_line(self, anchor: str) -> int:
        """Return the line at which the section with this anchor starts, or 0 if there is none."""
        self._page_layout.lay_out(self.size.width)
        return self._page_layout.sections.get(anchor, 0)

    def find_match_line(self, start: int) -> int:
        """Return the first line from ``start`` on that has a marked word, or else ``start``."""
        lines = self._page_layout.lay_out(self.size.width).plain.split("\n")
        pattern = self._page_layout.match_pattern
        return next((number for number in range(start, len(lines)) if pattern.search(lines[number])), start)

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

    def __init__(self, markdown: str, highlight: Highlight, query: str = "") -> None:
        self._markdown = markdown  # parsed at the first layout, which a hidden preview never gets
        self.match_pattern = compile_query(query)
        self._highlight = highlight
        self._width, self._text = 0, Content()
        self.sections: dict[str, int] = {}  # the first line of each section, by anchor

    def lay_out(self, width: int) -> Content:
        """Return the whole text, laid out for this width."""
        if width != self._width:
            lines: list[Content] = []
            self.sections = {}
            for block in _parse_blocks(self._markdown):
                if block.type == "heading":
                    self.sections.setdefault(make_anchor(_render_inline(block).plain), len(lines))
                lines += [*_render_block(block, max(width, MIN_PAGE_WIDTH), self._highlight), Content()]
            self._width = width
            text = Content("\n").join(lines[:-1])  # without the blank line after the last block
            self._text = text.highlight_regex(self.match_pattern, style=Style(reverse=True))
        return self._text

    def get_optimal_width(self, rules: RulesMap, container_width: int) -> int:
        return container_width

    def get_height(self, rules: RulesMap, width: int) -> int:
        return self.lay_out(width).plain.count("\n") + 1

    def render_strips(
        self, width: int, height: int | None, style: Style, options: RenderOptions
    ) -> list[Strip]:
        return self.lay_out(width).render_strips(width, height, style, options)


def render_for_terminal(markdown: str, width: int, *, styled: bool) -> str:
    """Lay out Markdown for a pager. Code is neither wrapped nor indented, so that it can be copied."""
    blocks: list[str] = []
    for block in _parse_blocks(markdown):
        if block.type == "fence" and block.info != SCREEN_LANGUAGE:
            lines = [Content.styled(line, ".page--code") for line in block.content.splitlines()]
        else:
            lines = _render_block(block, max(width, MIN_PAGE_WIDTH), lambda code, _: Content(code))
        if block.type == "heading" and not styled:
            lines.append(Content("-" * lines[0].cell_length))
        blocks.append("\n".join(_format_ansi(line) if styled else line.plain.rstrip() for line in lines))
    return "\n\n".join(blocks) + "\n"


def _format_ansi(line: Content) -> str:
    parts = line.rstrip().render(end="", parse_style=lambda name: _TERMINAL_STYLES.get(name, Style()))
    return "".join(style.rich_style.render(text) for text, style in parts)


@lru_cache(maxsize=8)  # the next letter of a search usually finds the same section
def _parse_blocks(markdown: str) -> tuple[SyntaxTreeNode, ...]:
    return tuple(SyntaxTreeNode(MarkdownIt().enable("table").parse(markdown)).children)


def _render_block(block: SyntaxTreeNode, width: int, highlight: Highlight) -> list[Content]:
    match block.type:
        case "heading":
            level = min(len(block.markup), 3)  # the markup is "#", "##" and so on
            return _render_inline(block).stylize(f".page--heading-{level}").wrap(width)
        case "bullet_list" | "ordered_list":
            return _render_list(block, width, highlight)
        case "table":
            return _render_table(block, width)
        case "fence" if block.info == SCREEN_LANGUAGE:
            margin = Content.styled("│ ", ".page--marker")
            return [
                margin + part for line in block.content.splitlines() for part in Content(line).wrap(width - 2)
            ]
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
