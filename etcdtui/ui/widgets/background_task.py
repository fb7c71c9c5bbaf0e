"""A long background task of a screen, with progress, result and cancellation."""

from __future__ import annotations

from collections.abc import Callable
from typing import Generic, TypeVar

from etcdtui.errors import Cancelled, EtcdTuiError
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.text import age, clean
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.rendering.document_rows import failure
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role

T = TypeVar("T")
EVERY = 0.25  # seconds between updates of the progress


class BackgroundTask(Generic[T]):
    """Starts at once. ``moved`` is called on the event loop when it has ended."""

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
        """Progress line; empty after the end."""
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
            (" stops it", Role.PLAIN),
        )

    def trouble(self) -> list[Paragraph]:
        """Why there is no result; empty while there may be one."""
        if self.error is None:
            return []
        if self.stopped:
            return [Paragraph((("– ", Role.MUTED), ("Stopped before it was done.", Role.MUTED)), 2)]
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
