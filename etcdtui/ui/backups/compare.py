"""Comparison of two backups, or a backup and the cluster: by namespace and kind, then by object."""

from __future__ import annotations

from collections.abc import Callable, Sequence, Set
from typing import ClassVar, TypeVar

from textual import on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widgets import Input

from etcdtui.model.backups.contents import key_name
from etcdtui.model.backups.diff import Difference, Differences, Group, What, filtered, groups
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.inspect import ReadProgress
from etcdtui.text import clean, grouped, listed
from etcdtui.ui import bindings as keys
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.recovering_page import RecoveringPage, Selection
from etcdtui.ui.backups.symbols import when
from etcdtui.ui.messages import FindWanted, ObjectChosen
from etcdtui.ui.rendering.styled_text import Line, Role, Span, muted, wrap
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import CURSOR, Column, Table

SIGNS = {
    What.ADDED: ("+", "added", Role.GOOD),
    What.CHANGED: ("~", "changed", Role.ADVICE),
    What.REMOVED: ("−", "removed", Role.WARN),
}
CLUSTER_WIDE = "(none)"  # for resources without a namespace
MOST_NAMED = 3  # deleted namespaces that the summary names

T = TypeVar("T")


class MarkedTable(Table[T]):
    """A table whose rows can be marked. ``marked`` holds the keys of the marked rows."""

    marked: Set[str] = frozenset()

    @property
    def lead_in(self) -> int:
        return CURSOR + 1 if self.marked else CURSOR

    def sign_of(self, row: T) -> Span:
        return ("✓", Role.KEY) if self.row_key(row) in self.marked else (" ", Role.PLAIN)

    def show_marks(self, marked: Set[str]) -> None:
        self.marked = marked
        self.reformat()


class GroupTable(MarkedTable[Group]):
    """Shows how many objects differ, by namespace and kind."""

    def __init__(self) -> None:
        columns: list[Column[Group]] = [
            Column("NAMESPACE", _namespace, lambda g: g.namespace, least=10, most=83, comfort=24),
            Column(
                "KIND", lambda g: (clean(g.kind, 200) or "–", Role.PLAIN), lambda g: g.kind, least=16, most=80
            ),
            _counted("ADDED", lambda g: g.added, Role.GOOD),
            _counted("CHANGED", lambda g: g.changed, Role.ADVICE),
            _counted("REMOVED", lambda g: g.removed, Role.WARN),
        ]
        super().__init__(columns, id="groups", empty="No differences.")

    def row_key(self, row: Group) -> str:
        return "\0".join(_pair(row))


