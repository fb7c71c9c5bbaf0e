"""Pane with the member table."""

from collections.abc import Sequence
from dataclasses import replace
from typing import ClassVar, cast

from textual import on
from textual.binding import Binding, BindingType

from etcdtui.model.assessment.assessment import Assessment, assess_cluster
from etcdtui.model.cluster.health import MemberHealth, MemberState
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.pod_report import explain_old_pod_report
from etcdtui.model.cluster.view import HOST_MAX_AGE_SECONDS, ClusterView
from etcdtui.text import format_number, format_short_duration, format_size, sanitize
from etcdtui.ui import keys
from etcdtui.ui.members.marks import MARK_SYMBOL, render_mark_verdicts
from etcdtui.ui.members.node_ref import (
    NodeRef,
    format_node_label,
    get_node_ref,
    shorten_node_labels,
)
from etcdtui.ui.members.quota_meter import format_quota_meter, render_quota_meter
from etcdtui.ui.messages import MemberChosen, NodeRequested
from etcdtui.ui.rendering.long_names import shorten_names
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width
from etcdtui.ui.rendering.symbols import (
    choose_member_symbol,
    describe_member_state,
    format_api_age_if_stale,
)
from etcdtui.ui.screen_state import Mark
from etcdtui.ui.widgets.table import CURSOR_WIDTH, Column, SortableTable

PREFERRED_NAME_WIDTH = 18  # cells
MAX_NAME_WIDTH = 80


