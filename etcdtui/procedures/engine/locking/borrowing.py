"""Decides when a repair may borrow the lock of a waiting restore or replacement, and when it loses it.

The repair replaces the lock, and puts it back at its end. So does whoever meets a borrowed lock that has been
silent or unanswered for five minutes. Work that can wait does not get this far: its obstacles refuse it.
"""

from etcdtui.model.cluster.lock import Lock, RunProgress, RunState
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.view import HOST_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.diagnosis.causes import Trait, has_trait
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.procedures.engine.jobs.job_follower import is_job_of_run
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.kinds import get_kind


def is_compatible(procedure: Procedure, view: ClusterView, other: Lock) -> bool:
    """Return whether the procedure is a repair that undoes nothing of the other run."""
    run = find_shared_run(view)
    if not get_kind(procedure.kind).borrows_lock or run is None or run.lock.run != other.run:
        return False
    hosts = {step.host for step in procedure.steps if step.host} if procedure.cured_cause else ()
    # The user of a replacement may be switching its node off just now, so no other vote may be interrupted.
    voters = [node for node in join_nodes(view) if node.row and node.row.is_voting]
    progress = run.lock.progress
    if progress.state is RunState.MANUAL and other.is_replacement and not run.lock.is_interrupted:
        is_leaving = any(node.name in (progress.changed_nodes or ()) for node in voters)
        touches_voter = not hosts or any(node.host and node.host.name in hosts for node in voters)
        if is_leaving and touches_voter and not has_trait(procedure.cured_cause, Trait.CURE_LEAVES_ETCD):
            return False
    return not any(run.holds_back_cure(host, procedure.cured_cause) for host in hosts)


def can_be_paused(view: ClusterView, other: Lock) -> bool:
    """Return whether no step of the run is under way. ``other`` was just read from one host."""
    run = find_shared_run(view)
    if run is None or run.lock.run != other.run or find_running_job(view, other.run) is not None:
        return False
    # A full disk loses the progress, and then the other hosts decide.
    is_idle = run.lock.is_idle or bool(other.end_reason)
    return is_idle and (other.is_idle or other.progress == RunProgress())


def must_be_returned(view: ClusterView, other: Lock) -> bool:
    """Return whether the lock was borrowed by a repair that nobody attends any more."""
    return other.paused is not None and other.may_be_broken and find_running_job(view, other.run) is None


def find_running_job(view: ClusterView, run_id: str) -> tuple[str, str] | None:
    """Return the host and ID of a job of that run that is known to be running."""
    for host in view.hosts:
        facts = host.facts.get_if_fresh(view.now, HOST_MAX_AGE_SECONDS)
        for job_id in facts.running_jobs if facts is not None else ():
            if run_id and is_job_of_run(job_id, run_id):
                return host.name, job_id
    return None
