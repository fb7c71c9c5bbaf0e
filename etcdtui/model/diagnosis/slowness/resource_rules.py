"""Finds the causes of slowness on a member's own host: its memory, its disk, its CPU, and etcd's maintenance.

Each rule requires a measurement that the other causes would not produce. The order of the rules matters where
one cause produces the symptoms of another: a memory shortage and a defragmentation keep the disk busy.
"""

from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from math import inf

from etcdtui.model.cluster.measurements.expected_delays import MAX_EXPECTED_REPEATS, Activity, ActivityPeriod
from etcdtui.model.cluster.measurements.harm import (
    HIGH_COMPACTION_FRACTION,
    HarmLevel,
    make_fsync_row,
    make_ping_row,
)
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS, SLOW_FSYNC_SECONDS
from etcdtui.model.cluster.measurements.profile import DeviceLoad, EtcdLoad, HostLoad, ProcessLoad
from etcdtui.model.cluster.measurements.slowness import (
    ELEVATED_FSYNC_SECONDS,
    RESPONSIVE_PROCESS_SECONDS,
    get_diskless_latency,
    get_recent_metrics,
    has_slow_disk,
    is_cpu_starved,
)
from etcdtui.model.diagnosis.causes import (
    Cause,
    Confidence,
    Culprit,
    CulpritKind,
    Diagnosis,
    RecommendedAction,
)
from etcdtui.model.diagnosis.slowness.profiled_member import ProfiledMember
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_latency_row, make_rows
from etcdtui.text import format_duration, format_milliseconds, format_size

# Seconds per second that all threads together wait for a CPU. A healthy etcd on a busy host waits a third of
# this.
HIGH_CPU_WAIT_RATIO = 1.0
HIGH_THROTTLED_FRACTION, HIGH_STEAL_FRACTION = 0.5, 0.1
HIGH_PAGE_FAULTS_PER_SECOND, LOW_MEMORY_FRACTION = 20.0, 0.1
DISK_SATURATION_BYTES_PER_SECOND = 2 << 20  # When etcd itself writes this much, even a good disk may be slow.
IDLE_DEVICE_FRACTION, SATURATED_DEVICE_FRACTION = 0.2, 0.8  # of the time with a request in flight
# A process is named only if it uses at least this much, and this share of what all others use.
HEAVY_PROCESS_CORES, HEAVY_IO_BYTES_PER_SECOND, MIN_PROCESS_SHARE = 0.5, 512 << 10, 0.25
MAX_CPU_MEASUREMENT_RATIO = 1.1  # of a process to its host, whose counters are read a moment earlier
HEAVY_PROCESS_MEMORY_FRACTION = 0.1  # of the host's memory


def list_host_causes(member: ProfiledMember) -> list[Diagnosis]:
    """Return the diagnosis of each rule that finds a cause, in the order of the rules."""
    causes = [diagnosis for rule in _RULES if member.is_profiled and (diagnosis := rule(member))]
    metrics = get_recent_metrics(member.view, member.row)
    # On a busy host, the profile may find only a shortage of CPU, which does not explain such fsyncs.
    is_unexplained = not causes or (
        member.fsync_timing.median >= SLOW_FSYNC_SECONDS
        and all(c.cause is Cause.SHORT_OF_CPU and c.confidence is not Confidence.CERTAIN for c in causes)
    )
    if is_unexplained and metrics is not None and has_slow_disk(member.row, metrics):
        summary = f"slow disk on {member.name}: WAL fsync p99 {format_milliseconds(metrics.fsync_p99)} ms"
        ping = get_diskless_latency(member.row) or 0.0
        reasons = (
            make_latency_row("Median fsync", metrics.fsync.median, SLOW_FSYNC_SECONDS),
            make_latency_row("Diskless read", ping, RESPONSIVE_PROCESS_SECONDS),
        )
        return [Diagnosis(Cause.SLOW_DISK, summary, reasons), *causes]
    return causes


