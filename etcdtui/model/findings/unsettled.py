"""Rules about a control plane that is not yet stable: a restore pod, or a rollout that is due or stuck."""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step, make_wait
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.operators.messages import shorten_message
from etcdtui.model.cluster.operators.open_items import (
    ROLLOUT_OVERDUE_SECONDS,
    OpenItem,
    describe_blocked_rollout,
    describe_restore_pod,
    explain_overdue_rollout,
    find_restore_pods,
    format_redeployment_command,
    is_rollout_due,
    list_hosts_without_pod,
)
from etcdtui.model.cluster.operators.operator_progress import find_last_member_start, list_condition_rows
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.unread_sources import (
    may_procedure_be_running,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.etcd_operator import ENDPOINTS_FINDING_KEY
from etcdtui.model.findings.finding import Finding, Rule, Severity, make_reported_member_key
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import format_duration, join_with_and, sanitize


def check_restore_pods(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each node that still runs a restore pod instead of the regular etcd pod."""
    for node, kind in find_restore_pods(view).items():
        status = describe_restore_pod(node, kind)
        endangers_others = kind is RestorePod.QUORUM and health.quorum.voters > 1
        step = None
        if is_rollout_due(view) is False and _is_healthy_and_idle(view, health):
            step = make_manual_step("To replace the restore pod, run", format_redeployment_command("etcd"))
        yield Finding(
            FindingCode.RESTORE_POD,
            f"restore-pod-{node}",
            Severity.CRITICAL if endangers_others else Severity.WARNING,
            f"{status.state}.",
            make_rows("Note", "The etcd operator will replace it in its next rollout."),
            step,
            node,
            caution=status.step.message,
        )


def _is_healthy_and_idle(view: ClusterView, health: ClusterHealth) -> bool:
    """A running restore forces its own redeployments."""
    is_healthy = health.level is HealthLevel.HEALTHY and health.is_confirmed_by_etcd
    return is_healthy and not may_procedure_be_running(view)


def check_rollout(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report an etcd rollout that is stuck, that is due, or that the ClusterOperator does not show."""
    facts = view.platform.seen_etcd_operator
    is_rebooting = any(problem.cause is Cause.NODE_UPDATE for problem in list_problems(view))
    if not is_rebooting and (status := describe_blocked_rollout(view)):
        node = facts.failed_installer.node if facts.failed_installer else facts.installing_node
        yield Finding(
            FindingCode.ROLLOUT_STUCK,
            "rollout-stuck",
            Severity.WARNING,
            f"{status.state[:1].upper()}{status.state[1:]}.",
            list_condition_rows(facts.conditions)
            or make_rows("Note", "The etcd operator does not skip a node."),
            _choose_rollout_step(health, status),
            node,
            effect_of=(ENDPOINTS_FINDING_KEY, "voters", make_reported_member_key(node)),
        )
    elif facts.nodes_behind and not any(
        o.name == "etcd" and o.progressing for o in view.platform.seen_operators
    ):
        # The ClusterOperator is updated after the operator's own status, and this login may not read it.
        nodes = join_with_and([sanitize(node, 100) for node in facts.nodes_behind])
        yield Finding(
            FindingCode.OPERATOR_PROGRESSING,
            "rolling-etcd",
            Severity.ADVICE,
            f"etcd on {nodes} is not at the operator's latest revision.",
            make_rows(
                "Note", "The operator's rollout restarts it. A backup is refused while a rollout is reported."
            ),
            make_wait(ROLLOUT_OVERDUE_SECONDS),
            "etcd",
            effect_of=("operator-etcd",),
        )
    elif not facts.nodes_behind and is_rollout_due(view) is True:
        yield Finding(
            FindingCode.ROLLOUT_DUE,
            "rollout-due",
            Severity.ADVICE,
            "An etcd rollout is still pending.",
            make_rows(
                "Note",
                "The members have changed since the etcd operator's latest revision. "
                "Its next revision will restart them all.",
            ),
            make_wait(ROLLOUT_OVERDUE_SECONDS),
            effect_of=(ENDPOINTS_FINDING_KEY, "voters", "tolerance"),
        )


def check_other_rollouts(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report an overdue rollout that only a ClusterOperator shows."""
    for operator in view.platform.seen_operators:
        seconds = view.now - (operator.progressing_since or view.now)
        if operator.name == "etcd":
            if is_rollout_due(view) is True:
                continue  # the operator's own status says more
            seconds = min(seconds, view.now - find_last_member_start(view))
        if (
            operator.name in CONTROL_PLANE_OPERATORS
            and seconds > ROLLOUT_OVERDUE_SECONDS
            and health.level is HealthLevel.HEALTHY
        ):
            # The installer waits for a pod whose manifest was moved away, until there is a newer revision.
            is_missing = _is_healthy_and_idle(view, health) and list_hosts_without_pod(view, operator.name)
            state = f"The rollout of {operator.name} has not finished after {format_duration(seconds)}"
            status = explain_overdue_rollout(view, operator.name, state)
            conditions = list_condition_rows(view.platform.list_conditions(operator.name), operator.name)
            yield Finding(
                FindingCode.ROLLOUT_STUCK,
                f"rollout-stuck-{operator.name}",
                Severity.WARNING,
                f"{status.state}.",
                conditions or make_rows("Message", shorten_message(operator.message)),
                _make_redeployment_step(operator.name)
                if is_missing
                else _choose_rollout_step(health, status),
                operator.name,
            )


def _choose_rollout_step(health: ClusterHealth, item: OpenItem) -> NextStep:
    """Only the members can show whether the node that holds up a rollout is still needed."""
    return replace(item.step, is_due=health.is_confirmed_by_etcd)


def check_static_pods(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report the pods beside etcd that a manual restore has stopped. Only a new revision returns them."""
    facts = view.platform
    if isinstance(facts.operators, Unknown) or not _is_healthy_and_idle(view, health):
        return
    for pod in (o.name for o in facts.operators if o.name in CONTROL_PLANE_OPERATORS and not o.progressing):
        if names := list_hosts_without_pod(view, pod):
            yield Finding(
                FindingCode.POD_MISSING,
                f"missing-{pod}",
                Severity.WARNING,
                f"The {pod} pod is missing on {join_with_and(names)}.",
                make_rows("Observed", f"The kubelet has no {pod}-pod.yaml, and no rollout is running."),
                _make_redeployment_step(pod),
            )


def _make_redeployment_step(pod: str) -> NextStep:
    command = format_redeployment_command(pod)
    message = Advice("Force a redeployment:", ShellCommand(command))
    return NextStep(NextStepKind.MANUAL, message, command=command, problem=FindingCode.POD_MISSING)


RULES: tuple[Rule, ...] = (check_restore_pods, check_static_pods, check_rollout, check_other_rollouts)