class MembersPane(SortableTable[ClusterNode]):
    """Members and their states, followed by the nodes that have no member."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("enter", "choose", "Diagnose", show=True),
        *keys.MEMBERS,
    ]

    def __init__(self) -> None:
        self._marks: tuple[Mark, ...] = ()
        self._now = 0.0
        self._assessment: Assessment | None = None
        self._api_age = ""  # age of outdated API data
        self._old_pod_reports: set[int] = set()
        self._short_names: dict[str, str] = {}
        self._cursor_pinned = False  # the user has chosen a row
        name_column: Column[ClusterNode] = Column(
            "NAME",
            self._format_name_cell,
            format_node_label,
            min_width=8,
            max_width=MAX_NAME_WIDTH,
            preferred_width=PREFERRED_NAME_WIDTH,
            render_cell=self._render_name_cell,
        )
        member_columns: list[Column[MemberHealth]] = [
            Column("ID", _format_id_cell, lambda row: row.member.id, drop_rank=5),
            Column("ENDPOINT", _format_endpoint_cell, _format_endpoint_cell, max_width=48, drop_rank=6),
            Column(
                "STATE", self._format_state_cell, lambda row: list(MemberState).index(row.state), max_width=24
            ),
            Column("ROLE", _format_role_cell, lambda row: row.role, min_width=8, drop_rank=1),
            Column(
                "DB / IN USE",
                _format_database_cell,
                lambda row: row.status.db_size if row.status else -1,
                min_width=9,
            ),
            Column(
                "OF QUOTA",
                _format_quota_cell,
                lambda row: _calculate_quota_share(row) or -1,
                drop_rank=4,
                render_cell=render_quota_meter,
            ),
            Column(
                "LAG",
                _format_lag_cell,
                lambda row: -1 if row.lag is None else row.lag,
                align_right=True,
                min_width=3,
                drop_rank=2,
            ),
            Column("PODS", self._format_pods_cell, _count_ready_containers, max_width=16, drop_rank=3),
            Column(
                "VERSION",
                _format_version_cell,
                lambda row: row.status.version if row.status else "",
                drop_rank=7,
            ),
            Column(
                "TERM",
                _format_term_cell,
                lambda row: row.status.raft_term if row.status else -1,
                align_right=True,
                drop_rank=8,
            ),
            Column("REVISION", _format_revision_cell, align_right=True, drop_rank=11),
            Column("DISK FREE", self._format_disk_cell, align_right=True, drop_rank=9),
            Column("CERTIFICATES", self._format_certificates_cell, drop_rank=10),
        ]
        columns = [name_column, *map(_adapt_column_to_nodes, member_columns)]
        super().__init__(columns, id="members", classes="pane", empty="No member list yet.")
        self._needs_node = False

    def show_nodes(
        self,
        view: ClusterView,
        nodes: Sequence[ClusterNode],
        marks: tuple[Mark, ...] = (),
        *,
        needs_node: bool = False,
    ) -> None:
        """Update the table. Until the user chooses a row, the cursor follows the most urgent member."""
        self._now, self._assessment = view.now, assess_cluster(view)
        self._api_age = format_api_age_if_stale(view, ApiPart.PODS)
        rows = (node.row for node in nodes if node.row is not None)
        self._old_pod_reports = {row.member.id for row in rows if explain_old_pod_report(view, row)}
        nodes = list({self.row_key(node): node for node in nodes}.values())  # unnamed nodes share a row
        self._short_names = shorten_node_labels(nodes)
        # Widen the name column for addresses that distinguish members of the same name.
        # Other columns are dropped before such an address is shortened.
        disambiguated_widths = [
            len(self._short_names[format_node_label(node)])
            for node in nodes
            if node.row and node.row.member.apart
        ]
        name_column, *other_columns = self._columns
        self._columns = (
            replace(name_column, preferred_width=max([PREFERRED_NAME_WIDTH, *disambiguated_widths])),
            *other_columns,
        )
        problem = view.members.problem
        empty_text = sanitize(problem.message) if problem else "No member list yet."
        self._needs_node = needs_node
        if needs_node:
            state = "No node was reached" if view.hosts else "No node is known"
            empty_text = f"{state}. Press Enter to connect to one over SSH."
        if view.origin is not None and problem is None:
            empty_text = "The member list was not saved."
            if view.origin.pasted:
                empty_text = "The finding “Read” lists what the pasted output shows."
        if empty_text != self.empty_text:
            self.empty_text = empty_text
            self.refresh()
        marks_changed = [mark.target for mark in marks] != [mark.target for mark in self._marks]
        self._marks = marks
        if nodes and not self._cursor_pinned and not marks:
            # On a tie the cursor stays where it is, so that a key acts on the member the user just saw.
            worst = min(
                nodes, key=lambda node: (_rank_by_urgency(node.row), self.row_key(node) != self.cursor_key)
            )
            self.move_cursor_to(self.row_key(worst))
        self.set_rows(nodes)
        if marks_changed:
            self.reformat()
        self.set_footer(self._render_mark_verdicts)

    def pin_cursor(self) -> None:
        """Stop moving the cursor automatically, so that the next key acts on the same member."""
        self._cursor_pinned = True

    def select_node(self, target: NodeRef) -> None:
        """Move the cursor to a node and keep it there, unless a filter hides that node."""
        self.pin_cursor()
        key = _format_row_key(target)
        if key in self.keys:
            self.move_cursor_to(key)
            self.scroll_to_cursor()

    def count_lines(self, width: int) -> int:
        """Return the number of lines that the rows and verdicts need at this width."""
        _, total_rows = self.row_counts
        verdict_lines = self._render_mark_verdicts(width, max_lines=99)  # in effect unlimited
        return max(total_rows, 1) + len(verdict_lines)

    def get_row_symbol(self, row: ClusterNode) -> Span:
        marked = any(mark.target == get_node_ref(row) for mark in self._marks)
        return (MARK_SYMBOL, Role.WARN) if marked else (" ", Role.PLAIN)

    @property
    def prefix_width(self) -> int:
        return CURSOR_WIDTH + 1 if self._marks else CURSOR_WIDTH

    def _render_mark_verdicts(self, width: int, max_lines: int) -> list[Line]:
        return render_mark_verdicts(self._marks, width, max_lines) if self._marks else []

    def row_key(self, row: ClusterNode) -> str:
        return _format_row_key(get_node_ref(row))

    @on(SortableTable.Moved)
    def _handle_cursor_moved(self) -> None:
        self._cursor_pinned = True

    def action_choose(self) -> None:
        if self._needs_node:
            self.post_message(NodeRequested())
        else:
            super().action_choose()

    @on(SortableTable.Chosen)
    def _open_selected_member(self, event: SortableTable.Chosen) -> None:
        event.stop()
        self._cursor_pinned = True
        for node in self._all_rows:
            if self.row_key(node) == event.key:
                self.post_message(MemberChosen(get_node_ref(node)))

    def _format_name_cell(self, node: ClusterNode) -> Span:
        name = format_node_label(node)
        is_leader = node.row is not None and node.row.role == "leader"
        return self._short_names.get(name, name), Role.STRONG if is_leader else Role.PLAIN

    def _render_name_cell(self, cell: Span, width: int) -> Line:
        name, role = cell
        names = tuple(self._short_names.values())
        labels = dict(zip(names, shorten_names(names, width), strict=True))
        return ((fit_to_width(labels.get(name, name), width), role),)

    def _format_state_cell(self, row: MemberHealth) -> Span:
        assert self._assessment is not None  # It comes with the rows.
        symbol, role = choose_member_symbol(self._assessment, row)
        return f"{symbol} {describe_member_state(self._assessment, row)}", role

    def _format_pods_cell(self, row: MemberHealth) -> Span:
        if row.pod is None or row.member.id in self._old_pod_reports:
            return "–", Role.MUTED
        ready = f"{row.pod.ready}/{row.pod.containers}"
        if self._api_age:
            return f"{ready} {self._api_age}", Role.MUTED
        all_ready = row.pod.ready == row.pod.containers and row.pod.containers > 0
        return ready, Role.PLAIN if all_ready else Role.WARN

    def _get_current_host_facts(self, row: MemberHealth) -> HostFacts | None:
        return row.host.facts.get_if_fresh(self._now, HOST_MAX_AGE_SECONDS) if row.host else None

    def _format_disk_cell(self, row: MemberHealth) -> Span:
        facts = self._get_current_host_facts(row)
        if facts is None or facts.data_disk is None:
            return "–", Role.MUTED
        return f"{format_size(facts.data_disk.free)} of {format_size(facts.data_disk.total)}", Role.PLAIN

    def _format_certificates_cell(self, row: MemberHealth) -> Span:
        """Return the time until the first certificate on the member's host expires."""
        facts = self._get_current_host_facts(row)
        if facts is None or not facts.certificates:
            return "–", Role.MUTED
        seconds_left = min(certificate.not_after for certificate in facts.certificates) - self._now
        if seconds_left <= 0:
            return "✗ expired", Role.BAD
        return f"{format_short_duration(seconds_left)} left", Role.PLAIN


