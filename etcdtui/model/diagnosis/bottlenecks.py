"""Uses the profile in a view to find why members are slow, what is to blame, and which members merely wait.

Each rule requires both a visible slowdown and a measurement that the other causes would not produce. The
order of the rules matters where one cause produces the symptoms of another: client load, a memory shortage
and a defragmentation all keep the disk and the CPU busy.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from etcdtui.model.cluster.measurements.latency import RTT_RECOMMENDED_SECONDS, SLOW_FSYNC_SECONDS
from etcdtui.model.cluster.measurements.profile import (
    PROFILE_MAX_AGE_SECONDS,
    HostLoad,
    MemberProfile,
    ProcessLoad,
)
from etcdtui.model.cluster.measurements.slowness import (
    ELEVATED_FSYNC_SECONDS,
    get_quorum_read_latency,
    get_recent_metrics,
    is_cpu_starved,
)
from etcdtui.model.cluster.member_state import NO_QUORUM_STATES, MemberHealth, build_member_rows
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis import client_rules
from etcdtui.model.diagnosis.causes import (
    DIAGNOSE_AGAIN_STEP,
    Cause,
    Confidence,
    Culprit,
    CulpritKind,
    Diagnosis,
)
from etcdtui.model.diagnosis.link_rules import diagnose_slow_link
from etcdtui.model.membership.members import Timing
from etcdtui.text import format_milliseconds, format_size

SLOW_RESPONSE_SECONDS = 0.01  # The mean time of a response that needs only 0.1 ms of CPU.
# Seconds per second that all threads together wait for a CPU. A healthy etcd on a busy host waits a third of
# this.
HIGH_CPU_WAIT_RATIO = 1.0
HIGH_THROTTLED_FRACTION, HIGH_STEAL_FRACTION = 0.5, 0.1
HIGH_PAGE_FAULTS_PER_SECOND, LOW_MEMORY_FRACTION = 20.0, 0.1
FSYNC_STALL_SECONDS = 0.5
HIGH_COMPACTION_FRACTION = 0.3  # of the elapsed time
DISK_SATURATION_BYTES_PER_SECOND = 2 << 20  # When etcd itself writes this much, even a good disk may be slow.
IDLE_DEVICE_FRACTION = 0.2  # of the time with a request in flight
HEAVY_PROCESS_CORES, HEAVY_WRITER_BYTES_PER_SECOND = 0.25, 512 << 10


@dataclass(frozen=True, slots=True)
class _ProfiledMember:
    view: ClusterView
    row: MemberHealth
    profile: MemberProfile

    @property
    def name(self) -> str:
        return self.row.member.label

    @property
    def host(self) -> HostLoad:
        return self.profile.host or HostLoad()

    @property
    def responds_slowly(self) -> bool:
        """Whether the member is slow even without the disk, or did not return its metrics at all."""
        return (
            (self.profile.response_delay or 0.0) >= SLOW_RESPONSE_SECONDS
            or is_cpu_starved(self.row)
            or self.profile.metrics is None
        )

    @property
    def fsync_timing(self) -> Timing:
        """The fsync timing from the profile or, if the profile saw no fsyncs, from the last 30 seconds."""
        if self.profile.metrics is not None and self.profile.metrics.fsync.count:
            return self.profile.metrics.fsync
        recent_metrics = get_recent_metrics(self.view, self.row)
        return recent_metrics.fsync if recent_metrics else Timing()

    @property
    def has_slow_fsyncs(self) -> bool:
        """Whether fsyncs are slow. With only one or two samples, only a stall counts."""
        threshold = ELEVATED_FSYNC_SECONDS if self.fsync_timing.count >= 3 else FSYNC_STALL_SECONDS
        return self.fsync_timing.mean >= threshold

    def find_top_process(self, measure: Callable[[ProcessLoad], float], minimum: float) -> ProcessLoad | None:
        """Return the process with the highest ``measure``, if that is at least ``minimum``.

        Other etcd processes, as in a lab, are ignored because they suffer from the same shortage.
        """
        candidates = [
            process
            for process in self.host.other_processes
            if process.name != "etcd" and measure(process) >= minimum
        ]
        return max(candidates, key=measure, default=None)


def find_bottlenecks(view: ClusterView) -> Mapping[int, Diagnosis]:
    """Return a diagnosis for each member that is slow or slows others down, keyed by member ID.

    The result is empty if there is no recent profile.
    """
    profile = view.profile
    if profile is None or view.now - profile.at > PROFILE_MAX_AGE_SECONDS:
        return {}
    rows = {row.member.id: row for row in build_member_rows(view)}
    members = [
        _ProfiledMember(view, rows[member_profile.member_id], member_profile)
        for member_profile in profile.members
        if member_profile.member_id in rows
    ]
    diagnoses = dict(client_rules.diagnose_client_load(view, profile, rows))
    for member in members:
        ranked = _rank_diagnoses(
            member,
            local_diagnosis=_find_local_cause(member),
            link_diagnosis=diagnose_slow_link(member.row, profile, rows),
            client_diagnosis=diagnoses.get(member.row.member.id),
        )
        primary = ranked[0] if ranked else _diagnose_unexplained_slow_fsyncs(member)
        if primary:
            other_causes = (f"also: {secondary.summary}" for secondary in ranked[1:])
            diagnoses[member.row.member.id] = replace(primary, reasons=(*primary.reasons, *other_causes))
    return _mark_indirectly_slowed(diagnoses, rows)


def _find_local_cause(member: _ProfiledMember) -> Diagnosis | None:
    """Return the diagnosis of the first rule that finds a cause on the member's own host."""
    for rule in _RULES:
        if diagnosis := rule(member):
            return diagnosis
    return None


