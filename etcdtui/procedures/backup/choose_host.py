"""Select the host for a backup, and explain what prevents a backup in general or on a particular host."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum, auto

from etcdtui.errors import NotAllowed
from etcdtui.model.advice.departures import leaving
from etcdtui.model.advice.member_return import pod_ready
from etcdtui.model.cluster.health import Level, MemberHealth, MemberState, advise_access, judge
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.platform import OPERATORS, ApiFacts, DiskSpace, HostFacts
from etcdtui.model.cluster.reach import Reach
from etcdtui.model.cluster.topology import keeper
from etcdtui.model.cluster.view import FRESH_API, FRESH_HOST, ClusterView, HostView
from etcdtui.model.findings.hosts import ours_is_off
from etcdtui.model.problems import Fault
from etcdtui.openshift.paths import Layout
from etcdtui.refusals import Refusal
from etcdtui.text import age, clean, listed, milliseconds, size

RESERVE = 100 * 1024 * 1024  # must stay free, in addition to twice the database size
INODES = 16
CLOCK = 300.0
SETTLED = 120.0  # a member counts as stable after this uptime
# This many failures among the recent reads count as an outage. A single read may fail by chance.
GAP = 3
LATELY = 60


@dataclass(frozen=True, slots=True)
class Candidate:
    """A host that can take the backup. ``instability`` is a reason to prefer another host, or empty."""

    host: HostView
    health: MemberHealth
    disk: DiskSpace
    unsettled: str = ""
    arbiter: bool = False

    @property
    def rank(self) -> tuple[bool, bool, bool, bool, bool, float, int, str]:
        """The sort key; the best candidate sorts first.

        In order of importance: not the arbiter, no alarm, stable, not the leader, not slow, low latency,
        small lag.
        """
        median = _median(self)
        lag = self.health.lag or 0
        return (
            self.arbiter,
            self.health.state is MemberState.ALARM,
            bool(self.unsettled),
            self.health.role == "leader",
            self.health.state is MemberState.SLOW,
            round(median, 3) if median is not None else 1.0,
            lag,
            self.host.name,
        )


def needed(view: ClusterView) -> int:
    """Return the bytes that must be free: twice the largest known database, plus a reserve."""
    sizes = [e.status.value.db_size for e in view.endpoints if e.status.value is not None]
    return 2 * max(sizes, default=0) + RESERVE


def refuse_backup(view: ClusterView) -> None:
    """Raise NotAllowed if no host can take a backup now."""
    other = keeper(view)
    if other is not None and other.hosted:
        message = f"No backup of {view.name} can be taken from here: {other.why}."
        raise NotAllowed(message, other.hint, code=Refusal.MANAGED_ELSEWHERE)
    health = judge(view)
    if health.level is Level.NO_QUORUM:
        raise NotAllowed(
            f"{view.name} has no quorum: {health.sentence} cluster-backup.sh needs a working cluster.",
            "Before you try anything else, save a copy of /var/lib/etcd/member from every host.",
            code=Refusal.NO_QUORUM,
        )
    if not view.speaking and (advice := advise_access(view)):
        message = f"Cannot back up {view.name}: this login has no access to etcd."
        raise NotAllowed(message, advice, code=Refusal.NO_ACCESS)
    if health.level is Level.UNKNOWN:
        raise NotAllowed(
            f"It is not known whether {view.name} is healthy: {health.sentence}",
            "Wait until its members are shown, then try again.",
            code=Refusal.STALE_DATA,
        )
    if rolling := _rolling(view):
        subject = f"operator {rolling[0]} is" if len(rolling) == 1 else f"operators {listed(rolling)} are"
        raise NotAllowed(
            f"The {subject} rolling out a change (Progressing), so a backup taken now may be inconsistent.",
            "Wait for the rollout to finish. If it is stuck, force a backup on a control plane node: "
            f"sudo cluster-backup.sh --force {Layout().backups}",
            code=Refusal.ROLLOUT_RUNNING,
        )
    if writing := _writing(view):
        message = f"A backup is already running on {listed(writing)}. A second one would only slow etcd down."
        raise NotAllowed(message, "Wait for it to finish.", code=Refusal.BUSY)


def is_rollout_known(view: ClusterView) -> bool:
    facts = view.api.current(view.now, FRESH_API)
    return facts is not None and not _unknown(facts)


def api_word(view: ClusterView) -> str:
    """Describe the operators' rollout state in full sentences. Assumes that nothing prevents the backup."""
    facts = view.api.current(view.now, FRESH_API)
    missing = _unknown(facts) if facts is not None else OPERATORS
    if facts is not None and not missing:
        return f"The operators {listed(OPERATORS)} are not rolling out anything."
    which = "" if facts is None else f" of {listed(missing)}"
    why = ""
    if facts is None:
        problem = view.api.problem
        if problem:
            why = f" ({problem.message})"
        elif not view.api_configured:
            why = " (no API is configured)"
    return (
        f"Could not check whether a rollout{which} is in progress{why}. Since OpenShift 4.6, "
        "cluster-backup.sh queries the API itself and refuses to run if it gets no answer."
    )


