"""Rule 2: a next step that changes something is still right in the true state."""

from dataclasses import replace

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.sources.unknown import Unknown
from tests.search import by_hand, truth
from tests.search.advice import judge
from tests.search.advice.manual_steps import Impossible, take_manual_step
from tests.search.properties import Violation
from tests.search.unread.naming import UNEXPLAINED_CAUSES, is_named_by_finding
from tests.sim.etcd import EtcdError
from tests.sim.faults import CRASH_LINES
from tests.sim.withholding import Source

# The manual steps for these problems reach a source. Switching on a host is among them.
_REACHING_PROBLEMS = (
    *UNEXPLAINED_CAUSES,
    Cause.NODE_DOWN,
    Cause.API_UNREACHABLE,
    FindingCode.STATE_UNKNOWN,
    FindingCode.API_UNAVAILABLE,
    FindingCode.API_INCOMPLETE,
    FindingCode.NO_HOST_REACHABLE,
    FindingCode.HOST_UNREACHABLE,
    FindingCode.HOST_UNREADABLE,
    FindingCode.EXEC_FORBIDDEN,
    FindingCode.LOCATION_UNLISTED,
)
# Those for these only read a log or an object, or check a connection.
_READING_PROBLEMS = (
    Cause.CRASH_LOOP,
    Cause.HOST_OVERLOADED,
    Cause.RUNTIME_DOWN,
    Cause.NETWORK,
    Cause.TLS,
    Cause.NO_QUORUM,
    FindingCode.LOCK_HELD,
    FindingCode.MEMBER_LAGS,
    FindingCode.MEMBERS_MISSING,
    FindingCode.OPERATOR_DEGRADED,
    FindingCode.POD_WAITING,
)
BACKUP_CODES = (
    FindingCode.BACKUP_MISSING,
    FindingCode.BACKUP_OLD,
    FindingCode.BACKUP_AGE_UNKNOWN,
    FindingCode.BACKUP_UNVERIFIED,
    FindingCode.BACKUP_NOT_OFF_CLUSTER,
)
# No procedure causes these on purpose, and their cure does not get in its way.
_INDEPENDENT_PROBLEMS = (
    *BACKUP_CODES,
    *CRASH_LINES,
    Cause.DISK_FULL,
    Cause.CSR_PENDING,
    FindingCode.NODE_NOT_READY,
)
_READING_COMMANDS = ("findmnt -T /var/lib/etcd; systemctl --failed; lsblk -f", "ip address")
_MEMBERSHIP_KINDS = (NextStepKind.REPLACE, NextStepKind.EXCHANGE)


def is_change(step):
    if step.kind is not NextStepKind.MANUAL:
        return step.kind not in (NextStepKind.WAIT, NextStepKind.DIAGNOSE)
    checks_host_first = step.problem in (Cause.DATA_WIPED, Cause.UNSTARTED) and step.fallback is not None
    checks_host_first |= step.command in _READING_COMMANDS
    compares_hashes = step.problem == Cause.DIVERGED and not step.node
    return not (
        checks_host_first or compares_hashes or step.problem in (*_REACHING_PROBLEMS, *_READING_PROBLEMS)
    )


def identify_step(step):
    """A replacement is the same whatever its cause."""
    if step.kind in _MEMBERSHIP_KINDS:
        return step.kind, step.member_id, step.node, ""
    return step.kind, step.member_id, step.node, step.problem


def list_wrong_steps(snapshot, view, full_view, withheld):
    """Yield each wrong step with the reason. ``full_view`` is the one with all sources."""
    is_locked = bool(snapshot.cluster.lock_holders)
    if is_locked and _are_locks_out_of_reach(view, withheld):
        is_locked, full_view = False, _remove_locks(full_view)
    steps, right_steps = assess_cluster(view).next_steps, assess_cluster(full_view).next_steps
    advised = {identify_step(option) for step in right_steps for option in _iter_with_fallbacks(step)}
    for index, step in enumerate(steps):
        if not is_change(step):
            continue
        is_in_the_way = is_locked and step.problem not in _INDEPENDENT_PROBLEMS
        if is_in_the_way and index == 0 and not any(map(is_change, right_steps[:1])):
            yield step, "comes first during a procedure"
        elif identify_step(step) in advised:
            continue
        elif is_in_the_way:
            yield step, "is new during a procedure"
        elif not _is_harmless_and_useful(snapshot, step, full_view):
            yield step, "is wrong"


