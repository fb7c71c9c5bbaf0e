"""The keys that the dashboard offers for the selected row, with the recommended one first."""

from dataclasses import replace

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.health import HealthLevel, MemberHealth
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import NO_HOSTS_FINDING_KEY, Finding
from etcdtui.procedures.replace.judgement import RemovalStatus
from etcdtui.ui import keys
from etcdtui.ui.dashboard.layout import BACKUPS, EVENTS, GRAPHS, LATENCY, MEMBERS
from etcdtui.ui.dashboard.selection import Selection
from etcdtui.ui.members.marks import conflicts_with_marks
from etcdtui.ui.members.node_ref import (
    NodeRef,
    format_node_label,
    get_node_ref,
    get_step_target,
    shorten_node_labels,
)
from etcdtui.ui.read_only import Restriction
from etcdtui.ui.rendering.long_names import shorten_names
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.footer import KeyHint

_BINDINGS = {
    binding.key.partition(",")[0]: binding
    for binding in (*keys.GLOBAL, *keys.DASHBOARD, *keys.MEMBERS, *keys.BACKUPS)
}
_KEYS_BY_STEP = {NextStepKind.REPAIR: "F", NextStepKind.REPLACE: "X", NextStepKind.RESTORE: "R"}
_CODES_SOLVED_BY_BACKUP = frozenset(
    {
        FindingCode.BACKUP_MISSING,
        FindingCode.BACKUP_OLD,
        FindingCode.BACKUP_NOT_OFF_CLUSTER,
        FindingCode.BACKUP_UNVERIFIED,
        FindingCode.BACKUP_ON_CLUSTER,
    }
)
MAX_NAME_WIDTH = 16  # cells
_DETAILS_KEY = KeyHint("enter", "⏎", "Details", "Show the details of this row")
FILTER_KEYS = (
    KeyHint("enter", "⏎", "Keep", "Keep the filter"),
    KeyHint("escape", "esc", "Clear", "Show all rows again"),
)


def list_footer_keys(
    state: ScreenState | None,
    selection: Selection,
    *,
    restriction: Restriction,
    upload_pending: bool,
    shows_run: bool = False,
) -> list[KeyHint]:
    """Return the keys for the selected row, followed by those for the whole cluster.

    While the dashboard ``shows_run``, the key that opens it takes the place of the backup's.
    """
    recommended_key = choose_recommended_key(state, selection) if state is not None else ""
    backup_hint = _make_hint("V", "View run", 1) if shows_run else _make_hint("b", "Backup", 1)
    hints = [*_list_row_keys(state, selection, recommended_key), backup_hint]
    if upload_pending or recommended_key == "u":
        hints.append(_make_hint("u", "Upload", 1))
    # Without quorum the banner names the restore, so its key stays however narrow the footer is.
    lacks_quorum = state is not None and state.health.level is HealthLevel.NO_QUORUM
    hints += [
        _make_hint("R", "Restore…", 0 if lacks_quorum else 2),
        _make_hint("colon", "Command", 5),
        _make_hint("question_mark", "Help"),
        _make_hint("q", "Quit", 3),
    ]
    disabled_keys = {key for key, binding in _BINDINGS.items() if restriction.disables(binding.action)}
    allowed = [hint for hint in hints if hint.key not in disabled_keys]
    recommended = [
        replace(hint, drop_rank=0, is_recommended=True) for hint in allowed if hint.key == recommended_key
    ]
    return [*recommended, *(hint for hint in allowed if hint.key != recommended_key)]


def asks_for_node(state: ScreenState, selection: Selection) -> bool:
    """Return whether Enter asks for a node to connect to."""
    if isinstance(selection.row, Finding):
        return selection.row.key == NO_HOSTS_FINDING_KEY
    return selection.pane == MEMBERS and state.needs_node


def choose_recommended_key(state: ScreenState, selection: Selection) -> str:
    """Return the key that takes the next step for the selected row, or "" if there is nothing to do."""
    row = selection.row
    if asks_for_node(state, selection):
        return "enter"
    if isinstance(row, ClusterNode):
        if row.row is not None:
            return _choose_key_for_member(state, row.row)
        problem = state.find_node_problem(row)
        return _choose_key_for_step(state, problem.step if problem else None, row.name)
    if not isinstance(row, Finding):
        return ""
    if (row.step and row.step.problem) or row.member_id is not None:
        return _choose_key_for_step(state, row.step, selection.target)
    if row.code in _CODES_SOLVED_BY_BACKUP and state.health.level is HealthLevel.HEALTHY:
        return "b"
    return "u" if row.code is FindingCode.UPLOAD_MISSING else ""


def _choose_key_for_member(state: ScreenState, row: MemberHealth) -> str:
    member_id = row.member.id
    next_mark = state.marks[0] if state.marks else None
    if next_mark and next_mark.target == member_id and next_mark.judgement.status is RemovalStatus.ALLOWED:
        return "enter" if _is_replacement_conditional(state, member_id) else "X"
    if member_id in state.view.probes and not row.is_healthy:
        return _choose_key_for_step(state, state.assessment.get_step(row.member.id), member_id)
    if row.has_only_nospace_alarm:
        return "enter" if state.read_only else "F"  # the alarm's finding names no member
    finding = next((finding for finding in state.findings if finding.member_id == member_id), None)
    return _choose_key_for_step(state, finding.step, member_id) if finding is not None else ""


