"""Manual pages on the screen: the list, and single pages."""

from __future__ import annotations

from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import VerticalScroll

from etcdtui.manual.pages import page, pages
from etcdtui.ui import bindings as keys
from etcdtui.ui.documents.page_text import PageText
from etcdtui.ui.page import Page
from etcdtui.ui.read_only import NOTICE
from etcdtui.ui.rendering.styled_text import Paragraph, Role, fit
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.item_list import Item, Listing


class ManualScreen(Page):
    """Lists all pages of the manual. Enter opens the selected one."""

    AUTO_FOCUS = "ItemList"
    BINDINGS: ClassVar[list[BindingType]] = [keys.BACK, keys.COMMAND]

    def parts(self) -> ComposeResult:
        self.title_bar.set_line(
            (("Manual", Role.STRONG), (" · press Enter to open a page, or use :help TOPIC", Role.PLAIN))
        )
        listing = Listing(classes="text")
        listing.set_items([_item(each.topic, each.title) for each in pages()])
        yield listing

    @on(Listing.Chosen)
    def _chosen(self, event: Listing.Chosen) -> None:
        event.stop()
        self.app.push_screen(PageScreen(event.key))


class PageScreen(Page):
    """Shows one page of the manual, scrolled to ``section``. Links work with the mouse."""

    CSS_PATH = "../styles/manual.tcss"
    AUTO_FOCUS = "VerticalScroll"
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
        self.page, self.section = page(topic), section

    def parts(self) -> ComposeResult:
        notice = NOTICE if self.app.cluster.read_only else ()
        self.title_bar.set_line((("Manual", Role.STRONG), (f" · {self.page.topic}", Role.PLAIN), *notice))
        with VerticalScroll():
            yield PageText(self.page.text)

    def action_scroll(self, where: str) -> None:
        getattr(self.query_one(VerticalScroll), f"action_scroll_{where}")()

    def action_copy(self) -> None:
        copy_text(self, self.page.text, "The whole page.")

    def on_mount(self) -> None:
        if self.section:
            self.call_after_refresh(self._go_to, self.section)

    @on(PageText.Followed)
    def _followed(self, event: PageText.Followed) -> None:
        """Open a link to another page, or copy a web address, since this machine may have no browser."""
        event.stop()
        if "://" in event.link:
            copy_text(self, event.link)
            return
        topic, _, section = event.link.partition("#")
        if topic:
            self.app.push_screen(PageScreen(topic, section))
        else:
            self._go_to(section)

    def _go_to(self, section: str) -> None:
        line = self.query_one(PageText).line_of(section)
        self.query_one(VerticalScroll).scroll_to(y=line, animate=False)


def _item(topic: str, title: str) -> Item:
    line = ((fit(topic, 14), Role.KEY), (title, Role.PLAIN))
    return Item(topic, (Paragraph(line, 14),))
