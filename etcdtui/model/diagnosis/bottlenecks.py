"""Uses the profile in a view to find why members are slow, what is to blame, and which members merely wait.

Each rule requires both a visible slowdown and a measurement that the other causes would not produce. The
order of the rules matters where one cause produces the symptoms of another: client load, a memory shortage
and a defragmentation all keep the disk and the CPU busy.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from etcdtui.model.cluster.measurements.latency import RTT_ADVICE, SLOW_FLUSH
from etcdtui.model.cluster.measurements.profile import FRESH_PROFILE, HostLoad, MemberProfile, ProcessLoad
from etcdtui.model.cluster.measurements.slowness import MILD_FLUSH, get_metrics, is_starved, time_quorum
from etcdtui.model.cluster.member_state import DENYING, MemberHealth, member_rows
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis import client_rules
from etcdtui.model.diagnosis.causes import DIAGNOSE_AGAIN, Cause, Culprit, CulpritKind, Diagnosis, Sure
from etcdtui.model.diagnosis.link_rules import blame_link
from etcdtui.model.members import Timing
from etcdtui.text import milliseconds, size

LATE = 0.01  # The mean time of a response that needs only 0.1 ms of CPU.
# Seconds per second that all threads together wait for a CPU. A healthy etcd on a busy host waits a third of
# this.
WAITING = 1.0
THROTTLED, STOLEN = 0.5, 0.1
FAULTS, MEMORY_LEFT = 20.0, 0.1
STALL = 0.5
COMPACTING = 0.3  # of the elapsed time
FLOODED = 2 << 20  # When etcd itself writes this much, even a good disk may be slow.
IDLE_DEVICE = 0.2  # of the time with a request in flight
HOG, WRITER = 0.25, 512 << 10


@dataclass(frozen=True, slots=True)
class _Member:
    view: ClusterView
    row: MemberHealth
    seen: MemberProfile

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def host(self) -> HostLoad:
        return self.seen.host or HostLoad()

    @property
    def late(self) -> bool:
        return (self.seen.lateness or 0.0) >= LATE or is_starved(self.row) or self.seen.metrics is None

    @property
    def flushes(self) -> Timing:
        """The fsync timing from the profile or, if the profile saw no fsyncs, from the last 30 seconds."""
        if self.seen.metrics is not None and self.seen.metrics.fsync.count:
            return self.seen.metrics.fsync
        earlier = get_metrics(self.view, self.row)
        return earlier.fsync if earlier else Timing()

    @property
    def flushes_slowly(self) -> bool:
        """Whether fsyncs are slow. With only one or two samples, only a stall counts."""
        return self.flushes.mean >= (MILD_FLUSH if self.flushes.count >= 3 else STALL)

    def find_top(self, measure: Callable[[ProcessLoad], float], least: float) -> ProcessLoad | None:
        """Return the process with the highest ``measure``, if that is at least ``minimum``.

        Other etcd processes, as in a lab, are ignored because they suffer from the same shortage.
        """
        others = [one for one in self.host.others if one.name != "etcd" and measure(one) >= least]
        return max(others, key=measure, default=None)


def find_bottlenecks(view: ClusterView) -> Mapping[int, Diagnosis]:
    """Return a diagnosis for each member that is slow or slows others down, keyed by member ID.

    The result is empty if there is no recent profile.
    """
    profile = view.profile
    if profile is None or view.now - profile.at > FRESH_PROFILE:
        return {}
    rows = {row.member.id: row for row in member_rows(view)}
    members = [
        _Member(view, rows[member_profile.member_id], member_profile)
        for member_profile in profile.members
        if member_profile.member_id in rows
    ]
    found = dict(client_rules.blame_clients(view, profile, rows))
    for member in members:
        own = next((one for rule in _RULES if (one := rule(member))), None)
        link = blame_link(member.row, profile, rows)
        client = found.get(member.row.member.id)
        # Client load explains more than a local cause, unless the disk is very slow in its own right.
        severe = own if client is None or member.flushes.mean >= SLOW_FLUSH else None
        firm = [one for one in (severe, link) if one is not None and one.sure is Sure.CERTAIN]
        rest = [one for one in (client, own, link) if one is not None and one not in firm]
        ranked = (*firm, *rest)
        first = ranked[0] if ranked else _list_rivals(member)
        if first:
            also = (f"also: {one.what}" for one in ranked[1:])
            found[member.row.member.id] = replace(first, because=(*first.because, *also))
    return _mark_victims(found, rows)


def _mark_victims(found: Mapping[int, Diagnosis], rows: Mapping[int, MemberHealth]) -> dict[int, Diagnosis]:
    """Mark the members that are slow only because of another member.

    Every member stores what clients write, and every quorum read waits for the leader.
    """
    marked = dict(found)
    writer = next((one for one in found if found[one].cause is Cause.WRITE_LOAD), None)
    leader = next((one for one in found if rows[one].role == "leader"), None)
    for member_id, row in rows.items():
        own = found.get(member_id)
        if writer is not None and own is not None and own.cause in _STRAINED and not _stands_alone(own):
            writer_name = rows[writer].member.label
            what = f"{row.member.label} is slowed down by the writes sent to {writer_name}"
            marked[member_id] = _wait_for(rows[writer], what, (own.what, *own.because))
        elif own is None and leader is not None and (row.state in DENYING or time_quorum(row) > RTT_ADVICE):
            leader_name = rows[leader].member.label
            what = f"{row.member.label} is waiting for the slow leader {leader_name}"
            marked[member_id] = _wait_for(rows[leader], what, (found[leader].what,))
    return marked


def _stands_alone(found: Diagnosis) -> bool:
    return found.sure is Sure.CERTAIN or any(one.kind is CulpritKind.PROCESS for one in found.culprits)


def _wait_for(other: MemberHealth, what: str, because: tuple[str, ...]) -> Diagnosis:
    name = other.member.label
    step = f"Diagnose {name}. Change nothing on this member"
    return Diagnosis(Cause.WAITS, what, because, step=step, culprits=(Culprit(CulpritKind.MEMBER, name),))


def _blame_maintenance(m: _Member) -> Diagnosis | None:
    traffic = m.seen.metrics.traffic if m.seen.metrics else None
    if traffic is not None and traffic.defragmenting:
        because = ("its metrics report a defragmentation",)
        return Diagnosis(
            Cause.DEFRAGMENTING, f"etcd on {m.name} is being defragmented", because, Sure.CERTAIN
        )
    # Each batch of a compaction is synced to disk, so a slow disk or CPU also makes it take long.
    if traffic is not None and traffic.compacting >= COMPACTING and not (m.flushes_slowly or m.late):
        locked_fraction = min(1, traffic.compacting)
        because = (f"the compaction locks its database {locked_fraction:.0%} of the time",)
        return Diagnosis(Cause.COMPACTING, f"etcd on {m.name} is running a large compaction", because)
    return None


def _blame_memory(m: _Member) -> Diagnosis | None:
    etcd = m.host.etcd
    if etcd is None or etcd.faults < FAULTS or m.host.memory_free > MEMORY_LEFT:
        return None
    because = (
        f"etcd reads {etcd.faults:.0f} pages per second back from disk",
        f"{m.host.memory_free:.0%} of the memory is available",
    )
    what = f"{m.name}'s host is short of memory"
    found = Diagnosis(Cause.SHORT_OF_MEMORY, what, because, Sure.CERTAIN)
    top = m.find_top(lambda one: one.memory, 1)
    if top is None:
        return found
    return _accuse(found, top, f"{what}: {top.name} uses {size(top.memory)}")


def _blame_cpu(m: _Member) -> Diagnosis | None:
    etcd, what = m.host.etcd, f"{m.name} is short of CPU"
    if not m.late:
        return None
    timed = f"a request that needs no disk takes {milliseconds(m.seen.lateness)} ms"
    late = () if m.seen.lateness is None else (timed,)
    if etcd is not None and etcd.throttled >= THROTTLED:
        because = (f"its cgroup hits its CPU limit in {etcd.throttled:.0%} of scheduler periods", *late)
        found = Diagnosis(Cause.SHORT_OF_CPU, what, because, Sure.CERTAIN)
        return replace(found, what=f"{what}: it has a CPU limit", step="Remove etcd's CPU limit")
    # Steal time delays responses, but does not explain getting none at all, as from a frozen process.
    if m.host.steal >= STOLEN and (m.seen.lateness is not None or m.seen.metrics is not None):
        what = f"{what}: the hypervisor takes {m.host.steal:.0%}"
        step = "Reserve CPU for this virtual machine"
        return Diagnosis(Cause.SHORT_OF_CPU, what, (f"steal time {m.host.steal:.0%}", *late), step=step)
    if etcd is not None and etcd.waiting >= max(WAITING, 3 * etcd.running):
        waits = (
            f"each second, etcd's threads wait {etcd.waiting:.2f} s for a CPU "
            f"and run for {etcd.running:.2f} s"
        )
        found = Diagnosis(Cause.SHORT_OF_CPU, what, (waits, *late, f"the host is {m.host.idle:.0%} idle"))
        top = m.find_top(lambda one: one.cpu, HOG)
        if top is None:
            return found
        return _accuse(found, top, f"{what}: {top.name} uses {top.cpu:.1f} cores")
    return None


def _blame_disk(m: _Member) -> Diagnosis | None:
    flushes, device, lateness = m.flushes, m.host.device, m.seen.lateness
    if lateness is None or not m.flushes_slowly:
        return None
    # A process that is short of CPU counts its own delays as disk time. The kernel's timings do not.
    confirmed = device is not None and device.write_time >= MILD_FLUSH / 2 and device.busy >= 0.5
    if not confirmed and (flushes.mean < 4 * lateness or is_starved(m.row)):
        return None
    because = [
        f"{flushes.count} fsyncs took {milliseconds(flushes.mean)} ms each; "
        f"a request that needs no disk takes {milliseconds(lateness)} ms"
    ]
    what = f"slow disk on {m.name}: fsync takes {milliseconds(flushes.mean)} ms"
    if device is None:
        return Diagnosis(Cause.SLOW_DISK, what, tuple(because))
    because.append(
        f"{device.name} writes {size(device.written)}/s at {milliseconds(device.write_time)} ms per write, "
        f"and is {device.busy:.0%} busy"
    )
    flooded = (m.host.etcd.written if m.host.etcd else device.written) >= FLOODED
    sure = Sure.CERTAIN if confirmed and not flooded else Sure.LIKELY
    found = Diagnosis(
        Cause.SLOW_DISK, what, tuple(because), sure, culprits=(Culprit(CulpritKind.DEVICE, device.name),)
    )
    if device.busy < IDLE_DEVICE:  # so no other writer is competing with etcd
        return replace(found, step=f"Check the file system on {device.name}: the device itself is idle")
    if m.host.etcd is None:
        return replace(found, step=f"Find what else writes to {device.name}: diagnose it over SSH")
    # The kernel totals a process's writes across all devices, and the filesystem journal doubles etcd's
    # writes.
    foreign = device.written - 3 * m.host.etcd.written
    top = None
    if foreign >= WRITER:
        top = m.find_top(lambda one: one.written, max(WRITER, foreign / 4))
    if top is not None:
        what = f"slow disk on {m.name}: {top.name} writes {size(top.written)}/s"
        return _accuse(found, top, what)
    quiet = "; little else writes to it" if foreign < WRITER else ""
    return replace(found, step=f"Check the storage behind {device.name}{quiet}")


def _list_rivals(m: _Member) -> Diagnosis | None:
    if not m.flushes_slowly:
        return None
    what = f"slow fsyncs on {m.name}: slow disk or too little CPU"
    unseen = (m.seen.problem.message.rstrip("."),) if m.seen.problem else ()
    mean = milliseconds(m.flushes.mean)
    because = (f"{m.flushes.count} fsyncs took {mean} ms each", *unseen)
    return Diagnosis(
        Cause.SLOW, what, because, Sure.UNSURE, DIAGNOSE_AGAIN, rivals=(Cause.SLOW_DISK, Cause.SHORT_OF_CPU)
    )


def _accuse(found: Diagnosis, process: ProcessLoad, what: str) -> Diagnosis:
    if process.vital:
        step = f"Find out what keeps {process.label} busy. Do not stop it"
    else:
        step = f"Stop or limit {process.label}"
    return replace(
        found,
        what=what,
        step=step,
        culprits=(*found.culprits, Culprit(CulpritKind.PROCESS, process.label)),
    )


_STRAINED = (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.COMPACTING, Cause.SLOW)
_RULES: tuple[Callable[[_Member], Diagnosis | None], ...] = (
    _blame_memory,
    _blame_maintenance,
    _blame_disk,
    _blame_cpu,
)
