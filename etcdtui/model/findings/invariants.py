"""Rules about the invariants: a split cluster, alarms, stalled writes, different data, closed peer
ports and stale API servers."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui import text
from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.invariants.checks import (
    Invariant,
    InvariantCheck,
    describe_gaps,
    list_known_alarms,
    list_removed_alarm_members,
)
from etcdtui.model.cluster.invariants.revisions import compare_revisions
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    SPLIT_CLUSTER_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    make_failed_member_key,
)
from etcdtui.model.problems.ordering import find_problem, list_problems
from etcdtui.model.problems.violations import advise_on_violation
from etcdtui.model.sources.evidence_rows import make_rows

# The code, key and cause of the finding about each violated invariant.
_VIOLATIONS = {
    Invariant.ONE_CLUSTER: (FindingCode.CLUSTER_IDS_DIFFER, SPLIT_CLUSTER_FINDING_KEY, None),
    Invariant.WRITES_COMMIT: (FindingCode.WRITES_STALLED, "writes-stalled", Cause.WRITES_STALLED),
    Invariant.SAME_REVISION: (FindingCode.REVISIONS_DIFFER, "revisions", Cause.DIVERGED),
    Invariant.PEERS_REACHABLE: (FindingCode.PEER_PORT_CLOSED, "peer-ports", Cause.PEER_PORT_CLOSED),
    Invariant.API_CURRENT: (FindingCode.API_STALE, "api-stale", Cause.API_STALE),
}
_EXPLANATIONS = {
    Invariant.ONE_CLUSTER: "One of them was restored or bootstrapped on its own",
    Invariant.WRITES_COMMIT: "The cluster still has quorum",
    Invariant.SAME_REVISION: "What a client reads depends on the member that it asks",
    Invariant.PEERS_REACHABLE: "A member can keep voting like this, but may not catch up after a restart",
    Invariant.API_CURRENT: "The usual cause is that etcd's revision went backwards in a restore or an undo",
}
# A member reads its revision just before its index, so a busy one can seem to lack a few revisions.
MAX_SEEMING_GAP_REVISIONS = 100


def check_violations(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    for violation in health.violations:
        if violation.invariant not in _VIOLATIONS:
            continue
        code, key, cause = _VIOLATIONS[violation.invariant]
        evidence = make_rows("Observed", *violation.details)
        if violation.old_members:
            code = FindingCode.OLD_CLUSTER_RUNS
        else:
            evidence += make_rows("Note", _EXPLANATIONS[violation.invariant])
        step = advise_on_violation(view, health, violation)
        finding = Finding(
            code,
            key,
            Severity.CRITICAL,
            f"{violation.summary}.",
            evidence,
            make_manual_step(step),
            cause=cause,
        )
        at_fault = [row.member for row in health.members if row.member.id in violation.member_ids]
        if cause is Cause.WRITES_STALLED and health.leader:
            finding = replace(finding, member_id=health.leader.member.id)
        if has_trait(cause, Trait.BLAMES_MEMBER) and at_fault:
            names = text.join_with_and([member.label for member in at_fault])
            finding = replace(finding, subject=names, member_id=at_fault[0].id)
        if cause is Cause.PEER_PORT_CLOSED:
            if find_problem(view, finding.member_id, Cause.WRONG_PEER_URL):
                cause = Cause.WRONG_PEER_URL
            elif unread := find_problem(view, finding.member_id, Cause.NOT_READ):
                finding = replace(finding, step=unread.step)
            failure_keys = tuple(map(make_failed_member_key, at_fault))
            finding = replace(finding, severity=Severity.WARNING, effect_of=failure_keys, cause=cause)
        yield finding


def check_unconfirmed_revisions(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report a gap that only one answer shows, since saved files get no second one."""
    gaps = compare_revisions(view).unconfirmed_gaps
    if view.origin is None or not gaps:
        return
    behind_ids = {gap.behind_id for gap in gaps}
    names = text.join_with_and([row.member.label for row in health.members if row.member.id in behind_ids])
    count = max(gap.revisions for gap in gaps)
    command = view.hints.format_cli_command("status")
    yield Finding(
        FindingCode.REVISIONS_DIFFER,
        "revisions-unconfirmed",
        Severity.WARNING if count > MAX_SEEMING_GAP_REVISIONS else Severity.ADVICE,
        f"The data may differ: etcd on {names} seems to lack {text.format_count(count, 'revision')}.",
        make_rows("Observed", *describe_gaps(gaps, health.members))
        + make_rows("Note", "One answer does not prove it."),
        make_manual_step(
            "Before you change anything, confirm it on the live cluster", command, changes_nothing=True
        ),
        effect_of=("revisions", "alarm-corrupt"),
    )


def check_alarms(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the active alarms. etcd keeps an alarm even after the member that it names was removed."""
    violation = health.find_violation(Invariant.NO_ALARM)
    if violation is None:
        return
    alarms = list_known_alarms(view, health.members)
    if "NOSPACE" in alarms:
        yield _make_nospace_finding(view, health)
    if "CORRUPT" in alarms:
        yield _make_corrupt_finding(view, health, violation)


def _make_nospace_finding(view: ClusterView, health: ClusterHealth) -> Finding:
    problems = list_problems(view)
    first = next((problem for problem in problems if problem.cause is Cause.QUOTA), None) or next(
        iter(problems), None
    )
    state = "has space again, but" if health.has_space_again else "is full and"
    step = first.step if first else None
    if not any(row.status for row in health.members) or (view.pasted and step is None):
        state = "has reached its quota, and"
        cure = "Compact and defragment the database, and then disarm the alarm. For the steps, run"
        step = make_manual_step(cure, view.hints.format_help_command("maintenance"))
    return Finding(
        FindingCode.ALARM_NOSPACE,
        "alarm-nospace",
        Severity.CRITICAL,
        f"Alarm NOSPACE: the database {state} etcd is rejecting writes.",
        make_rows(
            "Note",
            "An alarm on one member blocks writes in the whole cluster.",
            "Check the database sizes after each step, and write a test key at the end.",
        ),
        step,
        cause=Cause.QUOTA,
    )


def _make_corrupt_finding(view: ClusterView, health: ClusterHealth, violation: InvariantCheck) -> Finding:
    if removed_ids := list_removed_alarm_members(health.members):
        summary = "Alarm CORRUPT of a removed member: etcd is rejecting writes."
        evidence = make_rows(
            "Alarm names", *(f"{id_:x}, which is not in the member list" for id_ in removed_ids)
        )
        evidence += make_rows("Note", "An alarm stays until it is disarmed.")
        step = advise_on_violation(view, health, violation)
    else:
        corrupt_ids = {
            member_id for row in health.members if row.status for member_id in row.status.corrupt_members
        }
        corrupt_names = [row.member.label for row in health.members if row.member.id in corrupt_ids]

        summary = "Alarm CORRUPT: members hold different data, and etcd is rejecting writes."
        evidence = make_rows("Alarm names", text.join_with_and(corrupt_names))
        evidence += make_rows("Note", "Take a snapshot of every member before you repair anything.")
        step = Advice(
            f"{view.hints.format_key(ReadKey.HASHES)} shows which member differs. Then:",
            view.hints.format_help_command("replace"),
        )
    cause = Cause.STALE_ALARM if removed_ids else Cause.DIVERGED
    return Finding(
        FindingCode.ALARM_CORRUPT,
        "alarm-corrupt",
        Severity.CRITICAL,
        summary,
        evidence,
        make_manual_step(step),
        cause=cause,
    )


RULES: tuple[Rule, ...] = (check_violations, check_unconfirmed_revisions, check_alarms)