def diagnose_snapshot(member: ProfiledMember, sender: ProfiledMember) -> Diagnosis | None:
    """Detect that the member is slow only while ``sender``, which may be itself, sends a snapshot."""
    periods, harm = _list_own_periods(sender, Activity.BACKUP), member.harm
    measured_at = member.view.profile.at if member.view.profile and member.is_profiled else member.view.now
    is_running = any(period.end >= measured_at for period in periods)
    has_matching_delays = 2 * _count_episodes_during(member, periods) > len(harm.episodes)
    if not (has_matching_delays if harm.is_clear and harm.episodes else is_running):
        return None
    is_severe = harm.level is HarmLevel.SEVERE
    if (harm.symptoms and not is_running) or (is_severe and sender is not member):
        return None
    summary = f"{sender.name} {'is' if is_running else 'was'} sending a snapshot for a backup"
    diagnosis = Diagnosis(Cause.SENDING_SNAPSHOT, summary, harm.list_evidence(member.view.now))
    if sender is not member:
        culprits = (Culprit(CulpritKind.MEMBER, sender.name),)
        return replace(diagnosis, summary=f"{member.name} slowed down while {summary}", culprits=culprits)
    if any(period.is_repeated for period in periods):
        cause = Cause.LARGE_READS if is_severe else Cause.SENDING_SNAPSHOT
        summary = f"{sender.name} is sending one snapshot after another"
        return replace(diagnosis, cause=cause, summary=summary, step="Find the job that keeps taking backups")
    return None if is_severe else diagnosis


def _make_share_row(label: str, fraction: float, limit: float) -> EvidenceRow:
    return EvidenceRow(label, f"{fraction:.0%}", f"{limit:.0%}", fraction >= limit, fraction / limit)


def _list_own_periods(member: ProfiledMember, activity: Activity) -> list[ActivityPeriod]:
    periods = member.harm.activities
    return [period for period in periods if period.activity is activity and period.member_id == member.id]


def _count_episodes_during(member: ProfiledMember, periods: Sequence[ActivityPeriod]) -> int:
    return sum(
        any(period.covers(delay) for period in periods for delay in episode.delays)
        for episode in member.harm.episodes
    )


def _diagnose_maintenance(member: ProfiledMember) -> Diagnosis | None:
    """Detect a defragmentation or a large compaction."""
    traffic = member.profile.metrics.traffic if member.profile.metrics else None
    if repeated := _diagnose_repeated_defragmentation(member):
        return repeated
    if traffic is not None and traffic.defragmenting:
        reasons = make_rows("Metrics", "a defragmentation is running")
        return Diagnosis(
            Cause.DEFRAGMENTING, f"etcd on {member.name} is being defragmented", reasons, Confidence.CERTAIN
        )
    # Each batch of a compaction is synced to disk, so a slow disk or CPU also makes it take long.
    if (
        traffic is not None
        and traffic.compacting >= HIGH_COMPACTION_FRACTION
        and (member.harm.is_clear or member.harm.is_degraded)
        and not (member.has_slow_fsyncs or member.responds_slowly)
    ):
        locked_fraction = min(1, traffic.compacting)
        reasons = (_make_share_row("Time locked", locked_fraction, HIGH_COMPACTION_FRACTION),)
        return Diagnosis(Cause.COMPACTING, f"etcd on {member.name} is running a large compaction", reasons)
    return None