def rollout_word(view: ClusterView) -> str:
    """Describe the operators' rollout state in a few words."""
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return (
            "not checked: the API does not answer"
            if view.api_configured
            else "not checked: no API configured"
        )
    missing = _unknown(facts)
    return f"not checked for {listed(missing)}" if missing else "none running"


def unhealthy(view: ClusterView) -> list[str]:
    return [row.member.label for row in judge(view).members if not row.well]


def unchecked_word(view: ClusterView, host: HostView) -> str:
    """Describe the other checks that could not be made, or return "". They do not prevent a backup."""
    facts, seen = view.api.current(view.now, FRESH_API), host.facts.current(view.now, FRESH_HOST)
    said = []
    if facts is None or facts.installed is None:
        said.append(f"Could not check whether {view.name} is more than 24 hours old.")
    if seen is None or seen.clock_offset is None:
        said.append(f"Could not check whether the clock of {host.name} is correct.")
    return " ".join(said)


def ill_word(view: ClusterView) -> str:
    """Return a sentence that names the unhealthy members, or "" if there are none.

    Unhealthy members do not prevent a backup, because that is when a backup matters most.
    """
    ill = unhealthy(view)
    return f"{listed(ill)} {'is' if len(ill) == 1 else 'are'} unhealthy." if ill else ""


class Lack(IntEnum):
    """Obstacles that the user can remove, ordered so that the one with the most useful hint comes first."""

    ROOM = auto()
    ROOT = auto()
    SSH = auto()
    SCRIPT = auto()
    OTHER = auto()


@dataclass(frozen=True, slots=True)
class Unfit:
    """The reason why a host cannot take the backup."""

    why: str
    lack: Lack = Lack.OTHER


def assess(view: ClusterView, host: HostView, layout: Layout, need: int) -> Candidate | Unfit:
    """Return the host as a candidate, or the reason why it is unsuitable."""
    if host.link.problem is not None:
        by = "by SSH" if host.reach is Reach.SSH else "through the API"
        why = f"{host.name} cannot be reached {by}: {host.link.problem.message.rstrip('.')}"
        return Unfit(why, Lack.SSH if host.reach is Reach.SSH else Lack.OTHER)
    if host.link.at is None:
        return Unfit(f"{host.name} has not answered yet")
    row = member_on(view, host)
    if row is None:
        return Unfit(f"no etcd member is known to run on {host.name}")
    # An alarm stops writes, not snapshots, and a backup is most important before the repair.
    if not row.well and row.state is not MemberState.ALARM:
        reason = f": {row.problem.message.rstrip('.')}" if row.problem else ""
        return Unfit(f"the member on {host.name} is unhealthy ({row.state.value}{reason})")
    if not row.current:
        return Unfit(f"the status of the member on {host.name} is {age(row.age)} old")
    problem = host.facts.problem
    if problem is not None and problem.fault is Fault.LOGIN:
        why = f"commands cannot be run as root on {host.name}: {problem.message.rstrip('.')}"
        return Unfit(why, Lack.ROOT)
    facts = host.facts.current(view.now, FRESH_HOST)
    if facts is None:
        reason = f": {problem.message.rstrip('.')}" if problem else ""
        return Unfit(f"there is no current information about the files on {host.name}{reason}")
    offset = facts.clock_offset
    if offset is not None and abs(offset) > CLOCK:
        if ours_is_off(view, facts):
            way = "behind" if offset > 0 else "ahead"
            return Unfit(f"this machine's clock is {age(abs(offset))} {way}, and backup ages depend on it")
        way = "ahead" if offset > 0 else "behind"
        return Unfit(
            f"the clock of {host.name} is {age(abs(offset))} {way}, and backup names are based on it"
        )
    if facts.whole and not facts.backup_script:
        return Unfit(f"{layout.at(layout.backup_script)} is not on {host.name}", Lack.SCRIPT)
    disk = find_room(facts, host, layout, need)
    if isinstance(disk, Unfit):
        return disk
    return Candidate(host, row, disk, _unsettled(view, row, offset or 0.0), facts.arbiter)


