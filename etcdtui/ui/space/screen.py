"""The screen of the explorer."""

import time
from dataclasses import replace
from functools import partial
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import BindingType
from textual.containers import Horizontal, Vertical
from textual.widgets import Input

from etcdtui.model.backups.locations import Backup
from etcdtui.model.space.commands import find_deletion, make_inspect_command
from etcdtui.model.space.nodes import NodeType, SpaceNode
from etcdtui.model.space.position import TreePosition
from etcdtui.procedures.space import (
    Exploration,
    add_baseline,
    explore_backup,
    explore_cluster,
    list_baselines,
)
from etcdtui.text import format_short_duration, format_size, sanitize
from etcdtui.ui import keys
from etcdtui.ui.backups.reading_page import BackgroundTask, ReadingPage
from etcdtui.ui.backups.symbols import format_backup_time
from etcdtui.ui.dialogs.menu import MenuScreen
from etcdtui.ui.messages import ObjectChosen, SearchRequested
from etcdtui.ui.ports import MenuEntry
from etcdtui.ui.rendering.styled_text import Line, Role, align_left_and_right, muted_line, wrap_line
from etcdtui.ui.space import header_text
from etcdtui.ui.space.preview_text import LinkedLine, Ranking, rank_whole_database, render_preview
from etcdtui.ui.space.report_page import SpaceReportScreen
from etcdtui.ui.space.widgets import FilterInput, LinesView, ListHeading, NodeClicked, NodeRows
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.row_list import RowList, truncate_line

MIN_LIST_COLUMNS = 80  # the preview never takes room that the list has in the smallest terminal
MIN_PREVIEW_COLUMNS = 38
PREVIEW_WIDTH_RATIO = 0.4
MIN_ALL_RANKINGS_LINES = 45
WHEEL_ROWS = 1  # over the preview
LIVE_WAITING_MESSAGE = "Reading a snapshot from a follower. The snapshot is not kept."
BACKUP_WAITING_MESSAGE = "Verifying the backup and reading its keys."
_CONDITIONAL_ACTIONS = ("open", "up", "copy", "copy_deletion", "find", "toggle_folding")


