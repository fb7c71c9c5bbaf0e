"""Final steps of a restore: cluster health, a test write, stale watches, remaining tasks."""

from dataclasses import dataclass
from typing import Any

from etcdtui.advice_text import Advice, attach_command, punctuate
from etcdtui.etcd.commands import ClientAccess
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import get_hint_style
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.left_out_hosts import advise_switching_on
from etcdtui.model.cluster.operators.open_items import (
    describe_restore_pod,
    find_restore_pods,
    list_open_items,
)
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.storage.key_hashes import HashVerdict
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, describe_unknown, get_seen
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    INCOMPLETE_FACT,
    Check,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    Work,
)
from etcdtui.procedures.engine.remaining_tasks import RemainingTask, build_task_facts
from etcdtui.procedures.member.compare_hashes import compare_hashes
from etcdtui.procedures.move_aside import describe_mounted_data
from etcdtui.procedures.operator.goals import (
    build_open_item_facts,
    check_control_plane_settled,
    check_without,
)
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.outage import describe_measured_outage
from etcdtui.procedures.restore.returning.record import (
    describe_unwatched_time,
    has_old_cluster_run,
    read_records,
)
from etcdtui.procedures.restore.steps.api_address import list_address_tasks
from etcdtui.procedures.restore.steps.checks.check_etcd import (
    find_recovery_etcd_access,
)
from etcdtui.procedures.restore.steps.checks.discarded_entries import (
    DISCARDED_ENTRIES_FACT,
    describe_discarded_entries,
)
from etcdtui.procedures.restore.steps.checks.stale_watches import assess_stale_watches, make_test_watch_step
from etcdtui.procedures.restore.steps.nodes_ready import make_late_approval_step
from etcdtui.procedures.restore.steps.paused_pools import (
    POOL_PERMISSION,
    does_resumption_await_rollout,
    list_pool_tasks,
    resume_pools,
)
from etcdtui.procedures.restore.steps.restart_ovn import was_ovn_restarted
from etcdtui.procedures.restore.steps.rollout import describe_operator_problem, get_expected_node_names
from etcdtui.remote.etcdctl_client import EtcdctlClient, EtcdctlFailed
from etcdtui.remote.runner import Runner
from etcdtui.text import format_count, join_with_and, sanitize

CLUSTER_HEALTH_TIMEOUT = 900.0  # seconds
TEST_KEY_PREFIX = "/etcdtui/restored/"
RESTART_KUBELET_COMMAND = "sudo systemctl restart kubelet"
STOP_CONTROL_PLANE_COMMAND = (
    "for c in kube-apiserver kube-controller-manager kube-scheduler; do sudo crictl stop $(sudo crictl ps -q "
    "--label io.kubernetes.pod.namespace=openshift-$c --label io.kubernetes.container.name=$c); done"
)


def make_final_check_steps(decision: RestoreTargets, *, ends_run: bool = False) -> tuple[Step, ...]:
    """Return the final steps.

    With ``ends_run``, no report follows, so the last step's message lists the remaining tasks.
    """
    return (
        make_late_approval_step(),
        Step(
            key="whole",
            title="Verify cluster health",
            explanation="All members must have the same keys and ready pods, "
            "with no alarm or operator progressing.",
            goal=watch_pods(
                Goal(
                    _make_cluster_health_check(decision),
                    CLUSTER_HEALTH_TIMEOUT,
                    usual_seconds=180.0,
                    alternatives="Keep waiting, or skip this with a reason.",
                ),
                WatchedPods(decision.is_joining),
            ),
            estimate=60.0,
        ),
        Step(
            key="write",
            title="Write, read and delete a key",
            explanation="A member that responds may still reject writes. If a vote is spare, updates of "
            "the nodes then resume.",
            action=LocalWork(_make_test_write(decision)),
            host=decision.recovery.host,
            cancel_note=f"The key {TEST_KEY_PREFIX}{decision.stamp} may be left behind, which is harmless.",
            estimate=5.0,
            changes=(),
            permissions=(POOL_PERMISSION,),
        ),
        make_test_watch_step(decision),
        Step(
            key=step_keys.CHECK_WATCHES,
            title="Check for clients with stale watches",
            explanation="A client whose watch started before the restore may cache objects that "
            "no longer exist.",
            prechecks=(_report_watch_risk(decision, ends_run=ends_run),),
        ),
    )


@dataclass(frozen=True, slots=True)
class _RecoveryHostAccess:
    """Runs etcdctl on the recovery host, because the containers that were known earlier are gone."""

    context: StepContext
    decision: RestoreTargets

    def view(self) -> ClusterView:
        return self.context.view()

    def runner(self, host: str) -> Runner:
        return self.context.runner(host)

    def find_etcdctl(self, avoid: str = "") -> tuple[str, ClientAccess]:
        access = find_recovery_etcd_access(self.decision, self.context)
        return self.decision.recovery.host, access.with_container_lookup


