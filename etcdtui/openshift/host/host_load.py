"""The script that measures who uses a host's CPU, disk and memory, and the parser of its output."""

import math
from collections.abc import Iterator, Mapping, Sequence

from etcdtui.errors import UnexpectedOutput
from etcdtui.model.cluster.measurements.profile import DeviceLoad, EtcdLoad, HostLoad, ProcessLoad
from etcdtui.openshift.host.printed_values import get_first_line, group_by_keyword
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script
from etcdtui.text import sanitize

_SECTOR_BYTES = 512  # the unit of /proc/diskstats for every device
_MAX_LINES = 500
_PLATFORM_PREFIXES = ("openshift-", "kube-")  # of namespaces and of programs
_VITAL_PROCESS_PREFIXES = (
    "systemd",
    "kubelet",
    "crio",
    "conmon",
    "sshd",
    "etcd",
    "ovs",
    "ovn",
    "NetworkManager",
    *_PLATFORM_PREFIXES,
)

_Sections = Mapping[str, Sequence[str]]


def build_load_script(
    layout: Layout, seconds: float, runtime_timeout: int, peer_ports: Sequence[int] = ()
) -> tuple[str, ...]:
    """Return the command that measures the load for ``seconds``.

    ``runtime_timeout`` limits each call to the container runtime.
    """
    args = (str(runtime_timeout), f"{seconds:g}", layout.resolve(layout.data), *map(str, peer_ports))
    return (*layout.sudo, "sh", "-c", load_script("probe/load"), "etcdtui-load", *args)


def parse_load(stdout: bytes, host: str) -> HostLoad:
    """Parse the output of the load script. Raises UnexpectedOutput unless it has two readings."""
    sections = group_by_keyword(stdout.decode("utf-8", "replace").split("\n")[:_MAX_LINES])
    (seconds,) = _compute_deltas(sections, "uptime", 1)
    if "end" not in sections or not seconds:
        raise UnexpectedOutput(f"The load of {host} cannot be read: its /proc gave no counters.")
    cpu_ticks = _compute_deltas(sections, "cpu", 8)
    _user, _nice, _system, idle, iowait, _irq, _softirq, steal = cpu_ticks  # the columns of /proc/stat
    total_ticks = sum(cpu_ticks) or 1.0
    (total,) = _parse_numbers(get_first_line(sections, "MemTotal:"), 1)
    (free,) = _parse_numbers(get_first_line(sections, "MemAvailable:"), 1)
    hertz, _page_bytes = _parse_numbers(get_first_line(sections, "units"), 2)
    return HostLoad(
        idle=(idle + iowait) / total_ticks,
        steal=steal / total_ticks,
        memory_free=free / total if total else 1.0,
        device=_parse_device(sections, seconds),
        etcd=_parse_etcd(sections, seconds),
        other_processes=tuple(_parse_other_processes(sections, seconds)),
        busy_cores=(sum(cpu_ticks) - idle - iowait - steal) / (hertz or 100) / seconds,
        memory_total=int(total) * 1024,
        kernel_round_trips=tuple(
            (peer, _parse_numbers(lines[0], 1)[0] / 1000)
            for peer, lines in group_by_keyword(sections.get("rtt", ())).items()
        ),
    )


def _parse_numbers(line: str, count: int) -> list[float]:
    """Parse the first ``count`` words as numbers. Missing, negative and invalid ones become 0."""
    numbers = []
    for word in line.split()[:count]:
        try:
            number = float(word)
        except ValueError:
            number = 0.0
        numbers.append(number if math.isfinite(number) and number > 0 else 0.0)
    return numbers + [0.0] * (count - len(numbers))


def _compute_deltas(sections: _Sections, keyword: str, count: int) -> list[float]:
    """Return how much the counters of a line grew between the two readings."""
    lines = sections.get(keyword) or [""]
    before, after = _parse_numbers(lines[0], count), _parse_numbers(lines[-1], count)
    return [max(0.0, new - old) for old, new in zip(before, after, strict=True)]


def _parse_device(sections: _Sections, seconds: float) -> DeviceLoad | None:
    """Return the load of etcd's disk from two readings of its line in /proc/diskstats, if there is one."""
    columns = get_first_line(sections, "disk").split()
    if len(columns) < 3:
        return None
    _major, _minor, device_name, *_ = columns
    counters = _compute_deltas(sections, "disk", 13)
    sectors_read = counters[5]
    writes, _merged, sectors, write_ms, _in_flight, busy_ms = counters[7:]  # after the columns for reads
    write_latency = write_ms / 1000 / writes if writes else 0.0
    return DeviceLoad(
        sanitize(device_name, 32),
        sectors * _SECTOR_BYTES / seconds,
        write_latency,
        min(1, busy_ms / 1000 / seconds),
        sectors_read * _SECTOR_BYTES / seconds,
    )


def _parse_etcd(sections: _Sections, seconds: float) -> EtcdLoad | None:
    """Return etcd's CPU use, throttling, page faults and writes, or None if it is not listed."""
    if "etcd" not in sections:
        return None
    _pid, _ticks, written, pages, faults, read = _parse_numbers(get_first_line(sections, "etcd"), 6)
    _hertz, page_bytes = _parse_numbers(get_first_line(sections, "units"), 2)
    running, waiting = (nanoseconds / 1e9 / seconds for nanoseconds in _compute_deltas(sections, "sched", 2))
    (periods,) = _compute_deltas(sections, "nr_periods", 1)
    (throttled,) = _compute_deltas(sections, "nr_throttled", 1)
    return EtcdLoad(
        running,
        waiting,
        throttled / periods if periods else 0.0,
        faults / seconds,
        written / seconds,
        read / seconds,
        int(pages) * int(page_bytes),
    )


def _parse_other_processes(sections: _Sections, seconds: float) -> Iterator[ProcessLoad]:
    """Yield the load of each listed process except etcd, with the pod or systemd unit that owns it."""
    hertz, page_bytes = _parse_numbers(get_first_line(sections, "units"), 2)
    owners = {pid: lines[0] for pid, lines in group_by_keyword(sections.get("unit", ())).items()}
    platform_pids: set[str] = set()
    for pid, lines in group_by_keyword(sections.get("pod", ())).items():
        log_name = lines[0]  # POD_NAMESPACE_CONTAINER-ID.log
        pod, _, rest = log_name.partition("_")
        namespace, _, _ = rest.partition("_")
        owners[pid] = f"pod {namespace}/{pod}"
        if rest.startswith(_PLATFORM_PREFIXES):
            platform_pids.add(pid)
    etcd_pid = get_first_line(sections, "etcd").partition(" ")[0]
    for line in sections.get("process", ()):
        fields = line.split(" ", 7)
        if len(fields) != 8:
            continue
        pid, *_, command = fields
        if pid == etcd_pid:
            continue
        pid_number, ticks, written, pages, _faults, read, times_blocked = _parse_numbers(line, 7)
        name = sanitize(command, 20)
        owner = sanitize(owners.get(pid, ""), 130)
        cpu = ticks / (hertz or 100) / seconds
        vital = pid in platform_pids or name.startswith(_VITAL_PROCESS_PREFIXES)
        yield ProcessLoad(
            int(pid_number),
            name,
            owner,
            cpu,
            written / seconds,
            int(pages) * int(page_bytes),
            vital,
            read / seconds,
            is_blocked=times_blocked >= 2,
        )
