"""Manual pages on the screen: the list, the search, and single pages."""

import re
from dataclasses import replace
from typing import ClassVar

from rich.style import Style
from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, VerticalScroll
from textual.widgets import Input

from etcdtui.manual.pages import (
    TOPIC_GROUPS,
    ManualPage,
    find_page,
    is_topic,
    make_anchor,
    read_page,
    split_sections,
)
from etcdtui.manual.search import SearchHit, compile_query, find_best_page, search_manual
from etcdtui.ui import keys
from etcdtui.ui.documents.page_text import PageText
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.styled_text import Paragraph, Role, Span, fit_to_width, get_palette
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import ItemList, ListEntry

TOPIC_COLUMN_CELLS = 18
EXCERPT_CELLS = 70
WIDTH_CLASSES = [(0, "-narrow"), (120, "-wide")]  # a wide screen has a second column
SEARCH = Binding("slash", "search", "Search", key_display="/", tooltip="Search the whole manual")


class ManualIndex(ItemList):
    """Lists the pages under the headings of their groups.

    A heading belongs to the entry of the first page below it, so the cursor never stops on a heading.
    """

    BINDINGS: ClassVar[list[BindingType]] = [Binding("enter", "choose", "Open")]

    def __init__(self) -> None:
        super().__init__(classes="text")
        entries: list[ListEntry] = []
        self._heading_indexes: set[int] = set()
        for heading, (first_topic, *other_topics) in TOPIC_GROUPS.items():
            self._heading_indexes.add(sum(len(entry.paragraphs) for entry in entries))
            heading_row = Paragraph(((heading, Role.STRONG),))
            entries.append(ListEntry(first_topic, (heading_row, _make_page_row(first_topic))))
            entries += [ListEntry(topic, (_make_page_row(topic),)) for topic in other_topics]
        self.set_items(entries)

    def get_paragraph_style(self, paragraph: int) -> Style:
        if paragraph in self._heading_indexes:
            return self.rich_style
        return super().get_paragraph_style(paragraph)


class SearchResults(ItemList, can_focus=False):
    """A list that is steered from the search field, so its cursor is active without the focus."""

    @property
    def cursor_style(self) -> Style:
        return self.rich_style + get_palette(self).cursor


class BaseManualScreen(BasePage):
    """What the list, the search and the pages share: the search key and the links."""

    CSS_PATH = "../styles/manual.tcss"
    HORIZONTAL_BREAKPOINTS = WIDTH_CLASSES
    BINDINGS: ClassVar[list[BindingType]] = [SEARCH]

    search_text = ""

    def open_section(self, anchor: str) -> None:
        """Follow a link within the page that is shown."""
        raise NotImplementedError

    def action_search(self) -> None:
        self.app.push_screen(ManualSearchScreen(self.search_text))

    @on(PageText.Followed)
    def _follow_link(self, event: PageText.Followed) -> None:
        """Open a link to another page, or copy a web address, since this machine may have no browser."""
        event.stop()
        topic, _, anchor = event.link.partition("#")
        if "://" in event.link:
            copy_text(self, event.link)
        elif topic:
            self.app.push_screen(ManualPageScreen(find_page(topic), anchor))
        else:
            self.open_section(anchor)


class ManualScreen(BaseManualScreen):
    """Lists all pages of the manual. Enter opens the selected one, and a wide screen previews it."""

    AUTO_FOCUS = "ItemList"

    def compose_content(self) -> ComposeResult:
        self.title_bar.set_line(
            (("Manual", Role.STRONG), (" · press Enter to open a page, or / to search", Role.PLAIN))
        )
        with Horizontal():
            yield ManualIndex()
            with VerticalScroll(classes="beside", can_focus=False):
                yield PageText("")

    def on_mount(self) -> None:
        self._preview_selected_page()

    @on(ManualIndex.Moved)
    def _preview_selected_page(self) -> None:
        if topic := self.query_one(ManualIndex).cursor_key:
            self.query_one(PageText).show_markdown(read_page(topic).text)
            self.query_one(VerticalScroll).scroll_home(animate=False)

    def open_section(self, anchor: str) -> None:
        if topic := self.query_one(ManualIndex).cursor_key:
            self.app.push_screen(ManualPageScreen(read_page(topic), anchor))

    @on(ItemList.Chosen)
    def _open_selected_page(self, event: ItemList.Chosen) -> None:
        event.stop()
        self.app.push_screen(ManualPageScreen(read_page(event.key)))


