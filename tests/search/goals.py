"""What must be true of the cluster when a run says that it is done."""

from etcdtui.lab.object_store import CSRS
from tests.search import truth
from tests.search.copies import TRUNCATED_BYTES
from tests.sim.files import LAYOUT


def explain_missed_goal(world, run, *, is_complete):
    """Return what is not true yet, or "". A run that is not complete has told the user what is left."""
    if run.is_restore:
        return _check_restore(world, run, is_complete)
    is_reached = _GOALS[run.procedure.kind]
    return "" if not is_complete or is_reached(world, run) else "its goal is not reached"


def _check_restore(world, run, is_complete):
    cluster = world.cluster
    if cluster.state is None:
        returns_to_outage = run.undone is not None and not run.undone.had_quorum
        return "" if returns_to_outage or not is_complete else "there is no quorum"
    if not run.is_kept_by(cluster.state):
        return "etcd has other data than was promised"
    if run.undone is None and cluster.state.origin in run.former_origins:
        return "the old cluster is running"
    if run.undone is None and is_complete and len(truth.list_serving_hosts(cluster)) < len(run.former_hosts):
        return "not all members vote"
    return ""


def _is_replaced(world, run):
    state, decisions = world.cluster.state, run.procedure.decision.members
    if state is None or any(state.find_member(decision.target.id) for decision in decisions):
        return False
    expected = decisions[-1].final_voter_count - len(decisions[-1].ailing)
    return len(truth.list_serving_hosts(world.cluster)) >= expected


def _is_repaired(world, run):
    cluster = world.cluster
    hosts = cluster.etcd.quorum.hosts if cluster.state else ()
    return any(
        host.etcd.data.member_id == run.request.member_id and not cluster.check_serving_certificate(host)
        for host in hosts
    )


def _is_defragmented(world, run):
    state = world.cluster.last_agreed_state
    databases = (host.data for host in world.cluster.hosts.values() if host.data)
    members = (data for data in databases if state.find_member(data.member_id))
    return all(data.file_bytes <= 2 * data.state.live_bytes for data in members)


def _has_no_alarm(world, run):
    return world.cluster.state is not None and not world.cluster.state.alarms


def _has_moved_leadership(world, run):
    return world.cluster.state and world.cluster.etcd.quorum.leader_id == run.procedure.decision.move.to


def _has_rebooted_all(world, run):
    hosts = (world.cluster.hosts[node.host] for node in run.procedure.decision.nodes)
    return all(host.booted_at != run.boot_times[host.name] for host in hosts)


def _is_reserved(world, run):
    files = (host.files.get(f"{LAYOUT.jobs}/reservation") for host in world.cluster.hosts.values())
    count = sum(file is not None and run.procedure.id.encode() in file.content for file in files)
    return 2 * count > len(world.cluster.last_agreed_state.voters)


def _has_no_leftovers(world, run):
    hosts = (
        world.cluster.hosts[step.host] for step in run.procedure.steps if step.host and not step.transient
    )
    return all(set(host.files.list_directory(LAYOUT.data)) <= {"member", "revision.json"} for host in hosts)


def _has_approved_request(world, run):
    """A rollout may take quorum away right after the approval, so this reads the members' own data."""
    states = (host.data.state for host in world.cluster.hosts.values() if host.data)
    requests = (request for state in states for request in state.objects.get(CSRS, {}).values())
    return any(request["status"].get("conditions") for request in requests)


def _has_guard_on(world, run):
    return world.cluster.state is not None and not world.cluster.is_guard_off


def _has_new_snapshot(world, run):
    paths = set(world.directory.rglob("*.db")) - run.former_snapshots
    return any(world.cluster.etcd.is_snapshot_intact(path.read_bytes()) for path in paths)


def _is_pruned(world, run):
    """No rule counts a truncated backup, or one from before a restore, which gives the cluster a new ID."""
    cluster, directory = world.cluster, world.directory / "backups"
    cluster_id = cluster.last_agreed_state.cluster_id
    paths = (path for path in directory.rglob("*.db") if path.stat().st_size != TRUNCATED_BYTES)
    states = (cluster.etcd.read_snapshot(path.read_bytes()) for path in paths)
    return sum(state is None or state.cluster_id == cluster_id for state in states) <= 1


_GOALS = {
    "replace": _is_replaced,
    "repair": _is_repaired,
    "maintenance": _is_repaired,
    "rolling": _has_rebooted_all,
    "prepare": _is_reserved,
    "defragment": _is_defragmented,
    "nospace": _has_no_alarm,
    "leadership": _has_moved_leadership,
    "leftovers": _has_no_leftovers,
    "requests": _has_approved_request,
    "debt": _has_guard_on,
    "prune": _is_pruned,
    **dict.fromkeys(("backup", "bring", "fetch", "upload"), _has_new_snapshot),
}
