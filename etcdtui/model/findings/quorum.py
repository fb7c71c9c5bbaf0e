"""Rules about quorum: lost, one failure from being lost, fewer members than nodes, or healthy."""

from collections.abc import Iterator

from etcdtui import text
from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.control_plane_size import list_vacant_nodes
from etcdtui.model.cluster.health import (
    ELECTION_SECONDS,
    ClusterHealth,
    HealthLevel,
    MemberState,
    advise_on_api_access,
)
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.operators.needed_restarts import count_restarts_without_quorum
from etcdtui.model.cluster.partial_evidence import is_quorum_in_doubt
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.diagnosis.exchange_rules import is_exchange_running
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    NO_HOSTS_FINDING_KEY,
    NO_LOGIN_FINDING_KEY,
    NO_NETWORK_FINDING_KEY,
    SPLIT_CLUSTER_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    list_failed_members,
    make_failed_member_key,
    make_reported_member_key,
)
from etcdtui.model.findings.locks import check_locks
from etcdtui.model.findings.logged_faults import check_logged_faults
from etcdtui.model.findings.unread import LATE_WARNING_SECONDS
from etcdtui.model.obstacles.shared_run import do_emergencies_come_first
from etcdtui.model.obstacles.votes import compute_dependable_quorum
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.problems.quorum_step import choose_quorum_step
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.failures import NO_RESPONSE_FAULTS

_ROLLOUT_OUTAGE_NOTE = "the rollout will interrupt quorum for a few minutes at each restart"


