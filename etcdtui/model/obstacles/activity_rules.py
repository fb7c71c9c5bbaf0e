"""Rules about procedures, backups and other jobs that are running on the hosts."""

from collections.abc import Iterator

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.access_advice import advise_on_connection
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.unread_sources import list_late_locks
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.unknown import Unknown, describe_unknown
from etcdtui.text import join_with_and, sanitize

_WAIT_HINT = "Wait until it has finished."


def require_no_running_procedure(situation: Situation) -> Iterator[Obstacle]:
    view = situation.view
    if late := list_late_locks(view):
        hint = f"Waiting for {describe_unknown(late)}."
        yield Obstacle.from_missing_data("it is unknown whether a procedure is running", hint)
    locks = [lock for lock in map(view.observe_lock, view.hosts) if isinstance(lock, Lock)]
    locks += [lock.paused for lock in locks if lock.paused]
    # A run may hold a lock on several hosts. Keep the one that was refreshed last.
    locks.sort(key=lambda lock: lock.seconds_since_refresh)
    for lock in {lock.run: lock for lock in reversed(locks)}.values():
        description = lock.description.removesuffix(".")
        if lock.is_interrupted:
            yield Obstacle.from_warning(Refusal.UNFINISHED_RUN, f"a procedure was interrupted: {description}")
        else:
            yield Obstacle(Refusal.BUSY, f"a procedure is running: {description}", _WAIT_HINT)


def require_no_running_job(situation: Situation) -> Iterator[Obstacle]:
    """A backup counts on any host, and another job only on that of the target."""
    view, target_host = situation.view, situation.target.host if situation.target else None
    backup_hosts = {host for host, _ in view.backups_in_progress}
    for host in view.hosts:
        facts, is_target = view.observe_host(host), target_host is not None and host.name == target_host.name
        if isinstance(facts, Unknown):
            if not is_target:
                unchecked = "it was not checked for running backups, locks or a full disk"
                yield Obstacle.from_warning(Refusal.NO_HOST, f"{host.name} is unreachable, so {unchecked}")
        elif any(job.startswith("backup-") for job in facts.running_jobs):
            backup_hosts.add(host.name)
        elif facts.running_jobs and is_target:
            job = sanitize(facts.running_jobs[0], 100)
            yield Obstacle(Refusal.BUSY, f"an etcdtui job is running on {host.name} ({job})", _WAIT_HINT)
    if names := [h.name for h in view.hosts if h.facts.value and not h.facts.value.has_host_access]:
        reason = f"running backups and locks cannot be detected on {join_with_and(names)}"
        yield Obstacle.from_warning(Refusal.NO_HOST, f"{reason}: only API access is available")
    if backup_hosts:
        yield Obstacle(
            Refusal.BUSY, f"a backup is running on {join_with_and(sorted(backup_hosts))}", _WAIT_HINT
        )
    if target_host is None or isinstance(view.observe_host(target_host), Unknown):
        reason = f"the host of {situation.label} is unreachable, so it was not checked for running backups"
        yield Obstacle.from_missing_data(reason, advise_on_connection(situation.view))
