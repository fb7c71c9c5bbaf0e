"""The script that measures who uses a host's CPU, disk and memory, and the parser of its output."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd.client_load import parse_slow_ranges
from etcdtui.model.cluster.measurements.profile import DeviceLoad, EtcdLoad, HostLoad, ProcessLoad, SlowRange
from etcdtui.openshift.host.host_clock import first_time
from etcdtui.openshift.host.printed_values import by_word, first_line
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script
from etcdtui.text import clean

_SECTOR = 512  # the unit of /proc/diskstats for every device
_LINES = 500
_PLATFORM = ("openshift-", "kube-")  # of namespaces and of programs
_VITAL = ("systemd", "kubelet", "crio", "conmon", "sshd", "etcd", "ovs", "ovn", "NetworkManager", *_PLATFORM)

_Sections = Mapping[str, Sequence[str]]


def build_load_script(layout: Layout, seconds: float, limit: int) -> tuple[str, ...]:
    """Return the command that measures the load for ``seconds``.

    ``runtime_timeout`` limits each call to the container runtime.
    """
    words = (str(limit), f"{seconds:g}", layout.at(layout.data))
    return (*layout.sudo, "sh", "-c", script("look/load"), "etcdtui-load", *words)


def parse_load(stdout: bytes, host: str) -> tuple[HostLoad, tuple[SlowRange, ...]]:
    """Parse the output of the load script. Raises UnexpectedOutput unless it has two readings."""
    found = by_word(stdout.decode("utf-8", "replace").split("\n")[:_LINES])
    (seconds,) = _subtract(found, "uptime", 1)
    if "end" not in found or not seconds:
        raise UnexpectedOutput(f"The load of {host} cannot be read: its /proc gave no counters.")
    cpu = _subtract(found, "cpu", 8)
    ticks = sum(cpu) or 1.0
    (total,), (free,) = (_parse_numbers(first_line(found, f"Mem{k}:"), 1) for k in ("Total", "Available"))
    load = HostLoad(
        idle=(cpu[3] + cpu[4]) / ticks,
        steal=cpu[7] / ticks,
        memory_free=free / total if total else 1.0,
        device=_parse_device(found, seconds),
        etcd=_parse_etcd(found, seconds),
        others=tuple(_parse_others(found, seconds)),
    )
    return load, parse_slow_ranges(found.get("log", ()), first_time(found.get("date", ())))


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


def _subtract(found: _Sections, word: str, count: int) -> list[float]:
    """Return how much the counters of a line grew between the two readings."""
    lines = found.get(word) or [""]
    before, after = _parse_numbers(lines[0], count), _parse_numbers(lines[-1], count)
    return [max(0.0, new - old) for old, new in zip(before, after, strict=True)]


def _parse_device(found: _Sections, seconds: float) -> DeviceLoad | None:
    names = first_line(found, "disk").split()[2:3]
    if not names:
        return None
    *_, writes, _, sectors, write_ms, _, busy_ms = _subtract(found, "disk", 13)
    time = write_ms / 1000 / writes if writes else 0.0
    return DeviceLoad(
        clean(names[0], 32), sectors * _SECTOR / seconds, time, min(1, busy_ms / 1000 / seconds)
    )


def _parse_etcd(found: _Sections, seconds: float) -> EtcdLoad | None:
    if "etcd" not in found:
        return None
    _, _, written, _, faults = _parse_numbers(first_line(found, "etcd"), 5)
    running, waiting = (nanoseconds / 1e9 / seconds for nanoseconds in _subtract(found, "sched", 2))
    (periods,), (throttled,) = _subtract(found, "nr_periods", 1), _subtract(found, "nr_throttled", 1)
    return EtcdLoad(
        running, waiting, throttled / periods if periods else 0.0, faults / seconds, written / seconds
    )


def _parse_others(found: _Sections, seconds: float) -> Iterator[ProcessLoad]:
    hertz, page = _parse_numbers(first_line(found, "units"), 2)
    owners = {pid: lines[0] for pid, lines in by_word(found.get("unit", ())).items()}
    platform: set[str] = set()
    for pid, lines in by_word(found.get("pod", ())).items():
        pod, _, rest = lines[0].partition("_")  # POD_NAMESPACE_CONTAINER-ID.log
        owners[pid] = f"pod {rest.partition('_')[0]}/{pod}"
        if rest.startswith(_PLATFORM):
            platform.add(pid)
    own = first_line(found, "etcd").partition(" ")[0]
    for line in found.get("process", ()):
        words = line.split(" ", 5)
        if len(words) == 6 and words[0] != own:
            number, ticks, written, pages, _ = _parse_numbers(line, 5)
            name, owner = clean(words[5], 20), clean(owners.get(words[0], ""), 130)
            cpu = ticks / (hertz or 100) / seconds
            vital = words[0] in platform or name.startswith(_VITAL)
            yield ProcessLoad(int(number), name, owner, cpu, written / seconds, int(pages * page), vital)