# -- cluster health


def _make_cluster_health_check(decision: RestoreTargets) -> Check:
    """Return the final health check, which first waits for the operator where that applies.

    An etcd-only restore waits for the operator in a separate step. While a host is off, the operators may
    never settle, so only a rollout that keeps the pools paused is waited for.
    """
    if decision.missing_nodes:
        return _check_healthy_with_hosts_off(decision)
    if decision.etcd_only:
        return _check_cluster_healthy(decision)
    wait = OperatorWait(
        check_control_plane_settled, members=_check_members_healthy(decision), is_operator_back=True
    )

    def check(context: StepContext) -> CheckResult:
        settled = wait(context)
        return _check_cluster_healthy(decision)(context) if settled.allowed else settled

    return check


@deferred
def _check_healthy_with_hosts_off(context: StepContext, decision: RestoreTargets) -> CheckResult:
    is_awaited = does_resumption_await_rollout(context, decision.stamp)
    if is_awaited is True:
        return CheckResult(False, "Updates of the nodes stay paused until etcd's rollout has ended.")
    result = _check_cluster_healthy(decision)(context)
    if result.allowed and isinstance(is_awaited, Unknown):
        return check_without(is_awaited, result.reason)
    return result


@deferred
def _check_members_healthy(context: StepContext, decision: RestoreTargets) -> CheckResult:
    health = assess_cluster(context.view()).health
    healthy_names = {
        member_health.member.name for member_health in health.members if member_health.is_healthy
    }
    missing_members = get_expected_node_names(decision) - healthy_names
    # Fewer voters than nodes is accepted: hosts that are off join later, and the report mentions them.
    if not health.all_voters_healthy or missing_members:
        return CheckResult(False, f"The cluster is not healthy yet: {health.summary}")
    return CheckResult(True, health.summary)