class ManualSearchScreen(BaseManualScreen):
    """Lists the matching sections while the user types. A wide screen previews the selected one."""

    AUTO_FOCUS = "Input"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up", "step(-1)", "Up", show=False),
        Binding("down", "step(1)", "Down", show=False),
        replace(SEARCH, show=False),
    ]

    def __init__(self, search_text: str = "") -> None:
        super().__init__()
        self._field = Input(search_text, compact=True, placeholder="undo, NOSPACE, expired certificate …")
        self._results = SearchResults(classes="text")
        self._hits: list[SearchHit] = []

    def compose_content(self) -> ComposeResult:
        yield self._field
        with Horizontal():
            yield self._results
            with VerticalScroll(classes="beside", can_focus=False):
                yield PageText("")

    def on_mount(self) -> None:
        self._list_hits()

    def action_search(self) -> None:
        self._field.focus()

    def action_step(self, distance: int) -> None:
        self._results.action_step(distance)

    def open_section(self, anchor: str) -> None:
        if self._hits:
            self.app.push_screen(
                ManualPageScreen(self._hits[self._results.cursor].page, anchor, self.search_text)
            )

    @on(Input.Changed)
    def _list_hits(self) -> None:
        self.search_text = self._field.value.strip()
        self._hits = search_manual(self.search_text)
        hint = f" · {len(self._hits)} found · choose with ↑ ↓, and press Enter" if self._hits else ""
        self.title_bar.set_line((("Search the manual", Role.STRONG), (hint, Role.PLAIN)))
        self._results.set_empty_text(
            "Nothing matches. Try fewer or shorter words." if self.search_text else ""
        )
        pattern = compile_query(self.search_text)
        self._results.set_items(
            [ListEntry(str(index), _make_hit_rows(hit, pattern)) for index, hit in enumerate(self._hits)]
        )
        if self._hits:
            self._results.move_cursor_to("0")
        self._preview_selected_hit()

    @on(ItemList.Moved)
    def _preview_selected_hit(self) -> None:
        # This runs for every typed letter, and a whole page takes too long to lay out.
        markdown = self._hits[self._results.cursor].page.opening_text if self._hits else ""
        self.query_one(PageText).show_markdown(markdown, self.search_text)
        self.query_one(VerticalScroll).scroll_home(animate=False)

    @on(Input.Submitted)
    @on(ItemList.Chosen)
    def _open_selected_hit(self, event: Input.Submitted | ItemList.Chosen) -> None:
        event.stop()
        self.open_section("")


class ManualPageScreen(BaseManualScreen):
    """Shows one page of the manual, scrolled to ``section``. Links work with the mouse."""

    AUTO_FOCUS = "#page"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("k", "scroll('up')", "Up", show=False),
        Binding("j", "scroll('down')", "Down", show=False),
        Binding("g", "scroll('home')", "Top", show=False),
        Binding("G", "scroll('end')", "Bottom", show=False),
        keys.COPY,
    ]

    def __init__(self, page: ManualPage, section: str = "", search_text: str = "") -> None:
        super().__init__()
        self.page = page
        self.search_text = search_text
        self.section = section or self.page.section_anchor

    def compose_content(self) -> ComposeResult:
        notice = self.app.restriction.notice
        self.title_bar.set_line((("Manual", Role.STRONG), (f" · {self.page.topic}", Role.PLAIN), *notice))
        with Horizontal():
            with VerticalScroll(id="page"):
                yield PageText(self.page.text, self.search_text)
            with VerticalScroll(classes="beside", can_focus=False):
                yield PageText(_write_outline(self.page.text))

    def action_scroll(self, direction: str) -> None:
        getattr(self.query_one(VerticalScroll), f"action_scroll_{direction}")()

    def action_copy(self) -> None:
        copy_text(self, self.page.text, "The whole page.")

    def on_mount(self) -> None:
        self.call_after_refresh(self._scroll_to_match)

    def open_section(self, anchor: str) -> None:
        line = self.query_one(PageText).find_section_line(anchor)
        self.query_one(VerticalScroll).scroll_to(y=line, animate=False)

    def _scroll_to_match(self) -> None:
        """Start at the section's heading, unless its first match would then be off the screen."""
        text, scroll = self.query_one(PageText), self.query_one(VerticalScroll)
        line = text.find_section_line(self.section)
        match_line = text.find_match_line(line)
        if match_line >= line + scroll.size.height and not is_topic(self.search_text):
            line = match_line - scroll.size.height // 2
        if line:
            scroll.scroll_to(y=line, animate=False)


def make_page_screen(query: str) -> ManualPageScreen:
    """Return the screen for a topic or for the best match. Raises ConfigError if there is none."""
    return ManualPageScreen(find_best_page(query), search_text="" if is_topic(query) else query)


def _make_hit_rows(hit: SearchHit, pattern: re.Pattern[str]) -> tuple[Paragraph, ...]:
    heading = Paragraph(((hit.page.label, Role.STRONG), (f" · {hit.page.topic}", Role.MUTED)), 2)
    excerpt = fit_to_width(f"  {hit.excerpt[:EXCERPT_CELLS]}", EXCERPT_CELLS).rstrip()
    spans: list[Span] = []
    position = 0
    for match in pattern.finditer(excerpt):
        spans += [(excerpt[position : match.start()], Role.PLAIN), (match[0], Role.KEY)]
        position = match.end()
    return heading, Paragraph((*spans, (excerpt[position:], Role.PLAIN)), 2)


def _write_outline(markdown: str) -> str:
    """Return Markdown with links to the sections of a page and to all pages."""
    titles = [section.heading for section in split_sections(markdown) if section.level == 2]
    links = [f"- [{title}](#{make_anchor(title)})" for title in titles]
    blocks = ["### On this page", "\n".join(links)] if links else []
    for heading, topics in TOPIC_GROUPS.items():
        blocks += [f"### {heading}", ", ".join(f"[{topic}]({topic})" for topic in topics)]
    return "\n\n".join(blocks)


def _make_page_row(topic: str) -> Paragraph:
    topic_cell = fit_to_width(f"  {topic}", TOPIC_COLUMN_CELLS)
    return Paragraph(((topic_cell, Role.KEY), (read_page(topic).title, Role.PLAIN)), TOPIC_COLUMN_CELLS)
