"""Comparison of two backups, or a backup and the cluster: by namespace and kind, then by object."""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widgets import Input

from etcdtui.model.backups.contents import key_name
from etcdtui.model.backups.diff import Difference, Differences, Group, What, filtered, groups
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.text import clean, grouped
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.messages import FindWanted
from etcdtui.ui.rendering.styled_text import Line, Role, Span, muted, wrap
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import Column, Table

SIGNS = {
    What.ADDED: ("+", "added", Role.GOOD),
    What.CHANGED: ("~", "changed", Role.ADVICE),
    What.REMOVED: ("−", "removed", Role.WARN),
}
CLUSTER_WIDE = "(none)"  # for resources without a namespace


class GroupTable(Table[Group]):
    """Number of differing objects by namespace and kind."""

    def __init__(self) -> None:
        columns: list[Column[Group]] = [
            Column("NAMESPACE", _namespace, lambda g: g.namespace, least=10, most=63, comfort=24),
            Column(
                "KIND", lambda g: (clean(g.kind, 200) or "–", Role.PLAIN), lambda g: g.kind, least=16, most=80
            ),
            _counted("ADDED", lambda g: g.added, Role.GOOD),
            _counted("CHANGED", lambda g: g.changed, Role.ADVICE),
            _counted("REMOVED", lambda g: g.removed, Role.WARN),
        ]
        super().__init__(columns, id="groups", empty="Nothing differs.")

    def row_key(self, row: Group) -> str:
        return f"{row.namespace}\0{row.kind}"


class ObjectTable(Table[Difference]):
    """The objects of one group, with the revisions of their last changes."""

    def __init__(self) -> None:
        columns: list[Column[Difference]] = [
            Column("WHAT", _what, lambda d: d.what, least=9),
            Column("NAME", _name, lambda d: d.change.key, least=16, most=120),
            Column(
                "BEFORE",
                lambda d: _revision(d.change.before),
                lambda d: d.change.before or (0, 0),
                right=True,
            ),
            Column(
                "AFTER", lambda d: _revision(d.change.after), lambda d: d.change.after or (0, 0), right=True
            ),
        ]
        super().__init__(columns, id="objects")

    def row_key(self, row: Difference) -> str:
        return row.change.key


class CompareScreen(ReadingPage):
    """Starts the comparison when opened. Enter opens a group, and searches for an object in all backups."""

    AUTO_FOCUS = "#groups"
    BINDINGS: ClassVar[list[BindingType]] = [
        keys.FILTER,
        keys.STOP,
        keys.STEP_BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(
        self, before: str, after: str, call: Callable[[ReadProgress], Differences], note: str = ""
    ) -> None:
        super().__init__()
        self._note = note
        self._title: Line = (("Compare  ", Role.STRONG), (f"{before} → {after}", Role.PLAIN))
        self._call = call
        self._work: BackgroundTask[Differences] | None = None
        self._group: Group | None = None
        self.said = Bar(classes="said", most=6)
        self.groups, self.objects = GroupTable(), ObjectTable()
        self.filter_input = Input(
            compact=True, placeholder="filter by a part of the key: enter keeps it, esc clears it"
        )

    def parts(self) -> ComposeResult:
        return self.said, self.groups, self.objects, self.filter_input, self.progress

    def on_mount(self) -> None:
        self.filter_input.display = self.objects.display = False
        self.title_bar.set_line(self._title)
        self._work = self.read(self._call, "compare")
        self.show()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        return not self.reading if action == "filter" else super().check_action(action, parameters)

    def action_filter(self) -> None:
        self.filter_input.display = True
        self.set_focus(self.filter_input)

    def action_step_back(self) -> None:
        """Close the filter, then the group, then the screen."""
        if self.filter_input.display or self.filter_input.value:
            self.filter_input.value = ""
            self._end_filter()
        elif self._group is not None:
            self._enter(None)
        else:
            self.app.pop_screen()

    def action_copy(self) -> None:
        text = self._table.current_text()
        current = self.objects.current
        if self._group is not None and current is not None:
            text = clean(current.change.key, 4000)
        copy_text(self, text)

    @on(Input.Changed)
    def _typed(self, event: Input.Changed) -> None:
        self.show()

    @on(Input.Submitted)
    def _kept(self, event: Input.Submitted) -> None:
        event.stop()
        self._end_filter()

    def _end_filter(self) -> None:
        self.filter_input.display = False
        self.set_focus(self._table)

    @on(Table.Chosen)
    def _chosen(self, event: Table.Chosen) -> None:
        event.stop()
        if self._group is None:
            self._enter(self.groups.current)
        elif self.objects.current is not None:
            self.app.post_message(FindWanted(self.objects.current.change.key))

    @property
    def _table(self) -> Table[Group] | Table[Difference]:
        return self.groups if self._group is None else self.objects

    def _enter(self, group: Group | None) -> None:
        self._group = group
        self.groups.display, self.objects.display = group is None, group is not None
        self.show()
        if not self.filter_input.display:
            self.set_focus(self._table)

    def show(self) -> None:
        result = self._work.result if self._work else None
        found = filtered(result.found if result else (), self.filter_input.value)
        self.groups.empty = "" if result is None else self._nothing()
        self.groups.set_rows(groups(found))
        if self._group is not None:
            self.objects.empty = self._nothing()
            self.objects.set_rows([one for one in found if one.group == _pair(self._group)])
        self.said.set_builder(self._summary)

    def _nothing(self) -> str:
        words = self.filter_input.value.strip()
        return f"No difference contains {words!r}. esc shows all." if words else "Nothing differs."

    def _summary(self, width: int) -> list[Line]:
        work = self._work
        if work is None or work.running:
            return []
        if work.result is None:
            return [part for p in work.trouble() for part in wrap(p.line, width, p.indent)]
        counts = work.result.counts()
        spans: list[Span] = []
        for what in What:
            sign, word, role = SIGNS[what]
            spans += [(f"{sign} {grouped(counts[what])} {word}", role), (" · ", Role.MUTED)]
        lines: list[Line] = [(*spans, (f"{grouped(work.result.unchanged)} unchanged", Role.PLAIN))]
        if work.result.revision:
            lines.append(muted(f"The cluster as of revision {grouped(work.result.revision)}, by its keys."))
        if self._note:
            lines.append(muted(self._note))
        if self._group is not None:
            place, kind = _namespace(self._group)[0], clean(self._group.kind, 200) or "–"
            lines.append(
                ((f"{place} · {kind}", Role.STRONG), ("  enter: in which backups it is", Role.MUTED))
            )
        return [part for line in lines for part in wrap(line, width)]


def _pair(group: Group) -> tuple[str, str]:
    return group.namespace, group.kind


def _namespace(group: Group) -> Span:
    return (clean(group.namespace, 200), Role.PLAIN) if group.namespace else (CLUSTER_WIDE, Role.MUTED)


def _counted(title: str, number: Callable[[Group], int], role: Role) -> Column[Group]:
    def cell(group: Group) -> Span:
        return (grouped(number(group)), role) if number(group) else ("–", Role.MUTED)

    return Column(title, cell, lambda g: -number(g), right=True, least=7)


def _what(difference: Difference) -> Span:
    sign, word, role = SIGNS[difference.what]
    return f"{sign} {word}", role


def _name(difference: Difference) -> Span:
    return clean(key_name(difference.change.key).name or difference.change.key, 300), Role.PLAIN


def _revision(revision: tuple[int, int] | None) -> Span:
    return (grouped(revision[0]), Role.PLAIN) if revision else ("–", Role.MUTED)