def _choose_key_for_step(state: ScreenState, step: NextStep | None, target: NodeRef | None) -> str:
    """Return the key that plans the step. Enter leads to the diagnosis, which explains any other step."""
    if step is not None and step.kind is NextStepKind.EXCHANGE and not state.read_only:
        return "colon"  # an exchange has no key, so that it is always chosen by name
    if step is None or step.kind not in _KEYS_BY_STEP or state.read_only:
        return "enter"
    if step.kind is NextStepKind.RESTORE:
        return _KEYS_BY_STEP[step.kind]
    if target is None or get_step_target(step) != target:
        return "enter"  # the key would act on another node than the step
    if step.kind is NextStepKind.REPLACE:
        is_other_marked = bool(state.marks) and state.marks[0].target != target
        if is_other_marked or (isinstance(target, int) and _is_replacement_conditional(state, target)):
            return "enter"
    return _KEYS_BY_STEP[step.kind]


def _is_replacement_conditional(state: ScreenState, member_id: int) -> bool:
    """Return whether the diagnosis asks the user to try or check something before a replacement."""

    diagnosis = state.assessment.get_diagnosis(member_id)
    return diagnosis is not None and bool(diagnosis.conditional_replacement)


def _list_row_keys(state: ScreenState | None, selection: Selection, recommended_key: str) -> list[KeyHint]:
    if state is not None and asks_for_node(state, selection):
        return [KeyHint("enter", "⏎", "Connect to a node", "Name a control plane node to reach over SSH")]
    if selection.pane == GRAPHS:
        return [
            KeyHint(binding.key, binding.key_display or binding.key, binding.description, binding.tooltip)
            for binding in keys.GRAPHS
            if binding.show
        ]
    if selection.pane == EVENTS:
        return [
            KeyHint("enter", "⏎", "Open", "Show what this event holds, or the logs at its time"),
            _make_hint("y", "Copy", 6),
        ]
    if selection.pane == LATENCY:
        return [
            KeyHint("enter", "⏎", "Details", "Show all latencies of the selected member"),
            _make_hint("f", "Graphs"),
        ]
    if state is not None and (node := state.find_node(selection.target)):
        enter_key, *other_keys = _list_node_keys(state, node, recommended_key)
        opens_finding = isinstance(selection.row, Finding) and selection.row.member_id is None
        return [_DETAILS_KEY if opens_finding else enter_key, *other_keys]
    if selection.row is None:
        return []
    hints = [_DETAILS_KEY]
    if isinstance(selection.row, Backup):
        hints += [
            _make_hint("c", "Compare", 1),
            _make_hint("e", "Explore", 3),
            _make_hint("o", "Find object", 3),
        ]
    if selection.pane in (MEMBERS, BACKUPS):
        hints.append(_make_hint("slash", "Filter", 4))
    return [*hints, _make_hint("y", "Copy", 6)]


def _list_node_keys(state: ScreenState, node: ClusterNode, recommended_key: str) -> list[KeyHint]:
    row = node.row
    if row is None:
        diagnose_key = KeyHint("enter", "⏎", "Diagnose", "Find out why this node has no member")
        return [diagnose_key, *_list_replacement_keys(state, node)]
    tooltip = "Find out why this member fails and what to do"
    hints = [
        KeyHint("enter", "⏎", "Diagnose", "Check this member from every host" if row.is_healthy else tooltip)
    ]
    if recommended_key == "F" or _may_need_repair(state, row):
        hints.append(_make_hint("F", "Repair", 2))
    hints += _list_replacement_keys(state, node)
    hints += [_make_hint("l", "Logs", 1), _make_hint("d", "Details", 6)]
    if row.is_healthy:
        hints.append(_make_hint("m", "Maintenance", 4))
    if row.is_healthy and len(state.health.members) > 1:
        hints.append(_make_hint("L", "Leadership", 7))
    return hints


def _list_replacement_keys(state: ScreenState, node: ClusterNode) -> list[KeyHint]:
    target, marked = get_node_ref(node), [mark.target for mark in state.marks]
    hints = [_make_hint("x", "Unmark" if target in marked else "Mark")]
    if marked and marked[0] != target:
        if not conflicts_with_marks(node, state.marks):  # otherwise X is refused
            hints.append(_make_hint("X", f"Replace {_shorten_first_marked_name(state)}"))
    elif marked or _may_need_replacement(state, node.row):
        hints.append(_make_hint("X", "Replace", 0 if marked else 1))
    return hints


def _shorten_first_marked_name(state: ScreenState) -> str:
    mark, short_names = state.marks[0], shorten_node_labels(state.assessment.nodes)
    labels = dict(zip(short_names, shorten_names(tuple(short_names.values()), MAX_NAME_WIDTH), strict=True))
    node = state.find_node(mark.target)
    return labels.get(format_node_label(node), mark.name) if node else mark.name


def _may_need_replacement(state: ScreenState, row: MemberHealth | None) -> bool:
    if state.health.level is HealthLevel.NO_QUORUM:
        return False
    return row is None or not (row.is_healthy or row.has_only_nospace_alarm)


def _may_need_repair(state: ScreenState, row: MemberHealth) -> bool:
    """Return whether the member has failed, and no diagnosis says yet whether a repair can help."""
    return not (row.is_healthy or row.member.learner or row.member.id in state.view.probes)


def _make_hint(key: str, label: str, drop_rank: int = 0) -> KeyHint:
    return KeyHint(key, keys.KEY_NAMES.get(key, key), label, _BINDINGS[key].tooltip, drop_rank=drop_rank)
