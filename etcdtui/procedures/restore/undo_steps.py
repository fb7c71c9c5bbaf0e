"""The steps of an undo: stop every host, then move back everything that the restore moved.

The restore's own steps declare what they moved (``Change.path``). Nothing is deleted: files that the restore
created are moved away first.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import chain
from typing import Any
from urllib.parse import urlsplit

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.open_items import describe_blocked_rollout
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, Step, StepContext, keep_ages_current
from etcdtui.procedures.engine.unfinished_jobs import UnfinishedJob, check_no_job_running
from etcdtui.procedures.operator.goals import build_open_item_facts, check_control_plane_settled
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.restore.decision import HAS_QUORUM_RISK, ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.host_state import (
    check_pod_stopped,
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.restore.phases import assign_phase
from etcdtui.procedures.restore.script_output import SCRIPT_STEP_KEY
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.steps.final_checks import list_clients_to_restart
from etcdtui.procedures.restore.steps.move_back import (
    check_path_complete,
    find_first_complete_path,
    make_move_back_step,
    make_return_file_step,
)
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer, make_wait_for_rollout_step
from etcdtui.procedures.restore.steps.stop_hosts import make_start_confirmation_step, make_stop_host_steps
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_duration, join_with_and, sanitize

MOVE_RESTORED_DATA_REASON = "This makes way for the old data."
QUORUM_RETURN_TIMEOUT = 900.0  # seconds for etcd to regain its quorum, and its operator its lease

MovedFileLocations = Mapping[tuple[str, str], tuple[str, ...]]
"""Maps a host and an original path to where the file may be now, the most likely location first."""


@dataclass(frozen=True, slots=True)
class UndoParameters:
    """What an undo needs to know besides the restore's decision.

    ``stamp`` becomes part of the names of newly moved files. ``ran`` is whether the restore's script started,
    and ``since`` when, in epoch seconds. ``open`` lists the restore's jobs without a recorded end, and
    ``bare`` the hosts that had no etcd data before it. ``beside`` is as in RestoreTargets, or None in older
    records.
    """

    stamp: str
    ran: bool
    since: float = 0.0
    open: tuple[UnfinishedJob, ...] = ()
    bare: tuple[str, ...] = ()
    beside: tuple[str, ...] | None = None


def list_stopped_hosts(restore: RestoreTargets) -> tuple[ControlPlaneNode, ...]:
    """Return the hosts that are stopped and get their old data back."""
    return (*restore.reachable_others, restore.recovery)


def make_undo_steps(restore: RestoreTargets, undo: UndoParameters) -> tuple[Step, ...]:
    """Return the steps that undo ``restore``."""
    nodes = list_stopped_hosts(restore)
    locations = _collect_moved_file_locations(restore, undo)
    # The recovery host is stopped in the same way as the others, so it is listed among them.
    undo_targets = replace(restore, stamp=undo.stamp, others=nodes, beside=undo.beside or ())
    stop_steps = [
        step
        for node in nodes
        for step in make_stop_host_steps(
            undo_targets, node, check_no_installer(undo_targets, node), why=MOVE_RESTORED_DATA_REASON
        )
    ]
    move_back_steps = [
        *_iter_return_file_steps(undo_targets, nodes, locations),
        *(
            _make_move_data_back_step(restore, undo_targets, node, undo, locations)
            for node in nodes
            if node.host not in undo.bare
        ),
    ]
    manifest_steps = [
        _make_move_manifest_back_step(undo_targets, node, pod, undo, locations)
        for node in nodes
        for pod in restore.pods_to_stop
    ]
    phases = (
        assign_phase(
            f"Stop {restore.cluster_label}",
            make_wait_for_rollout_step(undo_targets),
            _make_confirm_undo_step(restore, undo, locations),
            *stop_steps,
        ),
        assign_phase("Move the old data back", *move_back_steps),
        assign_phase("Start etcd and the API", *manifest_steps),
        assign_phase(
            "Check the old cluster", make_wait_for_old_cluster_step(restore, undo.bare, script_ran=undo.ran)
        ),
    )
    return tuple(chain.from_iterable(phases))


def _collect_moved_file_locations(restore: RestoreTargets, undo: UndoParameters) -> MovedFileLocations:
    """Return where each file may be now, according to the moves that the restore's steps declare."""
    locations: dict[tuple[str, str], tuple[str, ...]] = {}
    for step in make_steps_for_decision(restore):
        if step.key == SCRIPT_STEP_KEY and not undo.ran:
            continue  # its directories may hold files from an earlier restore
        for change in step.changes or ():
            if change.path:
                host_and_path = (change.host, change.path)
                locations[host_and_path] = (*locations.get(host_and_path, ()), *change.undo_sources)
    return locations