class ExplorerScreen(ReadingPage):
    """Explores a backup, or the running cluster if ``backup`` is None.

    It measures on opening and on request only, because measuring the cluster transfers a whole snapshot. The
    tree is shown at once, and the growth is added when the earlier backup has been read too.
    """

    AUTO_FOCUS = "NodeRows"
    BINDINGS: ClassVar[list[BindingType]] = [*keys.SPACE, keys.STOP, keys.RELOAD]

    def __init__(self, backup: Backup | None = None) -> None:
        super().__init__()
        self._backup = backup
        self._baseline: Backup | None = None  # the one that the user chose
        self._measure_task: BackgroundTask[Exploration] | None = None
        self._baseline_task: BackgroundTask[Exploration] | None = None
        self._exploration: Exploration | None = None
        self._measured_at = 0.0
        self._rankings: list[Ranking] = []
        self._parent_tops: list[int] = []  # the first visible row of each list above the open one
        self._allowed_actions: list[bool | None] = []
        self.position: TreePosition | None = None
        self.summary_bar = Bar(id="summary", max_lines=24)
        self.heading = ListHeading()
        self.row_list = NodeRows(self._show_selection)
        self.preview = LinesView(self._render_preview, id="preview")
        self.command_bar = LinesView(self._render_command, id="command")
        self.filter_input = FilterInput(self._apply_filter)
        self.filter_input.display = False

    def compose_content(self) -> ComposeResult:
        yield self.summary_bar
        yield Horizontal(Vertical(self.heading, self.row_list), self.preview)
        yield from (self.command_bar, self.filter_input, self.progress_bar)

    def on_mount(self) -> None:
        self._fit_preview(self.app.size.width)
        self.action_reload()

    def on_resize(self, event: events.Resize) -> None:
        self._fit_preview(event.size.width)
        self._choose_list_rankings(event.size.height)
        self.row_list.lay_out_rows()
        self._show_selection()
        self.summary_bar.set_builder(self._render_summary)

    def _fit_preview(self, screen_width: int) -> None:
        width = min(screen_width - MIN_LIST_COLUMNS, int(screen_width * PREVIEW_WIDTH_RATIO))
        self.preview.display = width >= MIN_PREVIEW_COLUMNS
        self.preview.styles.width = max(0, width)

    def _choose_list_rankings(self, screen_height: int) -> None:
        preview_shows_rankings = self.preview.display and screen_height < MIN_ALL_RANKINGS_LINES
        self.row_list.spare_rankings = self._rankings[:1] if preview_shows_rankings else self._rankings

    def check_action(self, action: str, parameters: tuple[object, ...]) -> bool | None:
        position, node = self.position, self.row_list.current
        is_object = node is not None and node.type is NodeType.OBJECT
        match action:
            case "open":
                is_in_backup = (
                    is_object and self._backup is not None and node is not None and node.objects > 0
                )
                return is_in_backup or (node is not None and node.children is not None)
            case "up":
                return position is not None and not position.is_at_root
            case "copy":
                return node is not None and bool(make_inspect_command(node))
            case "copy_deletion":
                return bool(self._find_cleanup_command())
            case "find":
                return is_object
            case "toggle_folding":
                return position is not None and position.has_families
            case "choose_baseline":
                return position is not None and not self.is_reading and bool(self._list_baselines())
            case "reload":
                return not self.is_reading
            case "regroup" | "sort_by" | "reverse_order" | "filter" | "report":
                return position is not None
        return super().check_action(action, parameters)

    # measuring

    def action_reload(self) -> None:
        if self._backup is None:
            self._measure_task = self.start_task(partial(explore_cluster, self.app.cluster), "space")
        else:
            self._measure_task = self.start_task(partial(explore_backup, self._backup), "space")
        self.show_results()

    def _list_baselines(self) -> list[Backup]:
        return list_baselines(self.app.cluster.view(), self._backup)

    def action_choose_baseline(self) -> None:
        now = self.app.cluster.view().now
        current = self._exploration.baseline if self._exploration else None
        backups = {backup.stamp: backup for backup in reversed(self._list_baselines())}
        entries = [
            MenuEntry(
                stamp,
                f"{format_short_duration(backup.age(now))} old, {format_size(backup.size)}",
                current=current is not None and current.stamp == stamp,
            )
            for stamp, backup in reversed(backups.items())
        ]

        def compare_with(stamp: str | None) -> None:
            if stamp is not None:
                self._baseline = backups[stamp]
                self._read_baseline()
                self.show_results()

        self.app.push_screen(MenuScreen("Show the growth since", ("BACKUP", ""), entries), compare_with)

    def _read_baseline(self) -> None:
        baseline = self._baseline or next(iter(self._list_baselines()), None)
        self._baseline_task = None
        if baseline is not None and self._exploration is not None:
            self._baseline_task = self.start_task(
                partial(add_baseline, self._exploration, baseline), "growth"
            )

    def show_results(self) -> None:
        # A task is dropped once its result is shown, so that it does not keep an old tree in memory.
        if self._measure_task and self._measure_task.result:
            self._measured_at = self.app.cluster.view().now
            self._show_exploration(self._measure_task.result)
            self._measure_task = None
            self._read_baseline()
        elif self._baseline_task and self._baseline_task.result:
            self._show_exploration(self._baseline_task.result)
            self._baseline_task = None
        self.title_bar.set_builder(self._render_title)
        self.summary_bar.set_builder(self._render_summary)

    def _show_exploration(self, exploration: Exploration) -> None:
        self._exploration = exploration
        self._rankings = rank_whole_database(exploration.tree)
        self.row_list.deletions = exploration.report.deletions
        if self.position is None:
            self._show_position(TreePosition.at_root(exploration.tree))
        else:
            position = self.position.with_tree(exploration.tree)
            self._show_position(position, self.row_list.current, self.row_list.scroll_offset.y)

    # moving through the tree

    def _show_position(
        self, position: TreePosition, selected: SpaceNode | None = None, top: int | None = None
    ) -> None:
        """List the children of the open node, with the cursor on ``selected`` or else on the first row."""
        self.position = position
        del self._parent_tops[len(position.path) - 1 :]
        rows = position.list_rows()
        cursor = rows.find_row(selected) if selected else None
        self._choose_list_rankings(self.app.size.height)
        self.row_list.set_rows(position, rows, cursor or 0, top)
        self.heading.show_position(position, rows)
        self._show_selection()

    def _show_selection(self) -> None:
        self.preview.rebuild()
        self.command_bar.rebuild()
        allowed_actions = [self.check_action(action, ()) for action in _CONDITIONAL_ACTIONS]
        if allowed_actions != self._allowed_actions:
            self._allowed_actions = allowed_actions
            self.refresh_bindings()

    @on(RowList.RowChosen)
    def action_open(self) -> None:
        self._open_row()

    def _open_row(self, selected_child: SpaceNode | None = None) -> None:
        node = self.row_list.current
        if node is None or self.position is None:
            return
        if node.children is not None:
            self._close_filter()
            self._parent_tops.append(self.row_list.scroll_offset.y)
            self._show_position(self.position.open(node), selected_child)
        elif self._backup is not None and self.check_action("open", ()):
            self.app.post_message(ObjectChosen(node.key, self._backup))

    def action_up(self, levels: int = 1) -> None:
        if self.position is None or not 0 < levels < len(self.position.path):
            return
        depth = len(self.position.path) - 1 - levels
        top = self._parent_tops[depth] if depth < len(self._parent_tops) else None
        self._close_filter()
        self._show_position(self.position.go_up(levels), self.position.path[depth + 1].node, top)

    def action_step_back(self) -> None:
        """Clear the filter, then go up, then close the screen."""
        if self.position is not None and (self.filter_input.display or self.position.filter_text):
            self._close_filter()
            self._show_position(self.position.with_filter(""), self.row_list.current)
        elif self.position is not None and not self.position.is_at_root:
            self.action_up()
        else:
            self.app.pop_screen()

    @on(ListHeading.PathClicked)
    def _go_up_to_clicked_node(self, event: ListHeading.PathClicked) -> None:
        self.action_up(event.levels)

    @on(NodeClicked)
    def _go_to_clicked_node(self, event: NodeClicked) -> None:
        if event.node.type is not NodeType.OBJECT:  # a child of the selected row
            self._open_row(event.node)
        elif self.position is not None:
            self._close_filter()
            self._parent_tops.clear()
            self._show_position(self.position.go_to_parent_of(event.node), event.node)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        self.row_list.action_step(WHEEL_ROWS)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        self.row_list.action_step(-WHEEL_ROWS)

    # grouping, sorting and filtering

    def action_regroup(self) -> None:
        if self.position is not None:
            self._show_position(self.position.with_next_grouping())

    def action_sort_by(self, direction: int) -> None:
        if self.position is not None:
            self._show_position(self.position.with_next_order(direction))

    def action_reverse_order(self) -> None:
        if self.position is not None:
            self._show_position(self.position.with_order(self.position.order))

    @on(ListHeading.TitleClicked)
    def _sort_by_clicked_column(self, event: ListHeading.TitleClicked) -> None:
        if self.position is not None:
            self._show_position(self.position.with_order(event.order))

    def action_toggle_folding(self) -> None:
        if self.position is not None:
            position = replace(self.position, folds_families=not self.position.folds_families)
            self._show_position(position, self.row_list.current)

    def action_filter(self) -> None:
        if self.position is not None:
            self.filter_input.value = self.position.filter_text
            self.filter_input.cursor_position = len(self.position.filter_text)
            self.filter_input.display, self.command_bar.display = True, False
            self.set_focus(self.filter_input)

    def _apply_filter(self) -> None:
        text = self.filter_input.value
        if self.filter_input.display and self.position is not None and text != self.position.filter_text:
            self._show_position(self.position.with_filter(text))

    @on(Input.Submitted)
    def _close_filter(self) -> None:
        if self.filter_input.display:
            self.set_focus(self.row_list)
            self.filter_input.display, self.command_bar.display = False, True

    # the selected row

    def _find_cleanup_command(self) -> str:
        node = self.row_list.current
        deletion = find_deletion(node, self.row_list.deletions) if node else None
        return (
            deletion.command if node and deletion and deletion.command != make_inspect_command(node) else ""
        )

    def action_copy(self) -> None:
        if node := self.row_list.current:
            copy_text(self, make_inspect_command(node))

    def action_copy_deletion(self) -> None:
        copy_text(self, self._find_cleanup_command())

    def action_find(self) -> None:
        if node := self.row_list.current:
            self.app.post_message(SearchRequested(node.key))

    def action_report(self) -> None:
        if self._exploration is not None:
            report = replace(self._exploration.report, comparison_error=self._explain_missing_growth())
            self.app.push_screen(SpaceReportScreen(report))

    # text

    def _render_title(self, width: int) -> list[Line]:
        if self._backup is None:
            source = sanitize(self.app.cluster.view().name, 60)
        else:
            source = f"backup {format_backup_time(self._backup)}"
        title: Line = (("Space", Role.STRONG), (f" · {source}", Role.PLAIN))
        if self._exploration is not None:
            title = (*title, (" · ", Role.PLAIN), *header_text.render_size(self._exploration.report))
        if self._exploration is None or self._backup is not None:
            return [title]
        measured = muted_line(f"measured at {time.strftime('%H:%M:%S', time.localtime(self._measured_at))}")
        return align_left_and_right(title, measured, width)

    def _render_summary(self, width: int) -> list[Line]:
        failure = self._measure_task.render_failure() if self._measure_task else []
        lines = [line for paragraph in failure for line in wrap_line(paragraph.line, width, paragraph.indent)]
        if self._exploration is None:
            message = LIVE_WAITING_MESSAGE if self._backup is None else BACKUP_WAITING_MESSAGE
            return lines or [muted_line(message)]
        report = self._exploration.report
        return [
            *lines,
            *header_text.render_parts(report.space, width),
            *header_text.render_outlook(report, self._render_growth(self._exploration), width),
            *header_text.render_deletions(report, width, self.app.size.height // 5),
        ]

    def _render_growth(self, exploration: Exploration) -> Line:
        label = ("Growth: ", Role.MUTED)
        if exploration.baseline is None:
            return label, (f"unknown ({self._explain_missing_growth()})", Role.MUTED)
        growth = exploration.report.describe_growth()
        line = (label, (f"{growth} since the backup {format_backup_time(exploration.baseline)}", Role.PLAIN))
        if self._baseline_task and self._baseline_task.error:  # of another backup, which the user chose
            return (*line, (f" ({self._explain_missing_growth()})", Role.WARN))
        return line

    def _explain_missing_growth(self) -> str:
        task = self._baseline_task
        if task is None:
            return f"no {'earlier ' if self._backup else ''}backup is on this machine"
        if task.error is None:
            return "reading the backup"
        return sanitize(task.error.message).removesuffix(".")

    def _render_preview(self, width: int, height: int) -> list[LinkedLine]:
        node = self.row_list.current
        if node is None or self.position is None:
            return []
        rankings = [ranking for ranking in self._rankings if not self.row_list.shows_ranking(ranking)]
        return render_preview(node, self.position, rankings, width, height)

    def _render_command(self, width: int, height: int) -> list[LinkedLine]:
        node = self.row_list.current
        if node is None:
            return []
        command = make_inspect_command(node)
        line: Line = (("$ ", Role.KEY), (command, Role.PLAIN)) if command else muted_line(sanitize(node.key))
        return [LinkedLine(truncate_line(line, width))]


class SpaceScreen(ExplorerScreen):
    """The explorer of the running cluster. As a class of its own, it can be opened above that of a backup."""
