"""Every use of Textual's private names, with its reason. They are why Textual's version is pinned."""

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Any, TextIO

from rich.style import Style
from textual._styles_cache import StylesCache
from textual.app import App
from textual.geometry import Region, Size
from textual.screen import Screen
from textual.scroll_view import ScrollView
from textual.strip import Strip
from textual.timer import Timer, TimerCallback
from textual.widget import Widget
from textual.widgets._toast import Toast

MAX_TOAST_ROWS = 4  # must match max-height in app.tcss

# Textual caches this method for each instance, although it uses none. That would keep the painted lines of
# the last 1,024 widgets alive, long after their screens have closed.
StylesCache.get_inner_outer = classmethod(  # type: ignore[method-assign, assignment]
    lru_cache(1024)(StylesCache.get_inner_outer.__wrapped__)  # type: ignore[arg-type]
)
# Selectable text has a style for each position, so Textual's 16,384 entries would go on filling for hours.
Strip.render_ansi = classmethod(  # type: ignore[method-assign, assignment]
    lru_cache(1024)(Strip.render_ansi.__wrapped__)  # type: ignore[arg-type]
)


class QuietApp(App[None]):
    """An app that exits without Textual's traceback, whose local variables could reveal secrets.

    The caller reports the error instead.
    """

    @property
    def failure(self) -> Exception | None:
        """The error that ended the app."""
        return self._exception

    def _fatal_error(self) -> None:
        self.panic()

    def _refresh_notifications(self) -> None:
        """Remove outdated notices with their containers. Textual leaves those behind as blank rows."""
        for screen in self.screen_stack:
            for toast in screen.query(Toast):
                if toast._notification not in self._notifications and isinstance(toast.parent, Widget):
                    toast.parent.remove()
        super()._refresh_notifications()

    def set_timer(
        self,
        delay: float,
        callback: TimerCallback | None = None,
        *,
        name: str | None = None,
        pause: bool = False,
    ) -> Timer:
        """Start a timer that fires even if the process is held up while the timer starts.

        Textual skips such a timer. If it is the one that delays a resize, all later resizes are lost too.
        """
        timer = super().set_timer(delay, callback, name=name, pause=pause)
        timer._skip = False
        return timer


class SteadyScreen[Result](Screen[Result]):
    """A screen that is always laid out for the terminal's present size.

    Textual answers a resize with another of the same size, so two of different sizes would alternate forever.
    """

    def _screen_resized(self, size: Size) -> None:
        super()._screen_resized(self.app.size)


class _AcyclicStrip(Strip):
    """A line that is freed as soon as it is replaced.

    A plain strip that needs no cut stores itself in its own cache. Every painted line would then be left to
    the garbage collector, whose pauses delay keys.
    """

    def divide(self, cuts: Iterable[int]) -> Sequence[Strip]:
        positions = list(cuts)
        return [self] if positions == [self.cell_length] else super().divide(positions)


class CachedWidget(Widget):
    """A widget that keeps its style and its lines for as long as Textual keeps what it rendered from them.

    Textual derives the style from all ancestors on each access, and it asks every widget on the screen for
    its lines when one of them changes. No public method is called for every invalidation.
    """

    _cached_style: Style | None = None
    _cached_lines: tuple[Region, list[Strip]] | None = None

    @property
    def rich_style(self) -> Style:
        if self._cached_style is None:
            self._cached_style = super().rich_style
        return self._cached_style

    def render_lines(self, crop: Region) -> list[Strip]:
        if self._cached_lines is None or self._cached_lines[0] != crop:
            lines = super().render_lines(crop)
            self._cached_lines = crop, [_AcyclicStrip(line, line.cell_length) for line in lines]
        return self._cached_lines[1]

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self._cached_style = None
        self.refresh()

    def _set_dirty(self, *regions: Region) -> None:
        self._cached_lines = None
        if not regions:
            self._cached_style = None
        super()._set_dirty(*regions)

    def refresh_rows(self, rows: Sequence[int]) -> None:
        """Repaint these lines of the content. The border is included, as cutting it off costs more."""
        if rows:
            left, top, width = -self.gutter.left, self.scroll_offset.y, self.outer_size.width
            self.refresh(*(Region(left, row - top, width, 1) for row in rows))


def refresh_scrollbars(view: ScrollView) -> None:
    """Update the scrollbars after the virtual size has changed.

    Textual does so only when a widget is resized.
    """
    view._refresh_scrollbars()


def count_toast_rows(screen: Screen[Any]) -> int:
    """Return the rows that the notifications take. Textual does not export their container."""
    racks = (child for child in screen.children if child.id == "textual-toastrack" and child.display)
    # The container is invisible, and so has no size.
    rows = sum(toast.outer_size.height for rack in racks for toast in rack.query("Toast"))
    return min(rows, MAX_TOAST_ROWS)


def wrap_driver_output(driver: Any, wrap: Callable[[TextIO], object]) -> None:
    """Wrap the file that a driver writes to. Textual has no hook for a failed write."""
    driver._file = wrap(driver._file)
