"""Rules about the members: failures, errors, learners, versions and leaders."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui import text
from etcdtui.guidance.hints import HintStyle
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.advice.next_step import choose_next_step
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.etcd_versions import list_known_defects
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth, MemberState
from etcdtui.model.cluster.member_state import NO_QUORUM_STATES
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.diagnosis.report import Cause, get_diagnosis
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    SPLIT_CLUSTER_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    is_only_missing_leader,
    make_failed_member_key,
)
from etcdtui.model.sources.problems import Fault

HOST_DOWN_FAULTS = frozenset({Fault.SILENT, Fault.UNREACHABLE, Fault.REFUSED, Fault.KUBELET, Fault.NO_POD})
MAX_RESTART_SECONDS = 180.0  # of a member in a rollout
_RESTART_CAUSES = (Cause.STARTING, Cause.UNKNOWN)


def check_failed_members(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each failed member. Enter on the finding opens its diagnosis."""
    for row in health.members:
        if row.is_healthy or row.state in {MemberState.LEARNER, MemberState.ALARM, MemberState.DIVERGED}:
            continue  # these have rules of their own
        if row.state is MemberState.UNKNOWN and (not row.problem or row.problem.fault is Fault.NOT_QUERIED):
            continue  # a finding about its host explains this
        report = get_diagnosis(view, row.member.id)
        action = choose_next_step(view, health, row)
        summary = f"{row.member.label}: {_describe_symptom(row)}"
        duration = row.format_problem_duration(view.now)
        evidence = [
            row.problem.message if row.problem else "",
            f"Ongoing for {duration}." if duration else "",
        ]
        # If it never started, the symptom says it all.
        if report is not None and row.member.started:
            summary = f"{report.headline}."
            if report.reasons:
                evidence.append(f"Evidence: {report.reasons[0].rstrip('.')}.")
        if _is_being_updated(view, row) and (report is None or report.cause in _RESTART_CAUSES):
            summary = f"{summary.rstrip('.')}. The etcd operator is updating it."
            evidence.append("A rollout restarts every member in turn.")
        is_mild = row.state is MemberState.UNSTARTED or (
            report is not None and report.cause is Cause.DEFRAGMENTING
        )
        yield Finding(
            FindingCode.MEMBER_FAILED,
            make_failed_member_key(row.member),
            Severity.WARNING if is_mild else Severity.CRITICAL,
            summary,
            " ".join(filter(None, evidence)),
            _format_next_step(health, row, action, view.hints),
            row.member.label,
            member_id=row.member.id,
            effect_of=("quorum",) if is_only_missing_leader(health, row) else (),
            cause=report.cause if report else None,
            action=action,
            alert=Alert.NO_LEADER if row.state in NO_QUORUM_STATES else Alert.MEMBERS_DOWN,
        )


def _is_being_updated(view: ClusterView, row: MemberHealth) -> bool:
    """Return whether the member is stopped while the etcd operator installs a revision on its Ready node.

    The installer also waits for a member that has failed, so only a short outage of known length counts.
    """
    if row.since is None or row.predates_monitoring or view.now - row.since > MAX_RESTART_SECONDS:
        return False
    facts = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS)
    if facts is None or row.state is not MemberState.DOWN or facts.installing_node != row.member.name:
        return False
    node = facts.find_node(facts.installing_node)
    return node is not None and bool(node.ready)


def _format_next_step(health: ClusterHealth, row: MemberHealth, action: NextStep, hints: HintStyle) -> str:
    """Return the next step for a failed member, with a warning if one more failure would lose quorum."""
    if action.kind is NextStepKind.DIAGNOSE and row.member.learner and not row.member.started:
        diagnose_hint = hints.choose_wording(
            "Press Enter to diagnose it.", hints.advise_diagnosis(row.member.label)
        )
        return f"Start it, or remove it if no node is joining. {diagnose_hint}"
    if health.level is HealthLevel.NO_QUORUM and action.member_id != row.member.id:
        return ""  # the quorum finding already gives the next step
    has_no_tolerance = (
        health.level is HealthLevel.DEGRADED
        and not health.quorum.fault_tolerance
        and health.quorum.voters > 1
    )
    if not has_no_tolerance:
        return action.message
    step = f"Do not reboot other nodes. {action.message}"
    if action.kind is NextStepKind.DIAGNOSE:  # on the command line, the command must come last
        return hints.choose_wording(f"{action.message} Do not reboot other nodes.", step)
    return step