def check_quorum(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the state of the whole cluster, unless it is healthy."""
    manager = find_external_manager(view)
    if health.level is HealthLevel.NO_QUORUM:
        quorum_step = choose_quorum_step(view, health, list_problems(view))

        summary = "Quorum lost: etcd is rejecting writes and the API is down."
        if health.is_stalled_with_leader:
            summary = "Requests are timing out, although the members still follow a leader."
        # An interrupted run may have stopped the members on purpose, and is the first of the next steps.
        locks = () if do_emergencies_come_first(view) else check_locks(view, health)
        left_locks = (f for f in locks if f.code is FindingCode.LOCK_LEFT)
        interrupted = next((f for f in left_locks if f.step and f.step.is_due), None)
        yield Finding(
            FindingCode.QUORUM_LOST,
            "quorum",
            Severity.CRITICAL,
            summary,
            make_rows("Members", health.summary) + make_rows("Seen from", view.query_host),
            quorum_step,
            member_id=quorum_step.member_id,
            alert=Alert.INSUFFICIENT_MEMBERS,
            caution=Advice(interrupted.summary, interrupted.next_step) if interrupted else "",
            is_step_shown=interrupted is None,
        )
    elif health.is_electing:
        message = "Wait a few seconds for the election."
        yield Finding(
            FindingCode.ELECTION,
            "quorum",
            Severity.WARNING,
            "No member can confirm a read, as during the election of a leader.",
            make_rows("Members", health.summary),
            NextStep(
                NextStepKind.WAIT, message, problem=FindingCode.ELECTION, wait_seconds=2 * ELECTION_SECONDS
            ),
        )
    elif health.level is HealthLevel.UNKNOWN and not view.hosts and _is_api_silent(view):
        command = "etcdtui --ssh core@NODE"
        message = Advice(
            "Connect to a control plane node over SSH, which needs no API:", ShellCommand(command)
        )
        yield Finding(
            FindingCode.STATE_UNKNOWN,
            NO_HOSTS_FINDING_KEY,
            Severity.CRITICAL,
            "The state of etcd is unknown: the API does not answer, and no host is known.",
            (),
            NextStep(NextStepKind.MANUAL, message, command=command, changes_nothing=True),
        )
    elif health.level is HealthLevel.UNKNOWN and manager is not None and manager.is_hosted:
        yield Finding(
            FindingCode.HOSTED,
            "unknown",
            Severity.WARNING,
            "etcd is not in this cluster.",
            make_rows("Members", health.summary),
            make_manual_step(manager.hint, changes_nothing=True),
        )
    elif health.source == "output" and is_quorum_in_doubt(view, health):
        check = choose_quorum_step(view, health, ())
        yield Finding(
            FindingCode.STATE_UNKNOWN, "quorum", Severity.CRITICAL, "Quorum may be lost.", step=check
        )
    elif health.level is HealthLevel.UNKNOWN and health.source == "output":
        return  # The finding about the output says what to add.
    elif health.level is HealthLevel.UNKNOWN and view.host_gap is not None:
        is_quoting = view.origin is not None and view.origin.is_excerpt and bool(view.origin.quotes)
        if (is_quoting and health.source != "operator") or any(check_logged_faults(view, health)):
            return  # Their steps come first.
        message = Advice(
            "Save the etcd operator's report too:", ShellCommand("oc get clusteroperator etcd -o yaml")
        )
        if health.source == "operator":
            message = Advice(
                "Quorum may be lost. To ask the members themselves, run:",
                view.hints.format_cli_command("diagnose", "--ssh", "core@NODE"),
            )
        summary = "The state of etcd is unknown."
        yield Finding(
            FindingCode.STATE_UNKNOWN,
            "unknown",
            Severity.WARNING,
            summary,
            make_rows("Members", health.summary),
            make_manual_step(message, changes_nothing=True),
        )
    elif health.level is HealthLevel.UNKNOWN:
        advice = (
            advise_on_api_access(view) or "First restore access to a host or the API; see the other findings."
        )
        diagnosed = (
            problem for problem in list_problems(view) if has_trait(problem.cause, Trait.CERTIFICATE)
        )
        step = next(
            (problem.step for problem in diagnosed if problem.cause is not Cause.CERTIFICATE_EXPIRING), None
        )
        yield Finding(
            FindingCode.STATE_UNKNOWN,
            "unknown",
            Severity.CRITICAL,
            "The state of etcd is unknown.",
            make_rows("Members", health.summary),
            step or make_manual_step(advice, changes_nothing=True),
            effect_of=(NO_LOGIN_FINDING_KEY, NO_NETWORK_FINDING_KEY),
        )
    elif _has_no_fault_tolerance(health) and not health.expected_members:
        names = text.join_with_and([row.member.label for row in list_failed_members(health)])
        causes = [make_failed_member_key(row.member) for row in list_failed_members(health)]
        if report := view.platform.etcd_report.member_report:
            causes += map(make_reported_member_key, report.failed_names)
        yield Finding(
            FindingCode.NO_TOLERANCE,
            "tolerance",
            Severity.WARNING,
            f"{_ROLLOUT_OUTAGE_NOTE.capitalize()}."
            if count_restarts_without_quorum(view, health)
            else "One more failure will lose quorum.",
            make_rows("Members", health.summary),
            caution=f"Do not reboot any control plane node. Recover {names or 'the failed member'} first.",
            effect_of=tuple(causes),
        )


def _is_api_silent(view: ClusterView) -> bool:
    gap = view.api_gap
    if gap is None or gap.problem is None:
        return gap is not None and gap.is_late and view.now - view.started >= LATE_WARNING_SECONDS
    return gap.problem.fault in NO_RESPONSE_FAULTS


def check_missing_members(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report in one finding the nodes that have no voter."""
    problems = [p for p in list_problems(view) if p.node.row is None or p.node.row.member.learner]
    lacks_member = health.quorum.has_majority and any(problem.node.row is None for problem in problems)
    if not health.expected_members and not lacks_member:
        return
    tolerance = compute_dependable_quorum(view).fault_tolerance
    tolerance_note = (
        f"{_format_failure_count(tolerance)} tolerated" if tolerance else "one failure loses quorum"
    )
    if count_restarts_without_quorum(view, health):
        tolerance_note = _ROLLOUT_OUTAGE_NOTE
    member_count = text.format_count(sum(not row.member.learner for row in health.members), "member")
    node_count = health.expected_members or len(join_nodes(view))
    summary = f"{member_count} for {node_count} control plane nodes"
    summary += (
        f": {tolerance_note}." if health.quorum.voters else "."
    )  # Pasted output may not show who votes.
    step = problems[0].step if problems else make_manual_step("Compare the member list with the nodes.")
    is_only_leftover = not list_vacant_nodes(view) and all(problem.node.row is None for problem in problems)
    is_routine = is_exchange_running(view, health) and (not problems or step.kind is NextStepKind.WAIT)
    yield Finding(
        FindingCode.WORK_IN_PROGRESS if is_routine else FindingCode.MEMBERS_MISSING,
        "voters",
        Severity.ADVICE if is_routine else Severity.WARNING,
        "A control plane node is being exchanged." if is_routine else summary,
        make_rows("Cause", *(f"{problem.summary}." for problem in problems))
        + make_rows("Members", health.summary),
        step,
        caution="" if is_only_leftover else "Do not reboot other nodes.",
        effect_of=(SPLIT_CLUSTER_FINDING_KEY, "exchange"),
        cause=problems[0].cause if problems else None,
        is_routine=is_routine,
    )


def check_unfinished_exchange(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    for problem in list_problems(view):
        if problem.cause is Cause.EXCHANGE_UNFINISHED:
            yield Finding(
                FindingCode.NODE_LEAVING,
                "exchange",
                Severity.WARNING if problem.node.is_being_deleted else Severity.ADVICE,
                f"{problem.summary}.",
                make_rows(
                    "Note", "Never remove the etcd operator's hook from a Machine: it protects the member."
                ),
                problem.step,
                problem.node.name,
                cause=problem.cause,
            )


def _has_no_fault_tolerance(health: ClusterHealth) -> bool:
    """Return whether one more failure would lose quorum. Return False while some members have not been
    queried.
    """
    if health.level is not HealthLevel.DEGRADED or health.quorum.fault_tolerance or health.quorum.voters < 2:
        return False
    return not any(row.state is MemberState.UNKNOWN for row in health.members if not row.member.learner)


def _format_failure_count(count: int) -> str:
    return text.format_count(count, "failure")


def check_all_healthy(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report that all members are healthy."""
    if health.level is HealthLevel.HEALTHY and health.source != "operator" and health.leader is not None:
        tolerated = compute_dependable_quorum(view).fault_tolerance
        manager = find_external_manager(view)
        if manager and manager.failure_handling:
            tolerance_note = f"{manager.failure_handling.capitalize()}."
        else:
            failures = _format_failure_count(tolerated) if tolerated else "no failure"
            tolerance_note = f"The cluster tolerates {failures}."
        yield Finding(
            FindingCode.HEALTHY,
            "good",
            Severity.GOOD,
            f"{health.summary} Leader: {health.leader.member.label}.",
            make_rows("Tolerance", tolerance_note)
            + make_rows("Checks", *(f"{check.summary}." for check in health.invariants)),
        )


RULES: tuple[Rule, ...] = (check_quorum, check_missing_members, check_unfinished_exchange, check_all_healthy)
