"""Rules about the members: failures, errors, learners, versions and leaders."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui import text
from etcdtui.advice_text import Advice, ShellCommand, upper_first
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step, make_wait
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.etcd_versions import can_lose_data_spontaneously, list_known_defects
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth, MemberState
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.member_state import NO_QUORUM_STATES
from etcdtui.model.cluster.operators.degraded_conditions import format_log_command
from etcdtui.model.cluster.operators.open_items import ROLLOUT_OVERDUE_SECONDS
from etcdtui.model.cluster.operators.operator_progress import (
    count_seconds_without_change,
    list_condition_rows,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction, Trait, has_trait
from etcdtui.model.diagnosis.exchange_rules import is_exchange_running
from etcdtui.model.diagnosis.member_rules import get_diagnosis
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.diagnosis.routine_rules import list_unread_routine_facts
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    SPLIT_CLUSTER_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    is_only_missing_leader,
    list_failed_members,
    make_failed_member_key,
)
from etcdtui.model.membership.members import UNKNOWN_ID
from etcdtui.model.problems.ordering import find_problem, list_problems
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.model.sources.failures import Fault

HOST_DOWN_FAULTS = frozenset({Fault.SILENT, Fault.UNREACHABLE, Fault.REFUSED, Fault.KUBELET, Fault.NO_POD})
FIRST_DIAGNOSIS_SECONDS = 15.0  # until then, a silent member on a working host may only be defragmenting


def check_failed_members(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each failed member. Enter on the finding opens its diagnosis."""
    for row in health.members:
        if row.is_healthy or row.state in {MemberState.LEARNER, MemberState.ALARM, MemberState.DIVERGED}:
            continue  # these have rules of their own
        report = get_diagnosis(view, row.member.id)
        problem = find_problem(view, row.member.id, report.cause if report else None)
        if problem is None:
            continue  # it was not queried, which a finding about its host explains
        step = problem.step
        summary = f"{row.member.label}: {_describe_symptom(view, row)}"
        duration = row.format_problem_duration(view.now)
        error = row.problem.message if row.problem else ""
        evidence = make_rows("Error", error) + make_rows("Ongoing for", duration)
        # If it never started, the symptom says it all.
        if report is not None and (row.member.started or report.advice is RecommendedAction.REPAIR):
            summary = f"{report.headline}."
            deciding = [reason for reason in report.reasons[:1] if reason.value != error]
            evidence = (*deciding, *evidence)
        if list_unread_routine_facts(view, health, row, problem.cause or Cause.UNKNOWN):
            evidence += make_rows("Unknown", "whether a rollout or a node update is restarting it")
        is_joining = (
            row.member.learner and step.kind is NextStepKind.WAIT and has_trait(problem.cause, Trait.JOINING)
        )
        alert = Alert.NO_LEADER if row.state in NO_QUORUM_STATES else Alert.MEMBERS_DOWN
        is_alone = all(other is row or other.member.learner for other in list_failed_members(health))
        is_quorum_step = health.level is HealthLevel.NO_QUORUM and step.member_id != row.member.id
        is_routine = is_joining or (has_trait(problem.cause, Trait.ROUTINE) and is_alone)
        yield Finding(
            FindingCode.WORK_IN_PROGRESS if is_routine else FindingCode.MEMBER_FAILED,
            make_failed_member_key(row.member),
            Severity.ADVICE if is_routine else _rate_failure(view, row, report),
            summary,
            evidence,
            step,
            row.member.label,
            member_id=row.member.id,
            effect_of=("quorum",) if is_only_missing_leader(health, row) else (),
            cause=report.cause if report else None,
            alert=None if row.member.learner else alert,
            is_routine=is_routine,
            caution="" if is_quorum_step else _choose_caution(health, step),
            is_step_shown=not is_quorum_step,
        )


def _rate_failure(view: ClusterView, row: MemberHealth, report: DiagnosisReport | None) -> Severity:
    is_electing = assess_cluster_health(view).is_electing and row.is_running
    if row.member.learner or row.state is MemberState.UNKNOWN or is_electing:
        return Severity.WARNING  # no vote is known to be lost
    is_new = (
        row.since is not None
        and view.now - row.since < FIRST_DIAGNOSIS_SECONDS
        and not row.predates_monitoring
    )
    is_host_up = row.host is not None and row.host.link.problem is None
    may_be_paused = report is None and row.state is MemberState.UNRESPONSIVE and is_new and is_host_up
    return Severity.WARNING if may_be_paused or row.state is MemberState.UNSTARTED else Severity.CRITICAL


