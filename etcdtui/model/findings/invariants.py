"""Rules about the invariants: a split cluster, alarms, stalled writes, different data, closed peer
ports and stale API servers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from etcdtui import text
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.advice.violations import advise_on_violation
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.invariants.checks import (
    Invariant,
    InvariantCheck,
    list_active_alarms,
    list_removed_alarm_members,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    SPLIT_CLUSTER_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    make_failed_member_key,
)


def check_split_cluster(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if violation := health.find_violation(Invariant.ONE_CLUSTER):
        yield Finding(
            FindingCode.CLUSTER_IDS_DIFFER,
            SPLIT_CLUSTER_FINDING_KEY,
            Severity.CRITICAL,
            f"{violation.summary}.",
            _join_sentences((*violation.details, "One of them was restored or bootstrapped on its own")),
            advise_on_violation(view, health, violation),
        )


def check_alarms(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the active alarms. etcd keeps an alarm even after the member that it names was removed."""
    violation = health.find_violation(Invariant.NO_ALARM)
    if violation is None:
        return
    alarms = list_active_alarms(health.members)
    if "NOSPACE" in alarms:
        yield _make_nospace_finding(view, health)
    if "CORRUPT" in alarms:
        yield _make_corrupt_finding(view, health, violation)


def _make_nospace_finding(view: ClusterView, health: ClusterHealth) -> Finding:
    alarmed_row = next(row for row in health.members if row.is_running and row.status and row.status.alarms)
    goal = "free space (compact, defragment, disarm the alarm)"
    step = view.hints.advise_repair(goal, view.read_only, alarmed_row.member.label, row="a member")
    action = NextStep(NextStepKind.REPAIR, step, alarmed_row.member.id)
    return Finding(
        FindingCode.ALARM_NOSPACE,
        "alarm-nospace",
        Severity.CRITICAL,
        "Alarm NOSPACE: the database is full and etcd is rejecting writes.",
        "An alarm on one member blocks writes in the whole cluster. Check the database sizes after each "
        "step, and write a test key at the end.",
        action.message,
        cause=Cause.QUOTA,
        action=action,
    )


def _make_corrupt_finding(view: ClusterView, health: ClusterHealth, violation: InvariantCheck) -> Finding:
    if removed_ids := list_removed_alarm_members(health.members):
        summary = "Alarm CORRUPT of a removed member: etcd is rejecting writes."
        evidence = (
            f"The alarm names {text.join_with_and([f'{member_id:x}' for member_id in removed_ids])}, "
            "which is "
            "not in the member list. An alarm stays until it is disarmed."
        )
        step = advise_on_violation(view, health, violation)
    else:
        corrupt_ids = {
            member_id for row in health.members if row.status for member_id in row.status.corrupt_members
        }
        corrupt_names = [row.member.label for row in health.members if row.member.id in corrupt_ids]
        affected = f"The alarm names {text.join_with_and(corrupt_names)}. " if corrupt_names else ""
        summary = "Alarm CORRUPT: members hold different data, and etcd is rejecting writes."
        evidence = f"{affected}Take a snapshot of every member before you repair anything."
        step = (
            f"{view.hints.format_key(ReadKey.HASHES)} shows which member differs. "
            f"Then: {view.hints.format_help_command('replace')}"
        )
    cause = Cause.STALE_ALARM if removed_ids else Cause.DIVERGED
    return Finding(
        FindingCode.ALARM_CORRUPT, "alarm-corrupt", Severity.CRITICAL, summary, evidence, step, cause=cause
    )


def check_commits(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if violation := health.find_violation(Invariant.WRITES_COMMIT):
        yield Finding(
            FindingCode.WRITES_STALLED,
            "writes-stalled",
            Severity.CRITICAL,
            f"{violation.summary}, although the cluster has quorum.",
            _join_sentences(violation.details),
            advise_on_violation(view, health, violation),
            member_id=health.leader.member.id if health.leader else None,
            cause=Cause.WRITES_STALLED,
        )


def check_revisions(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if violation := health.find_violation(Invariant.SAME_REVISION):
        minority = [row.member for row in health.members if row.member.id in violation.member_ids]
        yield Finding(
            FindingCode.REVISIONS_DIFFER,
            "revisions",
            Severity.CRITICAL,
            f"{violation.summary}.",
            _join_sentences((*violation.details, "What a client reads depends on the member that it asks")),
            advise_on_violation(view, health, violation),
            text.join_with_and([member.label for member in minority]),
            member_id=minority[0].id if minority else None,
            cause=Cause.DIVERGED,
        )


def check_peer_ports(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if violation := health.find_violation(Invariant.PEERS_REACHABLE):
        at_fault = [row.member for row in health.members if row.member.id in violation.member_ids]
        risk = "A member can keep voting over the other connections, but may not catch up after a restart"
        yield Finding(
            FindingCode.PEER_PORT_CLOSED,
            "peer-ports",
            Severity.WARNING,
            f"{violation.summary}.",
            _join_sentences((*violation.details, risk)),
            advise_on_violation(view, health, violation),
            text.join_with_and([member.label for member in at_fault]),
            member_id=at_fault[0].id,
            effect_of=tuple(make_failed_member_key(member) for member in at_fault),
            cause=Cause.PEER_PORT_CLOSED,
        )


def check_api_caches(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    if violation := health.find_violation(Invariant.API_CURRENT):
        explanation = "The usual cause is that etcd's revision went backwards in a restore or an undo"
        yield Finding(
            FindingCode.API_STALE,
            "api-stale",
            Severity.CRITICAL,
            f"{violation.summary}.",
            _join_sentences((*violation.details, explanation)),
            advise_on_violation(view, health, violation),
            cause=Cause.API_STALE,
        )


def _join_sentences(sentences: Iterable[str]) -> str:
    return " ".join(f"{sentence}." for sentence in sentences)


RULES: tuple[Rule, ...] = (
    check_split_cluster,
    check_alarms,
    check_commits,
    check_revisions,
    check_peer_ports,
    check_api_caches,
)
