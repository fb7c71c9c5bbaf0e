"""Turns a diagnosis into the step that cures it, regardless of the other nodes."""

from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice, ShellCommand, attach_command, lower_first, punctuate
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.nodes import ClusterNode, join_nodes
from etcdtui.model.cluster.operators.open_items import (
    NODE_STARTUP_SECONDS,
    ROLLOUT_OVERDUE_SECONDS,
    describe_overdue_rollout,
    find_restore_pods,
)
from etcdtui.model.cluster.operators.operator_presence import MANUAL_REPLACEMENT_ADVICE, find_lack_of_operator
from etcdtui.model.cluster.platform import OPERATOR_LAG_SECONDS
from etcdtui.model.cluster.platform_facts import VersionFacts
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.cluster.topology import find_external_manager
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    STOP_BEFORE_REPLACING_ADVICE,
    Cause,
    RecommendedAction,
    RepairKind,
    Trait,
    has_trait,
)
from etcdtui.model.diagnosis.machine_rules import REBOOT_GRACE_SECONDS
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.diagnosis.reversible_causes import IRREVERSIBLE_ACTIONS
from etcdtui.model.obstacles.votes import is_reported_corrupt
from etcdtui.model.problems.held_steps import hold_back_step, make_answer_wait, wait_for_late_facts
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.text import format_duration

CERTIFICATE_DIRECTORY = "/etc/kubernetes/static-pod-resources/etcd-certs/secrets/etcd-all-certs"


def choose_remedy(
    view: ClusterView, health: ClusterHealth, node: ClusterNode, diagnosis: DiagnosisReport | None
) -> NextStep:
    return hold_back_step(view, health, node, _choose_cure(view, health, node, diagnosis))


