"""Pages that read backups in the background, with progress, result and cancellation."""

from collections.abc import Callable
from typing import Any

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.page import BasePage
from etcdtui.ui.rendering.document_rows import render_error
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role
from etcdtui.ui.widgets.bar import Bar

PROGRESS_INTERVAL = 0.25  # seconds between updates of the progress


class BackgroundTask[T]:
    """A call that starts at once in a thread. ``on_finished`` is called on the event loop when it ends."""

    def __init__(
        self,
        app: BaseApp,
        call: Callable[[ReadProgress], T],
        on_finished: Callable[[], None],
        *,
        name: str,
        activity: str = "reading",
    ) -> None:
        self.progress = ReadProgress()
        self.result: T | None = None
        self.error: EtcdTuiError | None = None
        self._on_finished = on_finished
        self._clock = app.clock
        self._activity = activity
        self._started_at = app.clock()
        self.running = True
        run_in_background(app, lambda: call(self.progress), self._store_result, self._store_error, name=name)

    @property
    def was_cancelled(self) -> bool:
        return isinstance(self.error, Cancelled)

    def stop(self) -> None:
        """Request a cancellation; returns at once. Partial results are discarded."""
        self.progress.stop()

    def render_progress(self) -> Line:
        """Render the progress line, which is empty once the task has finished."""
        if not self.running:
            return ()
        progress = self.progress
        elapsed = format_short_duration(self._clock() - self._started_at)
        percentage = f" {100 * progress.done // progress.total} %" if progress.total else ""
        if progress.is_stopped():
            return ("◌ ", Role.ADVICE), (f"stopping · {elapsed}", Role.PLAIN)
        label = sanitize(progress.label, 120) or "…"
        return (
            ("◌ ", Role.ADVICE),
            (f"{self._activity} {label}{percentage} · {elapsed} · ", Role.PLAIN),
            ("x", Role.KEY),
            (" to stop", Role.PLAIN),
        )

    def render_failure(self) -> list[Paragraph]:
        """Explain why there is no result. Return nothing unless the task failed or was cancelled."""
        if self.error is None:
            return []
        if self.was_cancelled:
            return [Paragraph((("– ", Role.MUTED), ("Stopped before it finished.", Role.MUTED)), 2)]
        return render_error(self.error.message, self.error.hint)

    def _store_result(self, result: T) -> None:
        self.result = result
        self._finish()

    def _store_error(self, error: EtcdTuiError) -> None:
        self.error = error
        self._finish()

    def _finish(self) -> None:
        self.running = False
        self._on_finished()


class ReadingPage(BasePage):
    """A page that shows the progress of its background tasks, and stops them on x or when it closes.

    Subclasses include ``progress_bar`` in their layout.
    """

    CSS_PATH = "../styles/backup.tcss"

    def __init__(self) -> None:
        super().__init__()
        self.progress_bar = Bar(classes="progress")
        self._background_tasks: list[BackgroundTask[Any]] = []

    def show_results(self) -> None:
        """Show what has been read."""
        raise NotImplementedError

    def start_task[T](
        self, call: Callable[[ReadProgress], T], name: str, activity: str = "reading"
    ) -> BackgroundTask[T]:
        task = BackgroundTask(self.app, call, self._handle_task_finished, name=name, activity=activity)
        running_tasks = [other for other in self._background_tasks if other.running]
        self._background_tasks = [*running_tasks, task]
        self.refresh_bindings()
        return task

    @property
    def is_reading(self) -> bool:
        return any(task.running for task in self._background_tasks)

    def on_mount(self) -> None:
        self.set_interval(PROGRESS_INTERVAL, self.show_progress)
        self.show_progress()

    def on_unmount(self) -> None:
        self.action_stop()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return action != "stop" or self.is_reading

    def action_stop(self) -> None:
        for task in self._background_tasks:
            task.stop()

    def show_progress(self) -> None:
        self.progress_bar.set_lines(
            [task.render_progress() for task in self._background_tasks if task.running]
        )

    def _handle_task_finished(self) -> None:
        if self.is_running:  # the page is still open
            self.show_results()
            self.show_progress()
            self.refresh_bindings()
