"""The script that measures who uses a host's CPU, disk and memory, and the parser of its output."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.client_load import parse_slow_ranges
from etcdtui.model.cluster.measurements.profile import DeviceLoad, EtcdLoad, HostLoad, ProcessLoad, SlowRange
from etcdtui.openshift.host.host_clock import parse_first_time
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


def build_load_script(layout: Layout, seconds: float, runtime_timeout: int) -> tuple[str, ...]:
    """Return the command that measures the load for ``seconds``.

    ``runtime_timeout`` limits each call to the container runtime.
    """
    args = (str(runtime_timeout), f"{seconds:g}", layout.resolve(layout.data))
    return (*layout.sudo, "sh", "-c", load_script("probe/load"), "etcdtui-load", *args)


def parse_load(stdout: bytes, host: str) -> tuple[HostLoad, tuple[SlowRange, ...]]:
    """Parse the output of the load script. Raises UnexpectedOutput unless it has two readings."""
    sections = group_by_keyword(stdout.decode("utf-8", "replace").split("\n")[:_MAX_LINES])
    (seconds,) = _compute_deltas(sections, "uptime", 1)
    if "end" not in sections or not seconds:
        raise UnexpectedOutput(f"The load of {host} cannot be read: its /proc gave no counters.")
    cpu = _compute_deltas(sections, "cpu", 8)
    ticks = sum(cpu) or 1.0
    (total,), (free,) = (
        _parse_numbers(get_first_line(sections, f"Mem{kind}:"), 1) for kind in ("Total", "Available")
    )
    load = HostLoad(
        idle=(cpu[3] + cpu[4]) / ticks,
        steal=cpu[7] / ticks,
        memory_free=free / total if total else 1.0,
        device=_parse_device(sections, seconds),
        etcd=_parse_etcd(sections, seconds),
        other_processes=tuple(_parse_other_processes(sections, seconds)),
    )
    return load, parse_slow_ranges(sections.get("log", ()), parse_first_time(sections.get("date", ())))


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
    names = get_first_line(sections, "disk").split()[2:3]
    if not names:
        return None
    *_, writes, _, sectors, write_ms, _, busy_ms = _compute_deltas(sections, "disk", 13)
    write_latency = write_ms / 1000 / writes if writes else 0.0
    return DeviceLoad(
        sanitize(names[0], 32),
        sectors * _SECTOR_BYTES / seconds,
        write_latency,
        min(1, busy_ms / 1000 / seconds),
    )


def _parse_etcd(sections: _Sections, seconds: float) -> EtcdLoad | None:
    if "etcd" not in sections:
        return None
    _, _, written, _, faults = _parse_numbers(get_first_line(sections, "etcd"), 5)
    running, waiting = (nanoseconds / 1e9 / seconds for nanoseconds in _compute_deltas(sections, "sched", 2))
    (periods,), (throttled,) = (
        _compute_deltas(sections, "nr_periods", 1),
        _compute_deltas(sections, "nr_throttled", 1),
    )
    return EtcdLoad(
        running, waiting, throttled / periods if periods else 0.0, faults / seconds, written / seconds
    )


def _parse_other_processes(sections: _Sections, seconds: float) -> Iterator[ProcessLoad]:
    hertz, page_bytes = _parse_numbers(get_first_line(sections, "units"), 2)
    owners = {pid: lines[0] for pid, lines in group_by_keyword(sections.get("unit", ())).items()}
    platform_pids: set[str] = set()
    for pid, lines in group_by_keyword(sections.get("pod", ())).items():
        pod, _, rest = lines[0].partition("_")  # POD_NAMESPACE_CONTAINER-ID.log
        owners[pid] = f"pod {rest.partition('_')[0]}/{pod}"
        if rest.startswith(_PLATFORM_PREFIXES):
            platform_pids.add(pid)
    etcd_pid = get_first_line(sections, "etcd").partition(" ")[0]
    for line in sections.get("process", ()):
        fields = line.split(" ", 5)
        if len(fields) == 6 and fields[0] != etcd_pid:
            number, ticks, written, pages, _ = _parse_numbers(line, 5)
            name, owner = sanitize(fields[5], 20), sanitize(owners.get(fields[0], ""), 130)
            cpu = ticks / (hertz or 100) / seconds
            vital = fields[0] in platform_pids or name.startswith(_VITAL_PROCESS_PREFIXES)
            yield ProcessLoad(
                int(number), name, owner, cpu, written / seconds, int(pages * page_bytes), vital
            )
