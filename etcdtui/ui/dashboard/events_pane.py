"""Pane with the recent events. Enter opens the log at the selected one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass

from textual import on
from textual.message import Message

from etcdtui.ui.dashboard.events import RecentEvent, list_recent_events, render_event, render_log_gaps
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.item_list import ItemList, ListEntry

MAX_EVENTS = 100


class EventsPane(ItemList):
    """Events, the newest first, followed by what was not read."""

    @dataclass
    class MomentChosen(Message):
        at: float | None

    def __init__(self) -> None:
        super().__init__(id="events", classes="pane", empty="No events were seen yet.", stick_to_top=True)
        self.display = False
        self.events: list[RecentEvent] = []

    def show_events(self, state: ScreenState, visible_keys: Collection[str]) -> None:
        self.events = list_recent_events(state, MAX_EVENTS, visible_keys)
        items, counts = [], Counter[float]()
        for event in self.events:
            counts[event.at] += 1
            items.append(ListEntry(f"{event.at} {counts[event.at]}", (render_event(event, state.view.now),)))
        items += [ListEntry(f"gap {index}", (gap,)) for index, gap in enumerate(render_log_gaps(state))]
        self.set_items(items)

    @on(ItemList.Chosen)
    def _open_log(self, message: ItemList.Chosen) -> None:
        message.stop()
        is_event = self.cursor < len(self.events)
        self.post_message(self.MomentChosen(self.events[self.cursor].at if is_event else None))
