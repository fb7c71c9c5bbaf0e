"""Reserves one node for a reboot, so that two nodes never have a yes at the same time.

A reservation counts once a majority of the voters' hosts has it, because two majorities share a host. A host
replaces only the reservation that was read from it and judged to be over. All runs ask the hosts in the same
order, so that one of two competing runs wins.

It is not the lock of a run: it outlasts its process, ends by itself, and holds back no repair.
"""

from functools import partial

from etcdtui.advice_text import Advice
from etcdtui.config.operator_process import get_current_process
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.obstacles.reservation_rules import (
    list_open_reservations,
    list_reservations,
    observe_boot_id,
    observe_reservation,
    report_reservation,
)
from etcdtui.model.sources.unknown import Unknown
from etcdtui.openshift.host.reservation_state import format_reservation
from etcdtui.parallel import Failure, Value, call_for_each
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.procedure import ClusterAccess
from etcdtui.procedures.kinds import make_read_only_error
from etcdtui.remote.background_jobs import describe_script_failure
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.shell import load_script
from etcdtui.text import join_with_and

REQUEST_TIMEOUT = 10.0
RENEWAL_INTERVAL = 300.0  # seconds; a run that is killed leaves nearly the whole time


def can_reserve(view: ClusterView) -> bool:
    return not view.read_only and _is_majority(view, len(_list_hosts(view)))


def require_reservable(view: ClusterView) -> None:
    if not can_reserve(view):
        raise NotAllowed(
            "No node can be reserved for a reboot, because SSH does not reach a majority of the hosts.",
            Advice(
                "Open the cluster with --ssh core@NODE. To check your access:", format_cli_command("doctor")
            ),
            code=Refusal.NEEDS_SSH,
        )


def has_reservation(view: ClusterView, run_id: str) -> bool:
    return any(x.run == run_id and x.age <= RENEWAL_INTERVAL for x in list_open_reservations(view))


def reserve_node(cluster: ClusterAccess, view: ClusterView, run_id: str, member_id: int) -> CheckResult:
    """Make or renew the run's reservation. Check the cluster afterwards: until now, others could act."""
    if view.read_only:
        raise make_read_only_error(view.name)
    if other := next((x for x in list_open_reservations(view) if x.run != run_id), None):
        return CheckResult(False, report_reservation(view, other).message, code=Refusal.NODE_RESERVED)
    node = find_member_node(view, member_id)
    if node is None or not (boot_id := observe_boot_id(view, node.host)):
        return refuse_as_unknown("The node's boot ID is unknown. Try again when its host answers.")
    text = format_reservation(run_id, str(get_current_process()), node.name, boot_id, cluster.now())
    count, errors = 0, []
    for host in _list_hosts(view):
        seen = observe_reservation(view, host)
        try:
            if not _replace(cluster, run_id, seen.version if seen else "", text, host.name):
                release_own(cluster, run_id)
                message = "Somebody else has just reserved a node for a reboot. Try again when it is back."
                return CheckResult(False, message, code=Refusal.NODE_RESERVED)
            count += 1
        except EtcdTuiError as error:
            errors.append(str(error))
    if _is_majority(view, count):
        return CheckResult(True, f"{node.name} is reserved for its reboot.")
    message = f"{node.name} could not be reserved on a majority of the hosts."
    cure = Advice(*errors) or Advice("To check your access over SSH, run:", format_cli_command("doctor"))
    return refuse_as_unknown(Advice(message, cure), Refusal.NO_HOST)


def release_own(cluster: ClusterAccess, run_id: str) -> None:
    """A copy on a host that does not answer ends by itself."""
    names = [host.name for host in _list_hosts(cluster.view())]
    release = partial(_replace, cluster, run_id, "", "")
    call_for_each("releasing a reservation", release, names, runtime=cluster.runtime)


def release_node(cluster: ClusterAccess, node: str, *, may_be_foreign: bool) -> str:
    """Give back this node's reservation, whichever run has made it, and say so. Raises EtcdTuiError."""
    view = cluster.refresh_view(REQUEST_TIMEOUT)
    if view.read_only:
        raise make_read_only_error(view.name)
    require_reservable(view)
    owners = {x.owner for x in list_reservations(view) if x.node == node}
    if not owners:
        return f"{node} is not reserved."
    if (others := owners - {str(get_current_process())}) and not may_be_foreign:
        raise NotAllowed(
            f"{node} is reserved by {join_with_and(sorted(others))}, who may reboot it at any moment.",
            Advice(
                "Ask them first, then run:", format_cli_command("maintenance", node, "--release", "--yes")
            ),
            code=Refusal.NODE_RESERVED,
        )
    seen = {host.name: observe_reservation(view, host) for host in _list_hosts(view)}
    versions = {name: copy.version for name, copy in seen.items() if copy and copy.node == node}
    outcomes = call_for_each(
        "releasing a reservation",
        lambda name: _replace(cluster, "", versions[name], "", name),
        versions,
        runtime=cluster.runtime,
    )
    for outcome in outcomes.values():
        if isinstance(outcome, Failure):
            raise outcome.error
        if outcome != Value(True):
            message = f"The reservation of {node} has just changed, so a run may still be using it."
            raise NotAllowed(message, "Stop that run, then try again.", code=Refusal.NODE_RESERVED)
    return f"{node} is no longer reserved. Do not take it down without a new yes."


def _list_hosts(view: ClusterView) -> list[HostView]:
    """List the voters' hosts that SSH reaches. A debug pod would be in the way of a drain."""
    rows = sorted(assess_cluster(view).health.members, key=lambda row: row.member.id)
    hosts = (row.host for row in rows if row.host and not row.member.learner)
    return [
        host
        for host in hosts
        if host.access_method is AccessMethod.SSH and not isinstance(view.observe_host_files(host), Unknown)
    ]


def _is_majority(view: ClusterView, host_count: int) -> bool:
    return 2 * host_count > sum(not row.member.learner for row in assess_cluster(view).health.members)


def _replace(cluster: ClusterAccess, run_id: str, version: str, text: str, host: str) -> bool:
    layout = cluster.get_layout(host)
    sudo, _ = split_sudo_prefix(layout.sudo)  # the same user as for the lock, whose directory this is
    directory = layout.resolve(layout.jobs).rstrip("/")
    script = ("sh", "-c", load_script("locks/reserve"), "etcdtui-reserve", directory, run_id, version, text)
    result = cluster.runner(host).run((*sudo, *script), timeout=REQUEST_TIMEOUT)
    if not result.ok:
        reason, hint = describe_script_failure(result, directory)
        message = f"The reservation on {host} cannot be changed: {reason}."
        raise CommandFailed(message, hint, argv=result.argv[:1], status=result.status, stderr="")
    return result.stdout.endswith(b"done\n")
