"""Pages that read backups in the background, with progress, result and cancellation."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Generic, TypeVar

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.text import age, clean
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.page import Page
from etcdtui.ui.rendering.document_rows import failure
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role
from etcdtui.ui.widgets.bar import Bar

T = TypeVar("T")
EVERY = 0.25  # seconds between updates of the progress


class BackgroundTask(Generic[T]):
    """A call that starts at once in a thread. ``on_finished`` is called on the event loop when it ends."""

    def __init__(
        self,
        app: BaseApp,
        call: Callable[[ReadProgress], T],
        moved: Callable[[], None],
        *,
        name: str,
        doing: str = "reading",
    ) -> None:
        self.look = ReadProgress()
        self.result: T | None = None
        self.error: EtcdTuiError | None = None
        self._moved, self._clock, self._doing = moved, app.clock, doing
        self._began, self.running = app.clock(), True
        in_background(app, lambda: call(self.look), self._done, self._failed, name=name)

    @property
    def stopped(self) -> bool:
        return isinstance(self.error, Cancelled)

    def stop(self) -> None:
        """Request a cancellation; returns at once. Partial results are discarded."""
        self.look.stop()

    def line(self) -> Line:
        """Render the progress line, which is empty once the task has finished."""
        if not self.running:
            return ()
        look, seconds = self.look, age(self._clock() - self._began)
        far = f" {100 * look.done // look.total} %" if look.total else ""
        if look.stopped():
            return ("◌ ", Role.ADVICE), (f"stopping · {seconds}", Role.PLAIN)
        return (
            ("◌ ", Role.ADVICE),
            (f"{self._doing} {clean(look.what, 120) or '…'}{far} · {seconds} · ", Role.PLAIN),
            ("x", Role.KEY),
            (" to stop", Role.PLAIN),
        )

    def trouble(self) -> list[Paragraph]:
        """Explain why there is no result. Return nothing unless the task failed or was cancelled."""
        if self.error is None:
            return []
        if self.stopped:
            return [Paragraph((("– ", Role.MUTED), ("Stopped before it finished.", Role.MUTED)), 2)]
        return failure(self.error.message, self.error.hint)

    def _done(self, result: T) -> None:
        self.result = result
        self._ended()

    def _failed(self, error: EtcdTuiError) -> None:
        self.error = error
        self._ended()

    def _ended(self) -> None:
        self.running = False
        self._moved()


class ReadingPage(Page):
    """A page that shows the progress of its background tasks, and stops them on x or when it closes.

    Subclasses include ``progress_bar`` in their layout.
    """

    CSS_PATH = "../styles/backup.tcss"

    def __init__(self) -> None:
        super().__init__()
        self.progress = Bar(classes="progress")
        self._works: list[BackgroundTask[Any]] = []

    def show(self) -> None:
        """Show what has been read."""
        raise NotImplementedError

    def read(self, call: Callable[[ReadProgress], T], name: str, doing: str = "reading") -> BackgroundTask[T]:
        work = BackgroundTask(self.app, call, self._changed, name=name, doing=doing)
        self._works = [*(other for other in self._works if other.running), work]
        self.refresh_bindings()
        return work

    @property
    def reading(self) -> bool:
        return any(work.running for work in self._works)

    def on_mount(self) -> None:
        self.set_interval(EVERY, self.show_progress)
        self.show_progress()

    def on_unmount(self) -> None:
        self.action_stop()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action != "stop" or self.reading

    def action_stop(self) -> None:
        for work in self._works:
            work.stop()

    def show_progress(self) -> None:
        self.progress.set_lines([work.line() for work in self._works if work.running])

    def _changed(self) -> None:
        if self.is_running:
            self.show()
            self.show_progress()
            self.refresh_bindings()
