"""Comparison of two backups, or a backup and the cluster: by namespace and kind, then by object."""

from collections.abc import Callable, Sequence, Set
from dataclasses import replace
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.widgets import Input

from etcdtui.model.backups.contents import parse_object_name
from etcdtui.model.backups.diff import (
    ChangeType,
    DifferenceGroup,
    Differences,
    ObjectDifference,
    filter_differences,
    group_differences,
)
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.local_backups import ReadProgress
from etcdtui.text import format_number, join_with_and, sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.reading_page import BackgroundTask
from etcdtui.ui.backups.recovery_page import RecoveryPage, RecoverySelection
from etcdtui.ui.backups.split_view import SplitView
from etcdtui.ui.backups.symbols import format_backup_time
from etcdtui.ui.messages import ObjectChosen, SearchRequested
from etcdtui.ui.rendering.styled_text import Line, Role, Span, muted_line, wrap_line
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.table import CURSOR_WIDTH, Column, SortableTable

CHANGE_STYLES = {
    ChangeType.ADDED: ("+", "added", Role.GOOD),
    ChangeType.CHANGED: ("~", "changed", Role.ADVICE),
    ChangeType.REMOVED: ("−", "removed", Role.WARN),
}
NO_NAMESPACE_LABEL = "(none)"  # for resources without a namespace
ALL_KINDS = "(whole namespace)"
MAX_NAMED_NAMESPACES = 3  # deleted namespaces that the summary names


class MarkedTable[T](SortableTable[T]):
    """A table whose rows can be marked. ``marked`` holds the keys of the marked rows."""

    marked: Set[str] = frozenset()

    @property
    def prefix_width(self) -> int:
        return CURSOR_WIDTH + 1 if self.marked else CURSOR_WIDTH

    def get_row_symbol(self, row: T) -> Span:
        return ("✓", Role.KEY) if self.row_key(row) in self.marked else (" ", Role.PLAIN)

    def show_marks(self, marked: Set[str]) -> None:
        self.marked = marked
        self.reformat()


class GroupTable(MarkedTable[DifferenceGroup]):
    """Shows how many objects differ, by namespace and kind."""

    def __init__(self) -> None:
        columns: list[Column[DifferenceGroup]] = [
            Column(
                "NAMESPACE",
                _format_namespace_cell,
                lambda group: group.namespace,
                min_width=10,
                max_width=83,
                preferred_width=24,
            ),
            Column(
                "KIND",
                lambda group: (sanitize(group.kind, 200) or "–", Role.PLAIN),
                lambda group: group.kind,
                min_width=16,
                max_width=80,
            ),
            _make_count_column("ADDED", lambda group: group.added, Role.GOOD),
            _make_count_column("CHANGED", lambda group: group.changed, Role.ADVICE),
            _make_count_column("REMOVED", lambda group: group.removed, Role.WARN),
        ]
        super().__init__(columns, id="groups", empty="No differences.")

    def row_key(self, row: DifferenceGroup) -> str:
        return "\0".join(_get_group_key(row))


class ObjectTable(MarkedTable[ObjectDifference]):
    """The objects of one group, with the revisions of their last changes."""

    def __init__(self) -> None:
        columns: list[Column[ObjectDifference]] = [
            Column("CHANGE", _format_change_cell, lambda difference: difference.change_type, min_width=9),
            Column(
                "NAME",
                _format_name_cell,
                lambda difference: difference.change.key,
                min_width=16,
                max_width=120,
            ),
            Column(
                "BEFORE",
                lambda difference: _format_revision_cell(difference.change.before),
                lambda difference: difference.change.before or (0, 0),
                align_right=True,
            ),
            Column(
                "AFTER",
                lambda difference: _format_revision_cell(difference.change.after),
                lambda difference: difference.change.after or (0, 0),
                align_right=True,
            ),
        ]
        super().__init__(columns, id="objects")

    def row_key(self, row: ObjectDifference) -> str:
        return row.change.key