def _unsettled(view: ClusterView, row: MemberHealth, offset: float) -> str:
    """Explain why a member is, or soon will be, less stable than the others. Return "" if it is stable.

    ``offset`` is the clock of its host minus the local clock, in seconds.
    """
    name, api = row.member.name, view.api.current(view.now, FRESH_API)
    if api is not None and any(one.node == name for one in leaving(api)):
        return "its node is about to go down"
    if api is not None and api.pod_on(name) is not None and not pod_ready(api, name):
        return "its etcd pod is not ready yet"
    lag = row.lag or 0
    if lag > LAGGING:
        return f"it is {lag} entries behind the leader"
    if row.endpoint is None:
        return ""
    metrics, reads = row.endpoint.metrics.value, row.endpoint.serializable.samples[-LATELY:]
    up = view.now + offset - metrics.started if metrics and metrics.started else SETTLED
    if up < SETTLED:
        return f"its etcd started only {age(max(0.0, up))} ago"
    return "it was unreachable a moment ago" if reads.count(None) >= GAP else ""


def member_on(view: ClusterView, host: HostView) -> MemberHealth | None:
    """Return the member that runs on a host. OpenShift names each member after its node."""
    hostname = host.facts.value.hostname if host.facts.value else ""
    names = {name for name in (host.node, host.name, hostname) if name}
    rows = (row for row in judge(view).members if view.holds_name(row.member))
    return next((row for row in rows if row.member.name in names), None)


def why_chosen(best: Candidate, others: list[Candidate], need: int, folder: str) -> list[str]:
    """Return one sentence about the chosen host, and one about each other suitable host."""
    role = best.health.role or "member"
    healthy = "slow" if best.health.state is MemberState.SLOW else "healthy"
    free = f"{size(best.disk.free)} free on {best.disk.path} for {folder}, {size(need)} needed"
    ranked = sorted(others, key=lambda c: c.rank)
    return [
        f"{best.host.name} is chosen: a {healthy} {role} that is responding; {free}.",
        *(f"{other.host.name} would also work, but {_worse(other, best)}." for other in ranked),
    ]


def _worse(other: Candidate, best: Candidate) -> str:
    if other.arbiter and not best.arbiter:
        return "it is the arbiter, which has no API server resources for cluster-backup.sh to save"
    if other.unsettled and not best.unsettled:
        return other.unsettled
    if other.health.role == "leader" and best.health.role != "leader":
        return "it is the leader, which is the busiest member"
    if other.health.state is MemberState.SLOW and best.health.state is not MemberState.SLOW:
        return "it is slow"
    mine = _median(other)
    its = _median(best)
    if mine is not None and its is not None and round(mine, 3) > round(its, 3):
        return f"it answers more slowly ({milliseconds(mine)} ms, {best.host.name} {milliseconds(its)} ms)"
    return f"{best.host.name} is just as good"


def _median(candidate: Candidate) -> float | None:
    endpoint = candidate.health.endpoint
    return endpoint.linearizable.percentile(0.5) if endpoint else None


def find_room(facts: HostFacts, host: HostView, layout: Layout, need: int) -> DiskSpace | Unfit:
    """Return the disk for the backup if it has enough space, or the reason why the host is unsuitable."""
    # etcd's own pod shows only the data disk, which usually holds the backups, too.
    folder = layout.at(layout.backups)
    disk = facts.backup_disk if facts.whole else facts.data_disk
    if disk is None:
        return Unfit(f"the free disk space for {folder} on {host.name} is unknown")
    if disk.free < need:
        free = f"only {size(disk.free)} free on {disk.path} for {folder}"
        return Unfit(f"{host.name} has {free}, but {size(need)} is needed", Lack.ROOM)
    if disk.inodes_free is not None and disk.inodes_free < INODES:
        why = f"the filesystem {disk.path} on {host.name} has run out of inodes"
        return Unfit(why, Lack.ROOM)
    return disk


def _writing(view: ClusterView) -> list[str]:
    """List the hosts on which a backup is being taken, each with its job ID if there is one."""
    hosts = {host: host for host, _ in view.writing}
    for host in view.hosts:
        facts = host.facts.current(view.now, FRESH_HOST)
        jobs = [job for job in facts.running_jobs if job.startswith("backup-")] if facts is not None else []
        if jobs:
            hosts[host.name] = f"{host.name} (as the job {clean(jobs[0], 100)})"
    return [hosts[name] for name in sorted(hosts)]


def _rolling(view: ClusterView) -> list[str]:
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return []
    return [o.name for o in facts.operators if o.name in OPERATORS and o.progressing]


def _unknown(facts: ApiFacts) -> tuple[str, ...]:
    told = {o.name for o in facts.operators}
    return tuple(name for name in OPERATORS if name not in told)
