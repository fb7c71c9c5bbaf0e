"""The steps of an undo whose restored etcd never started: stop every host, then move all files back.

The restore's own steps declare what they moved (``Change.path``). Nothing is deleted: files that the restore
created are moved away first.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_cli_command, format_key_hint
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.member_state import MemberState
from etcdtui.model.cluster.operators.open_items import describe_blocked_rollout
from etcdtui.model.planning.full_disks import is_disk_full
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.openshift.host.static_pod_state import API_SERVER, build_start_kubelet_command
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import select_steps
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Condition, Goal, LocalWork, Step, StepContext
from etcdtui.procedures.engine.remaining_tasks import build_task_facts
from etcdtui.procedures.operator.goals import build_open_item_facts, check_control_plane_settled
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.pod_watch import PodWatch, WatchedPods, watch_pods
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.conditions import check_quorum_as_accepted
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.phases import assign_phase
from etcdtui.procedures.restore.steps.checks.check_images import warn_about_images
from etcdtui.procedures.restore.steps.hanging_api_servers import make_api_server_steps
from etcdtui.procedures.restore.steps.move_back import (
    check_manifest_usable,
    check_path_complete,
    find_first_complete_path,
    make_move_back_step,
    make_return_file_step,
)
from etcdtui.procedures.restore.steps.running_rollout import make_wait_for_rollout_step
from etcdtui.procedures.restore.steps.stop_hosts import (
    list_pod_targets,
    make_move_data_step,
    make_start_confirmation_step,
    make_stop_containers_step,
    make_stop_pods_steps,
)
from etcdtui.procedures.restore.surveying.host_state import (
    check_hosts_as_left,
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.restore.undo.undo_files import (
    MovedFiles,
    check_data_is_of_one_cluster,
    check_old_data_exists,
)
from etcdtui.procedures.restore.undo.undo_gate import make_current_undo_gate, make_undo_gate
from etcdtui.procedures.static_pods import (
    PodTarget,
    check_pods_started,
    list_kubelet_changes,
    read_pods,
    start_pods,
)
from etcdtui.text import join_with_and

MOVE_RESTORED_DATA_REASON = "This makes way for the old data."
OLD_CLUSTER_STEP_KEY = "quorum"
ETCD_START_SECONDS = 120.0  # enough for the kubelet to restart it three times
QUORUM_RETURN_TIMEOUT = 900.0  # seconds for etcd to regain its quorum, and its operator its lease


def make_move_back_steps(files: MovedFiles) -> tuple[Step, ...]:
    restore, undo, targets = files.restore, files.undo, files.targets
    nodes = restore.stopped_nodes
    outlook = files.outlook
    confirm_step = make_start_confirmation_step(
        f"Confirm stopping {restore.cluster_label}",
        "The old data can be moved back only while etcd is stopped.",
        make_undo_gate(restore, outlook),
    )
    api_server_steps = make_api_server_steps(targets, starting_nodes=nodes)
    phases = (
        assign_phase(
            f"Stop {restore.cluster_label}",
            make_wait_for_rollout_step(targets),
            replace(
                confirm_step,
                make_gate=make_current_undo_gate(restore, outlook),
                goal=Goal(warn_about_images(targets), polls=PollScope.NOTHING, needs_pod=False),
            ),
            *make_stop_pods_steps(targets),
            make_stop_containers_step(targets),
            *(make_move_data_step(targets, node, MOVE_RESTORED_DATA_REASON) for node in nodes),
        ),
        assign_phase(
            "Move the old data back",
            *_iter_return_file_steps(files),
            *(_make_move_data_back_step(files, node) for node in files.nodes_with_data),
        ),
        assign_phase(
            "Start etcd and the API",
            *(
                _make_move_manifest_back_step(files, node, pod)
                for node in nodes
                for pod in restore.pods_to_stop
            ),
            # If no quorum returns, the servers would only keep crashing, and lose their caches.
            *(api_server_steps if restore.had_quorum or undo.has_quorum else ()),
            _make_pod_start_step(targets),
        ),
        assign_phase(
            "Check the old cluster",
            make_wait_for_old_cluster_step(restore, undo.bare, regained_quorum=undo.has_quorum),
        ),
    )
    return tuple(chain.from_iterable(phases))


def list_move_back_conditions(files: MovedFiles, steps: Sequence[Step]) -> tuple[Condition, ...]:
    restore, targets = files.restore, files.targets
    hosts = [node.host for node in restore.stopped_nodes]
    until_start = select_steps(steps, before=step_keys.name_manifest_return(hosts[0]))
    stopping = select_steps(steps, after=step_keys.CONFIRMATION, last=step_keys.name_data_move(hosts[-1]))
    # Reading every database takes a while, and matters only where etcd is stopped or started.
    stops_and_starts = frozenset(
        (*map(step_keys.name_pod_stop, hosts), *map(step_keys.name_manifest_return, hosts))
    )
    reconfirm = make_current_undo_gate(restore, files.outlook)
    return (
        Condition("old data exists", partial(check_old_data_exists, files), select_steps(steps)),
        Condition("hosts as left", check_hosts_as_left(targets, with_data=False), until_start),
        Condition("data of one cluster", partial(check_data_is_of_one_cluster, files), stops_and_starts),
        Condition("quorum", check_quorum_as_accepted(targets), stopping, reconfirm=reconfirm),
    )


def _iter_return_file_steps(files: MovedFiles) -> Iterator[Step]:
    """Yield a step for each moved file that is neither data nor a manifest.

    These files are moved back first, while nothing that could use them is running.
    """
    targets = files.targets
    for node in targets.stopped_nodes:
        data_and_manifests = {node.member_directory, *map(node.get_manifest_path, targets.pods_to_stop)}
        for (host, path), locations in files.locations.items():
            if host == node.host and path not in data_and_manifests:
                newer_file_path = targets.get_moved_file_path(path)
                yield make_return_file_step(
                    node, path, locations, newer_file_path, make_host_identity_check(node)
                )


@precheck(Refusal.STATE_CHANGED)
def _check_nothing_in_the_way(context: StepContext, files: MovedFiles, node: ControlPlaneNode) -> CheckResult:
    """Check that no new data has appeared, because a rollout may start etcd again after it was stopped."""
    # The safety copy is left out, because it remains after the data itself is moved back.
    sources = [path for path in files.list_data_sources(node) if path != files.restore.copied_data]
    has_data = find_first_complete_path(node, (node.member_directory,), context)
    old_data_path = find_first_complete_path(node, sources, context) if has_data else ""
    if not old_data_path:
        return CheckResult(True, f"Nothing on {node.host} is in the way of its old data.")
    return CheckResult(
        False,
        f"{node.member_directory} exists on {node.host} although its old data is still in {old_data_path}, "
        f"so etcd was started again. Move {node.member_directory} away, then try again.",
    )


def _make_move_data_back_step(files: MovedFiles, node: ControlPlaneNode) -> Step:
    """Return the step that moves a host's old data back into etcd's data directory."""
    step = make_move_back_step(
        step_keys.name_data_return(node.host),
        f"Move back the data of {node.host}",
        "With this data, it is the same member as before the restore.",
        node,
        node.member_directory,
        files.list_data_sources(node),
        (make_host_identity_check(node), _check_nothing_in_the_way(files, node)),
        large=True,
    )
    # Data that is there before this step has run is not the old data.
    return replace(step, already_done=None)


def _make_move_manifest_back_step(files: MovedFiles, node: ControlPlaneNode, pod: str) -> Step:
    manifest = node.get_manifest_path(pod)
    locations = files.list_manifest_sources(node, pod)
    check_usable = partial(check_manifest_usable, node, pod, (manifest, *locations))
    data_checks = (check_path_complete(node, node.member_directory),) if node in files.nodes_with_data else ()
    step = make_move_back_step(
        step_keys.name_manifest_return(node.host, pod),
        f"Start {pod} on {node.host}",
        "The kubelet starts the pod when its manifest is back.",
        node,
        manifest,
        locations,
        (make_host_identity_check(node), *data_checks, check_usable),
    )

    def check_unusable(context: StepContext) -> CheckResult:
        """A pod that cannot return must not keep the others from starting."""
        result = check_usable(context)
        return CheckResult(not result.allowed, result.reason)

    return replace(step, skip_if=check_unusable)


def _make_pod_start_step(decision: RestoreTargets) -> Step:
    targets = list_pod_targets(decision)
    return Step(
        key="start pods",
        title="Start the pods",
        explanation="A kubelet is restarted if it has never reached the API, or does not start its pods.",
        action=LocalWork(
            start_pods(targets), build_start_kubelet_command(decision.recovery.layout, running=True)
        ),
        skip_if=check_pods_started(targets),
        polls=PollScope.NOTHING,
        estimate=30.0,
        changes=(StepChange("kubelets were restarted", planned="the kubelets have started the pods"),),
        derive_changes=list_kubelet_changes,
    )


def _check_operator_idle(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Check that the etcd operator has settled.

    An old cluster that had a failed member or node still has it and cannot settle. It passes if that lasts.
    """
    view = context.view()
    health = assess_cluster(view).health
    # A member that was not read is no reason to stop waiting.
    is_all_read = all(row.state is not MemberState.UNKNOWN for row in health.members)
    is_unhealthy = is_all_read and health.level not in (HealthLevel.HEALTHY, HealthLevel.UNKNOWN)
    cannot_settle = is_unhealthy or describe_blocked_rollout(view)
    if cannot_settle:
        return CheckResult(True, "The etcd operator is working again.")
    return check_control_plane_settled(context, resource)