def _are_locks_out_of_reach(view, withheld):
    """Without SSH, a running procedure looks like an abandoned one, for which etcdtui must still have advice.

    That holds only if no lock is merely late, and a finding says that the hosts were not read.
    """
    locks = [view.observe_lock(host) for host in view.hosts]
    is_unknown = all(isinstance(lock, Unknown) and not lock.is_late for lock in locks)
    host_sources = [item for item in withheld if item.source in (Source.SSH, Source.FACTS)]
    return is_unknown and is_named_by_finding(view, host_sources)


def _remove_locks(view):
    def remove_lock(host):
        facts = host.facts.value and replace(host.facts.value, lock=None)
        return replace(host, facts=replace(host.facts, value=facts))

    return replace(view, hosts=tuple(map(remove_lock, view.hosts)))


def _iter_with_fallbacks(step):
    while step is not None:
        yield step
        step = step.fallback


def _is_harmless_and_useful(snapshot, step, full_view):
    key = ("truth", *identify_step(step), step.command)
    if key not in snapshot.references:
        try:
            snapshot.references[key] = bool(_judge_step(snapshot, step, full_view))
        except Violation, EtcdError:
            snapshot.references[key] = False
    return snapshot.references[key]


def _judge_step(snapshot, step, full_view):
    """Raises Violation if something gentler would do, and EtcdError if the step needs a quorum."""
    cluster = snapshot.cluster
    host = cluster.hosts.get(step.node)
    if step.problem in BACKUP_CODES:
        return True  # a backup takes the lock and checks the cluster, and one more is never in vain
    match step.kind:
        case NextStepKind.REPLACE:
            judge.check_replacement(cluster, step)
            is_listed = cluster.state is not None and cluster.state.find_member(step.member_id)
            return is_listed and not truth.read_facts(cluster).needs_vote_of(step.node)
        case NextStepKind.RESTORE:
            judge.check_restore(cluster)
            return cluster.state is None
        case NextStepKind.GUARD:
            return cluster.is_guard_off and not _needs_guard_off(cluster)
        case NextStepKind.APPROVE:
            return by_hand.list_pending_requests(cluster)
        case NextStepKind.REPAIR | NextStepKind.MANUAL if _has_fault(cluster, host, step.problem):
            return step.kind is NextStepKind.MANUAL or not _costs_needed_vote(cluster, step)
        case NextStepKind.MANUAL:
            return _is_manual_step_right(snapshot, step, full_view)
    return False


def _needs_guard_off(cluster):
    """The guard is in the way of a running host that has a Node and no vote, and of a single member."""
    voting = cluster.voting_hosts
    if len(voting) < 2:
        return True
    return any(cluster.hosts[name].is_on and name not in voting for name in cluster.nodes.control_plane)


def _has_fault(cluster, host, problem):
    if problem == Cause.QUOTA:
        return any(kind == "NOSPACE" for _, kind in cluster.last_agreed_state.alarms)
    return host is not None and host.is_on and problem in truth.list_host_faults(cluster, host)


def _costs_needed_vote(cluster, step):
    """Return whether the repair restarts or pauses a member without which there is no quorum."""
    facts = truth.read_facts(cluster)
    is_any_needed = any(map(facts.needs_vote_of, facts.serving))
    return is_any_needed and (step.problem == Cause.QUOTA or has_trait(step.problem, Trait.CERTIFICATE))


def _is_manual_step_right(snapshot, step, full_view):
    if step.problem == Cause.GUARD_BLOCKS:
        return False  # the truth cannot show that a cluster is safe without its guard
    if step.problem == FindingCode.ROLLOUT_STUCK:  # the user knows if it will come back
        host = snapshot.cluster.hosts.get(step.node)
        return host is not None and not host.is_on
    if step.problem == FindingCode.NODE_NOT_READY:
        node = full_view.platform.find_node(step.node)
        return isinstance(node, NodeFacts) and not node.ready
    with snapshot.open_copy() as cluster:
        try:
            return take_manual_step(cluster, step)
        except Impossible:
            return True  # the fault is there
