"""The line above the footer of every page: the verdict, then the running procedure or the members."""

from etcdtui.model.assessment.headline import describe_missing_checks, format_member_count
from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.model.findings.codes import FindingCode
from etcdtui.text import sanitize
from etcdtui.ui.dashboard.header import OLD_DATA_SECONDS, format_data_age
from etcdtui.ui.rendering.styled_text import Line, Role, Span, measure_width, truncate_lines, wrap_line
from etcdtui.ui.rendering.symbols import LEVEL_SYMBOLS, choose_member_symbol
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import LineBuilder
from etcdtui.ui.widgets.member_status import list_short_names

GAP: Span = ("  ", Role.PLAIN)
MIN_RUN_WIDTH = 20  # cells


def render_status_line(
    state: ScreenState, render_run: LineBuilder, width: int, *, only_counts: bool = False
) -> Line:
    """Render the verdict and the run, with as much about the members as fits between them."""
    verdict = _render_verdict(state)
    run_width = max(MIN_RUN_WIDTH, width - measure_width((*verdict, GAP)))
    run_lines = render_run(run_width) or _render_foreign_runs(state)
    run = (GAP, *run_lines[0]) if run_lines else ()
    for members in _list_member_summaries(state, only_counts):
        if measure_width(line := (*verdict, *members, *run)) <= width:
            return line
    return truncate_lines(wrap_line((*verdict, *run), width), 1, width)[0]


def _render_verdict(state: ScreenState) -> Line:
    if state.is_connecting:
        return (("○ CONNECTING", Role.MUTED),)
    label, level = state.assessment.headline
    symbol, role = LEVEL_SYMBOLS[level]
    spans = [(f"{symbol} {label}", role)]
    if state.view.origin is not None or (state.health.age or 0) >= OLD_DATA_SECONDS:
        spans += [GAP, format_data_age(state)]
    if missing_checks := describe_missing_checks(state.health):
        spans += [GAP, (missing_checks, Role.WARN)]
    return tuple(spans)


def _render_foreign_runs(state: ScreenState) -> list[Line]:
    """Render the runs that are known only from their locks: somebody else's, or an interrupted one."""
    return [
        ((sanitize(finding.summary), Role.WARN),)
        for finding in state.findings
        if finding.code in (FindingCode.LOCK_HELD, FindingCode.LOCK_LEFT)
    ]


def _list_member_summaries(state: ScreenState, only_counts: bool) -> list[Line]:
    """Return the longest first: every member, only those with a fault, and a count."""
    health = state.health
    everyone: Line = ()
    faulty: Line = ()
    for row, name in zip(health.members, list_short_names(state), strict=True):
        symbol, role = choose_member_symbol(state.assessment, row)
        label = state.assessment.describe_state(row)
        entry: Line = (GAP, (f"{symbol} ", role), (f"{name} ", Role.PLAIN), (label, role))
        if row.state is MemberState.UNSTARTED and not row.member.name:
            entry = entry[:-1]  # its label says so
        everyone += entry
        if row.state is not MemberState.HEALTHY:
            faulty += entry
    if health.expected_members > len(health.members):
        missing = (GAP, (f"✗ {health.expected_members - len(health.members)} missing", Role.BAD))
        everyone, faulty = everyone + missing, faulty + missing
    is_counted = health.level is not HealthLevel.UNKNOWN and health.source != "operator"
    count = (GAP, (format_member_count(health), Role.PLAIN)) if is_counted else ()
    summaries = (count,) if only_counts else (everyone, faulty, count)
    return [] if state.is_connecting else [line for line in summaries if line]
