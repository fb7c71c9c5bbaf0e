"""The footer with the keys."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from rich.cells import cell_len
from rich.segment import Segment
from textual import events
from textual.binding import ActiveBinding
from textual.strip import Strip
from textual.widget import Widget

# never dropped: help, back, and the page's main action
KEPT = ("question_mark", "escape", "enter")
AROUND = 3  # the spaces around a key; for the palette key, its border and spaces


@dataclass(frozen=True, slots=True)
class Key:
    """A key as the footer shows it. The palette key is shown on the right, after a border."""

    key: str
    name: str
    words: str
    tooltip: str
    palette: bool = False

    @property
    def width(self) -> int:
        return cell_len(self.name) + cell_len(self.words) + AROUND


class KeyLine(Widget, can_focus=False):
    """Shows as many keys as fit, preferring the essential ones. Clicking a key presses it.

    Textual's own footer scrolls the last keys out of view, and rebuilds a widget for each key whenever the
    focus changes. With it, a page takes more than twice as long to open.
    """

    ALLOW_SELECT = False
    COMPONENT_CLASSES: ClassVar[set[str]] = {"keys--name", "keys--words", "keys--border"}
    DEFAULT_CSS = """
    KeyFooter {
        dock: bottom;
        height: 1;
        background: $surface;

        & > .keys--name { color: $footer-key-foreground; text-style: bold; }
        & > .keys--words { color: $footer-description-foreground; }
        & > .keys--border { color: $foreground 20%; }
    }
    """

    _keys: tuple[Key, ...] = ()
    _ready = False  # False until the first bindings are known

    def on_mount(self) -> None:
        self.screen.bindings_updated_signal.subscribe(self, lambda _: self._bindings_changed())

    def _bindings_changed(self) -> None:
        if self.app.app_focus:
            self._ready = True
            self.update_keys()

    def on_resize(self, event: events.Resize) -> None:
        if self._ready:
            self.update_keys()

    def update_keys(self) -> None:
        """Repaint the footer if the active keys have changed."""
        if not self.is_attached:
            return  # its screen was closed meanwhile
        keys = fitting(self._active(), self.app.size.width)
        if keys != self._keys:
            self._keys = keys
            self.refresh()

    def _active(self) -> list[Key]:
        """Return one key for each action, followed by the palette key."""
        active = self.screen.active_bindings
        palette = self.app.COMMAND_PALETTE_BINDING
        shown: dict[str, ActiveBinding] = {}
        for one in active.values():
            if one.binding.show:
                shown.setdefault(one.binding.action, one)
        return [
            Key(
                one.binding.key,
                self.app.get_key_display(one.binding),
                one.binding.description,
                one.tooltip,
                one.binding.key == palette,
            )
            for one in (*shown.values(), *([active[palette]] if palette in active else []))
        ]

    def render_line(self, y: int) -> Strip:
        name, words, border = (
            self.get_component_rich_style(f"keys--{n}") for n in ("name", "words", "border")
        )
        left: list[Segment] = []
        right: list[Segment] = []
        for key in self._keys:
            if key.palette:
                right = [Segment("▏", border), Segment(key.name, name), Segment(f" {key.words} ", words)]
            else:
                left += [Segment(f" {key.name} ", name), Segment(f"{key.words} ", words)]
        base = self.rich_style
        room = self.size.width - sum(segment.cell_length for segment in right)
        return Strip.join([Strip(left).adjust_cell_length(room, base), Strip(right)])

    def key_at(self, x: int) -> Key | None:
        """Return the key that is shown at column ``x``."""
        begin = 0
        for key in self._keys:
            start = self.size.width - key.width if key.palette else begin
            if start <= x < start + key.width:
                return key
            begin += key.width
        return None

    def on_mouse_move(self, event: events.MouseMove) -> None:
        key = self.key_at(event.x)
        tooltip = key.tooltip if key and key.tooltip else None
        if tooltip != self.tooltip:
            self.tooltip = tooltip

    def on_mouse_down(self, event: events.MouseDown) -> None:
        key = self.key_at(event.x)
        if key is not None:
            self.app.simulate_key(key.key)


def fitting(keys: Sequence[Key], width: int) -> tuple[Key, ...]:
    """Return the keys that fit, in order. The palette key is dropped first, since the help mentions it."""
    left = list(keys)
    while sum(key.width for key in left) > width + 1:  # the last blank may be cut off
        spare = [key for key in left if key.key not in KEPT]
        if not spare:
            break
        left.remove(spare[-1])
    return tuple(left)
