"""Symbols and roles for the model's values. A symbol is always shown next to a word."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from etcdtui import text
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import HealthLevel, MemberHealth, MemberState
from etcdtui.model.cluster.platform_facts import ApiPart
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.model.findings.finding import Severity
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.states import Ending, StepState
from etcdtui.ui.rendering.long_names import find_shared_prefix
from etcdtui.ui.rendering.styled_text import Role

if TYPE_CHECKING:
    from etcdtui.model.assessment.assessment import Assessment
    from etcdtui.procedures.engine.finished import Finished

LEVEL_SYMBOLS = {
    HealthLevel.HEALTHY: ("●", Role.GOOD),
    HealthLevel.DEGRADED: ("▲", Role.WARN),
    HealthLevel.NO_QUORUM: ("✗", Role.BAD),
    HealthLevel.UNKNOWN: ("○", Role.MUTED),
}

MEMBER_STATE_SYMBOLS = {
    MemberState.HEALTHY: ("●", Role.GOOD),
    MemberState.SLOW: ("▲", Role.WARN),
    MemberState.LEARNER: ("◆", Role.ADVICE),
    MemberState.ALARM: ("✗", Role.BAD),
    MemberState.DIVERGED: ("✗", Role.BAD),
    MemberState.NO_LEADER: ("✗", Role.BAD),
    MemberState.ISOLATED: ("✗", Role.BAD),
    MemberState.DOWN: ("✗", Role.BAD),
    MemberState.UNRESPONSIVE: ("✗", Role.BAD),
    MemberState.TLS_ERROR: ("✗", Role.BAD),
    MemberState.FOREIGN: ("✗", Role.BAD),
    MemberState.UNSTARTED: ("○", Role.WARN),
    MemberState.UNKNOWN: ("○", Role.MUTED),
}

SEVERITY_SYMBOLS = {
    Severity.CRITICAL: ("✗", Role.BAD),
    Severity.WARNING: ("▲", Role.WARN),
    Severity.ADVICE: ("◆", Role.ADVICE),
    Severity.GOOD: ("●", Role.GOOD),
}

STEP_SYMBOLS = {
    StepState.PENDING: ("○", Role.MUTED),
    StepState.WAITING: ("‖", Role.WARN),
    StepState.RUNNING: ("●", Role.ADVICE),
    StepState.VERIFYING: ("●", Role.ADVICE),
    StepState.DONE: ("✓", Role.GOOD),
    StepState.FAILED: ("✗", Role.BAD),
    StepState.SKIPPED: ("–", Role.MUTED),
    StepState.CANCELLED: ("✗", Role.WARN),
}
STEP_WARNING_SYMBOL = ("▲", Role.WARN)  # a step that is done with a warning


def choose_member_symbol(assessment: Assessment, row: MemberHealth) -> tuple[str, Role]:
    return ("▲", Role.WARN) if assessment.is_awaiting_quorum(row) else MEMBER_STATE_SYMBOLS[row.state]


def describe_member_state(assessment: Assessment, row: MemberHealth) -> str:
    """Describe a member's state, as in "healthy" or "alarm NOSPACE", with its duration if that is known."""
    if row.state is MemberState.ALARM and row.status is not None:
        return f"alarm {' '.join(row.status.own_alarms)}"
    duration = "" if row.predates_monitoring else row.format_problem_duration(assessment.view.now)
    return f"{assessment.describe_state(row)} {duration}".strip()


def describe_query_host(view: ClusterView) -> str:
    """Describe how the members are queried, as in "via masternode1, 2 of 3 using etcdctl".

    Return an empty string if there is no query host.
    """
    if not view.query_host:
        return ""
    short_labels = shorten_host_names([text.sanitize(host.name, 100) for host in view.hosts])
    host = text.sanitize(view.query_host, 100)
    description = f"via {short_labels.get(host, host)}"
    access_method = next(
        (host_view.access_method for host_view in view.hosts if host_view.name == view.query_host),
        AccessMethod.SSH,
    )
    if access_method is not AccessMethod.SSH:
        description += f" · {access_method.label}"
    etcdctl_count = sum(1 for endpoint in view.endpoints if endpoint.transport is EndpointTransport.ETCDCTL)
    if not etcdctl_count:
        return description
    if etcdctl_count == len(view.endpoints):
        return f"{description}, using etcdctl"
    return f"{description}, {etcdctl_count} of {len(view.endpoints)} using etcdctl"


def explain_etcdctl_fallback(view: ClusterView) -> str:
    """Explain why etcdctl is used instead of the persistent connection."""
    host = next((host for host in view.hosts if host.name == view.query_host), None)
    reasons = [text.sanitize(reason) for reason in host.missing_tools] if host else []
    return "; ".join(reasons) or "the member offers no HTTP gateway"


def format_age_if_stale(reading: Reading[Any], now: float, max_age: float) -> str:
    """Return a stale reading's age, such as "40 s ago", or an empty string if it is current or missing."""
    if reading.value is None or reading.get_if_fresh(now, max_age) is not None:
        return ""
    return f"{text.format_short_duration(reading.age(now))} ago"


def shorten_host_names(names: Sequence[str]) -> dict[str, str]:
    """Map each name to its form without the domain and the long prefix that all share."""
    labels = _drop_shared_domain(names)
    prefix = find_shared_prefix(tuple(labels.values()))
    return {name: label.removeprefix(prefix) for name, label in labels.items()}


def _drop_shared_domain(names: Sequence[str]) -> dict[str, str]:
    """Map each name to its form without the common domain: master-0.ocp4.example.com becomes master-0.

    An address after a name, which distinguishes members of the same name, is kept.
    """
    bare_names = {name.partition(" (")[0] for name in names}  # without the address
    domains = {name.partition(".")[2] for name in bare_names}  # everything after the first dot
    if len(bare_names) > 1 and len(domains) == 1 and "" not in domains:
        suffix = f".{domains.pop()}"
        host_parts = {name.removesuffix(suffix) for name in bare_names}
        # The short names must stay unique. A number would be the first part of an IP address.
        if len(host_parts) == len(bare_names) and not any(host_part.isdigit() for host_part in host_parts):
            return {name: name.replace(suffix, "", 1) for name in names}
    return {name: name for name in names}


ENDING_SYMBOLS = {
    Ending.DONE: ("✓", Role.GOOD),
    Ending.REFUSED: ("✗", Role.WARN),
    Ending.FAILED: ("✗", Role.BAD),
    Ending.CANCELLED: ("✗", Role.WARN),
    Ending.STOPPED: ("‖", Role.WARN),
}


def get_result_symbol(finished: Finished) -> tuple[str, Role]:
    """Return the symbol for a finished run. It is a warning if the run left something to do."""
    return ("▲", Role.WARN) if finished.incomplete else ENDING_SYMBOLS[finished.ending]


def format_api_age_if_stale(view: ClusterView, part: ApiPart) -> str:
    """Like ``format_age_if_stale``, for one part of the API, which may be older than the others."""
    reading = view.last_platform.readings.get(part, view.api)
    own_age = format_age_if_stale(reading, view.now, view.api_max_age)
    return own_age or format_age_if_stale(view.api, view.now, view.api_max_age)
