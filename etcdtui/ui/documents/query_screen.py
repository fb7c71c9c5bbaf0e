"""Base class of pages that run a query in the background, when opened and on r, and show the result."""

from collections.abc import Callable
from typing import ClassVar

from textual.binding import Binding, BindingType

from etcdtui.errors import EtcdTuiError
from etcdtui.ui import keys
from etcdtui.ui.background import run_in_background
from etcdtui.ui.documents.spare_rows import show_members_in_spare_rows
from etcdtui.ui.page import TextPage
from etcdtui.ui.rendering.styled_text import Line, Paragraph, muted_line


class QueryScreen[T](TextPage):
    """A page that shows the result of a blocking query. Subclasses provide the query, title and text."""

    BINDINGS: ClassVar[list[BindingType]] = [Binding("r", "reload", "Refresh", show=True), keys.COPY]

    def __init__(self) -> None:
        super().__init__()
        self.started_at = 0.0
        self.finished_at: float | None = None
        self.result: T | None = None  # kept while the query runs again
        self.error: EtcdTuiError | None = None

    def get_blocking_query(self) -> Callable[[], T]:
        """Return the function to call in a thread. It may block."""
        raise NotImplementedError

    def render_title(self) -> Line:
        raise NotImplementedError

    def render_paragraphs(self) -> list[Paragraph]:
        raise NotImplementedError

    def on_mount(self) -> None:
        self.set_interval(1.0, self._update_page)
        self._start_query()

    @property
    def is_querying(self) -> bool:
        return self.finished_at is None

    def action_reload(self) -> None:
        if not self.is_querying:
            self._start_query()

    def _start_query(self) -> None:
        self.started_at = self.app.clock()
        self.finished_at = None
        self.error = None
        run_in_background(
            self.app,
            self.get_blocking_query(),
            self._handle_result,
            self._handle_error,
            name=type(self).__name__,
        )
        self._update_page()

    def _handle_result(self, result: T) -> None:
        self.finished_at = self.app.clock()
        self.result = result
        self._update_page()

    def _handle_error(self, error: EtcdTuiError) -> None:
        self.finished_at = self.app.clock()
        self.result = None
        self.error = error
        self._update_page()

    def _update_page(self) -> None:
        if self.is_running:  # the page is still open
            self.title_bar.set_line(self.render_title())
            self.body.set_paragraphs(self.render_paragraphs())
            show_members_in_spare_rows(self)

    def on_resize(self) -> None:
        self._update_page()


def render_waiting_note(source: str) -> Paragraph:
    """Render the paragraph that is shown while the query runs."""
    return Paragraph(muted_line(f"Waiting for {source}. Press Esc to go back."))
