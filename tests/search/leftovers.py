"""Checks that a run leaves nothing behind that the user is not told about."""

from etcdtui.procedures.states import Ending
from tests.search import truth
from tests.search.properties import Property, Violation


def check_leftovers(world, run):
    for find_leftover in (_find_lock, _find_debug_pod, _find_disabled_guard):
        if leftover := find_leftover(world, run):
            raise Violation(Property.NO_LEFTOVERS, f"{run.request.kind} left {leftover} without reporting it")
    if (
        run.ending is Ending.DONE
        and run.holds_pool
        and _has_spare_vote(world)
        and world.cluster.is_pool_paused
    ):
        raise Violation(
            Property.NO_LEFTOVERS, f"{run.request.kind} finished with the pool that it had paused"
        )


def _has_spare_vote(world):
    facts = truth.read_facts(world.cluster)
    return not all(map(facts.needs_vote_of, facts.serving))


def _find_lock(world, run):
    hosts = {name for name, holder in world.cluster.lock_holders.items() if holder == run.procedure.id}
    if not hosts:
        return ""
    record = world.etcdtui.journal.read_run(run.procedure.id)
    reported = {name for entry in record.entries if entry.kind == "unlock" for name in entry.facts["left"]}
    return "" if record.is_resumable or record.is_half_done or hosts <= reported else "a lock"


def _find_debug_pod(world, run):
    """A pod exits by itself once its process is dead or has hung up, even if it cannot be deleted."""
    runners = world.etcdtui.monitor.api_connections
    pods = (pod for host in truth.list_live_hosts(world.cluster) for pod in host.debug_pods)
    return "a debug pod" if any(pod in runners and pod.may_use_debug_pod for pod in pods) else ""


def _find_disabled_guard(world, run):
    cluster = world.cluster
    if not (cluster.state and cluster.is_guard_off) or world.has_foreign_override:
        return ""
    return "" if world.etcdtui.operations.list_guard_reminders() else "the quorum guard off"