def _make_confirm_undo_step(
    restore: RestoreTargets, undo: UndoParameters, locations: MovedFileLocations
) -> Step:
    step = make_start_confirmation_step(
        f"Confirm stopping {restore.cluster_label}",
        "The old data can be moved back only while etcd is stopped.",
        _make_undo_gate(restore, undo),
    )
    return replace(
        step,
        make_gate=lambda context: keep_ages_current(lambda: _make_undo_gate(restore, undo, context.now())),
        prechecks=(
            check_no_job_running(undo.open),
            lambda context: replace(
                check_no_second_cluster(restore, undo, context.view()), code=Refusal.CLUSTER_RUNS
            ),
            _check_old_data_exists(restore, undo, locations),
        ),
    )


def _make_undo_gate(restore: RestoreTargets, undo: UndoParameters, now: float = 0.0) -> Gate:
    """Return the gate that confirms the undo. ``now`` is 0 if the plan is only being shown."""
    phrase = f"put {restore.cluster_label} back"
    hosts = join_with_and([node.host for node in list_stopped_hosts(restore)])
    age_text = f", which was run {format_duration(now - undo.since)} ago" if undo.since and now else ""
    return Gate(
        GateKind.PHRASE,
        phrase,
        f"Stop {restore.cluster_label} on {hosts}, and return to the data from before the restore{age_text}?",
        facts=(("Lost", "what was written since the restore; it is kept on the hosts"),),
        action="Stop",
    )


def check_no_second_cluster(restore: RestoreTargets, undo: UndoParameters, view: ClusterView) -> CheckResult:
    """Check that the restored cluster has no member on a host that the undo does not stop.

    Such a member would keep its data and form a second cluster.
    """
    member_list = view.members
    # A member list from before the script ran is that of the old cluster.
    if not undo.ran or member_list.value is None or (member_list.read_at or 0.0) <= undo.since:
        return CheckResult(True, "No other member is known.")
    nodes = list_stopped_hosts(restore)
    extra_members = [
        member
        for member in member_list.value.members
        if not any(_is_member_on_node(member, node) for node in nodes)
    ]
    if not extra_members:
        return CheckResult(True, "Every listed member gets its old data back.")
    names = join_with_and(
        [
            sanitize(member.name or ", ".join(member.peer_urls) or f"{member.id:x}", 100)
            for member in extra_members
        ]
    )
    if len(extra_members) == 1:
        predicate, hosts, pronoun = "is a member", "a host", "it"
    else:
        predicate, hosts, pronoun = "are members", "hosts", "they"
    return CheckResult(
        False,
        f"{names} {predicate} of the restored cluster on {hosts} that the restore did not stop, "
        f"so {pronoun} would form a second cluster.",
    )


def _is_member_on_node(member: Member, node: ControlPlaneNode) -> bool:
    """Return whether the member runs on the node.

    OpenShift names a member after its node, but a member that never started has only its URL.
    """
    if any(is_same_host(member.name, name) for name in (node.node, node.host)):
        return True
    address = urlsplit(node.client_url).hostname
    return address is not None and address in {urlsplit(url).hostname for url in member.peer_urls}


def _iter_return_file_steps(
    undo_targets: RestoreTargets, nodes: tuple[ControlPlaneNode, ...], locations: MovedFileLocations
) -> Iterator[Step]:
    """Yield a step for each moved file that is neither data nor a manifest.

    These files are moved back first, while nothing that could use them is running.
    """
    for node in nodes:
        data_and_manifests = {node.member_directory, *map(node.get_manifest_path, undo_targets.pods_to_stop)}
        for (host, path), file_locations in locations.items():
            if host == node.host and path not in data_and_manifests:
                yield make_return_file_step(
                    node,
                    path,
                    file_locations,
                    undo_targets.get_moved_file_path(path),
                    make_host_identity_check(node),
                )


