"""Manual pages on the screen: the list, and single pages."""

from __future__ import annotations

from typing import ClassVar

from rich.style import Style
from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Horizontal, VerticalScroll

from etcdtui.manual.pages import TOPIC_GROUPS, find_page, read_page
from etcdtui.ui import keys
from etcdtui.ui.documents.page_text import PageText, list_sections
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.styled_text import Paragraph, Role, fit_to_width
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import ItemList, ListEntry

TOPIC_COLUMN_CELLS = 17
WIDTH_CLASSES = [(0, "-narrow"), (120, "-wide")]  # a wide screen has a second column


class ManualIndex(ItemList):
    """Lists the pages under the headings of their groups.

    A heading belongs to the entry of the first page below it, so the cursor never stops on a heading.
    """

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


class ManualScreen(BasePage):
    """Lists all pages of the manual. Enter opens the selected one, and a wide screen previews it."""

    CSS_PATH = "../styles/manual.tcss"
    HORIZONTAL_BREAKPOINTS = WIDTH_CLASSES
    AUTO_FOCUS = "ItemList"
    BINDINGS: ClassVar[list[BindingType]] = [keys.BACK, keys.COMMAND]

    def compose_content(self) -> ComposeResult:
        self.title_bar.set_line(
            (("Manual", Role.STRONG), (" · press Enter to open a page, or use :help TOPIC", Role.PLAIN))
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

    @on(PageText.Followed)
    def _follow_link(self, event: PageText.Followed) -> None:
        event.stop()
        topic, _, section = event.link.partition("#")
        if "://" in event.link:
            copy_text(self, event.link)
        elif topic := topic or self.query_one(ManualIndex).cursor_key or "":
            self.app.push_screen(ManualPageScreen(topic, section))

    @on(ItemList.Chosen)
    def _open_selected_page(self, event: ItemList.Chosen) -> None:
        event.stop()
        self.app.push_screen(ManualPageScreen(event.key))


class ManualPageScreen(BasePage):
    """Shows one page of the manual, scrolled to ``section``. Links work with the mouse."""

    CSS_PATH = "../styles/manual.tcss"
    HORIZONTAL_BREAKPOINTS = WIDTH_CLASSES
    AUTO_FOCUS = "#page"
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("k", "scroll('up')", "Up", show=False),
        Binding("j", "scroll('down')", "Down", show=False),
        Binding("g", "scroll('home')", "Top", show=False),
        Binding("G", "scroll('end')", "Bottom", show=False),
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self, topic: str, section: str = "") -> None:
        super().__init__()
        self.page = find_page(topic)
        self.section = section or self.page.section_anchor

    def compose_content(self) -> ComposeResult:
        notice = self.app.restriction.notice
        self.title_bar.set_line((("Manual", Role.STRONG), (f" · {self.page.topic}", Role.PLAIN), *notice))
        with Horizontal():
            with VerticalScroll(id="page"):
                yield PageText(self.page.text)
            with VerticalScroll(classes="beside", can_focus=False):
                yield PageText(_write_outline(self.page.text))

    def action_scroll(self, direction: str) -> None:
        getattr(self.query_one(VerticalScroll), f"action_scroll_{direction}")()

    def action_copy(self) -> None:
        copy_text(self, self.page.text, "The whole page.")

    def on_mount(self) -> None:
        if self.section:
            self.call_after_refresh(self._scroll_to_section, self.section)

    @on(PageText.Followed)
    def _follow_link(self, event: PageText.Followed) -> None:
        """Open a link to another page, or copy a web address, since this machine may have no browser."""
        event.stop()
        if "://" in event.link:
            copy_text(self, event.link)
            return
        topic, _, section = event.link.partition("#")
        if topic:
            self.app.push_screen(ManualPageScreen(topic, section))
        else:
            self._scroll_to_section(section)

    def _scroll_to_section(self, section: str) -> None:
        line = self.query_one(PageText).find_section_line(section)
        self.query_one(VerticalScroll).scroll_to(y=line, animate=False)


def _write_outline(markdown: str) -> str:
    """Return Markdown with links to the sections of a page and to all pages."""
    links = [f"- [{title}](#{anchor})" for title, anchor in list_sections(markdown)]
    blocks = ["### On this page", "\n".join(links)] if links else []
    for heading, topics in TOPIC_GROUPS.items():
        blocks += [f"### {heading}", ", ".join(f"[{topic}]({topic})" for topic in topics)]
    return "\n\n".join(blocks)


def _make_page_row(topic: str) -> Paragraph:
    topic_cell = fit_to_width(f"  {topic}", TOPIC_COLUMN_CELLS)
    return Paragraph(((topic_cell, Role.KEY), (read_page(topic).title, Role.PLAIN)), TOPIC_COLUMN_CELLS)
