"""Header with the cluster's name, verdict and data age; banner for a critical problem."""

from __future__ import annotations

from etcdtui.model.cluster.health import ClusterHealth, Level, MemberState
from etcdtui.model.cluster.operator_status import difference_to_etcd
from etcdtui.model.cluster.topology import tolerance
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.findings.headline import headline
from etcdtui.monitoring.readiness import members_asked, settled
from etcdtui.text import age, clean
from etcdtui.ui.read_only import BADGE
from etcdtui.ui.rendering.styled_text import Line, Role, Span, spread, wrap
from etcdtui.ui.rendering.symbols import LEVEL, aged
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar

LIVE = 2.5  # younger data is labelled "live", so that the header does not flicker
PATIENCE = 6.0  # missing responses count as a problem only after this time


class HeaderBar(Bar):
    """Shows the cluster's name, versions and badges, then its health, quorum and data age."""

    def show(self, state: ScreenState) -> None:
        self.set_builder(lambda width: header(state, width))


class Banner(Bar):
    """Shows a critical problem and its next step for as long as the problem lasts."""

    def show(self, state: ScreenState) -> None:
        self.set_builder(lambda width: banner(state, width))


def header(state: ScreenState, width: int) -> list[Line]:
    """Render the cluster's identity and health on one or two lines, wrapping instead of truncating."""
    lines = spread(identity(state), verdict(state), width - 1)
    return [part for line in lines for part in wrap(line, width, 1)]


def identity(state: ScreenState) -> Line:
    """Render the name, badges and versions, as in "prod · OpenShift 4.16.3 · etcd 3.5.14"."""
    view = state.view
    spans: list[Span] = [(f" {clean(view.name, 40)} ", Role.BADGE)]
    if state.read_only or view.read_only:
        spans += BADGE
    spans += state.badge
    api = view.api.value
    if api is not None and api.version:
        old = aged(view.api, view.now, FRESH_API)
        spans.append((f" · OpenShift {clean(api.version, 20)}", Role.MUTED if old else Role.PLAIN))
    versions = sorted({clean(r.status.version, 20) for r in state.health.members if r.current and r.status})
    if versions:
        spans.append(
            (f" · etcd {' and '.join(versions[:3])}", Role.PLAIN if len(versions) == 1 else Role.WARN)
        )
    return tuple(spans)


def verdict(state: ScreenState) -> Line:
    """Render the health summary, as in "● HEALTHY  3/3 healthy · tolerates 1 failure · live"."""
    health = state.health
    if state.first_look:
        answered = sum(1 for row in health.members if row.current)
        words = f"  {answered} of {len(health.members)} members responded" if health.members else ""
        waited = f" · {age(state.view.now - state.view.started)}"
        return (" ○ CONNECTING", Role.MUTED), (words, Role.PLAIN), (waited, Role.MUTED)
    word, level = headline(health, state.findings)
    sign, role = LEVEL[level]
    known = health.quorum.voters > 0
    spans: list[Span] = [(f" {sign} {word}", role)]
    if health.source == "operator":
        words = f"  etcd operator: {health.quorum.healthy}/{health.quorum.voters} available"
        spans.append((words, Role.PLAIN))
    elif known and health.level is not Level.UNKNOWN:
        spans.append((f"  {health.quorum.healthy}/{health.quorum.voters} healthy", Role.PLAIN))
        spans.append((" · ", Role.MUTED))
        if health.level is Level.NO_QUORUM:
            spans.append((f"{health.quorum.needed} needed", Role.BAD))
        else:
            words = tolerance(state.view, health.quorum)
            spans.append((words, Role.PLAIN if health.quorum.tolerance else Role.WARN))
    spans.append((" · ", Role.MUTED))
    spans.append(_freshness(state))
    return (*spans, *second_way(state))


def second_way(state: ScreenState) -> Line:
    """Render the operator's count of available members if etcd's own count differs or is unknown."""
    view, health = state.view, state.health
    word = view.api.value.word if view.api.value else None
    if word is None or health.source == "operator":
        return ()
    operator = f"operator says {word.available}/{word.members}"
    old = aged(view.api, view.now, FRESH_API)
    if health.level is Level.UNKNOWN:
        suffix = f" {old}" if old else ""
        return ((f" · {operator}{suffix}", Role.PLAIN),)
    if not difference_to_etcd(word, health):
        return ()
    if old:
        return ((f" · {operator} {old}", Role.MUTED),)
    return (" · ", Role.MUTED), (f"▲ {operator}", Role.WARN)


def _freshness(state: ScreenState) -> Span:
    seconds = state.health.age
    if seconds is None:
        waited = state.view.now - state.view.started if state.view.started else 0.0
        return f"no data for {age(waited)}", Role.MUTED
    seconds += state.held or 0.0
    if seconds < LIVE and state.held is None:
        return "live", Role.MUTED
    return f"{age(seconds)} old", Role.MUTED if seconds < 10 else Role.WARN


def first_look(view: ClusterView, health: ClusterHealth) -> bool:
    """Return whether etcdtui has just started and has too little data to judge the cluster's health."""
    if health.level is Level.HEALTHY or members_asked(view) or settled(view):
        return False
    return bool(view.started) and view.now - view.started < PATIENCE


def trouble(state: ScreenState) -> bool:
    """Return whether there is a critical problem that belongs in the banner."""
    worst = state.findings[0] if state.findings else None
    if worst is None or worst.severity is not Severity.CRITICAL:
        return False
    view, health = state.view, state.health
    if health.level is Level.UNKNOWN:
        waited = view.now - view.started if view.started else PATIENCE
        return health.age is not None or waited >= PATIENCE
    return health.level is Level.NO_QUORUM or any(row.state is MemberState.ALARM for row in health.members)


def beside_the_banner(state: ScreenState) -> tuple[Finding, ...]:
    """Return the findings other than the one in the banner.

    While the first responses are still missing, critical findings are left out.
    """
    if trouble(state):
        return state.findings[1:]
    if state.health.level is Level.UNKNOWN:
        return tuple(f for f in state.findings if f.severity is not Severity.CRITICAL)
    return state.findings


def banner(state: ScreenState, width: int) -> list[Line]:
    """Render the first critical finding, its next step, and the number of other critical findings."""
    if not trouble(state):
        return []
    worst = state.findings[0]
    critical = sum(1 for f in state.findings if f.severity is Severity.CRITICAL)
    more = f"  (+{critical - 1} more)" if critical > 1 else ""
    head: Line = ((" ✗ ", Role.BAD), (clean(worst.sentence), Role.BAD), (more, Role.PLAIN))
    lines = wrap(head, width - 1, 3)
    if worst.next_step:
        lines += wrap((("   → ", Role.KEY), (clean(worst.next_step), Role.PLAIN)), width - 1, 5)
    return lines