def _rank_diagnoses(
    member: _ProfiledMember,
    *,
    local_diagnosis: Diagnosis | None,
    link_diagnosis: Diagnosis | None,
    client_diagnosis: Diagnosis | None,
) -> list[Diagnosis]:
    """Return the member's diagnoses, best first. A certain local or link cause comes before the rest."""
    # Client load explains more than a local cause, unless the disk is very slow in its own right.
    may_lead_with_local = client_diagnosis is None or member.fsync_timing.mean >= SLOW_FSYNC_SECONDS
    candidates = (local_diagnosis, link_diagnosis) if may_lead_with_local else (link_diagnosis,)
    leading = [
        diagnosis
        for diagnosis in candidates
        if diagnosis is not None and diagnosis.confidence is Confidence.CERTAIN
    ]
    remaining = [
        diagnosis
        for diagnosis in (client_diagnosis, local_diagnosis, link_diagnosis)
        if diagnosis is not None and diagnosis not in leading
    ]
    return leading + remaining


def _mark_indirectly_slowed(
    diagnoses: Mapping[int, Diagnosis], rows: Mapping[int, MemberHealth]
) -> dict[int, Diagnosis]:
    """Mark the members that are slow only because of another member.

    Every member stores what clients write, and every quorum read waits for the leader.
    """
    updated = dict(diagnoses)
    writer_id = next(
        (diagnosed_id for diagnosed_id in diagnoses if diagnoses[diagnosed_id].cause is Cause.WRITE_LOAD),
        None,
    )
    leader_id = next(
        (diagnosed_id for diagnosed_id in diagnoses if rows[diagnosed_id].role == "leader"), None
    )
    for member_id, row in rows.items():
        diagnosis = diagnoses.get(member_id)
        if (
            writer_id is not None
            and diagnosis is not None
            and diagnosis.cause in _CAUSES_EXPLAINED_BY_WRITES
            and not _is_independent_cause(diagnosis)
        ):
            writer_name = rows[writer_id].member.label
            summary = f"{row.member.label} is slowed down by the writes sent to {writer_name}"
            updated[member_id] = _make_waiting_diagnosis(
                rows[writer_id], summary, (diagnosis.summary, *diagnosis.reasons)
            )
        elif (
            diagnosis is None
            and leader_id is not None
            and (row.state in NO_QUORUM_STATES or get_quorum_read_latency(row) > RTT_RECOMMENDED_SECONDS)
        ):
            leader_name = rows[leader_id].member.label
            summary = f"{row.member.label} is waiting for the slow leader {leader_name}"
            updated[member_id] = _make_waiting_diagnosis(
                rows[leader_id], summary, (diagnoses[leader_id].summary,)
            )
    return updated


def _is_independent_cause(diagnosis: Diagnosis) -> bool:
    return diagnosis.confidence is Confidence.CERTAIN or any(
        culprit.kind is CulpritKind.PROCESS for culprit in diagnosis.culprits
    )


def _make_waiting_diagnosis(slow_member: MemberHealth, summary: str, reasons: tuple[str, ...]) -> Diagnosis:
    name = slow_member.member.label
    step = f"Diagnose {name}. Change nothing on this member"
    return Diagnosis(
        Cause.WAITING_FOR_MEMBER, summary, reasons, step=step, culprits=(Culprit(CulpritKind.MEMBER, name),)
    )


