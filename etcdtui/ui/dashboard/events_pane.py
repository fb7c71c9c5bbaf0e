"""Pane with the recent events. Enter shows what an event holds, or else opens the log at its time."""

from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import dataclass

from textual import on
from textual.message import Message

from etcdtui.model.findings.finding import Severity
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome
from etcdtui.text import sanitize
from etcdtui.ui.dashboard.events import (
    TEXT_COLUMN,
    list_recent_events,
    render_event,
    render_log_gaps,
    shorten_event,
)
from etcdtui.ui.rendering.styled_text import Paragraph, Role, muted_line
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.item_list import ItemList, ListEntry

MAX_EVENTS = 100
_WARNING_HEADINGS = {False: "Warnings that routine work does not explain", True: "Warnings from routine work"}


class EventsPane(ItemList):
    """Events, the newest first, followed by what was not read and by the warnings of saved logs."""

    @dataclass
    class MomentChosen(Message):
        at: float | None

    def __init__(self) -> None:
        super().__init__(id="events", classes="pane", empty="No earlier events were seen.", stick_to_top=True)
        self.display = False
        self.events: list[HistoryEntry] = []
        self._state: ScreenState | None = None
        self._events_by_key: dict[str, HistoryEntry] = {}
        self._visible_keys: frozenset[str] = frozenset()
        self._expanded_keys: set[str] = set()

    @property
    def has_more_than_backups(self) -> bool:
        events = (self._events_by_key.get(item.key) for item in self.items)
        return any(event is None or not event.is_backup for event in events)

    def show_events(self, state: ScreenState, visible_keys: Collection[str]) -> None:
        """Leave out the faults that the screen already shows as the findings in ``visible_keys``."""
        self._state, self.events = state, list_recent_events(state, MAX_EVENTS)
        self._visible_keys = frozenset(visible_keys)
        self._show_items(state)

    def _show_items(self, state: ScreenState) -> None:
        self._events_by_key = {}
        gaps = (ListEntry(f"gap {index}", (gap,)) for index, gap in enumerate(render_log_gaps(state)))
        self.set_items([*self._list_event_items(state), *gaps, *self._list_warning_items(state)])

    def _list_event_items(self, state: ScreenState) -> Iterator[ListEntry]:
        # Keys count from the oldest event, so that a new one does not change them.
        counts, now = Counter(event.key or event.kind for event in self.events), state.view.now
        for event in self.events:
            key = f"{event.key or event.kind} {counts[event.key or event.kind]}"
            counts[event.key or event.kind] -= 1
            if event.outcome is Outcome.ONGOING and not self._visible_keys.isdisjoint(event.finding_keys):
                continue
            details = event.details if key in self._expanded_keys else ()
            suffix = f"[{'-' if details else '+'}{len(event.details)}]" if event.details else ""
            yield self._make_item(key, event, render_event(event, now, suffix=suffix))
            for index, detail in enumerate(details, 1):
                branch = "└ " if index == len(details) else "├ "
                paragraph = render_event(shorten_event(detail, state.short_names), now, branch=branch)
                yield self._make_item(f"{key}.{len(details) - index}", detail, paragraph)

    def _list_warning_items(self, state: ScreenState) -> Iterator[ListEntry]:
        if state.view.origin is None or state.past is None:
            return
        short_names = state.short_names
        for is_routine, title in _WARNING_HEADINGS.items():
            rows = [row for row in state.past.warnings if row.is_routine is is_routine]
            last_rows = {row.meaning: row for row in rows}
            for index, row in enumerate(rows):
                event = HistoryEntry(row.start, row.end, row.text, None if is_routine else Severity.WARNING)
                paragraphs = [] if index else [Paragraph(((title, Role.STRONG),))]
                paragraphs.append(render_event(shorten_event(event, short_names), state.view.now))
                if row.meaning and not is_routine and last_rows[row.meaning] is row:
                    paragraphs.append(
                        Paragraph(muted_line(" " * TEXT_COLUMN + sanitize(row.meaning, 400)), TEXT_COLUMN)
                    )
                yield self._make_item(f"{title} {index}", event, *paragraphs)

    def _make_item(self, key: str, event: HistoryEntry, *paragraphs: Paragraph) -> ListEntry:
        self._events_by_key[key] = event
        return ListEntry(key, paragraphs)

    @on(ItemList.Chosen)
    def _open_event(self, message: ItemList.Chosen) -> None:
        message.stop()
        key = self.current.key if self.current else ""
        event = self._events_by_key.get(key)
        if event and event.details and self._state:
            self._expanded_keys ^= {key}
            self._show_items(self._state)
        else:
            self.post_message(self.MomentChosen(event.start if event else None))
