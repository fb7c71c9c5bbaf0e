"""Files and containers on a control plane host during a restore, read again before each step."""

import shlex
from collections.abc import Sequence
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice, attach_command
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen
from etcdtui.openshift.containers import RunningContainer, parse_containers
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.parallel import Failure, Value, call_for_each
from etcdtui.procedures.container_runtime import advise_on_runtime
from etcdtui.procedures.engine.conditions import CheckState, get_check_state, refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Check, StepContext
from etcdtui.procedures.host_query import check_host_identity, describe_unreadable_host, query_host_state
from etcdtui.procedures.move_aside import check_move_is_rename
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import STATIC_PODS, ControlPlaneNode, RestoreTargets
from etcdtui.shell import load_script
from etcdtui.text import join_with_and, sanitize

HOST_QUERY_TIMEOUT = 20.0  # seconds for one request to a host
NO_MANIFEST_CLAUSE = "there was no manifest to be moved."
_LOST_HOST_ADVICE = "If it does not come back, abandon this run and plan again."
_HOST_STATE_SCRIPT = load_script("restore/host_state")


@dataclass(frozen=True, slots=True)
class RestoreHostState:
    """The files and containers on one host.

    ``manifests`` and ``moved_manifests`` are the paths that exist. ``running_containers`` names the static
    pods' running containers, and ``crictl_lines`` is crictl's output about them.
    """

    has_data: bool
    has_moved_data: bool
    has_safety_copy: bool
    has_earlier_old_data: bool  # the script's destination for old data is occupied
    stray_files: tuple[str, ...]
    manifests: frozenset[str]
    moved_manifests: frozenset[str]
    running_containers: tuple[str, ...]
    runtime_responded: bool
    crictl_lines: tuple[str, ...] = ()
    # The data is not on the same filesystem as its destination, so moving it would copy it.
    crosses_filesystems: bool = False
    installer_running: bool = False  # the etcd operator's installer, which writes etcd's manifest
    containers: tuple[RunningContainer, ...] = ()  # of all pods
    is_runtime_late: bool = False  # why it has not responded


def read_restore_host_state(
    decision: RestoreTargets, node: ControlPlaneNode, context: StepContext, *, with_containers: bool = True
) -> RestoreHostState:
    """Query the host for its state. Listing the containers takes most of the time.

    Raises Unreachable and its subclasses, including when the response is incomplete.
    """
    layout = node.layout
    # The script takes pairs of paths: where a manifest belongs (or ""), and where it may have been moved.
    manifest_path_pairs: list[str] = []
    for pod in STATIC_PODS:
        manifest_path_pairs += [node.get_manifest_path(pod), decision.get_moved_manifest_path(node, pod)]
    if node == decision.recovery:  # cluster-restore.sh moves these manifests itself
        for pod in decision.non_etcd_pods_to_stop:
            manifest_path_pairs += ["", decision.get_old_manifest_path(pod)]
    argv = (
        *layout.sudo,
        "sh",
        "-c",
        _HOST_STATE_SCRIPT,
        "etcdtui-restore-state",
        layout.resolve(layout.data),
        decision.get_moved_data_path(node),
        decision.safety_copy,
        decision.moved_data,
        *manifest_path_pairs,
        "--",
        *(decision.waiting_pods if with_containers else ("-",)),
    )
    lines = query_host_state(context, node.host, argv, timeout=HOST_QUERY_TIMEOUT)
    if lines is None:
        raise Unreachable(describe_unreadable_host(node.host))
    sections = group_by_keyword(lines)
    return RestoreHostState(
        has_data="data" in sections,
        has_moved_data="data-aside" in sections,
        has_safety_copy="safe" in sections,
        has_earlier_old_data="kept" in sections,
        stray_files=tuple(sections.get("stray", [])),
        manifests=frozenset(sections.get("manifest", [])),
        moved_manifests=frozenset(sections.get("aside", [])),
        running_containers=tuple(sorted(set(sections.get("running", [])))),
        runtime_responded="no-runtime" not in sections,
        is_runtime_late="late-runtime" in sections,
        crictl_lines=tuple(sections.get("seen", [])),
        crosses_filesystems="apart" in sections,
        installer_running="installer" in sections,
        containers=parse_containers(sections.get("container", [])),
    )