def _diagnose_maintenance(member: _ProfiledMember) -> Diagnosis | None:
    """Detect a defragmentation or a large compaction."""
    traffic = member.profile.metrics.traffic if member.profile.metrics else None
    if traffic is not None and traffic.defragmenting:
        reasons = ("its metrics report a defragmentation",)
        return Diagnosis(
            Cause.DEFRAGMENTING, f"etcd on {member.name} is being defragmented", reasons, Confidence.CERTAIN
        )
    # Each batch of a compaction is synced to disk, so a slow disk or CPU also makes it take long.
    if (
        traffic is not None
        and traffic.compacting >= HIGH_COMPACTION_FRACTION
        and not (member.has_slow_fsyncs or member.responds_slowly)
    ):
        locked_fraction = min(1, traffic.compacting)
        reasons = (f"the compaction locks its database {locked_fraction:.0%} of the time",)
        return Diagnosis(Cause.COMPACTING, f"etcd on {member.name} is running a large compaction", reasons)
    return None


def _diagnose_memory_shortage(member: _ProfiledMember) -> Diagnosis | None:
    """Detect a host so short of memory that etcd must read its pages back from disk."""
    etcd = member.host.etcd
    if (
        etcd is None
        or etcd.faults < HIGH_PAGE_FAULTS_PER_SECOND
        or member.host.memory_free > LOW_MEMORY_FRACTION
    ):
        return None
    reasons = (
        f"etcd reads {etcd.faults:.0f} pages per second back from disk",
        f"{member.host.memory_free:.0%} of the memory is available",
    )
    summary = f"{member.name}'s host is short of memory"
    diagnosis = Diagnosis(Cause.SHORT_OF_MEMORY, summary, reasons, Confidence.CERTAIN)
    top_process = member.find_top_process(lambda process: process.memory, minimum=1)
    if top_process is None:
        return diagnosis
    return _attribute_to_process(
        diagnosis, top_process, f"{summary}: {top_process.name} uses {format_size(top_process.memory)}"
    )


def _diagnose_cpu_shortage(member: _ProfiledMember) -> Diagnosis | None:
    """Detect a CPU shortage caused by a CPU limit, by the hypervisor or by other processes."""
    etcd = member.host.etcd
    summary = f"{member.name} is short of CPU"
    if not member.responds_slowly:
        return None
    delay_reason = (
        f"a request that needs no disk takes {format_milliseconds(member.profile.response_delay)} ms"
    )
    delay_reasons = () if member.profile.response_delay is None else (delay_reason,)
    if etcd is not None and etcd.throttled >= HIGH_THROTTLED_FRACTION:
        reasons = (
            f"its cgroup hits its CPU limit in {etcd.throttled:.0%} of scheduler periods",
            *delay_reasons,
        )
        diagnosis = Diagnosis(Cause.SHORT_OF_CPU, summary, reasons, Confidence.CERTAIN)
        return replace(diagnosis, summary=f"{summary}: it has a CPU limit", step="Remove etcd's CPU limit")
    # Steal time delays responses, but does not explain getting none at all, as from a frozen process.
    has_responded = member.profile.response_delay is not None or member.profile.metrics is not None
    if member.host.steal >= HIGH_STEAL_FRACTION and has_responded:
        summary = f"{summary}: the hypervisor takes {member.host.steal:.0%}"
        step = "Reserve CPU for this virtual machine"
        return Diagnosis(
            Cause.SHORT_OF_CPU, summary, (f"steal time {member.host.steal:.0%}", *delay_reasons), step=step
        )
    # etcd's threads wait for a CPU a lot, and at least three times as long as they run.
    if etcd is not None and etcd.waiting >= max(HIGH_CPU_WAIT_RATIO, 3 * etcd.running):
        wait_reason = (
            f"each second, etcd's threads wait {etcd.waiting:.2f} s for a CPU "
            f"and run for {etcd.running:.2f} s"
        )
        diagnosis = Diagnosis(
            Cause.SHORT_OF_CPU,
            summary,
            (wait_reason, *delay_reasons, f"the host is {member.host.idle:.0%} idle"),
        )
        top_process = member.find_top_process(lambda process: process.cpu, HEAVY_PROCESS_CORES)
        if top_process is None:
            return diagnosis
        return _attribute_to_process(
            diagnosis, top_process, f"{summary}: {top_process.name} uses {top_process.cpu:.1f} cores"
        )
    return None


