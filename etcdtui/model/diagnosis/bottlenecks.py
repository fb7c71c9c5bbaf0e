"""Why members are slow, by the profile in a view: the cause, its culprit, and who only waits. Pure.

Each rule needs harm and a measure that its rivals do not share. The order matters where one cause makes
another's signs: clients, a lack of memory and a defragmentation all keep disk and CPU busy.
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

LATE = 0.01  # seconds, mean, for an answer that takes a tenth of a ms of CPU
WAITING = 1.0  # seconds a second, of all threads; on a busy host a healthy etcd has a third of it
THROTTLED, STOLEN = 0.5, 0.1  # shares
FAULTS, MEMORY_LEFT = 20.0, 0.1  # pages a second; share
STALL = 0.5  # seconds
COMPACTING = 0.3  # share of the time
FLOODED = 2 << 20  # bytes a second from etcd itself, with which a sound disk may be slow
IDLE_DEVICE = 0.2  # share of the time with a request under way
HOG, WRITER = 0.25, 512 << 10  # cores; bytes a second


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
        """Those of the profile, or of the last half minute if it saw none."""
        if self.seen.metrics is not None and self.seen.metrics.fsync.count:
            return self.seen.metrics.fsync
        earlier = get_metrics(self.view, self.row)
        return earlier.fsync if earlier else Timing()

    @property
    def flushes_slowly(self) -> bool:
        """One or two flushes decide only if they stall."""
        return self.flushes.mean >= (MILD_FLUSH if self.flushes.count >= 3 else STALL)

    def find_top(self, measure: Callable[[ProcessLoad], float], least: float) -> ProcessLoad | None:
        """The process that has the most of it. Another etcd is a fellow sufferer, as in a lab."""
        others = [one for one in self.host.others if one.name != "etcd" and measure(one) >= least]
        return max(others, key=measure, default=None)


def find_bottlenecks(view: ClusterView) -> Mapping[int, Diagnosis]:
    """A diagnosis for each member that is slow or causes it, by ID. Empty without a recent profile."""
    profile = view.profile
    if profile is None or view.now - profile.at > FRESH_PROFILE:
        return {}
    rows = {row.member.id: row for row in member_rows(view)}
    members = [_Member(view, rows[one.member_id], one) for one in profile.members if one.member_id in rows]
    found = dict(client_rules.blame_clients(view, profile, rows))
    for member in members:
        own = next((one for rule in _RULES if (one := rule(member))), None)
        link, client = blame_link(member.row, profile, rows), found.get(member.row.member.id)
        # What a client does explains more, but not a device that fails on its own.
        severe = own if client is None or member.flushes.mean >= SLOW_FLUSH else None
        firm = [one for one in (severe, link) if one is not None and one.sure is Sure.CERTAIN]
        rest = [one for one in (client, own, link) if one is not None and one not in firm]
        if first := next(iter((*firm, *rest)), None) or _list_rivals(member):
            also = (f"also: {one.what}" for one in (*firm, *rest)[1:])
            found[member.row.member.id] = replace(first, because=(*first.because, *also))
    return _mark_victims(found, rows)


def _mark_victims(found: Mapping[int, Diagnosis], rows: Mapping[int, MemberHealth]) -> dict[int, Diagnosis]:
    """Every member stores what clients write, and every read through the quorum waits for the leader."""
    marked = dict(found)
    writer = next((one for one in found if found[one].cause is Cause.WRITE_LOAD), None)
    leader = next((one for one in found if rows[one].role == "leader"), None)
    for member_id, row in rows.items():
        own = found.get(member_id)
        if writer is not None and own is not None and own.cause in _STRAINED and not _stands_alone(own):
            what = f"{row.member.label} is slowed by the writes that reach {rows[writer].member.label}"
            marked[member_id] = _wait_for(rows[writer], what, (own.what, *own.because))
        elif own is None and leader is not None and (row.state in DENYING or time_quorum(row) > RTT_ADVICE):
            what = f"{row.member.label} waits for the slow leader {rows[leader].member.label}"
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
        because = ("its metrics say so",)
        return Diagnosis(
            Cause.DEFRAGMENTING, f"etcd on {m.name} is being defragmented", because, Sure.CERTAIN
        )
    # Each batch of a compaction is flushed: a slow disk or CPU makes it long, too.
    if traffic is not None and traffic.compacting >= COMPACTING and not (m.flushes_slowly or m.late):
        because = (f"the compaction locks its database {min(1, traffic.compacting):.0%} of the time",)
        return Diagnosis(Cause.COMPACTING, f"etcd on {m.name} compacts much history", because)
    return None


def _blame_memory(m: _Member) -> Diagnosis | None:
    etcd = m.host.etcd
    if etcd is None or etcd.faults < FAULTS or m.host.memory_free > MEMORY_LEFT:
        return None
    because = (
        f"etcd reads {etcd.faults:.0f} pages a second back from disk",
        f"{m.host.memory_free:.0%} of the memory is available",
    )
    what = f"host of {m.name} is short of memory"
    found = Diagnosis(Cause.SHORT_OF_MEMORY, what, because, Sure.CERTAIN)
    top = m.find_top(lambda one: one.memory, 1)
    return _accuse(found, top, f"{what}: {top.name} takes {size(top.memory)}") if top else found


def _blame_cpu(m: _Member) -> Diagnosis | None:
    etcd, what = m.host.etcd, f"{m.name} is short of CPU"
    if not m.late:
        return None
    timed = f"an answer that needs no disk takes {milliseconds(m.seen.lateness)} ms"
    late = () if m.seen.lateness is None else (timed,)
    if etcd is not None and etcd.throttled >= THROTTLED:
        because = (f"its control group reaches its CPU limit in {etcd.throttled:.0%} of the periods", *late)
        found = Diagnosis(Cause.SHORT_OF_CPU, what, because, Sure.CERTAIN)
        return replace(found, what=f"{what}: it has a CPU limit", step="Remove the CPU limit of etcd")
    # Steal delays answers; it does not explain that none comes, as from a frozen process.
    if m.host.steal >= STOLEN and (m.seen.lateness is not None or m.seen.metrics is not None):
        what = f"{what}: the hypervisor takes {m.host.steal:.0%}"
        step = "Reserve CPU for this virtual machine"
        return Diagnosis(Cause.SHORT_OF_CPU, what, (f"steal time {m.host.steal:.0%}", *late), step=step)
    if etcd is not None and etcd.waiting >= max(WAITING, 3 * etcd.running):
        waits = (
            f"each second, etcd's threads wait {etcd.waiting:.2f} s for a CPU and run {etcd.running:.2f} s"
        )
        found = Diagnosis(Cause.SHORT_OF_CPU, what, (waits, *late, f"the host is {m.host.idle:.0%} idle"))
        top = m.find_top(lambda one: one.cpu, HOG)
        return _accuse(found, top, f"{what}: {top.name} uses {top.cpu:.1f} cores") if top else found
    return None


def _blame_disk(m: _Member) -> Diagnosis | None:
    flushes, device, lateness = m.flushes, m.host.device, m.seen.lateness
    if lateness is None or not m.flushes_slowly:
        return None
    # A process that is late by itself counts that time as its disk's. The kernel's own times do not.
    confirmed = device is not None and device.write_time >= MILD_FLUSH / 2 and device.busy >= 0.5
    if not confirmed and (flushes.mean < 4 * lateness or is_starved(m.row)):
        return None
    because = [
        f"{flushes.count} flushes took {milliseconds(flushes.mean)} ms each, an answer without the disk "
        f"{milliseconds(lateness)} ms"
    ]
    what = f"slow disk on {m.name}: fsync takes {milliseconds(flushes.mean)} ms"
    if device is None:
        return Diagnosis(Cause.SLOW_DISK, what, tuple(because))
    because.append(
        f"{device.name} writes {size(device.written)}/s, {milliseconds(device.write_time)} ms a write, "
        f"and is {device.busy:.0%} busy"
    )
    flooded = (m.host.etcd.written if m.host.etcd else device.written) >= FLOODED
    sure = Sure.CERTAIN if confirmed and not flooded else Sure.LIKELY
    found = Diagnosis(
        Cause.SLOW_DISK, what, tuple(because), sure, culprits=(Culprit(CulpritKind.DEVICE, device.name),)
    )
    if device.busy < IDLE_DEVICE:  # then no other writer is in etcd's way
        return replace(found, step=f"Check the file system on {device.name}: the device itself is idle")
    if m.host.etcd is None:
        return replace(found, step=f"Find what else writes to {device.name}: diagnose it over SSH")
    # The kernel counts a process's writes to all devices together. Its journal doubles etcd's own.
    foreign = device.written - 3 * m.host.etcd.written
    top = m.find_top(lambda one: one.written, max(WRITER, foreign / 4)) if foreign >= WRITER else None
    if top is not None:
        return _accuse(found, top, f"slow disk on {m.name}: {top.name} writes {size(top.written)}/s")
    quiet = "; little else writes to it" if foreign < WRITER else ""
    return replace(found, step=f"Check the storage behind {device.name}{quiet}")


def _list_rivals(m: _Member) -> Diagnosis | None:
    if not m.flushes_slowly:
        return None
    what = f"{m.name} flushes slowly: its disk, or too little CPU"
    unseen = (m.seen.problem.message.rstrip("."),) if m.seen.problem else ()
    because = (f"{m.flushes.count} flushes took {milliseconds(m.flushes.mean)} ms each", *unseen)
    return Diagnosis(
        Cause.SLOW, what, because, Sure.UNSURE, DIAGNOSE_AGAIN, rivals=(Cause.SLOW_DISK, Cause.SHORT_OF_CPU)
    )


def _accuse(found: Diagnosis, process: ProcessLoad, what: str) -> Diagnosis:
    return replace(
        found,
        what=what,
        step=f"Find what drives {process.label}. Do not stop it"
        if process.vital
        else f"Stop or limit {process.label}",
        culprits=(*found.culprits, Culprit(CulpritKind.PROCESS, process.label)),
    )


_STRAINED = (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.COMPACTING, Cause.SLOW)
_RULES: tuple[Callable[[_Member], Diagnosis | None], ...] = (
    _blame_memory,
    _blame_maintenance,
    _blame_disk,
    _blame_cpu,
)