def _diagnose_repeated_defragmentation(member: ProfiledMember) -> Diagnosis | None:
    """Detect defragmentations that follow each other, so that waiting for the end of one does not help."""
    episodes = member.harm.episodes  # These leave out the delays of defragmentations that are not repeated.
    explained_count = _count_episodes_during(member, _list_own_periods(member, Activity.DEFRAGMENTATION))
    if 2 * explained_count <= len(episodes):
        return None
    window = format_duration(HISTORY_WINDOW_SECONDS)
    reasons = (
        EvidenceRow("Defragmented", f"more than {MAX_EXPECTED_REPEATS} times in the last {window}"),
        EvidenceRow("Delays", f"{explained_count} of {len(episodes)} came during a defragmentation"),
    )
    metrics = member.profile.metrics
    is_in_progress = metrics is not None and metrics.traffic.defragmenting
    return Diagnosis(
        Cause.DEFRAGMENTING,
        f"etcd on {member.name} is being defragmented again and again",
        reasons,
        Confidence.CERTAIN if is_in_progress else Confidence.LIKELY,
        "Find the job that keeps defragmenting it. Do not restart it",
        advice=RecommendedAction.REPAIR,
    )


def _diagnose_memory_shortage(member: ProfiledMember) -> Diagnosis | None:
    """Detect a host so short of memory that etcd must read its pages back from disk."""
    host, etcd = member.host, member.host.etcd
    if etcd is None or etcd.faults < HIGH_PAGE_FAULTS_PER_SECOND or host.memory_free > LOW_MEMORY_FRACTION:
        return None
    reasons = (
        EvidenceRow(
            "Page faults",
            f"{etcd.faults:.0f}/s",
            f"{HIGH_PAGE_FAULTS_PER_SECOND:.0f}/s",
            is_over_limit=True,
            limit_ratio=etcd.faults / HIGH_PAGE_FAULTS_PER_SECOND,
        ),
        _make_share_row("Memory in use", 1 - host.memory_free, 1 - LOW_MEMORY_FRACTION),
    )
    summary = f"{member.name}'s host is short of memory"
    diagnosis = Diagnosis(Cause.SHORT_OF_MEMORY, summary, reasons, Confidence.CERTAIN)
    if not host.memory_total:
        return diagnosis
    minimum = HEAVY_PROCESS_MEMORY_FRACTION * host.memory_total
    if top := _find_top_process(host, lambda process: process.memory, max(minimum, etcd.memory)):
        process, memory = top
        return _name_top_user(diagnosis, "memory", process, format_size(memory))
    if etcd.memory >= minimum:
        return replace(diagnosis, summary=f"{summary}. Top memory user: etcd, {format_size(etcd.memory)}")
    return diagnosis


def _diagnose_cpu_shortage(member: ProfiledMember) -> Diagnosis | None:
    """Detect a CPU shortage caused by a CPU limit, by the hypervisor or by other processes."""
    host, etcd = member.host, member.host.etcd
    summary = f"{member.name} is short of CPU"
    # A limit pauses etcd only when it is busy, so requests can suffer while most pings are fast.
    is_throttled = etcd is not None and etcd.throttled >= HIGH_THROTTLED_FRACTION
    if not member.responds_slowly and not (is_throttled and member.harm.is_clear):
        return None
    delay = member.profile.response_delay
    delay_reasons = () if delay is None else (make_ping_row(delay),)
    if etcd is not None and is_throttled:
        reason = _make_share_row("CPU throttled", etcd.throttled, HIGH_THROTTLED_FRACTION)
        return Diagnosis(
            Cause.SHORT_OF_CPU,
            f"{summary}: it has a CPU limit",
            (reason, *delay_reasons),
            Confidence.CERTAIN,
            "Remove etcd's CPU limit",
        )
    # Steal time delays responses, but does not explain getting none at all, as from a frozen process.
    has_responded = delay is not None or member.profile.metrics is not None
    if host.steal >= HIGH_STEAL_FRACTION and has_responded:
        summary = f"{summary}: the hypervisor takes {host.steal:.0%}"
        step = "Reserve CPU for this virtual machine"
        steal = _make_share_row("Steal time", host.steal, HIGH_STEAL_FRACTION)
        return Diagnosis(Cause.SHORT_OF_CPU, summary, (steal, *delay_reasons), step=step)
    # etcd's threads wait for a CPU a lot, and at least three times as long as they run.
    if etcd is None or etcd.waiting < (wait_limit := max(HIGH_CPU_WAIT_RATIO, 3 * etcd.running)):
        return None
    reasons = (
        EvidenceRow(
            "Wait for CPU",
            f"{etcd.waiting:.2f} s/s",
            f"{wait_limit:.2f} s/s",
            is_over_limit=True,
            limit_ratio=etcd.waiting / wait_limit,
        ),
        *delay_reasons,
        EvidenceRow("etcd's CPU", f"{etcd.running:.2f} cores"),
        EvidenceRow("Host idle", f"{host.idle:.0%}"),
    )
    diagnosis = Diagnosis(Cause.SHORT_OF_CPU, summary, reasons)
    minimum = max(HEAVY_PROCESS_CORES, MIN_PROCESS_SHARE * (host.busy_cores - etcd.running))
    # A process inherits all the CPU time of a child that ends, so it can seem to use more than the host did.
    host_cores = host.busy_cores or inf
    plausible_cores = MAX_CPU_MEASUREMENT_RATIO * host_cores
    top = _find_top_process(
        host, lambda process: process.cpu if process.cpu <= plausible_cores else 0.0, minimum
    )
    if top is None:
        return diagnosis
    process, cores = top
    return _name_top_user(diagnosis, "CPU", process, f"{min(cores, host_cores):.1f} cores")