def _choose_cure(
    view: ClusterView, health: ClusterHealth, node: ClusterNode, diagnosis: DiagnosisReport | None
) -> NextStep:
    hints, row = view.hints, node.row
    label = row.member.label if row else node.name
    if diagnosis is None:
        command = hints.format_cli_command("diagnose", label)
        return NextStep(
            NextStepKind.DIAGNOSE, hints.advise_diagnosis(label), node.member_id, node.name, command
        )
    make_step = partial(NextStep, member_id=node.member_id, node=node.name, problem=diagnosis.cause)
    if diagnosis.cause is Cause.NOT_READ and diagnosis.advice is RecommendedAction.WAIT:
        return make_answer_wait(view, make_step(NextStepKind.WAIT, ""))
    if diagnosis.cause is Cause.EXCHANGE_UNFINISHED or (
        not row and diagnosis.advice is RecommendedAction.REPLACE
    ):
        kind, key = (
            (NextStepKind.EXCHANGE, WriteKey.EXCHANGE) if row else (NextStepKind.REPLACE, WriteKey.REPLACE)
        )
        goal = f"{diagnosis.step[:1].lower()}{diagnosis.step[1:]}"
        message = hints.advise_node_command(key, node.name, goal, view.read_only)
        return make_step(kind, message, command=f"{key.command} {node.name}".strip())
    is_registering = node.api_node is None or (
        not node.api_node.ready and diagnosis.cause is Cause.DATA_WIPED
    )
    if diagnosis.cause is Cause.CSR_PENDING or (node.has_pending_csr and is_registering):
        return replace(make_approval_step(view), member_id=node.member_id, node=node.name)
    if is_registering and node.api_node and view.now - node.changed_at < NODE_STARTUP_SECONDS:
        # Until then, a replacement would delete the new Node.
        message = "Wait up to 10 minutes for its new Node to be Ready, then replace the member."
        return make_step(NextStepKind.WAIT, message, wait_seconds=NODE_STARTUP_SECONDS)
    message = attach_command(diagnosis.step, diagnosis.command, diagnosis.host)
    manual_step = make_step(NextStepKind.MANUAL, message, command=diagnosis.command, host=diagnosis.host)
    is_alarm_doubted = diagnosis.cause is Cause.DIVERGED and diagnosis.advice is RecommendedAction.LEAVE
    if (
        row
        and health.level is not HealthLevel.NO_QUORUM
        and is_reported_corrupt(health, row)
        and not is_alarm_doubted
        and not (row.is_voting and diagnosis.cause is Cause.KUBELET_STOPPED)  # which would have to stop it
    ):
        page = hints.format_help_command("replace")
        # With its data in place, it would look like a member that only needs its manifest back.
        message = Advice(
            "Stop its etcd, move its data away, disarm the CORRUPT alarm, then replace it. See", page
        )
        if row.is_voting and not health.quorum.fault_tolerance:
            message = Advice(
                "Disarm the CORRUPT alarm, stop its etcd, move its data away, then restore. See", page
            )
        step = make_step(NextStepKind.MANUAL, message, problem=Cause.DIVERGED)
        is_data_out_of_reach = has_trait(diagnosis.cause, Trait.DATA_OUT_OF_REACH)
        return replace(manual_step, fallback=step) if is_data_out_of_reach else step
    if diagnosis.is_repairable and find_external_manager(view) is None:
        repair = diagnosis.cause.info.repair
        is_restart = repair is not None and repair.kind in (
            RepairKind.RESTART_HUNG,
            RepairKind.RESTART_FROZEN,
        )
        if (
            is_restart
            and health.quorum.voters == 1
            and find_restore_pods(view).get(node.name) is RestorePod.BACKUP
        ):
            message = Advice(
                "Do not restart it: its restore pod cannot start a second time.",
                cite_hint(
                    "If it does not recover, restore again from its data",
                    hints.format_write_key(WriteKey.RESTORE, view.read_only),
                ),
            )
            return make_step(NextStepKind.MANUAL, message, fallback=make_restore_step(view))
        goal = repair.goal if repair else "transfer leadership"
        if diagnosis.cause is Cause.QUOTA and health.has_space_again:
            goal = "disarm the alarm"
        message = hints.advise_repair(goal, view.read_only, label)
        step = make_step(NextStepKind.REPAIR, message, command=hints.format_cli_command("fix", label))
        return (
            _check_operator_can_issue(view, step) if has_trait(diagnosis.cause, Trait.CERTIFICATE) else step
        )
    if diagnosis.advice is RecommendedAction.WAIT and diagnosis.cause.info.wait_seconds:
        return make_step(NextStepKind.WAIT, message, wait_seconds=diagnosis.cause.info.wait_seconds)
    command = f"{WriteKey.REPLACE.command} {label}"
    instruction = hints.choose_wording(
        f"Press {WriteKey.REPLACE.key} on {label}.", f"Run {command} in the dashboard."
    )
    if view.read_only:
        instruction = Advice("See", hints.format_help_command("replace"))
    replacement = make_step(NextStepKind.REPLACE, instruction, command=command)
    if diagnosis.advice is not RecommendedAction.REMOVE and find_lack_of_operator(view, health):
        instruction = f"Replace {label} yourself. {MANUAL_REPLACEMENT_ADVICE}"
        replacement = make_step(NextStepKind.MANUAL, instruction)
    if diagnosis.conditional_replacement:
        message = Advice(message, f"{diagnosis.conditional_replacement}:", lower_first(instruction))
        return replace(manual_step, message=message, fallback=replacement)
    if diagnosis.cause is Cause.NODE_DOWN:
        message = "Wait 5 minutes to rule out a reboot. After that, it can be replaced."
        return replace(
            manual_step, fallback=make_step(NextStepKind.WAIT, message, wait_seconds=REBOOT_GRACE_SECONDS)
        )
    if row is None or diagnosis.advice not in IRREVERSIBLE_ACTIONS:
        return manual_step
    if row.is_current:
        return replace(manual_step, message=Advice(message, STOP_BEFORE_REPLACING_ADVICE))
    return replace(replacement, message=Advice(punctuate(diagnosis.step), instruction))


def advise_without_replacement_key(diagnosis: DiagnosisReport) -> str:
    """Return a manual cure whose alternative, a replacement, would be refused now."""
    cure = attach_command(diagnosis.step, diagnosis.command, diagnosis.host)
    return Advice(cure, f"{diagnosis.conditional_replacement}.")