def read_host_states(
    decision: RestoreTargets,
    nodes: Sequence[ControlPlaneNode],
    context: StepContext,
    *,
    with_containers: bool = True,
) -> list[tuple[ControlPlaneNode, RestoreHostState]]:
    """Query the hosts at the same time. Raises the error of the first one that fails."""
    outcomes = call_for_each(
        "reading a host",
        lambda node: read_restore_host_state(decision, node, context, with_containers=with_containers),
        nodes,
        runtime=context.runtime,
    )
    states = []
    for node, outcome in outcomes.items():
        if not isinstance(outcome, Value):
            raise outcome.error if isinstance(outcome, Failure) else Unreachable(f"{node.host} is silent.")
        states.append((node, outcome.value))
    return states


def list_pod_containers(decision: RestoreTargets, pod: str) -> tuple[str, ...]:
    """List the pod's containers to wait for, the same ones as in the host's own script."""
    if pod == "etcd":
        return tuple(name for name in decision.waiting_pods if name.startswith("etcd"))
    return tuple(name for name in decision.waiting_pods if name == pod)


def format_crictl_lines(state: RestoreHostState, names: Sequence[str]) -> str:
    """Return crictl's lines about these containers, in parentheses, or "" if there are none."""
    lines = [" ".join(line.split()) for line in state.crictl_lines if set(line.split()) & set(names)]
    return f" (crictl: {sanitize('; '.join(lines), 300)})" if lines else ""


def make_host_identity_check(node: ControlPlaneNode) -> Check:
    return check_host_identity(node.host, node.node, node.host)


@precheck(Refusal.CLUSTER_RUNS)
def check_manifest_moved(
    context: StepContext, decision: RestoreTargets, node: ControlPlaneNode, pod: str
) -> CheckResult:
    return _check_manifest_moved_in_state(
        decision, node, pod, read_restore_host_state(decision, node, context, with_containers=False)
    )


def _check_manifest_moved_in_state(
    decision: RestoreTargets, node: ControlPlaneNode, pod: str, state: RestoreHostState
) -> CheckResult:
    if node.get_manifest_path(pod) in state.manifests:
        moved_path = decision.get_moved_manifest_path(node, pod)
        restored_note = ""
        if moved_path in state.moved_manifests:
            restored_note = f", and so is {moved_path}: someone put it back. Move it out again"
        return CheckResult(False, f"{node.get_manifest_path(pod)} is still on {node.host}{restored_note}.")
    manifest_path = decision.get_moved_manifest_path(node, pod)
    has_manifest = manifest_path in state.moved_manifests
    manifest_note = f"its manifest is {manifest_path}." if has_manifest else NO_MANIFEST_CLAUSE
    return CheckResult(
        True,
        f"{pod} is disabled on {node.host}; {manifest_note}",
        {"paths": [manifest_path] if has_manifest else []},
    )


def _check_pod_stopped_in_state(
    decision: RestoreTargets, node: ControlPlaneNode, pod: str, state: RestoreHostState
) -> CheckResult:
    moved = _check_manifest_moved_in_state(decision, node, pod, state)
    if not moved.allowed:
        return moved
    if not state.runtime_responded:
        return CheckResult(
            False,
            advise_on_runtime(node.host, is_late=state.is_runtime_late),
            code=Refusal.STALE_DATA,
        )
    still_running = [name for name in list_pod_containers(decision, pod) if name in state.running_containers]
    if still_running:
        verb = "is" if len(still_running) == 1 else "are"
        message = (
            f"{join_with_and(still_running)} {verb} still running on "
            f"{node.host}{format_crictl_lines(state, still_running)}."
        )
        return CheckResult(False, message)
    return moved


