"""Emergencies that have nothing to do with the open run. Without a run, etcdtui has a cure for each."""

from etcdtui.model.diagnosis.causes import Cause
from tests.search import truth
from tests.search.case import LaterFault
from tests.sim.faults import inject


def give_later_fault(world, fault):
    """Return a function that tells whether it is still there. Only serving members get one."""
    cluster, serving = world.cluster, world.cluster.voting_hosts
    names = [name for name in serving if name not in world.open_run.run.targets]
    if fault is LaterFault.NONE or not names:
        return lambda: False
    count = len(serving) - len(cluster.state.voters) // 2 if fault is LaterFault.STOPPED_MAJORITY else 1
    names = world.random.sample(names, min(count, len(names)))
    hosts = [cluster.hosts[name] for name in names]
    world.log(f"event: {fault} on {', '.join(names)}")
    world.event_count += 1
    world.surprised_at = world.disturbed_at = cluster.now
    if fault is LaterFault.NOSPACE:
        cluster.fill_database(names[0])
        return lambda: bool((cluster.state or cluster.last_agreed_state).alarms)
    is_disk = fault is LaterFault.FILLING_DISK
    with world.referee.outages.watch_injection():
        inject(cluster, "disk almost full" if is_disk else "stopped", *names)
    cause = Cause.DISK_ALMOST_FULL if is_disk else Cause.PROCESS_EXITED
    return lambda: any(host.is_on and cause in truth.list_host_faults(cluster, host) for host in hosts)