def _describe_symptom(row: MemberHealth) -> str:
    """Describe what is visibly wrong with the member, for use until the cause is known."""
    link_problem = row.host.link.problem if row.host else None
    # Through the API, any other fault may be the API server's own.
    uses_ssh = row.host is not None and row.host.access_method is AccessMethod.SSH
    host_down_faults = HOST_DOWN_FAULTS if uses_ssh else {Fault.KUBELET}
    host_down = link_problem is not None and link_problem.fault in host_down_faults
    fault = row.problem.fault if row.problem else None
    match row.state:
        # A refused connection shows that the host is up, even if SSH timed out.
        case MemberState.DOWN | MemberState.UNRESPONSIVE if host_down and fault is not Fault.REFUSED:
            return "host unreachable, etcd not responding"
        case MemberState.DOWN if fault is Fault.UNREACHABLE:
            return "no network route to it"
        case MemberState.DOWN if fault is Fault.DROPPED:
            return "etcd is closing connections (starting, stopping or failing)"
        case MemberState.DOWN:
            return "etcd is not running (connection refused)"
        case MemberState.UNRESPONSIVE:
            return "etcd is not responding"
        case MemberState.TLS_ERROR:
            return "TLS handshake is failing"
        case MemberState.NO_LEADER:
            return "running, but without a leader"
        case MemberState.ISOLATED:
            return "running, but its quorum reads time out"
        case MemberState.FOREIGN:
            return "another etcd is responding at its address"
        case MemberState.UNSTARTED if row.member.learner:
            return "a learner that never started; it does not vote"
        case MemberState.UNSTARTED:
            return "added, but never started; it counts toward quorum"
    return "state unknown"


def check_reported_errors(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the errors in the members' own status."""
    for row in health.members:
        errors = row.status.errors if row.is_current and row.status else ()
        # Alarms and a missing leader have findings of their own.
        other_errors = [
            error
            for error in errors
            if not any(keyword in error for keyword in ("NOSPACE", "CORRUPT", "no leader"))
        ]
        if other_errors:
            yield Finding(
                FindingCode.MEMBER_ERROR,
                f"error-{row.member.hex_id}",
                Severity.WARNING,
                f"{row.member.label} reports: {text.sanitize(other_errors[0])}",
                " ".join(map(text.sanitize, other_errors[1:])),
                view.hints.advise_diagnosis(row.member.label),
                row.member.label,
                member_id=row.member.id,
            )


def check_learners(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that do not vote yet."""
    for row in health.members:
        if row.member.learner and row.member.started:
            lag_note = ""
            if row.lag is not None:
                lag_note = f"It is {text.format_large_count(row.lag, 'entry', 'entries')} behind."
            yield Finding(
                FindingCode.LEARNER,
                f"learner-{row.member.hex_id}",
                Severity.WARNING,
                f"{row.member.label} is a learner and does not vote yet.",
                (
                    f"{lag_note} The etcd operator will promote it. "
                    "Without the operator, run: etcdctl member promote"
                ).strip(),
                "Wait until it has caught up. Do not reboot any node.",
                row.member.label,
                member_id=row.member.id,
                effect_of=("voters",),
            )


def check_version_skew(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that run different versions, which means that an update is in progress or stuck."""
    by_version: dict[str, list[str]] = {}
    for row in health.members:
        if row.status and row.is_current:
            by_version.setdefault(row.status.version, []).append(row.member.label)
    if len(by_version) > 1:
        members_by_version = "; ".join(
            f"{version}: {text.join_with_and(names)}" for version, names in sorted(by_version.items())
        )
        yield Finding(
            FindingCode.VERSIONS_DIFFER,
            "versions",
            Severity.WARNING,
            "Members run different versions of etcd.",
            members_by_version,
            "Wait: this is normal during an update. Make no other changes meanwhile.",
        )


def check_known_defects(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the most serious known defect of each running version."""
    running_versions = {row.status.version for row in health.members if row.status and row.is_current}
    has_operator = view.api.value is not None and view.api.value.has_etcd_operator
    for version in sorted(running_versions):
        version_defects = list_known_defects(version)
        if not version_defects:
            continue
        worst = version_defects[0]
        other_count = len(version_defects) - 1
        notes = [worst.issue] if worst.issue else []
        if other_count:
            notes.append(f"{text.format_count(other_count, 'other known defect')} in this version")
        evidence = [f"{'; '.join(notes)}."] if notes else []
        if has_operator:
            evidence.append("etcd is updated as part of OpenShift.")
        yield Finding(
            FindingCode.ETCD_DEFECT,
            f"defect-{version}",
            Severity.ADVICE,
            f"etcd {text.sanitize(version, 20)}: {worst.summary}.",
            " ".join(evidence),
            worst.format_advice(view.hints),
        )


def check_leaders(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that follow different leaders."""
    leaders = {row.status.leader_id for row in health.members if row.status and row.is_current}
    leaders.discard(0)  # 0 means "no leader"
    if len(leaders) > 1:
        yield Finding(
            FindingCode.LEADERS_DIFFER,
            "leaders",
            Severity.WARNING,
            "Members report different leaders.",
            ", ".join(f"{leader:x}" for leader in sorted(leaders)),
            "Wait a few seconds for the election. If this persists, check the network.",
            effect_of=(SPLIT_CLUSTER_FINDING_KEY,),
        )


RULES: tuple[Rule, ...] = (
    check_failed_members,
    check_reported_errors,
    check_learners,
    check_version_skew,
    check_known_defects,
    check_leaders,
)
