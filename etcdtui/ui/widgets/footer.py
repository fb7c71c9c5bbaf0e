"""The footer with the keys."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, Protocol, runtime_checkable

from rich.cells import cell_len
from rich.segment import Segment
from textual import events
from textual.binding import ActiveBinding
from textual.message import Message
from textual.strip import Strip

from etcdtui.ui.keys import COPY
from etcdtui.ui.textual_private import CachedWidget

# never dropped: help, back, and the page's main action
ESSENTIAL_KEYS = ("question_mark", "escape", "enter")
TRAILING_KEYS = ("escape", "question_mark", "colon")  # they end the footer of every page
KEY_PADDING_WIDTH = 3  # the spaces around a key; for the palette key, its border and spaces


@dataclass(frozen=True, slots=True)
class KeyHint:
    """A key as the footer shows it. The palette key is shown on the right, after a border.

    In a narrow footer, the key with the highest ``drop_rank`` is dropped first.
    """

    key: str
    name: str
    label: str
    tooltip: str
    is_palette: bool = False
    drop_rank: int = 0
    is_recommended: bool = False

    @property
    def width(self) -> int:
        return cell_len(self.name) + cell_len(self.label) + KEY_PADDING_WIDTH


@runtime_checkable
class ChoosesFooterKeys(Protocol):
    """A screen that chooses the keys in its footer, instead of showing those of its bindings."""

    @property
    def footer_keys(self) -> Sequence[KeyHint]: ...


class KeyFooter(CachedWidget, can_focus=False):
    """Shows as many keys as fit, preferring the essential ones. Clicking a key presses it.

    Textual's own footer scrolls the last keys out of view, and rebuilds a widget for each key whenever the
    focus changes. With it, a page takes more than twice as long to open.
    """

    ALLOW_SELECT = False
    COMPONENT_CLASSES: ClassVar[set[str]] = {"keys--name", "keys--label", "keys--border", "keys--recommended"}
    DEFAULT_CSS = """
    KeyFooter {
        dock: bottom;
        height: 1;
        background: $surface;

        & > .keys--name { color: $footer-key-foreground; text-style: bold; }
        & > .keys--label { color: $footer-description-foreground; }
        & > .keys--recommended { color: $footer-key-foreground; text-style: bold reverse; }
        & > .keys--border { color: $foreground 20%; }
    }
    """

    class DroppedKeysChanged(Message):
        """Other keys than before do not fit."""

    dropped_keys: tuple[KeyHint, ...] = ()
    _keys: tuple[KeyHint, ...] = ()

    def __init__(self, *, follows_bindings: bool = True) -> None:
        """Without ``follows_bindings``, the screen calls ``update_keys`` when its keys change."""
        super().__init__()
        self._follows_bindings = follows_bindings
        self._has_bindings = not follows_bindings  # False until the first bindings are known

    def on_mount(self) -> None:
        if self._follows_bindings:
            self.screen.bindings_updated_signal.subscribe(self, lambda _: self._handle_bindings_updated())

    def _handle_bindings_updated(self) -> None:
        if self.app.app_focus:
            self._has_bindings = True
            self.update_keys()

    def on_resize(self, event: events.Resize) -> None:
        if self._has_bindings:
            self.update_keys()

    def update_keys(self) -> None:
        """Repaint the footer if the active keys have changed."""
        if not self.is_attached:
            return  # its screen was closed meanwhile
        active_keys = self._list_active_keys()
        keys = select_fitting_keys(active_keys, self.app.size.width)
        dropped_keys = tuple(key for key in active_keys if key not in keys)
        if dropped_keys != self.dropped_keys:
            self.dropped_keys = dropped_keys
            self.post_message(self.DroppedKeysChanged())
        if keys != self._keys:
            self._keys = keys
            self.refresh()

    def _list_active_keys(self) -> list[KeyHint]:
        """Return one key for each action, followed by the palette key."""
        active = self.screen.active_bindings
        palette_key = self.app.COMMAND_PALETTE_BINDING
        screen = self.screen
        chosen_keys = screen.footer_keys if isinstance(screen, ChoosesFooterKeys) else ()
        by_action: dict[str, ActiveBinding] = {}
        for active_binding in active.values():
            if active_binding.binding.show and (not chosen_keys or active_binding.node is self.app):
                by_action.setdefault(active_binding.binding.action, active_binding)
        footer_bindings = sorted(by_action.values(), key=_rank_in_footer)
        if palette_key in active:
            footer_bindings.append(active[palette_key])
        bound_keys = [
            KeyHint(
                key=active_binding.binding.key,
                name=self.app.get_key_display(active_binding.binding),
                label=active_binding.binding.description,
                tooltip=active_binding.tooltip,
                is_palette=active_binding.binding.key == palette_key,
            )
            for active_binding in footer_bindings
        ]
        return [*chosen_keys, *bound_keys]

    def render_line(self, y: int) -> Strip:
        name_style = self.get_component_rich_style("keys--name")
        label_style = self.get_component_rich_style("keys--label")
        border_style = self.get_component_rich_style("keys--border")
        left: list[Segment] = []
        right: list[Segment] = []
        for key in self._keys:
            if key.is_palette:
                right = [
                    Segment("▏", border_style),
                    Segment(key.name, name_style),
                    Segment(f" {key.label} ", label_style),
                ]
            elif key.is_recommended:
                recommended_style = self.get_component_rich_style("keys--recommended")
                left.append(Segment(f" {key.name} {key.label} ", recommended_style))
            else:
                left += [Segment(f" {key.name} ", name_style), Segment(f"{key.label} ", label_style)]
        base_style = self.rich_style
        left_width = self.size.width - sum(segment.cell_length for segment in right)
        return Strip.join([Strip(left).adjust_cell_length(left_width, base_style), Strip(right)])

    def find_key_at(self, x: int) -> KeyHint | None:
        """Return the key that is shown at column ``x``."""
        offset = 0
        for key in self._keys:
            start = self.size.width - key.width if key.is_palette else offset
            if start <= x < start + key.width:
                return key
            offset += key.width
        return None

    def on_mouse_move(self, event: events.MouseMove) -> None:
        key = self.find_key_at(event.x)
        tooltip = key.tooltip if key and key.tooltip else None
        if tooltip != self.tooltip:
            self.tooltip = tooltip

    def on_mouse_down(self, event: events.MouseDown) -> None:
        key = self.find_key_at(event.x)
        if key is not None:
            self.app.simulate_key(key.key)


def _rank_in_footer(active: ActiveBinding) -> int:
    """Put a page's own keys before the inherited ones. Textual lists them the other way round."""
    key = active.binding.key
    return 2 + TRAILING_KEYS.index(key) if key in TRAILING_KEYS else int(active.binding == COPY)


def select_fitting_keys(keys: Sequence[KeyHint], width: int) -> tuple[KeyHint, ...]:
    """Return the keys that fit, in order.

    The palette key goes first, because the help mentions it. Other non-essential keys are dropped by rank,
    and then from the end.
    """
    remaining = list(keys)
    while sum(key.width for key in remaining) > width + 1:  # the last blank may be cut off
        droppable = [key for key in remaining if key.key not in ESSENTIAL_KEYS]
        if not droppable:
            break
        remaining.remove(max(reversed(droppable), key=lambda key: (key.is_palette, key.drop_rank)))
    return tuple(remaining)
