"""Base class of pages that run a query in the background, when opened and on r, and show the result."""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar, Generic, TypeVar

from textual.binding import Binding, BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.ui import bindings as keys
from etcdtui.ui.background import in_background
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, muted

T = TypeVar("T")


class AskedScreen(TextPage, Generic[T]):
    """A page that shows the result of a blocking query. Subclasses provide the query, title and text."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("r", "reload", "Refresh", show=True),
        keys.BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(self) -> None:
        super().__init__()
        self.began = 0.0
        self.ended: float | None = None
        self.found: T | None = None  # kept while the query runs again
        self.error: EtcdTuiError | None = None

    def question(self) -> Callable[[], T]:
        """Return the function to call in a thread. It may block."""
        raise NotImplementedError

    def title_line(self) -> Line:
        raise NotImplementedError

    def paragraphs(self) -> list[Paragraph]:
        raise NotImplementedError

    def on_mount(self) -> None:
        self.set_interval(1.0, self._show)
        self._run()

    @property
    def running(self) -> bool:
        return self.ended is None

    def action_again(self) -> None:
        if not self.running:
            self._run()

    def _run(self) -> None:
        self.began, self.ended, self.error = self.app.clock(), None, None
        in_background(self.app, self.question(), self._answered, self._failed, name=type(self).__name__)
        self._show()

    def _answered(self, found: T) -> None:
        self.ended, self.found = self.app.clock(), found
        self._show()

    def _failed(self, error: EtcdTuiError) -> None:
        self.ended, self.found, self.error = self.app.clock(), None, error
        self._show()

    def _show(self) -> None:
        if self.is_running:
            self.title_bar.set_line(self.title_line())
            self.body.set_paragraphs(self.paragraphs())


def waiting(whom: str) -> Paragraph:
    """Render the paragraph that is shown while the query runs."""
    return Paragraph(muted(f"Waiting for {whom}. Press Esc to go back."))