def _list_old_data_locations(
    node: ControlPlaneNode, undo: UndoParameters, locations: MovedFileLocations
) -> tuple[str, ...]:
    """Return where the data from before the restore may be."""
    data_locations = locations.get((node.host, node.member_directory), ())
    is_older_record = undo.beside is None
    if is_older_record:  # those know only the first location
        return data_locations[:1]
    return data_locations


@precheck(Refusal.DATA_MISSING)
def _check_old_data_exists(
    context: StepContext, restore: RestoreTargets, undo: UndoParameters, locations: MovedFileLocations
) -> CheckResult:
    """Check that the old data exists on every host.

    It may have been deleted by now, as the end of a restore advises.
    """
    for node in list_stopped_hosts(restore):
        candidates = _list_old_data_locations(node, undo, locations)
        if not undo.ran:  # before the script runs, data that was not moved yet is the old data
            candidates += (node.member_directory,)
        if node.host in undo.bare or find_first_complete_path(node, candidates, context):
            continue
        return CheckResult(
            False,
            f"The old data of {node.host} is gone: nothing was found at {join_with_and(candidates)}. "
            "Nothing was "
            f"stopped. Move it back there, or restore a backup: {format_key(WriteKey.RESTORE)}.",
        )
    return CheckResult(True, "Every host still has its old data.")


@precheck(Refusal.STATE_CHANGED)
def _check_no_new_data(
    context: StepContext, node: ControlPlaneNode, old_data_locations: tuple[str, ...]
) -> CheckResult:
    """Check that no new data has appeared, because a rollout may start etcd again after it was stopped."""
    has_data = find_first_complete_path(node, (node.member_directory,), context)
    # Data in that directory is new only if the old data is still somewhere else.
    old_data_path = find_first_complete_path(node, old_data_locations, context) if has_data else ""
    if not old_data_path:
        return CheckResult(True, f"Nothing on {node.host} is in the way of its old data.")
    return CheckResult(
        False,
        f"{node.member_directory} exists on {node.host} although its old data is still in {old_data_path}, "
        "so etcd was started "
        f"again. Move {node.member_directory} away, then try again.",
    )


def _make_move_data_back_step(
    restore: RestoreTargets,
    undo_targets: RestoreTargets,
    node: ControlPlaneNode,
    undo: UndoParameters,
    locations: MovedFileLocations,
) -> Step:
    """Return the step that moves a host's old data back into etcd's data directory."""
    old_data_locations = _list_old_data_locations(node, undo, locations)
    candidates = old_data_locations
    # If the restore never moved the old data, the undo has just moved it away itself. That cannot be the
    # case on the other hosts once the script has run, because their data is moved before it starts.
    if not undo.ran or node == restore.recovery:
        candidates += (undo_targets.get_moved_data_path(node),)
    # The safety copy is left out, because it remains after the data itself is moved back.
    without_safety_copy = tuple(path for path in old_data_locations if path != restore.copied_data)
    check_no_new_data = _check_no_new_data(node, without_safety_copy or old_data_locations)
    check_data_complete = check_path_complete(node, node.member_directory)

    def check_data_returned(context: StepContext) -> CheckResult:
        verdict = check_no_new_data(context)
        return check_data_complete(context) if verdict.allowed else verdict

    step = make_move_back_step(
        f"data {node.host}",
        f"Move back the data of {node.host}",
        "With this data, it is the same member as before the restore.",
        node,
        node.member_directory,
        candidates,
        (_check_all_pods_stopped(undo_targets), make_host_identity_check(node), check_no_new_data),
        large=True,
    )
    return replace(step, already_done=check_data_returned)


@precheck(Refusal.CLUSTER_RUNS)
def _check_all_pods_stopped(context: StepContext, undo_targets: RestoreTargets) -> CheckResult:
    for node in undo_targets.reachable_others:
        for pod in undo_targets.pods_to_stop:
            verdict = check_pod_stopped(undo_targets, node, pod)(context)
            if not verdict.allowed:
                return verdict
    return CheckResult(True, "etcd is stopped on every host.")