@deferred
def _check_cluster_healthy(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check the members, the alarms, the pods and operators, and that all members have the same keys."""
    members_check = _check_members_healthy(decision)(context)
    if not members_check.allowed:
        return members_check
    view = context.view()
    health = assess_cluster(view).health
    cluster = _RecoveryHostAccess(context, decision)
    host, access = cluster.find_etcdctl()
    try:
        alarms = EtcdctlClient(context.runner(host), access).list_alarms(decision.recovery.client_url)
    except EtcdctlFailed as error:
        return CheckResult(False, error.message)
    if alarms:
        return CheckResult(False, f"Alarms are raised: {join_with_and([alarm.kind for alarm in alarms])}.")
    unsettled_message = describe_unready_pods_and_operators(decision, view)
    if unsettled_message:
        return CheckResult(False, unsettled_message)
    messages = [f"{health.summary} No alarms."]
    if len(health.members) > 1:
        comparison = compare_hashes(cluster)
        if comparison.verdict is not HashVerdict.IDENTICAL:
            return CheckResult(False, comparison.message)
        messages.append(comparison.message)
    operators = view.platform.operators
    if isinstance(operators, Unknown):
        return check_without(operators, " ".join((*messages, "All their pods are ready.")))
    if get_seen(view.platform.progressing_operators, ()):  # accepted only while hosts are off
        messages.append("All their pods are ready, but the operators have not finished their rollouts.")
    else:
        messages.append("All their pods are ready, and no operator is progressing.")
    return CheckResult(True, " ".join(messages))


def describe_unready_pods_and_operators(decision: RestoreTargets, view: ClusterView) -> str:
    """Describe the pods that are not ready, or else the operators that are not stable.

    Return "" if there are none.
    """
    facts = view.platform
    if view.api_gap is not None:
        return "The API is not responding, so pods and operators cannot be checked."
    if isinstance(facts.pods, Unknown):
        return f"Waiting for {describe_unknown([facts.pods])}."
    unready_pods = []
    for name in sorted(get_expected_node_names(decision)):
        pod = get_seen(facts.find_pod_on_node(name), None)
        if pod is None or not pod.is_ready:
            unready_pods.append(f"{name} {pod.ready}/{pod.containers}" if pod else f"{name} none")
    if unready_pods:
        return f"etcd pods not ready: {join_with_and(unready_pods)}."
    if isinstance(facts.operators, Unknown):
        result = check_without(facts.operators, "")
        return "" if result.allowed else result.reason
    unstable_operators = []
    for operator in facts.operators:
        if operator.name not in CONTROL_PLANE_OPERATORS:
            continue
        problem = describe_operator_problem(decision, operator)
        if problem:
            unstable_operators.append(f"{operator.name} {problem}")
    return f"Operators are not stable: {join_with_and(unstable_operators)}." if unstable_operators else ""


# -- test write


def _make_test_write(decision: RestoreTargets) -> Work:
    """Return the work that writes, reads and deletes a test key on the recovery host."""
    key, value = f"{TEST_KEY_PREFIX}{decision.stamp}", decision.stamp

    def write_read_delete(context: StepContext, report: Reporter) -> CheckResult:
        access = find_recovery_etcd_access(decision, context)
        host, url = decision.recovery.host, decision.recovery.client_url
        etcdctl = EtcdctlClient(context.runner(host), access)
        for verb, *args in (("put", key, value), ("get", key, "--keys-only"), ("del", key)):
            try:
                response = etcdctl.request_json(
                    f"run “{verb} {key}”", verb, *args, url=url, command_timeout="10s"
                )
            except EtcdctlFailed as error:
                return CheckResult(False, error.message)
            if verb == "get" and response.get("count") != 1:
                return CheckResult(False, f"{key} was written on {host}, but was not found there.")
            if verb == "del" and response.get("deleted") != 1:
                return CheckResult(False, f"{key} was written on {host}, but could not be deleted.")
            report.log(f"{verb} {key}")
        resume_pools(context, report, decision)
        return CheckResult(True, f"{key} was written, read and deleted on {host}.")

    return write_read_delete


# -- stale watches


def list_clients_to_restart(decision: RestoreTargets, context: StepContext) -> dict[str, str]:
    """Return the clients of etcd and the API that this run has not restarted, each with instructions."""
    clients: dict[str, str] = {}
    if decision.etcd_only or has_old_cluster_run(decision, context):  # these pods kept running
        clients["control plane pods"] = attach_command(
            "on each control plane node, one at a time", STOP_CONTROL_PLANE_COMMAND
        )
    clients |= {
        "operators": "delete their pods in each openshift-*-operator namespace, one at a time",
        "routers": "delete their pods in openshift-ingress",
    }
    if not was_ovn_restarted(decision, context):
        clients["network"] = "OVN-Kubernetes or SDN, on every node"
    nodes = (decision.recovery, *decision.reachable_others)
    if all(
        context.get_fact(step_keys.name_kubelet_restart(node.host), "restarted") is True for node in nodes
    ):
        clients["worker kubelets"] = attach_command("on every worker node", RESTART_KUBELET_COMMAND)
    else:
        clients["kubelets"] = attach_command("on every node", RESTART_KUBELET_COMMAND)
    return clients | {"your controllers": "anything of your own that watches the API"}


@deferred
def _report_watch_risk(context: StepContext, decision: RestoreTargets, *, ends_run: bool) -> CheckResult:
    watch_risk = assess_stale_watches(decision, context)
    if ends_run:  # No step follows, so lead with the result.
        health_message = assess_cluster(context.view()).health.summary
        message = f"{decision.cluster} continues with the data of {decision.recovery.host}. {health_message}"
        discarded = describe_discarded_entries(
            context.get_fact(step_keys.ETCD_STARTED, DISCARDED_ENTRIES_FACT)
        )
        message = Advice(message, describe_measured_outage(decision, context.get_step_history), discarded)
        return CheckResult(True, message, report_remaining_tasks(decision, context))
    return CheckResult(True, f"{watch_risk.summary}: {watch_risk.explanation}.")


def describe_missing_nodes(decision: RestoreTargets) -> str:
    """Return a clause about the nodes that the cluster lacks at the end, or "" if it lacks none."""
    return _describe_missing(len(decision.missing_nodes))


def _describe_missing(count: int) -> str:
    if not count:
        return ""
    verb = "is" if count == 1 else "are"
    return f"{format_count(count, 'control plane node')} {verb} missing"


def report_remaining_tasks(
    decision: RestoreTargets, context: StepContext, *advice: RemainingTask
) -> dict[str, Any]:
    """Return the last step's facts, with the remaining tasks."""
    view = context.view()
    old_data = join_with_and(_list_old_data_locations(decision, context))
    other_tasks = (
        *map(RemainingTask, list_address_tasks(decision, context)),
        *_advise_client_restarts(decision, context),
        *advice,
        *list_pool_tasks(context),
        RemainingTask(f"After a few healthy days, delete the old data: {old_data}", is_later=True),
    )
    if rebuild_steps := _list_rebuild_steps(decision, context):
        missing_count = len(_list_missing_hosts(decision, view))
        return {INCOMPLETE_FACT: _describe_missing(missing_count)} | build_task_facts(
            *rebuild_steps, *other_tasks
        )
    voter_count = assess_cluster(view).health.quorum.voters
    # Before 4.11 the operator records no size, but those releases have no clusters of two.
    is_pair = voter_count == 2 and view.platform.has_etcd_operator is True
    required_count = view.required_voters or (USUAL_NODE_COUNT if is_pair else 0)
    if 0 < voter_count < required_count:  # a node had no member before the restore, either
        message = get_hint_style().format_instruction(
            WriteKey.REPLACE, "replace the node that has no member", read_only=False
        )
        step = RemainingTask(message, covered_by=(NextStepKind.REPLACE,))
        missing = f"only {voter_count} of {required_count} members vote"
        return {INCOMPLETE_FACT: missing} | build_open_item_facts(view, step, *other_tasks)
    facts = build_open_item_facts(view, *other_tasks)
    return {INCOMPLETE_FACT: ""} | facts if decision.missing_nodes else facts  # they are back


def _advise_client_restarts(decision: RestoreTargets, context: StepContext) -> list[RemainingTask]:
    """Return the task of restarting clients, if their watches may be stale."""
    if not assess_stale_watches(decision, context).clients_may_be_stale:
        return []
    subtasks = (
        RemainingTask(Advice(f"{name.capitalize()}:", punctuate(instructions)), is_subtask=True)
        for name, instructions in list_clients_to_restart(decision, context).items()
    )
    return [RemainingTask("Restart clients with stale watches:"), *subtasks]


def _list_old_data_locations(decision: RestoreTargets, context: StepContext) -> list[str]:
    """List where the restore keeps each host's old data, as "PATH on HOST"."""
    on_recovery_host = f"{sanitize(decision.safety_copy)} on {decision.recovery.host}"
    on_other_hosts = [
        f"{decision.get_moved_data_path(node)} on {node.host}" for node in decision.reachable_others
    ]
    returned = read_records(decision, context.get_watched()).items()
    on_returned_hosts = [f"{record.moved_to} on {node.host}" for node, record in returned if record.moved_to]
    return [on_recovery_host, *on_other_hosts, *on_returned_hosts]


def _list_missing_hosts(decision: RestoreTargets, view: ClusterView) -> list[ControlPlaneNode]:
    """List the hosts that were off and have no voter yet."""
    health = assess_cluster(view).health
    # Hosts that were rebuilt under other names show up only in the number of voters.
    if health.level is HealthLevel.HEALTHY and health.quorum.voters >= decision.cluster_size:
        return []
    voters = {row.member.name for row in health.members if row.is_voting}
    return [node for node in decision.missing_nodes if node.node not in voters]


def _list_rebuild_steps(decision: RestoreTargets, context: StepContext) -> list[RemainingTask]:
    """List what the user must do to get from a restore with hosts off to a settled cluster.

    The list is empty if no host was off, or if all are back by now.
    """
    view = context.view()
    missing_hosts = _list_missing_hosts(decision, view)
    if not missing_hosts:
        return []
    warnings = [
        describe_restore_pod(node, kind).step.message for node, kind in find_restore_pods(view).items()
    ]
    returned = read_records(decision, context.get_watched())
    silent = {host.name for host in view.hosts if host.link.problem}
    if off := [node.host for node in missing_hosts if node not in returned or node.host in silent]:
        keep_off = f"Keep {join_with_and(off)} off: the old data must not start again."
        warnings.append(advise_switching_on(view, off) or keep_off)
    warnings += filter(None, [describe_unwatched_time(decision, context)])
    replacements = [
        view.hints.advise_node_command(WriteKey.REPLACE, node.node, "replace it", read_only=False)
        for node in missing_hosts
    ]
    backup = get_hint_style().format_instruction(
        WriteKey.BACKUP, "take a backup once all members are back", read_only=False
    )
    return [
        *map(RemainingTask, warnings),
        *(RemainingTask(message, covered_by=(NextStepKind.REPLACE,)) for message in replacements),
        RemainingTask(backup, is_later=True, covered_by=(NextStepKind.REPLACE,)),
    ]


def list_remaining_tasks(decision: RestoreTargets, context: StepContext) -> list[str]:
    """List the tasks that remain for the user."""
    view = context.view()
    watch_risk = assess_stale_watches(decision, context)
    rebuild_steps = [task.message for task in _list_rebuild_steps(decision, context)]
    tasks = rebuild_steps or [item.step.message for item in list_open_items(view)]
    tasks += list_address_tasks(decision, context)
    tasks += (task.message for task in list_pool_tasks(context))
    if restarts := [task.message for task in _advise_client_restarts(decision, context)]:
        tasks += [Advice(f"{watch_risk.summary}: {watch_risk.explanation}.", restarts[0]), *restarts[1:]]
    old_data_text = ", ".join(_list_old_data_locations(decision, context))
    tasks.append(
        f"The old data is kept: {old_data_text}. Delete it once the cluster has been healthy for a few days."
    )
    tasks.extend(
        describe_mounted_data(node.host, node.layout)
        for node in decision.reachable_others
        if node.host not in decision.beside
    )
    return tasks
