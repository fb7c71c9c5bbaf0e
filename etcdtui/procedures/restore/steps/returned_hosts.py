"""The watch, the steps and the condition of a restore that deal with hosts that come back."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    LabelledLines,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    Watch,
    pass_with_warnings,
)
from etcdtui.procedures.operator.goals import check_control_plane_settled
from etcdtui.procedures.operator.wait import ROLLOUT_TIMEOUT, OperatorWait
from etcdtui.procedures.pod_watch import watch_pods
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.returning.first_key import answers_with_pinned_key, get_watch_runner
from etcdtui.procedures.restore.returning.host_data import REQUEST_TIMEOUT, HostData, read_host_data
from etcdtui.procedures.restore.returning.membership import (
    RESTORED_ID_FACT,
    is_claimed,
    is_restored,
    list_old_ids,
)
from etcdtui.procedures.restore.returning.record import (
    describe_returns,
    list_cleared_nodes,
    list_hosts_that_could_serve,
    name_subject,
    read_records,
)
from etcdtui.procedures.restore.returning.watch import OLD_DATA_ACCEPTED, HostWatch, may_move_unasked
from etcdtui.procedures.restore.steps.checks.check_etcd import find_recovery_etcd_access, read_restored_status
from etcdtui.procedures.restore.steps.moved_files import make_data_move_change
from etcdtui.procedures.restore.surveying.survey_data import is_host_reachable
from etcdtui.procedures.states import GateKind
from etcdtui.shell import load_script
from etcdtui.text import format_duration, join_with_and

# Its container may be in a back-off of five minutes, and the operator adds one member at a time.
JOIN_SECONDS = 1200.0
GIVE_UP_PHRASE = "give up the old cluster"
RETURN_ACCEPTED = "drops_returned_cluster"  # in ``Gate.accepts``


def make_watch(decision: RestoreTargets) -> Watch | None:
    nodes = {name_subject(node): node for node in decision.powered_off_others}
    if not nodes:
        return None
    return Watch(
        tuple(nodes),
        lambda subject: HostWatch(decision, nodes[subject]).poll,
        partial(describe_returns, decision),
        partial(_list_data_moves, decision),
        lambda history: map(name_subject, list_cleared_nodes(decision, history.watched)),
    )


def summarize_watch(decision: RestoreTargets) -> LabelledLines:
    row = (
        "Hosts off",
        "if one comes back, the run stops; after the script, its old etcd is kept from starting",
    )
    return (row,) if decision.powered_off_others else ()


def _list_data_moves(decision: RestoreTargets, history: RunHistory) -> list[StepChange]:
    records = read_records(decision, history.watched).items()
    return [make_data_move_change(node, record.moved_to) for node, record in records if record.moved_to]


# -- The members that the restore has superseded


def make_record_members_step(decision: RestoreTargets) -> Step:
    """The note is in the restored data, so that it goes wherever that goes."""
    return Step(
        key=step_keys.FORMER_MEMBERS,
        title="Write down the old members",
        explanation="Everybody's etcdtui then recognises the old cluster if it ever runs again.",
        action=LocalWork(_record_former_members(decision)),
        host=decision.recovery.host,
        polls=PollScope.NOTHING,
        is_protective=True,
        changes=(),
        estimate=1.0,
    )


@deferred_work
def _record_former_members(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    """A failure is only a warning, because the cluster is still down."""
    node, old_ids, facts = decision.recovery, list_old_ids(context, decision), {}
    try:
        status = read_restored_status(decision, context, find_recovery_etcd_access(decision, context))
        if isinstance(status, CheckResult):
            raise EtcdTuiError(status.reason)
        facts[RESTORED_ID_FACT] = status.member_id
        former_ids = [f"{member_id:x}" for member_id in sorted(old_ids - {status.member_id})]
        if not former_ids:
            return CheckResult(True, "No other member of the old cluster is known.", facts)
        script = ("sh", "-c", load_script("restore/former_members"), "etcdtui-former-members")
        argv = (*node.layout.sudo, *script, node.layout.former_members_file, *former_ids)
        written = context.runner(node.host).run(argv, timeout=REQUEST_TIMEOUT)
        if not written.ok:
            raise EtcdTuiError(f"{written.reason}.")
    except EtcdTuiError as error:
        result = pass_with_warnings("", f"The old cluster's members were not noted. {error.message}")
        return replace(result, facts={**result.facts, **facts})
    return CheckResult(True, f"Their IDs are in {node.layout.former_members_file} on {node.host}.", facts)


# -- The old cluster's return before the script


@precheck(Refusal.CLUSTER_RUNS)
def check_return_accepted(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """The loss that the user confirmed does not include what the old cluster has accepted since."""
    nodes = list_hosts_that_could_serve(decision, context)
    if not nodes or is_restored(context) or context.get_accepted(RETURN_ACCEPTED):
        return CheckResult(True, "The old cluster has not come back, or you have given it up.")
    return CheckResult(False, _describe_return(nodes))


def _describe_return(nodes: Sequence[ControlPlaneNode]) -> str:
    hosts = join_with_and([node.host for node in nodes])
    return f"The old cluster may have accepted writes while {hosts} were on again."


@deferred
def make_return_gate(context: StepContext, decision: RestoreTargets) -> Gate:
    return Gate(
        GateKind.PHRASE,
        GIVE_UP_PHRASE,
        f"{_describe_return(list_hosts_that_could_serve(decision, context))} Restore without them?",
        facts=(
            ("Given up", "whatever clients have written since this was planned"),
            ("To keep it", "stop and abandon this run, and switch the hosts on"),
        ),
        action="Restore",
        accepts={RETURN_ACCEPTED: True},
    )


# -- Old data that the watch does not move by itself


def _read_old_data(context: StepContext, decision: RestoreTargets) -> dict[ControlPlaneNode, HostData]:
    """Return the hosts that answer, and on which etcd runs with the old data or could start with it."""
    view, found = context.view(), {}
    for node in decision.powered_off_others:
        host = view.find_host(node.host)
        is_connected = host is not None and is_host_reachable(host) and host.access_method.has_host_access
        if is_claimed(context, decision, node):
            continue
        is_cleared = node in list_cleared_nodes(decision, context.get_watched())
        if not is_connected and (is_cleared or not answers_with_pinned_key(context, node)):
            continue
        data = read_host_data(context, get_watch_runner(context, node), decision, node)
        if data.find_old(node.member_directory) or any(old.is_open for old in data.old_directories):
            found[node] = data
    return found


@precheck(Refusal.CLUSTER_RUNS)
def check_old_data_moved(context: StepContext, decision: RestoreTargets) -> CheckResult:
    found = _read_old_data(context, decision)
    if not found:
        return CheckResult(True, "No host that is back has the old data in place.")
    hosts = join_with_and([node.host for node in found])
    records = read_records(decision, context.get_watched())
    is_due = all(
        may_move_unasked(context, decision, node, data) or (node in records and records[node].is_moving)
        for node, data in found.items()
    )
    if not is_due:
        return CheckResult(False, f"etcd has run with the old data on {hosts} since the restore.")
    problems = (records[node].problem for node in found if node in records)
    return refuse_as_unknown(
        " ".join(filter(None, (f"The old data on {hosts} is not out of use yet.", *problems)))
        + f" If that lasts, power {hosts} off and try again.",
        Refusal.CLUSTER_RUNS,
    )


@deferred
def make_old_data_gate(context: StepContext, decision: RestoreTargets) -> Gate:
    found = _read_old_data(context, decision) or dict.fromkeys(decision.powered_off_others)
    hosts = join_with_and([node.host for node in found])
    return Gate(
        GateKind.PHRASE,
        GIVE_UP_PHRASE,
        f"etcd has run with the old data on {hosts} since the restore. Stop it, and continue?",
        facts=(
            ("Given up", "whatever clients have written to the old cluster since; its data is moved aside"),
            ("To keep it", "stop this run, and undo the restore"),
        ),
        action="Stop it",
        accepts={OLD_DATA_ACCEPTED: [name_subject(node) for node in found]},
    )


# -- Their new members


def make_wait_for_returned_step(decision: RestoreTargets) -> Step:
    names = {node.node for node in decision.powered_off_others}
    key = "returned members"
    wait = OperatorWait(members=_check_returned_vote(decision))
    settle = OperatorWait(check_control_plane_settled, members=_check_returned_vote(decision))

    def check(context: StepContext) -> CheckResult:
        are_all_back = len(_list_awaited(context, decision)) == len(names)
        result = (settle if are_all_back else wait)(context)
        history = context.get_step_history(key)
        waited_seconds = context.now() - (history.resumed_at or history.reached_at)
        has_joined = _check_returned_vote(decision)(context).allowed
        if result.allowed or has_joined or waited_seconds < JOIN_SECONDS:
            return result
        # The restore does not depend on them, and the cluster's next steps say what they lack.
        return pass_with_warnings(
            "", f"The run continues after {format_duration(JOIN_SECONDS)}.", result.reason
        )

    return Step(
        key=key,
        title="Wait for hosts that came back",
        explanation="The operator adds a member on each host that was off and has come back.",
        skip_if=_check_none_returned(decision),
        goal=watch_pods(Goal(check, ROLLOUT_TIMEOUT, usual_seconds=900.0)),
    )


def _list_awaited(context: StepContext, decision: RestoreTargets) -> list[ControlPlaneNode]:
    """List the hosts that have a member, or had one and still answer. A rebuilt one needs a replacement."""
    view = context.view()
    records = read_records(decision, context.get_watched())
    member_names = {row.member.name for row in assess_cluster(view).health.members}
    return [
        node
        for node, record in records.items()
        if node.node in member_names or ((record.moved_to or record.has_old_data) and _is_on(context, node))
    ]


def _is_on(context: StepContext, node: ControlPlaneNode) -> bool:
    host = context.view().find_host(node.host)
    return (host is not None and is_host_reachable(host)) or answers_with_pinned_key(context, node)


@deferred
def _check_none_returned(context: StepContext, decision: RestoreTargets) -> CheckResult:
    if read_records(decision, context.get_watched()):
        context.refresh_view(REQUEST_TIMEOUT, PollScope.MEMBERS)
    if awaited := _list_awaited(context, decision):
        return CheckResult(False, f"{join_with_and([node.host for node in awaited])} came back.")
    return CheckResult(True, "no host came back that could join.")


@deferred
def _check_returned_vote(context: StepContext, decision: RestoreTargets) -> CheckResult:
    health = assess_cluster(context.view()).health
    voters = {row.member.name for row in health.members if row.is_voting}
    if missing := [node.host for node in _list_awaited(context, decision) if node.node not in voters]:
        return CheckResult(False, f"No member votes on {join_with_and(missing)} yet.")
    return CheckResult(True, health.summary)
