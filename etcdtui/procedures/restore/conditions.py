"""What must hold during which steps of a restore. The engine checks it before every question and change."""

from collections.abc import Iterator, Sequence
from functools import partial
from urllib.parse import urlsplit

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.invariants.checks import Invariant, InvariantState
from etcdtui.model.membership.members import Member
from etcdtui.procedures.engine.conditions import refuse_as_unknown, select_steps
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Condition, Step, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import (
    QUORUM_ACCEPTED,
    ControlPlaneNode,
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.off_hosts import check_hosts_are_off, has_sign_of_life
from etcdtui.procedures.restore.returning.host_data import read_host_data
from etcdtui.procedures.restore.steps.checks.check_etcd import (
    check_restored_etcd_runs,
    find_recovery_etcd_access,
    is_restored_member_list,
)
from etcdtui.procedures.restore.steps.checks.check_hosts import (
    check_no_new_host_fault,
    check_recovery_host_ready,
)
from etcdtui.procedures.restore.steps.checks.check_images import check_recovery_images
from etcdtui.procedures.restore.steps.checks.larger_loss import check_loss_accepted, make_larger_loss_gate
from etcdtui.procedures.restore.steps.pod_start import check_etcd_manifest_exists
from etcdtui.procedures.restore.steps.quorum_script import check_survivor_has_data
from etcdtui.procedures.restore.steps.returned_hosts import (
    check_old_data_moved,
    check_return_accepted,
    make_old_data_gate,
    make_return_gate,
)
from etcdtui.procedures.restore.steps.run_script import check_restore_directory
from etcdtui.procedures.restore.surveying.host_state import check_hosts_as_left, read_host_states
from etcdtui.procedures.restore.surveying.survey_data import is_host_reachable
from etcdtui.procedures.restore.undo.undo_gate import make_undo_by_restore_gate
from etcdtui.remote.etcdctl_client import EtcdctlClient
from etcdtui.text import join_with_and, sanitize

_POD_START_KEYS = frozenset(
    {
        step_keys.STOP_API_SERVERS,
        step_keys.START_RESTORE_POD,
        step_keys.STOP_RESTORE_POD,
        step_keys.STOP_API_SERVERS_AGAIN,
        step_keys.START_USUAL_POD,
        step_keys.START_API_SERVER,
    }
)


def iter_restore_conditions(decision: RestoreTargets, steps: Sequence[Step]) -> Iterator[Condition]:
    """Yield the conditions. Those that read the view come first, while it is fresh."""
    until_script = select_steps(steps, last=step_keys.SCRIPT)
    stopping = select_steps(steps, first=step_keys.CONFIRMATION, last=step_keys.SCRIPT)
    if isinstance(decision, RestoreDecision) and decision.old_data:
        reconfirm = make_undo_by_restore_gate(decision)
        yield Condition(
            "quorum",
            check_quorum_as_accepted(decision),
            stopping - {step_keys.CONFIRMATION},
            reconfirm=reconfirm,
        )
    elif not decision.may_have_had_quorum:
        yield Condition("quorum", check_quorum_as_accepted(decision), until_script)
    yield Condition("all members planned", _check_all_members_planned(decision), until_script)
    if decision.powered_off_others:
        first_question = step_keys.name_off_confirmation(decision.powered_off_others[0].host)
        from_question = select_steps(steps, first=first_question, last=step_keys.SCRIPT)
        names = join_with_and([node.host for node in decision.powered_off_others])
        reversible = from_question - {step_keys.SCRIPT}
        yield Condition(
            "hosts off",
            check_hosts_are_off(decision),
            from_question,
            watched_steps=reversible,
            is_doubted=partial(has_sign_of_life, decision),
            progress=f"Checking that nothing answers on {names}. The connections have to time out.",
        )
    yield Condition("hosts as left", check_hosts_as_left(decision), stopping)
    yield Condition("data in place", _check_data_in_place(decision), frozenset({step_keys.CONFIRMATION}))
    yield Condition(
        "no new host fault",
        check_no_new_host_fault(decision),
        frozenset({step_keys.CONFIRMATION}),
        progress="Checking each host for a fault that would keep etcd from starting",
    )
    yield Condition(
        "images",
        check_recovery_images(decision),
        frozenset({step_keys.CONFIRMATION, step_keys.SCRIPT}),  # another power cut may come between them
        progress=f"Checking that {decision.recovery.host} has the pods' images",
    )
    # Later, the run's own copies take up the disk space that this asks for.
    etcd_stops = frozenset(step_keys.name_pod_stop(node.host) for node in decision.stopped_nodes)
    yield Condition("recovery host ready", check_recovery_host_ready(decision), etcd_stops)
    with_own_data = stopping
    if isinstance(decision, RestoreDecision):
        delivered = select_steps(steps, after=step_keys.DELIVER)
        yield Condition("backup on host", check_restore_directory(decision), stopping & delivered)
        with_own_data = stopping - {step_keys.SCRIPT}  # a failed attempt may have moved the data
    if decision.source.is_survivor:
        if decision.source.needs_member_data:
            yield Condition("survivor has data", check_survivor_has_data(decision), with_own_data)
        reconfirm = make_larger_loss_gate(decision)
        yield Condition(
            "loss", check_loss_accepted(decision), frozenset({step_keys.SCRIPT}), reconfirm=reconfirm
        )
    after_script = select_steps(steps, after=step_keys.SCRIPT)
    if decision.powered_off_others:
        script = frozenset({step_keys.SCRIPT})
        yield Condition(
            "no return", check_return_accepted(decision), script, reconfirm=make_return_gate(decision)
        )
        reconfirm = make_old_data_gate(decision)
        yield Condition("old data moved", check_old_data_moved(decision), after_script, reconfirm=reconfirm)
    pod_starts = after_script & _POD_START_KEYS
    yield Condition("manifest in place", check_etcd_manifest_exists(decision), pod_starts)
    after_script -= pod_starts
    yield Condition("restored etcd runs", check_restored_etcd_runs(decision), after_script, may_recover=True)
    yield Condition("one cluster", _check_no_second_cluster(decision), after_script, may_recover=True)


@precheck(Refusal.CLUSTER_RUNS)
def check_quorum_as_accepted(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that the cluster has no quorum, unless the user agreed to stop a working one."""
    health = assess_cluster(context.view()).health
    if health.level is HealthLevel.NO_QUORUM:
        return CheckResult(True, f"etcd has no quorum. {health.summary}")
    if context.get_accepted(QUORUM_ACCEPTED):
        return CheckResult(True, f"You accepted that {decision.cluster} may have quorum. {health.summary}")
    if health.level is not HealthLevel.UNKNOWN and not health.is_electing:
        return CheckResult(
            False,
            f"Quorum has returned. {health.summary} Abandon this run, and plan again if it is still needed.",
        )
    # With etcd stopped on the query host, only the hosts themselves can tell.
    states = [state for _, state in read_host_states(decision, decision.stopped_nodes, context)]
    running_count = sum("etcd" in state.running_containers or not state.runtime_responded for state in states)
    if 2 * running_count <= decision.cluster_size:
        return CheckResult(True, "etcd is running on too few hosts to have quorum.")
    return refuse_as_unknown(
        f"Quorum was lost when this was planned, but its state is unknown now. {health.summary} "
        "Try again, or abandon this run and plan again."
    )


@precheck(Refusal.STATE_CHANGED)
def _check_data_in_place(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that nobody has cleared a host. A restore on one that is out of sight leaves no other trace."""
    if context.get_step_history(step_keys.SCRIPT).has_started:
        return CheckResult(True, "This run has moved the data itself.")
    for node, state in read_host_states(decision, decision.stopped_nodes, context, with_containers=False):
        # A resumed run may ask for its confirmation again after it has moved some data.
        moving_step = (
            step_keys.SAFETY_COPY if node is decision.recovery else step_keys.name_data_move(node.host)
        )
        is_moved_by_run = context.get_step_history(moving_step).has_started
        if is_moved_by_run or node.host not in decision.hosts_with_data:
            continue
        # While the manifest is there, etcd's pod may have archived the data by itself.
        if not state.has_data and node.get_manifest_path("etcd") not in state.manifests:
            return CheckResult(
                False,
                f"etcd's data on {node.host} has been moved since this was planned. Somebody else may be "
                "restoring the cluster. Find out who, then abandon this run and plan again.",
            )
    return CheckResult(True, "Nobody has moved the data of a host.")


@precheck(Refusal.STATE_CHANGED)
def _check_all_members_planned(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that no member has joined on a host that the restore neither stops nor takes to be off."""
    member_list, nodes = context.view().members.value, (decision.recovery, *decision.others)
    names = [
        sanitize(member.label, 100)
        for member in (member_list.members if member_list else ())
        if member.started and not any(_is_member_on_node(member, node) for node in nodes)
    ]
    if not names:
        return CheckResult(True, "No member is known on any other host.")
    return CheckResult(
        False,
        f"{join_with_and(names)} joined after this was planned, and would keep running with the old data. "
        "Abandon this run and plan again.",
    )


@precheck(Refusal.CLUSTER_RUNS)
def _check_no_second_cluster(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that no host outside the restored cluster runs etcd on data of its own."""
    view = context.view()
    members = _list_restored_members(context, decision)
    reachable_hosts = {
        host.name for host in view.hosts if is_host_reachable(host) and host.access_method.has_host_access
    }
    outsiders = [
        node
        for node in decision.others
        if node.host in reachable_hosts and not any(_is_member_on_node(member, node) for member in members)
    ]
    for node in outsiders:
        # A container that only waits to be added has not opened the data.
        data = read_host_data(context, context.runner(node.host), decision, node)
        if any(directory.is_open for directory in data.directories):
            return CheckResult(
                False,
                f"etcd is running on {node.host} with data that is not from the restored cluster. Power the "
                f"host off, or move {node.member_directory} away and stop etcd's container. Leave its "
                "manifest, because the operator needs the pod.",
            )
    # etcd may answer on a host that SSH does not reach. An old member list would blame the restored cluster.
    is_list_current = view.members.value is not None and view.members.value.members == members
    invariants = assess_cluster(view).health.invariants
    check = next(check for check in invariants if check.invariant is Invariant.ONE_CLUSTER)
    if is_list_current and check.is_violated:
        return CheckResult(False, f"{check.summary}. Power off those hosts, then try again.")
    if decision.powered_off_others and (not is_list_current or check.state is InvariantState.PENDING):
        names = join_with_and([node.host for node in decision.powered_off_others])
        return refuse_as_unknown(
            f"It is unknown whether etcd is running on {names}. Make sure that it is not, then try again."
        )
    return CheckResult(True, "No reachable host runs etcd with other data.")


def _list_restored_members(context: StepContext, decision: RestoreTargets) -> Sequence[Member]:
    """List the members of the restored cluster. The view may still have the list from before the restore."""
    member_list, recovery = context.view().members.value, decision.recovery
    if member_list and is_restored_member_list(decision, context, member_list.members):
        return member_list.members
    etcdctl = EtcdctlClient(context.runner(recovery.host), find_recovery_etcd_access(decision, context))
    return etcdctl.list_members(recovery.client_url).members


def _is_member_on_node(member: Member, node: ControlPlaneNode) -> bool:
    """Return whether the member runs on the node.

    OpenShift names a member after its node, but a member that never started has only its URL.
    """
    if any(is_same_host(member.name, name) for name in (node.node, node.host)):
        return True
    address = urlsplit(node.client_url).hostname
    return address is not None and address in {urlsplit(url).hostname for url in member.peer_urls}