def _make_move_manifest_back_step(
    undo_targets: RestoreTargets,
    node: ControlPlaneNode,
    pod: str,
    undo: UndoParameters,
    locations: MovedFileLocations,
) -> Step:
    manifest = node.get_manifest_path(pod)
    data_checks = () if node.host in undo.bare else (check_path_complete(node, node.member_directory),)
    return make_move_back_step(
        f"manifest {pod} {node.host}",
        f"Start {pod} on {node.host}",
        "The kubelet starts the pod when its manifest is back.",
        node,
        manifest,
        (*locations.get((node.host, manifest), ()), undo_targets.get_moved_manifest_path(node, pod)),
        (*data_checks, make_host_identity_check(node)),
    )


def _check_operator_idle(context: StepContext, resource: Mapping[str, Any]) -> CheckResult:
    """Check that the etcd operator has settled.

    An old cluster that had a failed member or node still has it and cannot settle, so it passes.
    """
    view = context.view()
    facts = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS)
    is_unhealthy = assess_cluster_health(view).level is not HealthLevel.HEALTHY
    cannot_settle = is_unhealthy or (facts and describe_blocked_rollout(view, facts))
    if cannot_settle:
        return CheckResult(True, "The etcd operator is working again.")
    return check_control_plane_settled(context, resource)


def make_wait_for_old_cluster_step(
    restore: RestoreTargets, hosts_without_data: tuple[str, ...] = (), *, script_ran: bool = False
) -> Step:
    """Return the step that waits for the old cluster.

    It waits for quorum only if the cluster had it, in which case the user had to accept that risk for the
    restore. ``script_ran`` means that there was a restored cluster, which clients may still be watching.
    """
    had_quorum = any(risk.key == HAS_QUORUM_RISK for risk in restore.accept)
    nodes = [node for node in list_stopped_hosts(restore) if node.host not in hosts_without_data]
    names = join_with_and([node.host for node in nodes])
    # Where the old cluster had no quorum, its API may be broken in other ways too.
    has_operator = restore.api and had_quorum
    operator_wait = OperatorWait(_check_operator_idle, steady=True)

    def report_success(context: StepContext, message: str, *first_tasks: str) -> CheckResult:
        if not script_ran:
            return CheckResult(True, message, build_open_item_facts(context.view()))
        restart_tasks = (
            f"Restart {name}: {instructions}"
            for name, instructions in list_clients_to_restart(restore, context).items()
        )
        stale_warning = "Clients may still hold the state of the restored cluster: restart them."
        return CheckResult(
            True,
            f"{message} {stale_warning}",
            build_open_item_facts(context.view(), *first_tasks, *restart_tasks),
        )

    def check(context: StepContext) -> CheckResult:
        health = assess_cluster_health(context.view())
        if health.quorum.has_majority:
            if has_operator:
                operator_check = operator_wait(context)
                if not operator_check.allowed:
                    return CheckResult(False, f"{health.summary} {operator_check.reason}")
            return report_success(
                context, f"{health.summary} {restore.cluster} is as it was before the restore."
            )
        if had_quorum:
            return CheckResult(False, f"No quorum yet. {health.summary}")
        for node in nodes:
            state = read_restore_host_state(restore, node, context)
            if not state.has_data or "etcd" not in state.running_containers:
                return CheckResult(False, f"etcd on {node.host} is not running yet.")
        return report_success(
            context,
            f"etcd is running on {names} with its old data. {restore.cluster} is as it was before the "
            "restore, still without quorum.",
            f"Restore quorum first: {format_key(WriteKey.RESTORE)} shows how",
        )

    if had_quorum:
        title = "Wait for the old quorum"
        explanation = "The members reconnect with their old data."
    else:
        title = "Wait for etcd on every host"
        explanation = "No quorum was known before the restore."
    return Step(
        key="quorum",
        title=title,
        explanation=explanation,
        goal=Goal(
            check,
            QUORUM_RETURN_TIMEOUT,
            usual_seconds=360.0,
            alternatives="Keep waiting, or find the etcd that does not start: "
            f"sudo crictl ps -a {ETCD_POD_FILTER} on each host.",
        ),
        estimate=360.0 if has_operator else 60.0,
    )
