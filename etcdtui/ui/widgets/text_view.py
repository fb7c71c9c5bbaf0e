"""Scrollable text."""

from typing import Any, ClassVar

from textual.binding import Binding, BindingType

from etcdtui.ui.widgets.wrapped import WrappedView


class TextView(WrappedView):
    """Shows paragraphs one below another. ``follow`` keeps the end visible until the user scrolls up."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("k", "scroll_up", "Up", show=False),
        Binding("j", "scroll_down", "Down", show=False),
        Binding("g", "scroll_home", "Top", show=False),
        Binding("G", "scroll_end", "Bottom", show=False),
    ]

    def __init__(self, *, follow: bool = False, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.follow = follow

    def _rewrap(self) -> None:
        self._was_at_end = self.scroll_offset.y >= self.max_scroll_y - 1
        super()._rewrap()

    def handle_line_count_change(self) -> None:
        if self.follow and self._was_at_end:
            self.call_after_refresh(self.scroll_end, animate=False)