def _diagnose_slow_disk(member: ProfiledMember) -> Diagnosis | None:
    """Detect a slow disk, and name the device and the process that keeps it busy if they are known."""
    fsyncs, device, etcd = member.fsync_timing, member.host.device, member.host.etcd
    response_delay = member.profile.response_delay
    if response_delay is None or not member.has_slow_fsyncs:
        return None
    # A process that is short of CPU counts its own delays as disk time. The kernel's timings do not.
    confirmed_by_kernel = (
        device is not None and device.write_time >= ELEVATED_FSYNC_SECONDS / 2 and device.busy >= 0.5
    )
    # A pause of the whole process that catches one fsync raises their mean, too.
    longest_pause = max(member.profile.response_delays, default=0.0)
    may_be_pause = fsyncs.median < ELEVATED_FSYNC_SECONDS and longest_pause >= fsyncs.slowest / 2 > 0
    may_be_cpu_delay = fsyncs.mean < 4 * response_delay or is_cpu_starved(member.row) or may_be_pause
    if may_be_cpu_delay and not confirmed_by_kernel:
        return None
    reasons = [make_fsync_row(fsyncs), make_ping_row(response_delay)]
    summary = f"slow disk on {member.name}: fsync takes {format_milliseconds(fsyncs.mean)} ms"
    if device is None:
        return Diagnosis(Cause.SLOW_DISK, summary, tuple(reasons))
    traffic = f"reads {format_size(device.read)}/s, writes {format_size(device.written)}/s"
    reasons += [
        make_latency_row("Device write", device.write_time, ELEVATED_FSYNC_SECONDS / 2),
        EvidenceRow("Device load", f"{device.name} is {device.busy:.0%} busy, {traffic}"),
    ]
    # If processes are not visible, all writes to the device are attributed to etcd.
    etcd_rate = etcd.written + etcd.read if etcd else device.written
    is_certain = confirmed_by_kernel and etcd_rate < DISK_SATURATION_BYTES_PER_SECOND
    diagnosis = Diagnosis(
        Cause.SLOW_DISK,
        summary,
        tuple(reasons),
        Confidence.CERTAIN if is_certain else Confidence.LIKELY,
        culprits=(Culprit(CulpritKind.DEVICE, device.name),),
    )
    if device.busy < IDLE_DEVICE_FRACTION:  # so no other process is competing with etcd
        return replace(diagnosis, step=f"Check the file system on {device.name}: the device itself is idle")
    if etcd is None:
        return replace(diagnosis, step=f"Find what else uses {device.name}: diagnose it over SSH")
    return _attribute_disk_use(diagnosis, member, device, etcd)


