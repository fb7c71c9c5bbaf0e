"""Header with the cluster's name, verdict and data age; banner for a critical problem."""

from etcdtui.model.assessment.headline import (
    describe_missing_checks,
    format_collection_time,
    format_member_count,
    format_reported_count,
)
from etcdtui.model.cluster.api_route import HOST_IDENTITY
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.operators.operator_status import count_operator_discrepancy
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.topology import describe_fault_tolerance
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity, group_findings_by_cause
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import get_seen
from etcdtui.monitoring.readiness import are_members_queried, is_verdict_awaiting_login, is_view_complete
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.finding_text import shorten_finding
from etcdtui.ui.read_only import READ_ONLY_BADGE, SAVED_FILES_BADGE
from etcdtui.ui.rendering.styled_text import Line, Role, Span, align_left_and_right, wrap_line
from etcdtui.ui.rendering.symbols import LEVEL_SYMBOLS, format_api_age_if_stale
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar

LIVE_DATA_SECONDS = 2.5  # younger data is labelled "live", so that the header does not flicker
OLD_DATA_SECONDS = 10  # from this age on, the age is shown as a warning
STARTUP_GRACE_SECONDS = 6.0  # missing responses count as a problem only after this time
MAX_CONNECTING_SECONDS = 30.0  # the same if the sources are only slow, and none has failed


class HeaderBar(Bar):
    """Shows the cluster's name, versions and badges, then its health, quorum and data age."""

    _wrapped_width = 0  # at this width it stays on two lines, or every pane would move up and down

    def show_header(self, state: ScreenState) -> None:
        def render(width: int) -> list[Line]:
            lines = render_header(state, width, is_split=width == self._wrapped_width)
            self._wrapped_width = width if len(lines) > 1 else 0
            return lines

        self.set_builder(render)


class Banner(Bar):
    """Shows a critical problem and its next step for as long as the problem lasts."""

    def show_banner(self, state: ScreenState) -> None:
        self.set_builder(lambda width: render_banner(state, width))


def render_header(state: ScreenState, width: int, *, is_split: bool = False) -> list[Line]:
    """Render the cluster's identity and health on one or two lines, wrapping instead of truncating."""
    lines = align_left_and_right(render_identity(state), render_health(state), 0 if is_split else width - 1)
    return [part for line in lines for part in wrap_line(line, width, 1)]


def render_identity(state: ScreenState) -> Line:
    """Render the name, badges and versions, as in "prod · OpenShift 4.16.3 · etcd 3.5.14"."""
    view = state.view
    spans: list[Span] = [(f" {sanitize(view.name, 40)} ", Role.BADGE)]
    if view.origin is not None:
        spans += SAVED_FILES_BADGE
    elif state.read_only or view.read_only:
        spans += READ_ONLY_BADGE
    spans += state.paused_badge
    if (cluster_version := get_seen(view.last_platform.version, None)) and cluster_version.version:
        role = Role.MUTED if format_api_age_if_stale(view, ApiPart.VERSION) else Role.PLAIN
        spans.append((f" · OpenShift {sanitize(cluster_version.version, 20)}", role))
    versions = sorted(
        {sanitize(row.status.version, 20) for row in state.health.members if row.is_current and row.status}
    )
    if versions:
        role = Role.PLAIN if len(versions) == 1 else Role.WARN
        spans.append((f" · etcd {' and '.join(versions[:3])}", role))
    if view.api_route.host:
        spans.append((f" · {HOST_IDENTITY} via {sanitize(view.api_route.host, 40)}", Role.PLAIN))
    elif view.has_host_api and view.api_route.has_login and view.api_gap is None:
        spans.append((" · your login", Role.MUTED))
    return tuple(spans)


def render_health(state: ScreenState) -> Line:
    """Render the health summary, as in "● HEALTHY  3/3 healthy · tolerates 1 failure · live"."""
    health = state.health
    if state.is_connecting:
        responded_count = sum(1 for row in health.members if row.is_current)
        text = f"  {responded_count} of {len(health.members)} members responded" if health.members else ""
        waited = f" · {format_short_duration(state.view.now - state.view.started)}"
        return (" ○ CONNECTING", Role.MUTED), (text, Role.PLAIN), (waited, Role.MUTED)
    label, level = state.assessment.headline
    symbol, role = LEVEL_SYMBOLS[level]
    has_voters = health.quorum.voters > 0
    spans: list[Span] = [(f" {symbol} {label}", role)]
    if health.source == "operator":
        text = f"  {format_reported_count(state.view, health)}"
        spans.append((text, Role.PLAIN))
    elif health.write_outage:
        spans += [(f"  {health.write_outage}", Role.BAD), (" · ", Role.MUTED)]
        spans.append((format_member_count(health), Role.PLAIN))
    elif has_voters and health.level is not HealthLevel.UNKNOWN:
        spans.append((f"  {format_member_count(health)}", Role.PLAIN))
        spans.append((" · ", Role.MUTED))
        if health.level is HealthLevel.NO_QUORUM:
            spans.append((f"{health.quorum.needed} needed", Role.BAD))
        else:
            quorum = state.assessment.dependable_quorum
            text = describe_fault_tolerance(state.view, quorum)
            spans.append((text, Role.PLAIN if quorum.fault_tolerance else Role.WARN))
    if missing_checks := describe_missing_checks(health):
        spans += [(" · ", Role.MUTED), (missing_checks, Role.WARN)]
    spans.append((" · ", Role.MUTED))
    spans.append(format_data_age(state))
    return (*spans, *render_operator_count(state))


