"""Symbols and roles for the model's values. A symbol is always shown next to a word."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from etcdtui import text
from etcdtui.model.cluster.health import Level, MemberHealth, MemberState
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.view import ClusterView, Transport
from etcdtui.model.findings.finding import Severity
from etcdtui.model.readings import Reading
from etcdtui.procedures.engine.events import Finished
from etcdtui.procedures.states import Ending, StepState
from etcdtui.ui.rendering.styled_text import Role

LEVEL = {
    Level.HEALTHY: ("●", Role.GOOD),
    Level.DEGRADED: ("▲", Role.WARN),
    Level.NO_QUORUM: ("✗", Role.BAD),
    Level.UNKNOWN: ("○", Role.MUTED),
}

STATE = {
    MemberState.HEALTHY: ("●", Role.GOOD),
    MemberState.SLOW: ("▲", Role.WARN),
    MemberState.LEARNER: ("◆", Role.ADVICE),
    MemberState.ALARM: ("✗", Role.BAD),
    MemberState.NO_LEADER: ("✗", Role.BAD),
    MemberState.ISOLATED: ("✗", Role.BAD),
    MemberState.DOWN: ("✗", Role.BAD),
    MemberState.SILENT: ("✗", Role.BAD),
    MemberState.TLS: ("✗", Role.BAD),
    MemberState.FOREIGN: ("✗", Role.BAD),
    MemberState.UNSTARTED: ("○", Role.WARN),
    MemberState.UNKNOWN: ("○", Role.MUTED),
}

SEVERITY = {
    Severity.CRITICAL: ("✗", Role.BAD),
    Severity.WARNING: ("▲", Role.WARN),
    Severity.ADVICE: ("◆", Role.ADVICE),
    Severity.GOOD: ("●", Role.GOOD),
}

STEP = {
    StepState.TO_COME: ("○", Role.MUTED),
    StepState.WAITING: ("⏸", Role.WARN),
    StepState.RUNNING: ("●", Role.ADVICE),
    StepState.VERIFYING: ("●", Role.ADVICE),
    StepState.DONE: ("✓", Role.GOOD),
    StepState.FAILED: ("✗", Role.BAD),
    StepState.SKIPPED: ("–", Role.MUTED),
    StepState.CANCELLED: ("✗", Role.WARN),
}
WARNED = ("▲", Role.WARN)  # a step that is done with a warning


def state_words(row: MemberHealth, now: float) -> str:
    """Describe a member's state, as in "healthy" or "alarm NOSPACE", with its duration if that is known."""
    if row.state is MemberState.ALARM and row.status is not None:
        return f"alarm {' '.join(row.status.own_alarms)}"
    return row.state.value if row.found_so else f"{row.state.value} {row.lasted(now)}".strip()


def asked_through(view: ClusterView) -> str:
    """Describe how the members are queried, as in "via masternode1, 2 of 3 by etcdctl".

    Return an empty string if there is no query host.
    """
    if not view.speaking:
        return ""
    short = short_names([text.clean(host.name, 100) for host in view.hosts])
    host = text.clean(view.speaking, 100)
    slowly = sum(1 for endpoint in view.endpoints if endpoint.way is Transport.ETCDCTL)
    some = f" {slowly} of {len(view.endpoints)}" if slowly < len(view.endpoints) else ""
    reach = next((seen.reach for seen in view.hosts if seen.name == view.speaking), Reach.SSH)
    way = "" if reach is Reach.SSH else f" · {reach.name_shown}"
    return f"via {short.get(host, host)}{way}" + (f",{some} by etcdctl" if slowly else "")


def why_etcdctl(view: ClusterView) -> str:
    """Explain why etcdctl is used instead of the persistent connection."""
    host = next((host for host in view.hosts if host.name == view.speaking), None)
    lacking = [text.clean(sentence) for sentence in host.missing] if host else []
    return "; ".join(lacking) or "the member offers no HTTP gateway"


def aged(reading: Reading[Any], now: float, limit: float) -> str:
    """Return a stale reading's age, such as "40 s ago", or an empty string if it is current or missing."""
    if reading.value is None or reading.current(now, limit) is not None:
        return ""
    return f"{text.age(reading.age(now))} ago"


def short_names(names: Sequence[str]) -> dict[str, str]:
    """Map each name to its form without the common domain: master-0.ocp4.example.com becomes master-0.

    An address after a name, which distinguishes members of the same name, is kept.
    """
    plain = {name.partition(" (")[0] for name in names}
    tails = {name.partition(".")[2] for name in plain}
    if len(plain) > 1 and len(tails) == 1 and "" not in tails:
        tail = f".{tails.pop()}"
        heads = {name.removesuffix(tail) for name in plain}
        if len(heads) == len(plain) and not any(head.isdigit() for head in heads):
            return {name: name.replace(tail, "", 1) for name in names}
    return {name: name for name in names}


ENDING = {
    Ending.DONE: ("✓", Role.GOOD),
    Ending.REFUSED: ("✗", Role.WARN),
    Ending.FAILED: ("✗", Role.BAD),
    Ending.CANCELLED: ("✗", Role.WARN),
    Ending.STOPPED: ("⏸", Role.WARN),
}


def sign_of(finished: Finished) -> tuple[str, Role]:
    """Return the symbol for a finished run. It is a warning if the run left something to do."""
    return ("▲", Role.WARN) if finished.left else ENDING[finished.ending]