class CompareScreen(RecoveryPage):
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
    ]

    def __init__(
        self,
        before: Backup,
        after: Backup | None,
        run_comparison: Callable[[ReadProgress], Differences],
        note: str = "",
        *,
        only_removed: bool = False,
    ) -> None:
        super().__init__()
        self._note = note
        self._before, self._after, self._only_removed = before, after, only_removed
        # removed objects that match the filter, by group
        self._removed_by_group: dict[tuple[str, str], list[ObjectDifference]] = {}
        self._listed_by_group: dict[tuple[str, str], list[ObjectDifference]] = {}
        self._marked: dict[str, ObjectDifference] = {}
        self._deleted_namespaces: Sequence[str] = ()
        self._run_comparison = run_comparison
        self._comparison_task: BackgroundTask[Differences] | None = None
        self._open_group: DifferenceGroup | None = None
        self.message_bar = Bar(classes="message", max_lines=6)
        self.groups, self.objects = GroupTable(), ObjectTable()
        self.split_view = SplitView(self.groups, self.objects)
        self.filter_input = Input(
            compact=True, placeholder="filter by part of the key (Enter to keep, Esc to clear)"
        )

    def compose_content(self) -> ComposeResult:
        return self.message_bar, self.split_view, self.filter_input, self.progress_bar

    def on_mount(self) -> None:
        self.filter_input.display = self.objects.display = False
        if self._after:
            after = format_backup_time(self._after)
        else:
            after = f"{sanitize(self.app.cluster.view().name, 60)} as it is now"
        self.title_bar.set_line(
            (("Compare  ", Role.STRONG), (f"{format_backup_time(self._before)} → {after}", Role.PLAIN))
        )
        self._comparison_task = self.start_task(self._run_comparison, "compare")
        self.show_results()

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        match action:
            case "filter" | "all":
                return not self.is_reading
            case "mark":
                return bool(self._find_recoverable()) and not self.app.is_action_disabled("recover")
            case "find":
                return self._selected_object is not None
        return super().check_action(action, parameters)

    def find_selection(self) -> RecoverySelection | None:
        row = self._visible_table.current
        if row is None:
            return None
        object_keys = list(self._marked) or [difference.change.key for difference in self._find_recoverable()]
        return RecoverySelection(self._before, row.namespace, object_keys)

    def _find_recoverable(self) -> Sequence[ObjectDifference]:
        """Return the selected object if the backup has it, or the removed objects of the selected group."""
        if self._open_group is None:
            group = self.groups.current
            return self._removed_by_group.get(_get_group_key(group), ()) if group else ()
        selected = self._selected_object
        if selected is not None and selected.change.before:
            return (selected,)
        return ()

    def action_mark(self) -> None:
        """Mark the selected objects for recovery, or unmark them if all are marked. Then move down a row."""
        selected = {difference.change.key: difference for difference in self._find_recoverable()}
        if selected.keys() <= self._marked.keys():
            self._marked = {
                key: difference for key, difference in self._marked.items() if key not in selected
            }
        else:
            self._marked |= selected
        self.objects.show_marks(set(self._marked))
        self.groups.show_marks({"\0".join(difference.group) for difference in self._marked.values()})
        self.message_bar.set_builder(self._render_summary)
        self._visible_table.action_step(1)
        self.refresh_bindings()

    def action_all(self) -> None:
        self._only_removed = not self._only_removed
        self.show_results()

    def action_find(self) -> None:
        if self._selected_object is not None:
            self.app.post_message(SearchRequested(self._selected_object.change.key))

    def action_filter(self) -> None:
        self.filter_input.display = True
        self.set_focus(self.filter_input)

    def action_step_back(self) -> None:
        """Close the filter, then the group, then the screen."""
        if self.filter_input.display or self.filter_input.value:
            self.filter_input.value = ""
            self._close_filter()
        elif self._open_group is not None:
            self._switch_to_group(None)
        else:
            self.app.pop_screen()

    def action_copy(self) -> None:
        if self._selected_object:
            text = sanitize(self._selected_object.change.key, 4000)
        else:
            text = self._visible_table.get_selected_text()
        copy_text(self, text)

    @on(Input.Changed)
    def _apply_filter(self, event: Input.Changed) -> None:
        self.show_results()

    @on(Input.Submitted)
    def _keep_filter(self, event: Input.Submitted) -> None:
        event.stop()
        self._close_filter()

    def _close_filter(self) -> None:
        self.filter_input.display = False
        self.set_focus(self._visible_table)

    @on(SortableTable.Chosen)
    def _open_selected_row(self, event: SortableTable.Chosen) -> None:
        event.stop()
        if self._open_group is None:
            self._switch_to_group(self.groups.current)
        elif self._selected_object is not None:
            self.app.post_message(ObjectChosen(self._selected_object.change.key, self._before, self._after))

    @property
    def _selected_object(self) -> ObjectDifference | None:
        return None if self._open_group is None else self.objects.current

    @property
    def _visible_table(self) -> SortableTable[DifferenceGroup] | SortableTable[ObjectDifference]:
        return self.groups if self._open_group is None else self.objects

    def _switch_to_group(self, group: DifferenceGroup | None) -> None:
        self._open_group = group
        self.show_results()
        if not self.filter_input.display:
            self.set_focus(self._visible_table)

    def on_descendant_focus(self, event: events.DescendantFocus) -> None:
        """Follow a click or the tab key from one table to the other, while both are shown."""
        if self.focused is self.objects and self._open_group is None:
            self._switch_to_group(self.groups.current)
        elif self.focused is self.groups and self._open_group is not None:
            self._switch_to_group(None)

    @on(SortableTable.Moved)
    @on(SplitView.Resized)
    def _show_objects(self) -> None:
        """List the objects of the open group, or those of the selected group if there is room for both."""
        group = self._open_group or self.groups.current
        shows_both = self.split_view.has_room and bool(self.groups.keys)
        self.groups.display = shows_both or self._open_group is None
        self.objects.display = shows_both or self._open_group is not None
        self.split_view.fit_table(len(self.groups.keys))
        self.message_bar.set_builder(self._render_summary)
        if group is not None and self.objects.display:
            self.objects.empty_text = self._describe_empty_result()
            self.objects.set_rows(self._listed_by_group.get(_get_group_key(group), ()))

    def show_results(self) -> None:
        """Fill the tables and the summary with the differences that match the filter."""
        result = self._comparison_task.result if self._comparison_task else None
        differences = filter_differences(result.entries if result else (), self.filter_input.value)
        removed = [difference for difference in differences if difference.change_type is ChangeType.REMOVED]
        self._deleted_namespaces = sorted({item.namespace for item in removed if item.kind == "namespaces"})
        deleted = set(self._deleted_namespaces)
        if self._only_removed:  # one row for each deleted namespace, so that the user can choose among them
            removed = [
                replace(item, kind=ALL_KINDS) if item.namespace in deleted else item for item in removed
            ]
            differences = removed
        self._removed_by_group = {}
        for difference in removed:
            self._removed_by_group.setdefault(difference.group, []).append(difference)
        self.groups.empty_text = "" if result is None else self._describe_empty_result()
        # The groups of deleted namespaces come first.
        groups = sorted(group_differences(differences), key=lambda group: group.namespace not in deleted)
        self.groups.set_rows(groups)
        self._listed_by_group = {}
        for difference in differences:
            self._listed_by_group.setdefault(difference.group, []).append(difference)
        self._show_objects()
        self.message_bar.set_builder(self._render_summary)
        self.refresh_bindings()

    def _describe_empty_result(self) -> str:
        filter_text = self.filter_input.value.strip()
        if filter_text:
            return f"No difference matches {filter_text!r}. Press Esc to show all."
        return "Nothing was removed." if self._only_removed else "No differences."

    def _render_summary(self, width: int) -> list[Line]:
        """Render the counts of differences and the notes above the table, or why the comparison failed."""
        task = self._comparison_task
        if task is None or task.running:
            return []
        if task.result is None:
            return [
                part
                for paragraph in task.render_failure()
                for part in wrap_line(paragraph.line, width, paragraph.indent)
            ]
        counts = task.result.count_by_type()
        spans: list[Span] = []
        for change_type in ChangeType:
            symbol, label, role = CHANGE_STYLES[change_type]
            spans += [(f"{symbol} {format_number(counts[change_type])} {label}", role), (" · ", Role.MUTED)]
        lines: list[Line] = [(*spans, (f"{format_number(task.result.unchanged)} unchanged", Role.PLAIN))]
        if task.result.revision:
            revision = format_number(task.result.revision)
            lines.append(muted_line(f"Compared with the keys of the cluster at revision {revision}."))
        if self._note:
            lines.append(muted_line(self._note))
        if self._only_removed:
            lines.append(
                (
                    ("Only removed objects are listed. Press ", Role.MUTED),
                    ("a", Role.KEY),
                    (" to show all.", Role.MUTED),
                )
            )
        # While both tables are shown, the summary keeps its height, or the rows would move under a click.
        shows_both = self.groups.display and self.objects.display
        if self._deleted_namespaces and (self._open_group is None or shows_both):
            recover_hint: Line = ()
            if self._open_group is None and not self.app.is_action_disabled("recover"):
                recover_hint = (
                    ("  Press ", Role.PLAIN),
                    ("n", Role.KEY),
                    (" on its row to recover it.", Role.PLAIN),
                )
            lines.append((*_render_deleted_namespaces(self._deleted_namespaces), *recover_hint))
        if self._marked:
            lines.append(
                (("✓ ", Role.KEY), (f"{format_number(len(self._marked))} marked for recovery", Role.PLAIN))
            )
        if self._open_group is not None:
            namespace, _ = _format_namespace_cell(self._open_group)
            kind = sanitize(self._open_group.kind, 200) or "–"
            lines.append(
                (
                    (f"{namespace} · {kind}", Role.STRONG),
                    ("  Enter: show the object · o: find it in backups", Role.MUTED),
                )
            )
        elif shows_both:
            lines.append(muted_line("Press Enter to choose one of its objects."))
        return [part for line in lines for part in wrap_line(line, width)]


