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

KEPT = ("question_mark", "escape", "enter")  # help, the way back, and what the page is for
AROUND = 3  # blanks of a key in cells; of the palette's key its border and blanks


@dataclass(frozen=True, slots=True)
class Key:
    """A key with its name on the screen. ``palette``: it stands on the right, behind a border."""

    key: str
    name: str
    words: str
    tooltip: str
    palette: bool = False

    @property
    def width(self) -> int:
        return cell_len(self.name) + cell_len(self.words) + AROUND


class KeyLine(Widget, can_focus=False):
    """Shows as many keys as fit, the most needed ones first. A click on one presses it.

    Textual's footer scrolls the last keys out of sight, and builds a widget for each key at every change of
    the focus: with it, a page takes more than twice as long to open.
    """

    ALLOW_SELECT = False
    COMPONENT_CLASSES: ClassVar[set[str]] = {"keys--name", "keys--words", "keys--border"}
    DEFAULT_CSS = """
    KeyLine {
        dock: bottom;
        height: 1;
        background: $surface;

        & > .keys--name { color: $footer-key-foreground; text-style: bold; }
        & > .keys--words { color: $footer-description-foreground; }
        & > .keys--border { color: $foreground 20%; }
    }
    """

    _keys: tuple[Key, ...] = ()
    _ready = False  # not before the first keys are known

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
        """Repaint the keys if others are active."""
        if not self.is_attached:
            return  # its screen was closed meanwhile
        keys = fitting(self._active(), self.app.size.width)
        if keys != self._keys:
            self._keys = keys
            self.refresh()

    def _active(self) -> list[Key]:
        """One key for each action, and last the one of the palette."""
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
        """The key in this column."""
        begin = 0
        for key in self._keys:
            start = self.size.width - key.width if key.palette else begin
            if start <= x < start + key.width:
                return key
            begin += key.width
        return None

    def on_mouse_move(self, event: events.MouseMove) -> None:
        key = self.key_at(event.x)
        tooltip = key.tooltip or None if key else None
        if tooltip != self.tooltip:
            self.tooltip = tooltip

    def on_mouse_down(self, event: events.MouseDown) -> None:
        key = self.key_at(event.x)
        if key is not None:
            self.app.simulate_key(key.key)


def fitting(keys: Sequence[Key], width: int) -> tuple[Key, ...]:
    """The keys that fit, in their order. The palette, which is the last, goes first: the help names it."""
    left = list(keys)
    while sum(key.width for key in left) > width + 1:  # the last blank may be cut off
        spare = [key for key in left if key.key not in KEPT]
        if not spare:
            break
        left.remove(spare[-1])
    return tuple(left)
