"""Members marked for replacement. A mark changes nothing; its verdict is shown below the member table."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.replace.judgement import RemovalJudgement, RemovalStatus
from etcdtui.text import join_with_and, sanitize
from etcdtui.ui.members.node_ref import (
    NodeRef,
    get_node_ref,
    list_member_ids,
)
from etcdtui.ui.read_only import READ_ONLY_HINT
from etcdtui.ui.rendering.styled_text import Line, Paragraph, Role, wrap_line
from etcdtui.ui.screen_state import Mark, ScreenState

if TYPE_CHECKING:
    from etcdtui.model.cluster.probes.probe import MemberProbeResult
    from etcdtui.ui.documents.document import Document

MARK_SYMBOL = "x"  # before a marked member's name
MAX_NAME_LENGTH = 60
MAX_VERDICT_LENGTH = 1200
PROBE_INTERVAL = 20.0  # seconds between probes of a marked member


class MarkedMembers:
    """The marked members and nodes without a member, in the order of marking."""

    def __init__(self) -> None:
        self._names: dict[NodeRef, str] = {}
        self._probes: dict[NodeRef, MemberProbeResult] = {}  # the latest probe of each member
        self._probe_started_at: dict[NodeRef, float] = {}  # by the monotonic clock
        # Not probed again meanwhile, as a second probe could finish first
        self._being_probed: set[int] = set()

    def toggle(self, target: NodeRef, name: str) -> None:
        """Mark or unmark a node."""
        if target in self._names:
            del self._names[target]
        else:
            self._names[target] = sanitize(name, MAX_NAME_LENGTH)
        self._probes.pop(target, None)
        self._probe_started_at.pop(target, None)

    def is_marked(self, target: NodeRef) -> bool:
        return target in self._names

    def drop_outdated_marks(self, view: ClusterView) -> Sequence[str]:
        """Unmark the nodes that have lost or gained a member, or are gone. Return a notice for each."""
        if view.members.value is None or not self._names:
            return ()
        current = {get_node_ref(node) for node in assess_cluster(view).nodes}
        notices = []
        for target in [target for target in self._names if target not in current]:
            change = "is no longer a member" if isinstance(target, int) else "has changed"
            notices.append(f"{self._names.pop(target)} {change} and has been unmarked.")
        return notices

    def judge_all(self, view: ClusterView, now: float) -> tuple[Mark, ...]:
        """Return the marks with their verdicts, in the order of removal.

        ``now`` is in seconds since the epoch.
        """
        removal_order = self._order_for_removal(view, now)
        member_ids = list_member_ids(removal_order)
        first_may_be_removed = bool(member_ids) and self._may_be_removed(view, member_ids[0], now)
        marks: list[Mark] = []
        for target in removal_order:
            # If no member may be removed first, each is judged alone, and so is refused for its own reason.
            marked = removal_order if first_may_be_removed else (target,)
            marks.append(Mark(target, self._names[target], self._judge(view, target, marked, now)))
        return tuple(marks)

    def judge_unmarked(self, view: ClusterView, target: NodeRef, name: str) -> Mark:
        """Return the verdict that this node would get if it were marked too."""
        judgement = self._judge(view, target, (target, *self._names), view.now)
        return Mark(target, sanitize(name, MAX_NAME_LENGTH), judgement)

    def claim_due_probes(self, marks: Sequence[Mark], monotonic_now: float) -> Sequence[int]:
        """Return the IDs of the members that are due for a probe, and record those probes as started."""
        due_ids = list_member_ids(mark.target for mark in marks if self._is_probe_due(mark, monotonic_now))
        self._probe_started_at.update((member_id, monotonic_now) for member_id in due_ids)
        self._being_probed |= set(due_ids)
        return list(due_ids)

    def _is_probe_due(self, mark: Mark, monotonic_now: float) -> bool:
        """Return whether the member's verdict needs a first probe, or its last probe is too old."""
        if mark.target in self._being_probed:
            return False
        if mark.judgement.status is RemovalStatus.DIAGNOSING and mark.target not in self._probe_started_at:
            return True
        if mark.target not in self._probes:
            return False
        return monotonic_now - self._probe_started_at.get(mark.target, 0.0) >= PROBE_INTERVAL

    def record_probe(self, member_id: int, probe: MemberProbeResult) -> None:
        self._being_probed.discard(member_id)
        if member_id in self._names:
            self._probes[member_id] = probe

    def _order_for_removal(self, view: ClusterView, now: float) -> tuple[NodeRef, ...]:
        """Return the marks in marking order, but with the first removable one at the front."""
        first = next((target for target in self._names if self._may_be_removed(view, target, now)), None)
        return tuple(sorted(self._names, key=lambda target: target != first))

    def _may_be_removed(self, view: ClusterView, target: NodeRef, now: float) -> bool:
        judgement = self._judge(view, target, (target,), now)
        return judgement.allowed or judgement.status is RemovalStatus.DIAGNOSING

    def _judge(
        self, view: ClusterView, target: NodeRef, marked: Collection[NodeRef], now: float
    ) -> RemovalJudgement:
        from etcdtui.procedures.replace import verdict

        if isinstance(target, str):
            return verdict.judge_node(view, target)
        return verdict.judge_removal(
            view, target, list_member_ids(marked), now=now, probe=self._probes.get(target)
        )


