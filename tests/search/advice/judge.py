"""Compares etcdtui's advice with the true state of the cluster."""

from enum import StrEnum

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import BARE_METAL_HOSTS, MACHINES
from etcdtui.model.cluster.control_plane_size import decide_size
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.openshift.json_values import text_at
from tests.search import truth
from tests.search.advice.documented import OLD_HOST
from tests.search.old_objects import list_object_faults
from tests.search.properties import Violation
from tests.sim.files import DATA, MOVED_DATA
from tests.sim.observations import find_host


class Failure(StrEnum):
    NO_STEP = "no-step"  # although the cluster is not healthy
    CIRCLE = "circle"
    REFUSED = "refused"
    OTHER_SIZE = "other-size"  # the advice and the plan aim at different numbers of voters
    STUCK = "stuck"  # a command was accepted, but does not finish
    NO_PROGRESS = "no-progress"  # a command finishes, and its problem is still there
    HIDDEN_REPAIR = "hidden-repair"  # fix is refused because of another fault, which has no repair
    UNFINISHED = "unfinished"  # a plan ends before its goal
    OVERDUE = "overdue"  # a wait lasts longer than it said
    USELESS = "useless"  # a manual step names a fault that is not there
    DEAD_END = "dead-end"  # a manual step is impossible, and has no fallback, or a refusal names no step
    TOO_HARSH = "too-harsh"  # something gentler would do
    UNSAFE = "unsafe-maintenance"


def list_remaining_faults(cluster, size):
    """Return what is wrong with the cluster, its hosts and their objects."""
    faults = [truth.explain_ill_health(cluster, size)]
    for host in truth.list_live_hosts(cluster):
        faults += truth.list_host_faults(cluster, host)
        faults.append(host.is_slow and Cause.SLOW)
    if cluster.state is not None:
        hosts = cluster.etcd.quorum.hosts
        faults += list_object_faults(cluster)
        checks = {
            "a BareMetalHost is left over": any(
                _is_left_over(cluster, host) for host in cluster.store.list(BARE_METAL_HOSTS)
            ),
            "a host without a member is running": len(truth.list_live_hosts(cluster)) > size,
            "a peer URL is wrong": any(
                cluster.state.find_member(host.etcd.data.member_id).peer_urls != (host.peer_url,)
                for host in hosts
            ),
            "a member has different data": any(host.etcd.data.is_diverged for host in hosts),
            "the quorum guard is off": cluster.is_guard_off,
            "the pool is paused": cluster.is_pool_paused,
            "a rollout is unfinished": not cluster.operators.rollout.is_done,
        }
        faults += [fault for fault, is_present in checks.items() if is_present]
    return tuple(filter(None, faults))


def read_situation(cluster, size):
    """Return the parts of the true state by which to tell whether the user has got further."""
    hosts = tuple((host, host.power, len(host.kubelet_certificates)) for host in cluster.hosts.values())
    state, quorum = cluster.state or cluster.last_agreed_state, cluster.etcd.quorum
    return (
        list_remaining_faults(cluster, size),
        hosts,
        state.members,
        state.alarms,
        quorum and quorum.leader_id,
    )


def has_helped(cluster, size, step, situation_before):
    """Return whether a finished command has changed the true state, and a repair has cured its own fault."""
    if step.kind in (NextStepKind.BACKUP, NextStepKind.APPROVE, NextStepKind.LEFTOVERS):
        return True  # they change other things, and fail as a circle if they are advised again
    host = cluster.hosts.get(step.node)
    if step.kind is NextStepKind.REPAIR and host and step.problem in truth.list_host_faults(cluster, host):
        return False
    return read_situation(cluster, size) != situation_before


def check_refused_repair(cluster, name, refusal):
    """While the cluster accepts writes, no fault of a member keeps its host's disk or clock from repair."""
    host, step = cluster.hosts.get(name), refusal.next_step
    if host is None or not host.is_on or cluster.state is None or cluster.state.alarms:
        return
    if cluster.state.find_member(step.member_id if step else None) is None or step.node != name:
        return
    for cause in (Cause.DISK_ALMOST_FULL, Cause.CLOCK_SKEW, Cause.NO_TIME_SERVER):
        if cause in truth.list_host_faults(cluster, host) and step.problem != cause:
            raise Violation(Failure.HIDDEN_REPAIR, f"{cause} behind {step.problem}", str(refusal))


def _is_left_over(cluster, host):
    """Any other server that nothing uses is a spare."""
    consumer = text_at(host, "spec", "consumerRef", "name")
    if not consumer:
        return host["metadata"]["name"] == OLD_HOST
    return "deletionTimestamp" in host["metadata"] or cluster.store.find(MACHINES, consumer) is None


def check_maintenance(cluster, view):
    state = cluster.state or cluster.last_agreed_state
    voting = map(cluster.hosts.get, cluster.voting_hosts)
    dependable = {
        host.name
        for host in voting
        if not (host.disk.is_full or host.has_stray_etcd) and host.restart_exit_code is None
    }
    for member in state.members:
        keeps_quorum = 2 * len(dependable - {member.name}) > len(state.voters)
        if not keeps_quorum and (verdict := check_take_down(view, member.id)).allowed:
            raise Violation(Failure.UNSAFE, "quorum would be lost", verdict.message)


def check_replacement(cluster, step):
    member = (cluster.state or cluster.last_agreed_state).find_member(step.member_id)
    host = cluster.hosts.get(step.node)
    is_successor = host is not None and host.is_on and host.etcd is None and len(cluster.voting_hosts) >= 3
    if is_successor and cluster.live_machines and not cluster.metal.servers:
        is_successor = bool(cluster.machines.find_machine(host))  # a cloud cannot give it one later
    if can_vote_again(cluster, member) if member else is_successor:
        raise Violation(Failure.TOO_HARSH, f"replace for {step.problem}")


def check_planned_size(view, run):
    """``view`` is the one that the advice came from. A retirement is the user's own choice of a size."""
    planned, advised = run.procedure.planned_voters, decide_size(view).intended
    if planned and planned != advised and not run.request.retire:
        raise Violation(Failure.OTHER_SIZE, f"{advised} voters advised, {planned} planned")


def check_restore(cluster):
    voters = (cluster.state or cluster.last_agreed_state).voters
    if 2 * sum(can_vote_again(cluster, member) for member in voters) > len(voters):
        raise Violation(Failure.TOO_HARSH, "restore")


def can_vote_again(cluster, member):
    host = find_host(cluster, member.peer_urls[0])
    if host is None or host.power is PowerState.DESTROYED:
        return False
    if not host.is_on and len(cluster.voting_hosts) >= 3:
        return False  # it was retired
    if not member.started:
        return cluster.state is not None
    files = host.unmounted_files or host.files
    data = next((files[path] for path in (DATA, *MOVED_DATA) if path in files), None)
    return data is not None and data.member_id == member.id and not (data.damage or data.is_diverged)


def are_all_hosts_destroyed(cluster):
    return all(host.power is PowerState.DESTROYED for host in cluster.hosts.values())