def _render_deleted_namespaces(namespaces: Sequence[str]) -> Line:
    omitted_count = len(namespaces) - MAX_NAMED_NAMESPACES
    names = [sanitize(name, 63) for name in namespaces[:MAX_NAMED_NAMESPACES]]
    if omitted_count > 0:
        names.append(f"{omitted_count} more")
    noun = "namespaces" if len(namespaces) > 1 else "namespace"
    return ((f"▲ Deleted {noun}: {join_with_and(names)}", Role.WARN),)


def _get_group_key(group: DifferenceGroup) -> tuple[str, str]:
    return group.namespace, group.kind


def _format_namespace_cell(group: DifferenceGroup) -> Span:
    return (
        (sanitize(group.namespace, 200), Role.PLAIN) if group.namespace else (NO_NAMESPACE_LABEL, Role.MUTED)
    )


def _make_count_column(
    title: str, get_count: Callable[[DifferenceGroup], int], role: Role
) -> Column[DifferenceGroup]:
    def format_cell(group: DifferenceGroup) -> Span:
        return (format_number(get_count(group)), role) if get_count(group) else ("–", Role.MUTED)

    return Column(title, format_cell, lambda group: -get_count(group), align_right=True, min_width=7)


def _format_change_cell(difference: ObjectDifference) -> Span:
    symbol, label, role = CHANGE_STYLES[difference.change_type]
    return f"{symbol} {label}", role


def _format_name_cell(difference: ObjectDifference) -> Span:
    name = parse_object_name(difference.change.key)
    text = f"{name.kind}/{name.name}" if difference.kind == ALL_KINDS else name.name
    return sanitize(text or difference.change.key, 300), Role.PLAIN


def _format_revision_cell(revision: tuple[int, int] | None) -> Span:
    if not revision:
        return "–", Role.MUTED
    main_revision, _ = revision
    return format_number(main_revision), Role.PLAIN