def check_members_at_risk(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report voting members that are likely to stop, or that nothing would start again."""
    for problem in list_problems(view):
        row, report = problem.node.row, problem.diagnosis
        if row and report and row.is_voting and has_trait(report.cause, Trait.HIDDEN_RISK):
            yield Finding(
                FindingCode.MEMBER_AT_RISK,
                make_failed_member_key(row.member),
                Severity.WARNING,
                f"{report.headline}.",
                report.reasons,
                problem.step,
                report.name,
                member_id=row.member.id,
                cause=report.cause,
            )


def _choose_caution(health: ClusterHealth, step: NextStep) -> str:
    has_no_tolerance = (
        health.level is HealthLevel.DEGRADED
        and not health.quorum.fault_tolerance
        and health.quorum.voters > 1
    )
    is_uncounted = health.source == "output" and not health.quorum.voters
    return (
        "Do not reboot other nodes."
        if has_no_tolerance or is_uncounted or has_trait(step.problem, Trait.ROUTINE)
        else ""
    )


def _describe_symptom(view: ClusterView, row: MemberHealth) -> str:
    """Describe what is visibly wrong with the member, for use until the cause is known."""
    link_problem = row.host.link.problem if row.host else None
    # Through the API, any other fault may be the API server's own.
    uses_ssh = row.host is not None and row.host.access_method is AccessMethod.SSH
    host_down_faults = HOST_DOWN_FAULTS if uses_ssh else {Fault.KUBELET}
    host_down = link_problem is not None and link_problem.fault in host_down_faults
    fault = row.problem.fault if row.problem else None
    shown = view.pasted.find_member(row.member.id) if view.pasted else None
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
        case MemberState.UNRESPONSIVE if shown and shown.status_failure is None:
            return "failed its health check"  # So does a member that runs without quorum.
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
        case MemberState.UNSTARTED if shown and shown.is_learner is None:  # Its row is cut off.
            return "added, but never started; unless it is a learner, it counts toward quorum"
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
                make_rows("Also", *other_errors[1:]),
                NextStep(NextStepKind.DIAGNOSE, view.hints.advise_diagnosis(row.member.label)),
                row.member.label,
                member_id=row.member.id,
            )


def check_learners(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that do not vote yet."""
    for row in health.members:
        if row.member.learner and row.member.started:
            lag = "" if row.lag is None else text.format_large_count(row.lag, "entry", "entries")
            yield Finding(
                FindingCode.LEARNER,
                f"learner-{row.member.hex_id}",
                Severity.ADVICE if is_exchange_running(view, health) else Severity.WARNING,
                f"{row.member.label} is a learner and does not vote yet.",
                make_rows("Behind leader", lag)
                + make_rows(
                    "Note",
                    "The etcd operator will promote it.",
                    Advice("Without the operator, run:", ShellCommand("etcdctl member promote")),
                ),
                make_manual_step("Wait until it has caught up. Do not reboot any node.", is_due=False),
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
        members_by_version = (
            f"{version}: {text.join_with_and(names)}" for version, names in sorted(by_version.items())
        )
        finding = Finding(
            FindingCode.VERSIONS_DIFFER,
            "versions",
            Severity.ADVICE if view.last_platform.seen_etcd_operator.nodes_behind else Severity.WARNING,
            "Members run different versions of etcd.",
            make_rows("Version", *members_by_version),
            effect_of=("rollout-stuck",),
        )
        yield _limit_version_wait(view, finding)


def _limit_version_wait(view: ClusterView, finding: Finding) -> Finding:
    step = "finish the update, so that all members run the same version."
    if view.last_platform.has_etcd_operator is True:
        step = Advice("find out why the update has stopped:", ShellCommand(format_log_command("etcd")))
    seconds = count_seconds_without_change(view)
    if seconds <= ROLLOUT_OVERDUE_SECONDS:
        wait = make_wait(ROLLOUT_OVERDUE_SECONDS, "" if seconds else Advice("After that,", step))
        caution = "Wait: this is normal during an update. Make no other changes meanwhile."
        return replace(finding, step=wait, caution=caution, is_step_shown=False)
    conditions = list_condition_rows(view.platform.seen_etcd_operator.conditions)
    unchanged = EvidenceRow(
        "Unchanged for",
        text.format_duration(seconds),
        text.format_duration(ROLLOUT_OVERDUE_SECONDS),
        is_over_limit=True,
    )
    return replace(
        finding,
        severity=Severity.WARNING,
        evidence=(*finding.evidence, unchanged, *conditions),
        step=make_manual_step(upper_first(step)),
    )


def check_known_defects(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the most serious known defect of each running version."""
    running_versions = {row.status.version for row in health.members if row.status and row.is_current}
    has_operator = view.last_platform.has_etcd_operator is True
    for version in sorted(running_versions):
        version_defects = list_known_defects(version)
        # Every version has some, and OpenShift's users cannot choose theirs.
        if not version_defects or (
            (has_operator or view.pasted) and not can_lose_data_spontaneously(version)
        ):
            continue
        worst = version_defects[0]
        other_count = len(version_defects) - 1
        evidence = make_rows("Issue", worst.issue)
        if other_count:
            evidence += make_rows(
                "Also", f"{text.format_count(other_count, 'other known defect')} in this version"
            )
        if has_operator:
            evidence += make_rows("Note", "etcd is updated as part of OpenShift.")
        yield Finding(
            FindingCode.ETCD_DEFECT,
            f"defect-{version}",
            Severity.ADVICE,
            f"etcd {text.sanitize(version, 20)}: {worst.summary}.",
            evidence,
            make_manual_step(worst.format_advice(view.hints, is_openshift=has_operator)),
        )


def check_leaders(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report members that follow different leaders."""
    leaders = {row.status.leader_id for row in health.members if row.status and row.is_current}
    leaders -= {0, UNKNOWN_ID}  # 0 means "no leader"
    if len(leaders) > 1:
        yield Finding(
            FindingCode.LEADERS_DIFFER,
            "leaders",
            Severity.WARNING,
            "Members report different leaders.",
            make_rows("Leaders", ", ".join(f"{leader:x}" for leader in sorted(leaders))),
            make_wait(30.0, "If this persists, check the network."),
            effect_of=(SPLIT_CLUSTER_FINDING_KEY,),
        )


RULES: tuple[Rule, ...] = (
    check_failed_members,
    check_members_at_risk,
    check_reported_errors,
    check_learners,
    check_version_skew,
    check_known_defects,
    check_leaders,
)