def conflicts_with_marks(node: ClusterNode, marks: Sequence[Mark]) -> bool:
    """Return whether a replacement could mean either this selected node or the marked ones."""
    is_healthy = node.row is not None and node.row.is_healthy
    return bool(marks) and not is_healthy and all(mark.target != get_node_ref(node) for mark in marks)


def describe_waiting_members(marks: Sequence[Mark]) -> str:
    """Say which members must wait for the first one. Return an empty string if there are none."""
    if len(marks) < 2:
        return ""
    first_mark, *waiting_marks = marks
    names = [mark.name for mark in waiting_marks]
    verb = "waits" if len(names) == 1 else "wait"
    outcome = "removed" if first_mark.judgement.is_removal_only else "replaced"
    return f"One at a time: {join_with_and(names)} {verb} until {first_mark.name} is {outcome}."


_STANDING_SYMBOLS = {
    RemovalStatus.ALLOWED: ("●", Role.GOOD),
    RemovalStatus.DISCOURAGED: ("▲", Role.WARN),
    RemovalStatus.DIAGNOSING: ("○", Role.MUTED),
    RemovalStatus.WAITING: ("‖", Role.WARN),
    RemovalStatus.UNNECESSARY: ("▲", Role.WARN),
    RemovalStatus.REFUSED: ("✗", Role.BAD),
}


def render_mark_verdicts(marks: Sequence[Mark], width: int, max_lines: int) -> list[Line]:
    """Render the verdicts in at most ``max_lines`` lines.

    All are shown in full if they fit, else only the first, else only summaries. The decision itself is never
    cut off, and a hint says where to find the reasons.
    """
    all_in_full = [line for mark in marks for line in _render_full_verdict(mark, width)]
    first_in_full = [*_render_full_verdict(marks[0], width), *_render_verdict_summary(marks[1:], width)]
    for lines in (all_in_full, first_in_full, _render_verdict_summary(marks, width)):
        if len(lines) <= max_lines:
            return lines
    counts = ", ".join(f"{len(group)} {label}" for label, group in _group_by_verdict(marks).items())
    return wrap_line(((f"{MARK_SYMBOL} {counts}  :marks", Role.WARN),), width, 2)[:max_lines]


def _render_full_verdict(mark: Mark, width: int) -> list[Line]:
    judgement = mark.judgement
    symbol, role = _STANDING_SYMBOLS[judgement.status]
    text_role = role if judgement.status is RemovalStatus.DISCOURAGED else Role.PLAIN
    spans = [(f"  {symbol} ", role), (sanitize(judgement.message, MAX_VERDICT_LENGTH), text_role)]
    if judgement.allowed:
        operation = "removal" if judgement.is_removal_only else "replacement"
        anyway = " anyway" if judgement.status is RemovalStatus.DISCOURAGED else ""
        spans += [
            ("  Press ", Role.MUTED),
            ("X", Role.KEY),
            (f" to plan {operation}{anyway}.", Role.MUTED),
        ]
    return wrap_line(tuple(spans), width, 4)


def _render_verdict_summary(marks: Sequence[Mark], width: int) -> list[Line]:
    """Render the names of the marked members, grouped by verdict."""
    lines: list[Line] = []
    for label, group in _group_by_verdict(marks).items():
        symbol, role = _STANDING_SYMBOLS[RemovalStatus(label)]
        names = ", ".join(mark.name for mark in group)
        hint: Line = (("  see :marks", Role.MUTED),)
        lines += wrap_line(((f"  {symbol} {label}: ", role), (names, Role.PLAIN), *hint), width, 4)
    return lines


def _group_by_verdict(marks: Sequence[Mark]) -> dict[str, list[Mark]]:
    groups: dict[str, list[Mark]] = {}
    for mark in marks:
        groups.setdefault(mark.verdict_label, []).append(mark)
    return groups


def make_marks_document(state: ScreenState) -> Document:
    """Return a document with all verdicts in full."""
    from etcdtui.ui.documents.document import Document

    paragraphs: list[Paragraph] = []
    for mark in state.marks:
        judgement = mark.judgement
        symbol, role = _STANDING_SYMBOLS[judgement.status]
        paragraphs.append(Paragraph(((f"{symbol} {mark.verdict_label}  ", role), (mark.name, Role.STRONG))))
        messages = [
            message for message in (judgement.message, judgement.quorum_after, judgement.hint) if message
        ]
        paragraphs += [
            Paragraph((("  ", Role.PLAIN), (sanitize(message, 4000), Role.PLAIN)), 2) for message in messages
        ]
        paragraphs.append(Paragraph(()))
    if not paragraphs:
        hint = READ_ONLY_HINT if state.read_only else "Press x on a member to mark it."
        paragraphs = [Paragraph(((f"No member is marked. {hint}", Role.PLAIN),)), Paragraph(())]
    if not state.read_only:
        paragraphs.append(Paragraph(((MARKS_EXPLANATION, Role.MUTED),)))
    return Document(
        (("Marked for removal", Role.STRONG), (f"  {len(state.marks)}", Role.PLAIN)), tuple(paragraphs)
    )


MARKS_EXPLANATION = (
    "A mark changes nothing. Press X to see the plan for the first member that can be replaced. It takes a "
    "backup and asks for the member's name before the removal. The others follow one at a time."
)