def _attribute_disk_use(
    diagnosis: Diagnosis, member: ProfiledMember, device: DeviceLoad, etcd: EtcdLoad
) -> Diagnosis:
    """Name the process that competes for the device by writing, by reading or by keeping it busy."""
    host, shortened = member.host, replace(diagnosis, summary=f"slow disk on {member.name}")
    # Estimate the other traffic from the device, because the kernel totals that of a process across all
    # devices. etcd's writes are subtracted three times over, as the filesystem journal alone doubles them.
    other_writes, other_reads = max(0.0, device.written - 3 * etcd.written), max(0.0, device.read - etcd.read)

    def get_bytes(process: ProcessLoad) -> float:
        return min(process.written, other_writes) + min(process.read, other_reads)

    other_bytes = other_writes + other_reads
    if top := _find_top_process(
        host, get_bytes, max(HEAVY_IO_BYTES_PER_SECOND, MIN_PROCESS_SHARE * other_bytes)
    ):
        process, rate = top
        verb = "reads" if min(process.read, other_reads) > min(process.written, other_writes) else "writes"
        return _name_top_user(shortened, "disk", process, f"{verb} {format_size(min(rate, other_bytes))}/s")

    def get_bytes_if_blocked(process: ProcessLoad) -> float:
        return process.written + process.read if process.is_blocked else 0.0

    # Small requests keep a device busy with few bytes. Their sender is always waiting for it.
    is_saturated = device.busy >= SATURATED_DEVICE_FRACTION
    minimum = max(1.0, MIN_PROCESS_SHARE * (device.written + device.read))
    if is_saturated and (top := _find_top_process(host, get_bytes_if_blocked, minimum)):
        process, _ = top
        return _name_top_user(shortened, "disk", process, "always waiting for it")
    if other_bytes >= HEAVY_IO_BYTES_PER_SECOND:
        return replace(diagnosis, step=f"Find what else uses {device.name}, and check the storage behind it")
    return replace(diagnosis, step=f"Check the storage behind {device.name}")


def _find_top_process(
    host: HostLoad, measure: Callable[[ProcessLoad], float], minimum: float
) -> tuple[ProcessLoad, float] | None:
    """Return the top process and its ``measure`` together with its siblings', if that reaches ``minimum``.

    PID 1 is ignored because it inherits the counters of every orphan that ends. Other etcd processes, as in a
    lab, are ignored because they suffer from the same shortage.
    """
    groups: dict[tuple[str, str], list[ProcessLoad]] = defaultdict(list)
    for process in host.other_processes:
        if process.pid != 1 and process.name != "etcd":
            groups[process.name, process.owner].append(process)
    totals = [(max(group, key=measure), sum(map(measure, group))) for group in groups.values()]
    return max((entry for entry in totals if entry[1] >= minimum), key=lambda entry: entry[1], default=None)


def _name_top_user(diagnosis: Diagnosis, resource: str, process: ProcessLoad, amount: str) -> Diagnosis:
    """Name the process. It may be doing necessary work, so the step is only to look at it."""
    step = f"Find out what {process.label} is doing"
    if process.is_platform_process:
        step += ". It is part of the platform, so leave it running"
    return replace(
        diagnosis,
        summary=f"{diagnosis.summary}. Top {resource} user: {process.name}, {amount}",
        step=step,
        culprits=(*diagnosis.culprits, Culprit(CulpritKind.PROCESS, process.label)),
    )


_RULES: tuple[Callable[[ProfiledMember], Diagnosis | None], ...] = (
    _diagnose_memory_shortage,
    _diagnose_maintenance,
    _diagnose_slow_disk,
    _diagnose_cpu_shortage,
)