def _keeps_exiting(context: StepContext, node: ControlPlaneNode) -> bool:
    """A member that was damaged before the restore still is, so it is not waited for forever."""
    if not _is_start_overdue(context) or is_disk_full(context.view(), node.host):
        return False
    return read_pods(context, PodTarget(node.host, node.layout)).has_exited("etcd")


def _is_start_overdue(context: StepContext) -> bool:
    return context.now() - context.get_step_history(OLD_CLUSTER_STEP_KEY).reached_at > ETCD_START_SECONDS


def make_wait_for_old_cluster_step(
    restore: RestoreTargets,
    hosts_without_data: tuple[str, ...] = (),
    *,
    regained_quorum: bool = False,
) -> Step:
    """Return the step that waits for the old cluster.

    It waits for quorum only if the cluster had it before the restore, or has regained it since.
    """
    had_quorum = restore.had_quorum or regained_quorum
    nodes = [node for node in restore.stopped_nodes if node.host not in hosts_without_data]
    operator_wait = PodWatch(OperatorWait(_check_operator_idle), WatchedPods(pod=API_SERVER))

    def report_success(context: StepContext, message: str) -> CheckResult:
        return CheckResult(True, message, build_open_item_facts(context.view()))

    def check(context: StepContext) -> CheckResult:
        health = assess_cluster(context.view()).health
        if health.quorum.has_majority and any(row.has_only_nospace_alarm for row in health.members):
            if health.quorum.healthy < len(nodes) and not _is_start_overdue(context):
                return CheckResult(False, f"Not all members are voting yet. {health.summary}")
            # The operator cannot work yet. This is the only copy of the data, and the repair backs it up.
            task = cite_hint("Clear the NOSPACE alarm", format_key_hint("F", "fix NODE"), "")
            message = f"{restore.cluster} is as it was before the restore, with its NOSPACE alarm."
            return report_success(context, f"{health.summary} {message} {task}.")
        if health.quorum.has_majority:
            # Where the old cluster had no quorum, its API may be broken in other ways too.
            if had_quorum and context.view().api_configured:
                operator_check = operator_wait(context)
                if not operator_check.allowed:
                    return CheckResult(False, Advice(health.summary, operator_check.reason))
            return report_success(
                context, f"{health.summary} {restore.cluster} is as it was before the restore."
            )
        if had_quorum:
            return CheckResult(False, f"No quorum yet. {health.summary}")
        started_nodes = [
            node
            for node in nodes
            if not context.get_fact(step_keys.name_manifest_return(node.host), "not_needed")
        ]
        running_hosts, failure_note = [], ""
        for node in started_nodes:
            state = read_restore_host_state(restore, node, context)
            if state.has_data and "etcd" in state.running_containers:
                running_hosts.append(node.host)
            elif state.has_data and _keeps_exiting(context, node):
                failure_note += f" etcd on {node.host} keeps exiting, so diagnose it."
            else:
                return CheckResult(False, f"etcd on {node.host} is not running yet.")
        names = join_with_and(running_hosts) or "no host"
        task = Advice("To see how to get quorum back, run:", format_cli_command("status"))
        return CheckResult(
            True,
            f"etcd is running on {names} with its old data. {restore.cluster} is as it was before the "
            f"restore, still without quorum.{failure_note}",
            # Advice on the operator can wait, because it does nothing without quorum.
            build_open_item_facts(context.view()) | build_task_facts(task),
        )

    if had_quorum:
        title = "Wait for the old quorum"
        explanation = "The members reconnect with their old data."
    else:
        title = "Wait for etcd on every host"
        explanation = "No quorum was known before the restore."
    return Step(
        key=OLD_CLUSTER_STEP_KEY,
        title=title,
        explanation=explanation,
        # A member that was damaged before the restore still exits, so that is only shown.
        goal=watch_pods(
            Goal(
                check,
                QUORUM_RETURN_TIMEOUT,
                usual_seconds=360.0,
                alternatives=Advice(
                    "Keep waiting, or find the etcd that does not start, on each host:",
                    ShellCommand(f"sudo crictl ps -a {ETCD_POD_FILTER}"),
                ),
            )
        ),
        estimate=360.0 if had_quorum else 60.0,
    )