def _diagnose_slow_disk(member: _ProfiledMember) -> Diagnosis | None:
    """Detect a slow disk, and name the device and the process that keeps it busy if they are known."""
    fsyncs = member.fsync_timing
    device = member.host.device
    response_delay = member.profile.response_delay
    if response_delay is None or not member.has_slow_fsyncs:
        return None
    # A process that is short of CPU counts its own delays as disk time. The kernel's timings do not.
    confirmed_by_kernel = (
        device is not None and device.write_time >= ELEVATED_FSYNC_SECONDS / 2 and device.busy >= 0.5
    )
    may_be_cpu_delay = fsyncs.mean < 4 * response_delay or is_cpu_starved(member.row)
    if may_be_cpu_delay and not confirmed_by_kernel:
        return None
    reasons = [
        f"{fsyncs.count} fsyncs took {format_milliseconds(fsyncs.mean)} ms each; "
        f"a request that needs no disk takes {format_milliseconds(response_delay)} ms"
    ]
    summary = f"slow disk on {member.name}: fsync takes {format_milliseconds(fsyncs.mean)} ms"
    if device is None:
        return Diagnosis(Cause.SLOW_DISK, summary, tuple(reasons))
    reasons.append(
        f"{device.name} writes {format_size(device.written)}/s at "
        f"{format_milliseconds(device.write_time)} ms per write, "
        f"and is {device.busy:.0%} busy"
    )
    # If processes are not visible, all writes to the device are attributed to etcd.
    etcd_write_rate = member.host.etcd.written if member.host.etcd else device.written
    saturated_by_etcd = etcd_write_rate >= DISK_SATURATION_BYTES_PER_SECOND
    confidence = Confidence.CERTAIN if confirmed_by_kernel and not saturated_by_etcd else Confidence.LIKELY
    diagnosis = Diagnosis(
        Cause.SLOW_DISK,
        summary,
        tuple(reasons),
        confidence,
        culprits=(Culprit(CulpritKind.DEVICE, device.name),),
    )
    if device.busy < IDLE_DEVICE_FRACTION:  # so no other writer is competing with etcd
        return replace(diagnosis, step=f"Check the file system on {device.name}: the device itself is idle")
    if member.host.etcd is None:
        return replace(diagnosis, step=f"Find what else writes to {device.name}: diagnose it over SSH")
    # Estimate the other writes from the device, because the kernel totals a process's writes across all
    # devices. etcd's writes are subtracted three times over, as the filesystem journal alone doubles them.
    other_writes = device.written - 3 * member.host.etcd.written
    top_process = None
    if other_writes >= HEAVY_WRITER_BYTES_PER_SECOND:
        # Blame a process only if it accounts for at least a quarter of them.
        minimum = max(HEAVY_WRITER_BYTES_PER_SECOND, other_writes / 4)
        top_process = member.find_top_process(lambda process: process.written, minimum)
    if top_process is not None:
        summary = (
            f"slow disk on {member.name}: {top_process.name} writes {format_size(top_process.written)}/s"
        )
        return _attribute_to_process(diagnosis, top_process, summary)
    quiet_note = "; little else writes to it" if other_writes < HEAVY_WRITER_BYTES_PER_SECOND else ""
    return replace(diagnosis, step=f"Check the storage behind {device.name}{quiet_note}")


def _diagnose_unexplained_slow_fsyncs(member: _ProfiledMember) -> Diagnosis | None:
    if not member.has_slow_fsyncs:
        return None
    summary = f"slow fsyncs on {member.name}: slow disk or too little CPU"
    problem_reasons = (member.profile.problem.message.rstrip("."),) if member.profile.problem else ()
    mean = format_milliseconds(member.fsync_timing.mean)
    reasons = (f"{member.fsync_timing.count} fsyncs took {mean} ms each", *problem_reasons)
    return Diagnosis(
        Cause.SLOW,
        summary,
        reasons,
        Confidence.UNSURE,
        DIAGNOSE_AGAIN_STEP,
        alternative_causes=(Cause.SLOW_DISK, Cause.SHORT_OF_CPU),
    )


def _attribute_to_process(diagnosis: Diagnosis, process: ProcessLoad, summary: str) -> Diagnosis:
    if process.is_platform_process:
        step = f"Find out what keeps {process.label} busy. Do not stop it"
    else:
        step = f"Stop or limit {process.label}"
    return replace(
        diagnosis,
        summary=summary,
        step=step,
        culprits=(*diagnosis.culprits, Culprit(CulpritKind.PROCESS, process.label)),
    )


_CAUSES_EXPLAINED_BY_WRITES = (Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.COMPACTING, Cause.SLOW)
_RULES: tuple[Callable[[_ProfiledMember], Diagnosis | None], ...] = (
    _diagnose_memory_shortage,
    _diagnose_maintenance,
    _diagnose_slow_disk,
    _diagnose_cpu_shortage,
)