def _check_operator_can_issue(view: ClusterView, renewal: NextStep) -> NextStep:
    """Return the renewal of a certificate, or what to do instead if the operator cannot issue one now."""
    platform, release = view.platform, VersionFacts(view.openshift.version).release
    if isinstance(platform.etcd_operator, Unknown) or platform.has_etcd_operator is not True:
        manual_repair = make_manual_repair(view, renewal)
        if (
            renewal.problem != Cause.CERTIFICATE_EXPIRING
            and not assess_cluster_health(view).quorum.has_majority
        ):
            return manual_repair  # the API cannot answer until then
        return wait_for_late_facts(view, manual_repair, [platform.etcd_operator])
    if renewal.problem != Cause.CERTIFICATE_EXPIRING and _does_rollout_wait_for_member(view):
        return make_manual_repair(view, renewal)
    if not platform.seen_etcd_operator.nodes_behind or (release and release < (4, 17)):
        return renewal
    if renewal.problem != Cause.CERTIFICATE_EXPIRING:  # the rollout would wait for this member forever
        return make_manual_repair(view, renewal)
    if overdue := describe_overdue_rollout(view):
        message: str = Advice(
            f"The operator issues no certificates, because {overdue.state}.", overdue.step.message
        )
        return replace(renewal, kind=NextStepKind.MANUAL, message=message, command="")
    message = "Wait up to an hour for the rollout. Until it ends, the operator issues no certificates."
    return replace(
        renewal, kind=NextStepKind.WAIT, message=message, command="", wait_seconds=ROLLOUT_OVERDUE_SECONDS
    )


def _does_rollout_wait_for_member(view: ClusterView) -> bool:
    """The installer waits for a node without a member, which gets none while another member is unhealthy."""
    installing_node = view.platform.seen_etcd_operator.installing_node
    return any(node.row is None and node.name == installing_node for node in join_nodes(view) if node.name)


def make_manual_repair(view: ClusterView, step: NextStep) -> NextStep:
    """Return how to renew a certificate or free space when the cluster is too unhealthy for the repair."""
    if step.kind is NextStepKind.MANUAL:
        return step
    if step.problem == Cause.QUOTA:
        page, message = "maintenance", "Free space manually on the running members."
        if assess_cluster_health(view).has_space_again:
            message = "Disarm the alarm manually."
    else:
        page = "certificates"
        message = f"Issue certificates for {step.node}, or recover its own, in {CERTIFICATE_DIRECTORY}."
    command = view.hints.format_help_command(page)
    return replace(step, kind=NextStepKind.MANUAL, message=Advice(f"{message} See", command), command=command)


def make_manual_removal(health: ClusterHealth, replacement: NextStep) -> NextStep:
    """Return how to start a replacement that is refused because too few members are responding."""
    command = f"etcdctl member remove {replacement.member_id:x}"
    host = next(row.member.label for row in health.members if row.is_voting)
    message = Advice(
        "Too few members are responding for a repair or a replacement.",
        f"Remove {replacement.node} manually, which costs no vote, and replace it later.",
        f"Run this in the etcd container on {host}:",
        ShellCommand(command),
    )
    return replace(replacement, kind=NextStepKind.MANUAL, message=message, command=command)


def make_operator_wait(step: NextStep, purpose: str) -> NextStep:
    message = Advice(f"Wait up to {format_duration(OPERATOR_LAG_SECONDS)} for the operator", purpose)
    return replace(
        step, kind=NextStepKind.WAIT, message=message, command="", wait_seconds=OPERATOR_LAG_SECONDS
    )


def make_approval_step(view: ClusterView) -> NextStep:
    """etcdtui approves only what it can compare with a Node, and a new host has none yet."""
    platform, key = view.last_platform, WriteKey.CERTIFICATE_REQUESTS
    if any(get_seen(platform.find_node(name), None) for name in platform.seen_csr_nodes):
        message = Advice("Review and approve the CSRs:", view.hints.format_write_key(key, view.read_only))
        return NextStep(NextStepKind.APPROVE, message, command=key.command, problem=Cause.CSR_PENDING)
    message = Advice(
        "Review the CSRs:", ShellCommand("oc get csr"), "To approve:", ShellCommand(key.manual_command)
    )
    return NextStep(NextStepKind.MANUAL, message, command="oc get csr", problem=Cause.CSR_PENDING)


def make_restore_step(view: ClusterView) -> NextStep:
    message = view.hints.format_instruction(WriteKey.RESTORE, "restore", view.read_only)
    command = view.hints.format_cli_command(WriteKey.RESTORE.command)
    return NextStep(NextStepKind.RESTORE, message, command=command, problem=Cause.NO_QUORUM)
