"""Texts in the borders of the panes: titles with tabs for the hidden panes, and clickable keys."""

from collections.abc import Collection
from functools import lru_cache

from textual.content import Content
from textual.style import Style

from etcdtui.ui.dashboard.layout import EVENTS, PANE_TITLES
from etcdtui.ui.widgets.footer import KeyHint

_TAB_TITLES = {**PANE_TITLES, EVENTS: "6 Events"}  # All of them must fit into 80 columns.


def make_title_with_tabs(pane: int, hidden_panes: Collection[int]) -> Content:
    """Return a pane's own title, followed by those of the hidden panes, which a click opens."""
    titles = []
    for number in (pane, *sorted(hidden_panes)):
        is_brief = number != pane or len(hidden_panes) == len(PANE_TITLES) - 1
        title = Content(_TAB_TITLES[number] if is_brief else PANE_TITLES[number])
        if number != pane:
            title = title.stylize(Style(bold=False, dim=True) + _make_click_style(f"app.go_to({number})"))
        elif hidden_panes:
            title = Content(f"[{title.plain}]")
        titles.append(title)
    return Content("  ").join(titles)


@lru_cache(maxsize=8)
def make_key_buttons(hints: tuple[KeyHint, ...]) -> Content:
    """Return keys with their labels. A click presses the key."""
    buttons = (
        Content.assemble((hint.name, "bold $footer-key-foreground"), f" {hint.label}").stylize(
            _make_click_style(f"app.simulate_key({hint.key!r})")
        )
        for hint in hints
    )
    return Content("  ").join(buttons)


def _make_click_style(action: str) -> Style:
    return Style.from_meta({"@click": action})
