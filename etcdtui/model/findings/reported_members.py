"""Rules about the members when etcd cannot be queried, so that only its operator's report is known."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui import text
from etcdtui.advice_text import Advice
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.operators.degraded_conditions import get_meaning, list_degraded
from etcdtui.model.cluster.operators.messages import shorten_message
from etcdtui.model.cluster.operators.node_faults import explain_unready_node, quote_unready_node
from etcdtui.model.cluster.operators.open_items import describe_blocked_rollout
from etcdtui.model.cluster.operators.operator_progress import count_pod_unready_seconds
from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS, NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity, make_reported_member_key
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import Unknown, get_seen


def check_reported_members(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    report = view.platform.etcd_report.member_report
    if health.source != "operator" or health.level is not HealthLevel.DEGRADED or report is None:
        return
    explained = {problem.node.name for problem in list_problems(view)}
    is_alone = report.members - report.available == 1
    for name in report.failed_names:
        if name in explained:
            continue
        if is_alone and _is_in_rollout(view, name):
            yield _make_routine_finding(health, name, Cause.ROLLOUT, "is restarting in a rollout")
        elif is_alone and _is_in_node_update(view, name):
            yield _make_routine_finding(health, name, Cause.NODE_UPDATE, "is down while its node is updated")
        else:
            yield _make_failure_finding(view, name)


def _is_in_rollout(view: ClusterView, name: str) -> bool:
    platform = view.platform
    node, pod = platform.find_node(name), platform.find_pod_on_node(name)
    if isinstance(node, Unknown) or node is None:
        return False
    seen_pod = get_seen(pod, None)
    # The installer also waits for a member that has failed.
    if (seen_pod and seen_pod.etcd_error and seen_pod.waiting) or describe_blocked_rollout(view):
        return False
    if count_pod_unready_seconds(view, name) > Cause.ROLLOUT.info.wait_seconds:
        return False
    if not isinstance(platform.etcd_operator, Unknown):
        return name == platform.seen_etcd_operator.installing_node and not isinstance(pod, Unknown)
    # The ClusterOperator does not name the node, but it is degraded once a member is down for minutes.
    operator = platform.find_operator("etcd")
    return node.ready and operator is not None and operator.progressing and not operator.is_failing


def _is_in_node_update(view: ClusterView, name: str) -> bool:
    nodes, pools = get_seen(view.platform.nodes, ()), view.platform.seen_pools
    is_rebooting = any(node.name == name and node.update and node.cordoned for node in nodes)
    is_on_time = any(d.node == name and d.ends_by_itself for d in find_departures(nodes, view.now, pools))
    return is_rebooting and is_on_time and _count_seconds_down(view, name) <= REBOOT_OVERDUE_SECONDS


def _make_routine_finding(health: ClusterHealth, name: str, cause: Cause, state: str) -> Finding:
    seconds = cause.info.wait_seconds
    message = f"Wait up to {seconds / 60:.0f} minutes for it to come back, and do not reboot other nodes."
    return Finding(
        FindingCode.WORK_IN_PROGRESS,
        make_reported_member_key(name),
        Severity.ADVICE,
        f"etcd on {text.sanitize(name, 100)} {state}.",
        make_rows("Members", health.summary),
        NextStep(NextStepKind.WAIT, message, node=name, problem=cause, wait_seconds=seconds),
        name,
        cause=cause,
        is_routine=True,
    )


def _make_failure_finding(view: ClusterView, name: str) -> Finding:
    label = text.sanitize(name, 100)
    seconds = _count_seconds_down(view, name)
    state = f"has been down for {text.format_duration(seconds)}" if seconds > 0 else "is down"
    finding = Finding(
        FindingCode.MEMBER_FAILED,
        make_reported_member_key(name),
        Severity.CRITICAL,
        f"etcd on {label} {state}, according to the operator.",
        subject=name,
    )
    command = view.hints.format_cli_command("diagnose", label, "--ssh", "core@NODE")
    step: str = Advice("To find the cause, run this with access to the hosts:", command)
    problem: str = Cause.UNKNOWN
    pod = get_seen(view.platform.find_pod_on_node(name), None)
    if node := _find_unready_node(view, name):
        fault = explain_unready_node(node)
        cause = f"Its node is not Ready: {fault.cause}." if fault else "Its node is not Ready."
        finding = replace(
            finding,
            summary=f"{finding.summary} {cause}",
            evidence=make_rows("Node", quote_unready_node(node)),
        )
        if fault:
            step, problem = fault.step, FindingCode.NODE_NOT_READY
        elif node.is_kubelet_silent:
            step = f"Check that {label} is powered on and reachable, and that its kubelet runs."
            problem = Cause.NODE_DOWN
    elif pod and pod.etcd_error:
        finding = replace(finding, evidence=make_rows("Last error", shorten_message(pod.etcd_error)))
    message = Advice("Do not reboot other nodes.", step)
    return replace(finding, step=NextStep(NextStepKind.MANUAL, message, node=name, problem=problem))


def _find_unready_node(view: ClusterView, name: str) -> NodeFacts | None:
    return next((node for node in view.platform.unready_nodes if node.name == name), None)


def _count_seconds_down(view: ClusterView, name: str) -> float:
    """Return for how long the member is known to be down, or 0 if nothing records that."""
    node, report = _find_unready_node(view, name), view.platform.etcd_report
    durations = [count_pod_unready_seconds(view, name), node.count_unready_seconds(view.now) if node else 0.0]
    degraded = list_degraded(report.conditions)
    # The condition's time may be that of another member, or of another fault that the same message quotes.
    is_only_fault = all(get_meaning(condition).follows_member for condition in degraded)
    if is_only_fault and report.member_report and report.member_report.failed_names == (name,):
        times = (c.changed_at for c in degraded if c.type == "EtcdMembersDegraded")
        durations += [view.now - time for time in times if time]
    return max(durations)


def check_reported_backup(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """When a member has failed and no host can be searched, name the backup that the operator knows of."""
    operator = view.platform.find_operator("etcd")
    if operator is None or not operator.recent_backup or not operator.is_failing:
        return
    if health.level is HealthLevel.HEALTHY or any(host.facts.value for host in view.hosts):
        return
    age = view.now - (operator.recent_backup_at or view.now)
    age_note = f" ({text.format_duration(age)} old)" if age > 0 else ""
    node = text.sanitize(operator.recent_backup_node, 100) or "A control plane node"
    step = "Copy it off the node, in case a restore becomes necessary."
    if _find_unready_node(view, operator.recent_backup_node):
        step = "That node is down, so do not count on this backup. Keep its disk until you have another."
    yield Finding(
        FindingCode.BACKUP_ON_CLUSTER,
        "reported-backup",
        Severity.ADVICE,
        f"{node} holds a backup from before an update{age_note}.",
        make_rows("Operator", shorten_message(operator.recent_backup, 400))
        + make_rows("Note", "The backup was not checked."),
        make_manual_step(step),
        operator.recent_backup_node,
    )


RULES: tuple[Rule, ...] = (check_reported_members, check_reported_backup)