@precheck(Refusal.CLUSTER_RUNS)
def check_pods_stopped(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check on every host that the manifests are gone, and that none of their containers is running."""
    try:
        states = read_host_states(decision, decision.stopped_nodes, context)
    except Unreachable as error:
        return refuse_as_unknown(f"{error.message} {_LOST_HOST_ADVICE}")
    for node, state in states:
        for pod in decision.list_stopped_pods(node):
            if not (result := _check_pod_stopped_in_state(decision, node, pod, state)).allowed:
                return result
    return CheckResult(True, f"The pods have stopped on {join_with_and([node.host for node, _ in states])}.")


@precheck(Refusal.CLUSTER_RUNS)
def check_hosts_as_left(
    context: StepContext, decision: RestoreTargets, *, with_data: bool = True
) -> CheckResult:
    """Check that every host answers, and that what this run has stopped or moved away there still is.

    A run that moves the data back itself turns ``with_data`` off.
    """
    has_waited = context.get_step_history(step_keys.PODS_STOPPED).is_settled
    try:
        states = read_host_states(decision, decision.stopped_nodes, context, with_containers=has_waited)
    except Unreachable as error:
        return refuse_as_unknown(f"{error.message} {_LOST_HOST_ADVICE}")
    check_pod = _check_pod_stopped_in_state if has_waited else _check_manifest_moved_in_state
    for node, state in states:
        verdicts = [
            check_pod(decision, node, pod, state)
            for pod in decision.pods_to_stop
            if context.get_step_history(step_keys.name_pod_stop(node.host, pod)).is_settled
        ]
        if context.get_step_history(step_keys.name_data_move(node.host)).is_settled and with_data:
            verdicts.append(_check_data_moved_in_state(decision, node, state))
        for verdict in verdicts:
            if get_check_state(verdict) is CheckState.BROKEN:
                advice = (
                    "If somebody has repaired the cluster, abandon this run. Otherwise fix that and retry."
                )
                return replace(
                    verdict,
                    reason=Advice(f"{node.host} has changed since it was stopped. {verdict.reason}", advice),
                )
            if not verdict.allowed:
                return verdict
    if not (manifests := check_no_manifest_copy(context.view(), decision)).allowed:
        return manifests
    return CheckResult(True, "Every host responds, and is as this run left it.")


def check_no_manifest_copy(view: ClusterView, decision: RestoreTargets) -> CheckResult:
    """The kubelet would start a stopped pod again from a second manifest."""
    for node in decision.stopped_nodes:
        host = view.find_host(node.host)
        copies = get_seen(host.facts.value.manifest_copies, ()) if host and host.facts.value else ()
        if copies:
            path = sanitize(copies[0].path, 400)
            message = f"{node.host} has a second manifest for {copies[0].pod}. To move it away, run there"
            command = shlex.join(("sudo", "mv", "--backup=numbered", path, "/root/"))
            return CheckResult(False, attach_command(message, command, node.host), code=Refusal.NO_HOST)
    return CheckResult(True, "No host is known to have a second manifest.")


@precheck(Refusal.OWN_MOUNT)
def check_same_filesystem(
    context: StepContext, decision: RestoreTargets, node: ControlPlaneNode
) -> CheckResult:
    state = read_restore_host_state(decision, node, context, with_containers=False)
    moved_path = decision.get_moved_data_path(node)
    return check_move_is_rename(
        node.host,
        node.member_directory,
        moved_path,
        crosses_mounts=state.has_data and state.crosses_filesystems,
    )


def make_data_moved_check(decision: RestoreTargets, node: ControlPlaneNode) -> Check:
    """Return a check that the data is at its new location, or that there is no data."""
    return lambda context: _check_data_moved_in_state(
        decision, node, read_restore_host_state(decision, node, context, with_containers=False)
    )


def _check_data_moved_in_state(
    decision: RestoreTargets, node: ControlPlaneNode, state: RestoreHostState
) -> CheckResult:
    moved_path = decision.get_moved_data_path(node)
    if state.has_data and state.has_moved_data:
        return CheckResult(
            False,
            f"Both {moved_path} and {node.member_directory} exist, so etcd was started again on {node.host}. "
            "Stop it there, move the new data directory elsewhere, then try again.",
        )
    if state.has_data:
        return CheckResult(False, f"{node.member_directory} is still on {node.host}.")
    if state.has_moved_data:
        return CheckResult(True, f"The data of {node.host} is kept as {moved_path}.", {"paths": [moved_path]})
    return CheckResult(True, f"There is no etcd data on {node.host}.", {"no_data": True})
