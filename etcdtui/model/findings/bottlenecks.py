"""Findings for the causes of slowness that a profile has revealed. Findings for symptoms are merged into
them.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.slowness import get_metrics, has_slow_flushes
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import BY_CLIENTS, Cause, Diagnosis, Sure, capitalize, word_step
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Rule, Severity, bottleneck_key, member_key
from etcdtui.model.findings.performance import choose_alert
from etcdtui.model.hints import name_command, pick

_CODES = {
    Cause.SLOW_DISK: Code.DISK_SLOW,
    Cause.SLOW_NETWORK: Code.NETWORK_SLOW,
    **dict.fromkeys(BY_CLIENTS, Code.CLIENT_LOAD),
}


def report_bottlenecks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each bottleneck as advice. A symptom above the alert thresholds raises it to a warning later."""
    found = find_bottlenecks(view)
    rows = [
        row
        for row in health.members
        if row.member.id in found and found[row.member.id].sure is not Sure.UNSURE
    ]
    for row in rows:
        seen, name = found[row.member.id], row.member.label
        blamed = {culprit.name for culprit in seen.culprits}
        if seen.cause is Cause.COMPACTING:  # all members compact at the same time
            blamed = {one.member.label for one in rows if found[one.member.id].cause is seen.cause}
        # A waiting member's finding merges into that of the member to blame. Of two members with the same
        # problem, the second merges into the first.
        earlier = rows if seen.cause is Cause.WAITS else rows[: rows.index(row)]
        causes = [bottleneck_key(one.member) for one in earlier if one.member.label in blamed]
        step = f"{seen.step or word_step(seen.cause)}."
        if seen.cause in BY_CLIENTS and not seen.step:
            audit = name_command("diagnose --audit", name)
            step = pick(
                f"Press Enter to diagnose {name}, then a to find the account.",
                f"Identify the account: {audit}",
            )
        yield Finding(
            _CODES.get(seen.cause, Code.MEMBER_SLOW),
            bottleneck_key(row.member),
            Severity.ADVICE,
            f"{capitalize(seen.what, name)}.",
            f"Evidence: {'; '.join(seen.because)}.",
            step,
            name,
            member_id=row.member.id,
            effect_of=(member_key(row.member), *causes),
            cause=seen.cause,
            alert=_choose_alert(view, row, seen),
        )


def _choose_alert(view: ClusterView, row: MemberHealth, seen: Diagnosis) -> Alert | None:
    metrics = get_metrics(view, row)
    if seen.cause is Cause.SLOW_NETWORK:
        return Alert.PEERS_SLOW
    return choose_alert(metrics) if metrics is not None and has_slow_flushes(metrics) else None


RULES: tuple[Rule, ...] = (report_bottlenecks,)