def _format_row_key(target: NodeRef) -> str:
    return f"{target:016x}" if isinstance(target, int) else f"node/{target}"


def _adapt_column_to_nodes(column: Column[MemberHealth]) -> Column[ClusterNode]:
    """Return a column that shows each node's member. Nodes without one are sorted last."""
    placeholder = ("▲ no member", Role.WARN) if column.title == "STATE" else ("–", Role.MUTED)
    sort_key = column.sort_key
    return replace(
        cast("Column[ClusterNode]", column),
        format_cell=lambda node: column.format_cell(node.row) if node.row else placeholder,
        sort_key=(lambda node: (0, sort_key(node.row)) if node.row else (1,)) if sort_key else None,
    )


def _rank_by_urgency(row: MemberHealth | None) -> int:
    """Rank a member for the initial cursor position; the lowest rank wins.

    The order is: stopped members on reachable hosts, unresponsive members on reachable hosts, members on
    unreachable hosts, other failures, nodes without a member, slow members, and the rest.
    """
    if row is None:
        return 4
    if row.is_healthy or row.state in (MemberState.UNKNOWN, MemberState.LEARNER):
        return 5 if row.state is MemberState.SLOW else 6
    if row.is_current:
        return 3
    host_responds = row.host is not None and row.host.link.problem is None
    if not host_responds:
        return 2
    return 0 if row.state is MemberState.DOWN else 1


def _format_id_cell(row: MemberHealth) -> Span:
    return row.member.listed_id or "–", Role.MUTED


def _format_endpoint_cell(row: MemberHealth) -> Span:
    urls = row.member.client_urls
    return sanitize(urls[0].rpartition("://")[2], 100) if urls else "–", Role.MUTED


def _calculate_quota_share(row: MemberHealth) -> float | None:
    if row.status is None or not row.is_current or not row.quota:
        return None
    return row.status.db_size / row.quota


def _format_quota_cell(row: MemberHealth) -> Span:
    share = _calculate_quota_share(row)
    return ("–", Role.MUTED) if share is None else format_quota_meter(share)


def _format_role_cell(row: MemberHealth) -> Span:
    if not row.role:
        return "–", Role.MUTED
    return row.role, Role.STRONG if row.role == "leader" else Role.PLAIN


def _format_database_cell(row: MemberHealth) -> Span:
    if row.status is None or not row.is_current:
        return "–", Role.MUTED
    return (
        f"{format_size(row.status.db_size or None)} / {format_size(row.status.db_in_use or None)}",
        Role.PLAIN,
    )


def _format_lag_cell(row: MemberHealth) -> Span:
    return ("–", Role.MUTED) if row.lag is None else (str(row.lag), Role.PLAIN)


def _count_ready_containers(row: MemberHealth) -> int:
    return row.pod.ready if row.pod else -1


def _format_version_cell(row: MemberHealth) -> Span:
    return (
        (sanitize(row.status.version, 20), Role.PLAIN) if row.status and row.is_current else ("–", Role.MUTED)
    )


def _format_revision_cell(row: MemberHealth) -> Span:
    if row.status is None or not row.is_current:
        return "–", Role.MUTED
    return format_number(row.status.revision or None), Role.PLAIN


def _format_term_cell(row: MemberHealth) -> Span:
    return (
        (str(row.status.raft_term or "–"), Role.PLAIN) if row.status and row.is_current else ("–", Role.MUTED)
    )
