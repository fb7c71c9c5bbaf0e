"""The faults. Each is injected on one host, and registers its cleanup on a stack."""

import json
import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from etcdtui.child_processes import processes
from etcdtui.lab.members import MemberGateway
from tests.bench.faults import clients
from tests.bench.faults.hosts import DISK_MOUNT, ControlPlane, Host

CPU_GROUPS = Path("/sys/fs/cgroup/cpu")
NEIGHBOUR, HOG, READER = "log-shipper", "image-builder", "virus-scanner"
_WRITE_LOOP_SCRIPT = """import os, sys
file, chunk = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT), b"x" * int(sys.argv[2])
while True:
    os.pwrite(file, chunk, 0)
    os.fdatasync(file)
"""
_READ_LOOP_SCRIPT = """import mmap, os, sys
with open(sys.argv[1], "wb") as file:
    file.write(b"x" * (64 << 20))
    os.fsync(file.fileno())
file, buffer = os.open(sys.argv[1], os.O_RDONLY | os.O_DIRECT), mmap.mmap(-1, 16 << 20)
while True:
    os.preadv(file, [buffer], 0)
"""
FAULT_SETTLE_SECONDS = 12.0  # from injecting the fault to the diagnosis
INTERMITTENT_SETTLE_SECONDS = 34.0
CYCLE_SECONDS = 11.0  # of a fault that comes and goes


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


def start_reading_neighbour(target: FaultTarget) -> list[str]:
    target.run_program(READER, _READ_LOOP_SCRIPT, target.host.node.local_path(f"{DISK_MOUNT}/archive"))
    return [READER]


def pause_etcd(target: FaultTarget) -> list[str]:
    pid = target.plane.lab.fleet.get_host(target.host.node.name).kubelet.pid
    assert pid is not None
    target.cleanup.callback(os.kill, pid, signal.SIGCONT)
    os.kill(pid, signal.SIGSTOP)
    return []


def stall_flushes(target: FaultTarget) -> list[str]:
    target.cleanup.callback(target.host.delay_flushes, 0)
    target.host.delay_flushes(0.3)
    return []


def delay_all_flushes(target: FaultTarget) -> list[str]:
    for host in target.plane.hosts:
        delay_flushes(replace(target, host=host, severe=False))
    return []


def cut_off_beside_slow_leader(target: FaultTarget) -> list[str]:
    delay_flushes(replace(target, host=target.plane.find_leader(), severe=False))
    ports = [peer.node.peer_port for peer in target.link_peers]
    target.cleanup.callback(target.plane.delay_links, "[]")
    # The relay holds data back for this long, so the cluster recovers soon after the case.
    target.plane.delay_links(json.dumps([[target.host.node.peer_port, port, 25] for port in ports]))
    return []


def starve_beside_large_lists(target: FaultTarget) -> list[str]:
    start_large_lists(replace(target, severe=False))
    return start_cpu_hog(target)


def start_watches(target: FaultTarget) -> list[str]:
    target.cleanup.enter_context(clients.watch_everything(target.plane, target.host.node, 3000))
    return []


def start_clients(count: int, send: Callable[[MemberGateway, int], object], target: FaultTarget) -> list[str]:
    target.cleanup.callback(clients.compact_history, target.plane)
    target.cleanup.enter_context(clients.run_clients_in_process(target.host.node, count, send))
    return []


def write_large_value(gateway: MemberGateway, number: int) -> None:
    gateway.post("/v3/kv/put", clients.build_spread_put(number % 50, 900_000))
    time.sleep(0.1)  # keeps the database below its quota


def start_bursts(target: FaultTarget) -> list[str]:
    target.cleanup.enter_context(clients.repeat_in_thread(lambda: clients.send_burst(target.host.node), 14.5))
    return []


def inject_at_times(
    inject: Callable[[FaultTarget], list[str]], seconds: float, target: FaultTarget
) -> list[str]:
    """Inject a fault for ``seconds`` in every cycle."""

    def inject_once() -> None:
        with ExitStack() as cleanup:
            inject(replace(target, cleanup=cleanup))
            time.sleep(seconds)

    inject_once()
    target.cleanup.enter_context(clients.repeat_in_thread(inject_once, CYCLE_SECONDS))
    return []


@dataclass(frozen=True, slots=True)
class Fault:
    """A fault and its expected cause. ``inject`` returns names; a culprit of the kind ``culprit`` must
    contain one of them. ``other_causes`` are right too, on any member.
    """

    name: str
    inject: Callable[[FaultTarget], list[str]]
    cause: str
    culprit: str = ""
    other_causes: tuple[str, ...] = ()
    settle_seconds: float = FAULT_SETTLE_SECONDS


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


def _make_intermittent(
    name: str, inject: Callable[[FaultTarget], list[str]], seconds: float, cause: str
) -> Fault:
    inject_in_cycles = partial(inject_at_times, inject, seconds)
    return Fault(f"{name}-at-times", inject_in_cycles, cause, settle_seconds=INTERMITTENT_SETTLE_SECONDS)


INTERMITTENT_FAULTS = (
    _make_intermittent("flushes", stall_flushes, 3, "slow-disk"),
    _make_intermittent("stalls", delay_flushes, 3, "slow-disk"),
    _make_intermittent("link", delay_link, 3, "slow-network"),
    _make_intermittent("pauses", pause_etcd, 0.8, "slow"),
    _make_intermittent("lists", start_large_lists, 3, "expensive-requests"),
)
FOLLOWER_FAULTS = (
    Fault("reader", start_reading_neighbour, "slow-disk", "process"),
    Fault("shared-storage", delay_all_flushes, "slow-disk", other_causes=("slow-disk",)),
    Fault("cut-and-flushes", cut_off_beside_slow_leader, "cut-off", other_causes=("slow-disk",)),
    Fault("cpu-and-lists", starve_beside_large_lists, "short-of-cpu", other_causes=("expensive-requests",)),
    Fault("small-reads", partial(start_clients, 32, clients.read_secrets_one_by_one), "expensive-requests"),
    Fault("searches", partial(start_clients, 3, clients.search_secrets), "expensive-requests"),
    Fault("watches", start_watches, "expensive-requests"),
    Fault("transactions", partial(start_clients, 32, clients.write_in_bulk), "write-load"),
    Fault("values", partial(start_clients, 3, write_large_value), "write-load"),
    Fault("deletes", partial(start_clients, 32, clients.create_and_delete), "write-load"),
    Fault("leases", partial(start_clients, 48, clients.grant_and_revoke_lease), "write-load"),
    Fault("burst", start_bursts, "nothing"),
)
CASES = (
    *(
        Case(fault, on_leader, severe)
        for fault in FAULTS
        for on_leader in (False, True)
        for severe in (False, True)
    ),
    *(Case(fault, on_leader, severe=True) for fault in INTERMITTENT_FAULTS for on_leader in (False, True)),
    *(Case(fault, on_leader=False, severe=True) for fault in FOLLOWER_FAULTS),
)