def render_operator_count(state: ScreenState) -> Line:
    """Render the operator's count of available members if etcd's own count differs or is unknown."""
    view, health = state.view, state.health
    operator_status = view.last_platform.seen_etcd_operator.member_report
    if operator_status is None or health.source == "operator":
        return ()
    text = f"operator says {operator_status.available}/{operator_status.members}"
    stale_age = format_api_age_if_stale(view, ApiPart.ETCD_OPERATOR)
    if health.level is HealthLevel.UNKNOWN:
        suffix = f" {stale_age}" if stale_age else ""
        return ((f" · {text}{suffix}", Role.PLAIN),)
    if not count_operator_discrepancy(operator_status, health):
        return ()
    if stale_age:
        return ((f" · {text} {stale_age}", Role.MUTED),)
    return (" · ", Role.MUTED), (f"▲ {text}", Role.WARN)


def format_data_age(state: ScreenState) -> Span:
    if state.view.origin is not None:
        return f"as of {format_collection_time(state.view)}", Role.STRONG
    seconds = state.health.age
    if seconds is None:
        waited = state.view.now - state.view.started if state.view.started else 0.0
        return f"no data for {format_short_duration(waited)}", Role.MUTED
    seconds += state.paused_seconds or 0.0
    if seconds < LIVE_DATA_SECONDS and state.paused_seconds is None:
        return "live", Role.MUTED
    role = Role.MUTED if seconds < OLD_DATA_SECONDS else Role.WARN
    return f"{format_short_duration(seconds)} old", role


def is_connecting(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether etcdtui has just started and has too little data to judge the cluster's health."""
    if health.level is HealthLevel.HEALTHY or not view.started or view.origin is not None:
        return False
    waited = view.now - view.started
    is_first_query_pending = not view.endpoints or any(
        endpoint.status.read_at is None for endpoint in view.endpoints
    )
    if is_first_query_pending and is_verdict_awaiting_login(view):
        return True
    if health.level is HealthLevel.UNKNOWN and waited < MAX_CONNECTING_SECONDS and _is_only_slow(view):
        return True
    return waited < STARTUP_GRACE_SECONDS and not (are_members_queried(view) or is_view_complete(view))


def _is_only_slow(view: ClusterView) -> bool:
    """Return whether there are hosts to query, and no source has reported a failure that a finding could
    explain.
    """
    problems = [
        view.api.problem,
        *(host.link.problem or host.facts.problem for host in view.hosts),
        *(endpoint.status.problem for endpoint in view.endpoints),
    ]
    has_failure = any(problem is not None and problem.fault is not Fault.NOT_QUERIED for problem in problems)
    return any(not host.missing_tools for host in view.hosts) and not has_failure


def needs_banner(state: ScreenState) -> bool:
    """Return whether there is a critical problem that belongs in the banner."""
    worst = state.findings[0] if state.findings else None  # findings are sorted by severity
    if worst is None or worst.severity is not Severity.CRITICAL:
        return False
    view, health = state.view, state.health
    if health.level is HealthLevel.UNKNOWN:
        # Just after startup, the first responses may still be on their way.
        waited = view.now - view.started if view.started else STARTUP_GRACE_SECONDS
        return health.age is not None or waited >= STARTUP_GRACE_SECONDS
    endangers_data = any(check.invariant is not Invariant.PEERS_REACHABLE for check in health.violations)
    return health.level is HealthLevel.NO_QUORUM or endangers_data


def list_findings_outside_banner(state: ScreenState) -> tuple[Finding, ...]:
    """Return the findings other than the one in the banner.

    While the first responses are still missing, critical findings are left out.
    """
    if needs_banner(state):
        from etcdtui.model.diagnosis.causes import Cause  # the first screen does not wait for the causes

        banner, *others = state.findings
        # A member that only waits for the others is marked in their table, and needs no attention.
        is_quorum_lost = banner.code is FindingCode.QUORUM_LOST
        return tuple(other for other in others if not (is_quorum_lost and other.cause is Cause.NO_QUORUM))
    if state.health.level is HealthLevel.UNKNOWN:
        return tuple(finding for finding in state.findings if finding.severity is not Severity.CRITICAL)
    return state.findings


def render_banner(state: ScreenState, width: int) -> list[Line]:
    """Render the first critical finding, its next step, and the number of other critical findings."""
    if not needs_banner(state):
        return []
    worst = shorten_finding(state.findings[0], state.short_names)
    others = group_findings_by_cause(list_findings_outside_banner(state))
    critical_count = sum(1 for finding in others if finding.severity is Severity.CRITICAL)
    more_note = f"  (+{critical_count} more)" if critical_count else ""
    summary = sanitize(worst.summary)
    first_line: Line = ((" ✗ ", Role.BAD), (summary, Role.BAD), (more_note, Role.PLAIN))
    lines = wrap_line(first_line, width - 1, 3)
    if worst.next_step:
        lines += wrap_line((("   → ", Role.KEY), (sanitize(worst.next_step), Role.PLAIN)), width - 1, 5)
    return lines