class ObjectTable(MarkedTable[Difference]):
    """The objects of one group, with the revisions of their last changes."""

    def __init__(self) -> None:
        columns: list[Column[Difference]] = [
            Column("CHANGE", _what, lambda d: d.what, least=9),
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


class CompareScreen(RecoveringPage):
    """Compares ``before`` with ``after``, or with the live cluster if ``after`` is None.

    The comparison starts when the screen opens. Enter opens a group or an object. Objects are recovered from
    ``before``.
    """

    AUTO_FOCUS = "#groups"
    BINDINGS: ClassVar[list[BindingType]] = [
        *keys.RECOVER,
        *keys.COMPARISON,
        keys.FILTER,
        keys.STOP,
        keys.STEP_BACK,
        keys.COPY,
        keys.HELP,
        keys.COMMAND,
    ]

    def __init__(
        self,
        before: Backup,
        after: Backup | None,
        call: Callable[[ReadProgress], Differences],
        note: str = "",
        *,
        only_removed: bool = False,
    ) -> None:
        super().__init__()
        self._note = note
        self._before, self._after, self._only_removed = before, after, only_removed
        # removed objects that match the filter, by group
        self._removed: dict[tuple[str, str], list[Difference]] = {}
        self._marked: dict[str, Difference] = {}
        self._deleted: Sequence[str] = ()
        self._call = call
        self._work: BackgroundTask[Differences] | None = None
        self._group: Group | None = None
        self.said = Bar(classes="said", most=6)
        self.groups, self.objects = GroupTable(), ObjectTable()
        self.filter_input = Input(
            compact=True, placeholder="filter by part of the key (Enter to keep, Esc to clear)"
        )

    def parts(self) -> ComposeResult:
        return self.said, self.groups, self.objects, self.filter_input, self.progress

    def on_mount(self) -> None:
        self.filter_input.display = self.objects.display = False
        after = when(self._after) if self._after else f"{clean(self.app.cluster.name, 60)} as it is now"
        self.title_bar.set_line((("Compare  ", Role.STRONG), (f"{when(self._before)} → {after}", Role.PLAIN)))
        self._work = self.read(self._call, "compare")
        self.show()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        match action:
            case "filter" | "all":
                return not self.reading
            case "mark":
                return bool(self._find_recoverable()) and not self.app.refuses("recover")
            case "find":
                return self._object is not None
        return super().check_action(action, parameters)

    def find_selection(self) -> Selection | None:
        row = self._table.current
        if row is None:
            return None
        chosen = list(self._marked) or [one.change.key for one in self._find_recoverable()]
        return Selection(self._before, row.namespace, chosen)

    def _find_recoverable(self) -> Sequence[Difference]:
        """Return the selected object if the backup has it, or the removed objects of the selected group."""
        if self._group is None:
            return self._removed.get(_pair(self.groups.current), ()) if self.groups.current else ()
        return (self._object,) if self._object is not None and self._object.change.before else ()

    def action_mark(self) -> None:
        here = {one.change.key: one for one in self._find_recoverable()}
        if here.keys() <= self._marked.keys():
            self._marked = {key: one for key, one in self._marked.items() if key not in here}
        else:
            self._marked |= here
        self.objects.show_marks(set(self._marked))
        self.groups.show_marks({"\0".join(one.group) for one in self._marked.values()})
        self.said.set_builder(self._summary)
        self._table.action_step(1)
        self.refresh_bindings()

    def action_all(self) -> None:
        self._only_removed = not self._only_removed
        self.show()

    def action_find(self) -> None:
        if self._object is not None:
            self.app.post_message(FindWanted(self._object.change.key))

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
        copy_text(self, clean(self._object.change.key, 4000) if self._object else self._table.current_text())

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
        elif self._object is not None:
            self.app.post_message(ObjectChosen(self._object.change.key, self._before, self._after))

    @property
    def _object(self) -> Difference | None:
        return None if self._group is None else self.objects.current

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
        removed = [one for one in found if one.what is What.REMOVED]
        found = removed if self._only_removed else found
        self._removed = {}
        for one in removed:
            self._removed.setdefault(one.group, []).append(one)
        self._deleted = [namespace for namespace, kind in self._removed if kind == "namespaces"]
        self.groups.empty = "" if result is None else self._nothing()
        self.groups.set_rows(
            sorted(groups(found), key=lambda g: (g.namespace, "namespaces") not in self._removed)
        )
        if self._group is not None:
            self.objects.empty = self._nothing()
            self.objects.set_rows([one for one in found if one.group == _pair(self._group)])
        self.said.set_builder(self._summary)
        self.refresh_bindings()

    def _nothing(self) -> str:
        words = self.filter_input.value.strip()
        if words:
            return f"No difference matches {words!r}. Press Esc to show all."
        return "Nothing was removed." if self._only_removed else "No differences."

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
            revision = grouped(work.result.revision)
            lines.append(muted(f"Compared with the keys of the cluster at revision {revision}."))
        if self._note:
            lines.append(muted(self._note))
        if self._only_removed:
            lines.append(
                (
                    ("Only removed objects are listed. Press ", Role.MUTED),
                    ("a", Role.KEY),
                    (" to show all.", Role.MUTED),
                )
            )
        if self._deleted and self._group is None:
            how: Line = ()
            if not self.app.refuses("recover"):
                how = (("  Press ", Role.PLAIN), ("n", Role.KEY), (" on its row to recover it.", Role.PLAIN))
            lines.append((*_name_deleted(self._deleted), *how))
        if self._marked:
            lines.append(
                (("✓ ", Role.KEY), (f"{grouped(len(self._marked))} marked for recovery", Role.PLAIN))
            )
        if self._group is not None:
            place, kind = _namespace(self._group)[0], clean(self._group.kind, 200) or "–"
            lines.append(
                (
                    (f"{place} · {kind}", Role.STRONG),
                    ("  Enter: show the object · o: find it in backups", Role.MUTED),
                )
            )
        return [part for line in lines for part in wrap(line, width)]


def _name_deleted(namespaces: Sequence[str]) -> Line:
    omitted_count = len(namespaces) - MOST_NAMED
    names = [clean(name, 63) for name in namespaces[:MOST_NAMED]]
    if omitted_count > 0:
        names.append(f"{omitted_count} more")
    noun = "namespaces" if len(namespaces) > 1 else "namespace"
    return ((f"▲ Deleted {noun}: {listed(names)}", Role.WARN),)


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
