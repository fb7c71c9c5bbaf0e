"""The faults. Each is injected on one host, and registers its cleanup on a stack."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from etcdtui.child_processes import processes
from tests.bench.faults import clients
from tests.bench.faults.hosts import DISK_MOUNT, ControlPlane, Host

CPU_GROUPS = Path("/sys/fs/cgroup/cpu")
NEIGHBOUR, HOG = "log-shipper", "image-builder"
_WRITE_LOOP_SCRIPT = """import os, sys
file, chunk = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), b"x" * int(sys.argv[2])
while True:
    os.pwrite(file, chunk, 0)
    os.fdatasync(file)
"""


@dataclass(frozen=True, slots=True)
class FaultTarget:
    plane: ControlPlane
    host: Host
    severe: bool
    cleanup: ExitStack

    @property
    def link_peers(self) -> list[Host]:
        """The hosts at the other end of a delayed link: all others if severe, else one (the leader if
        possible).
        """
        leader = self.plane.find_leader()
        others = sorted(
            (host for host in self.plane.hosts if host is not self.host), key=lambda host: host is not leader
        )
        return others if self.severe else others[:1]

    def run_program(self, name: str, source: str, *arguments: object) -> int:
        """Run Python on the host, as a process called ``name``; returns its ID."""
        program = self.host.node.local_path(f"/var/tmp/{name}")
        program.write_text(f"#!{sys.executable} -IS\n{source}")
        program.chmod(0o700)
        process = self.host.start(
            [str(program), *map(str, arguments)], os.environ, program.with_suffix(".log")
        )
        self.cleanup.callback(processes.stop_process_group, process, 0)
        return process.pid


def delay_flushes(target: FaultTarget) -> list[str]:
    target.cleanup.callback(target.host.delay_flushes, 0)
    target.host.delay_flushes(1.2 if target.severe else 0.04)
    return []


def start_noisy_neighbour(target: FaultTarget) -> list[str]:
    """The disk is as fast as ever, but etcd's writes queue behind those of another process."""
    chunk = 80_000_000 if target.severe else 4_000_000
    target.run_program(
        NEIGHBOUR, _WRITE_LOOP_SCRIPT, target.host.node.local_path(f"{DISK_MOUNT}/buffer"), chunk
    )
    return [NEIGHBOUR]


def start_cpu_hog(target: FaultTarget) -> list[str]:
    """Make etcd share one core with a process that has far more CPU shares."""
    etcd = target.plane.lab.fleet.get_host(target.host.node.name).kubelet.pid
    assert etcd is not None
    cgroup_line = next(
        line for line in Path("/proc/self/cgroup").read_text().split() if "cpu" in _parse_controllers(line)
    )
    parent = CPU_GROUPS / cgroup_line.partition(":/")[2]
    shared_group = parent / f"etcdtui-faults-{os.getpid()}"
    for group, shares in (
        (shared_group, 2048),
        (shared_group / "etcd", 100),
        (shared_group / "hog", 6000 if target.severe else 1000),
    ):
        group.mkdir()
        target.cleanup.callback(group.rmdir)
        (group / "cpu.shares").write_text(str(shares))
    cores = os.sched_getaffinity(0)
    _confine(target.run_program(HOG, "while True: pass"), shared_group / "hog", {max(cores)})
    target.cleanup.callback(_confine, etcd, parent, cores)
    _confine(etcd, shared_group / "etcd", {max(cores)})
    return []


def _parse_controllers(line: str) -> list[str]:
    return line.split(":")[1].split(",")


def _confine(pid: int, group: Path, cores: set[int]) -> None:
    with suppress(ProcessLookupError):
        (group / "cgroup.procs").write_text(str(pid))
        for thread in os.listdir(f"/proc/{pid}/task"):
            os.sched_setaffinity(int(thread), cores)


def delay_link(target: FaultTarget) -> list[str]:
    peers, seconds = target.link_peers, 0.3 if target.severe else 0.04
    target.cleanup.callback(target.plane.delay_links, "[]")
    target.plane.delay_links(
        json.dumps([[target.host.node.peer_port, peer.node.peer_port, seconds] for peer in peers])
    )
    return [peer.node.name for peer in peers]


def start_large_lists(target: FaultTarget) -> list[str]:
    """List 60 MB of secrets once a second, or from four clients without a pause."""
    for interval in (0.0,) * 4 if target.severe else (1.0,):
        lists = clients.repeat_in_thread(
            lambda: clients.list_secrets(target.plane, target.host.node), interval
        )
        target.cleanup.enter_context(lists)
    return ["secrets"]


def start_write_loop(target: FaultTarget) -> list[str]:
    """Up to 100 writes of 8 kB a second, or up to 400 of 32 kB."""
    target.cleanup.callback(clients.compact_history, target.plane)
    for size in (32_000,) * 4 if target.severe else (8000,):
        target.cleanup.enter_context(clients.rewrite_configmaps(target.host.node, size, 0.01))
    return ["configmaps"]


@dataclass(frozen=True, slots=True)
class Fault:
    """A fault and its expected cause. ``inject`` returns names; a culprit of the kind ``culprit`` must
    contain one of them.
    """

    name: str
    inject: Callable[[FaultTarget], list[str]]
    cause: str
    culprit: str = ""


@dataclass(frozen=True, slots=True)
class Case:
    fault: Fault
    on_leader: bool
    severe: bool

    @property
    def name(self) -> str:
        role, degree = "leader" if self.on_leader else "follower", "severe" if self.severe else "mild"
        return f"{self.fault.name}-{role}-{degree}"


FAULTS = (
    Fault("flushes", delay_flushes, "slow-disk"),
    Fault("neighbour", start_noisy_neighbour, "slow-disk", "process"),
    Fault("cpu", start_cpu_hog, "short-of-cpu"),
    Fault("link", delay_link, "slow-network", "member"),
    Fault("lists", start_large_lists, "expensive-requests", "resource"),
    Fault("writes", start_write_loop, "write-load", "resource"),
)
CASES = tuple(
    Case(fault, on_leader, severe)
    for fault in FAULTS
    for on_leader in (False, True)
    for severe in (False, True)
)
