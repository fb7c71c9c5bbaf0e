"""A lab whose hosts each have their own processes and their own disk, with a relay between them.

All mounts are in namespaces of this process, and all helpers exit when their input ends, so nothing is left.
"""

import ctypes
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any
from unittest import mock

from etcdtui.child_processes import processes
from etcdtui.child_processes.reaper import Reaper
from etcdtui.lab import paths
from etcdtui.lab.host_programs import find_host_programs
from etcdtui.lab.hosts import kubelet
from etcdtui.lab.paths import LabNode
from etcdtui.lab.supervisor import LabSupervisor
from etcdtui.lab.timing import LabDelays
from etcdtui.lab.up import DEFAULT_KEY_COUNT

DISK_MOUNT = "/var/mnt/disk"  # where a host mounts the whole disk that holds etcd's data
_NEW_MOUNTS, _NEW_PIDS, _DETACH = 0x20000, 0x20000000, 2
_LIBC = ctypes.CDLL(None, use_errno=True)
_real_start_process = processes.start_process
# Without a journal, an fdatasync is one flush of the device. Process 1 has to reap orphans.
_BOOT_SCRIPT = """set -e
mkfs.ext4 -q -F -O ^has_journal -E nodiscard -N 1024 "$1"
mkdir -p "$2"; mount -o loop "$1" "$2"
mkdir -m 700 "$2/etcd"; mount --bind "$2/etcd" "$3"
echo ready; exec env --ignore-signal=CHLD cat"""

SendLine = Callable[[object], None]


@dataclass(frozen=True, slots=True)
class Host:
    """A host. ``init_pid`` is its process 1, in our PID namespace. ``delay_flushes`` takes seconds."""

    node: LabNode
    init_pid: int
    delay_flushes: SendLine

    def start(self, argv: Sequence[str], env: Mapping[str, str], log: Path) -> subprocess.Popen[bytes]:
        """Start a process on this host, as our own child."""
        enter = ["nsenter", f"--mount=/proc/{self.init_pid}/ns/mnt"]
        _enter_pid_namespace(self.init_pid)
        try:
            process = _real_start_process([*enter, *argv], env=env, log=log)
        finally:
            _enter_pid_namespace(os.getpid())
        _raise_priority(process.pid)
        return process


@dataclass(frozen=True, slots=True)
class ControlPlane:
    """The running lab. ``delay_links`` takes a line of input for the module ``links``."""

    lab: LabSupervisor
    hosts: tuple[Host, ...]
    delay_links: SendLine
    directory: Path

    def find_leader(self) -> Host:
        """Raises OSError while there is none."""
        for host in self.hosts:
            status = self.lab.monitor.post(host.node.name, "/v3/maintenance/status", {})
            if status.get("leader") == status["header"]["member_id"]:
                return host
        raise OSError("there is no leader")


@contextmanager
def run_control_plane() -> Iterator[ControlPlane]:
    """Call it before any thread is started."""
    _raise_on_errno(_LIBC.unshare(_NEW_MOUNTS))
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="etcdtui-faults-")))
        reaper = Reaper()
        stack.callback(reaper.finish)
        lab = LabSupervisor(
            directory / "lab",
            reaper,
            lambda _: None,
            node_count=3,
            etcd_dir=None,
            host_programs=find_host_programs(),
            ssh="openssh",
            pace=LabDelays(),
        )
        hosts = tuple(stack.enter_context(_boot_host(node, directory)) for node in lab.layout.nodes)
        relayed = [f"{host.node.peer_port}:{_move_peer_port(host.node)}:{host.init_pid}" for host in hosts]
        links = stack.enter_context(_run_helper([sys.executable, "-m", "tests.bench.faults.links", *relayed]))

        def start(argv: list[str], *, env: Mapping[str, str], log: Path, cwd: Path) -> object:
            return next(host for host in hosts if log.is_relative_to(host.node.root)).start(argv, env, log)

        stack.enter_context(mock.patch.object(processes, "start_process", start))
        stack.enter_context(mock.patch.object(kubelet, "asdict", _describe_container))
        stack.callback(lab.close)
        lab.start(DEFAULT_KEY_COUNT)
        yield ControlPlane(lab, hosts, _make_line_sender(links), directory)


@contextmanager
def _boot_host(node: LabNode, directory: Path) -> Iterator[Host]:
    fuse_mount = directory / f"{node.name}-disk"
    fuse_mount.mkdir()
    with ExitStack() as stack:
        stack.callback(_LIBC.umount2, os.fsencode(fuse_mount), _DETACH)
        disk = stack.enter_context(_run_helper([sys.executable, "-m", "tests.bench.faults.disk", fuse_mount]))
        boot = [
            "sh",
            "-c",
            _BOOT_SCRIPT,
            "boot",
            fuse_mount / "disk",
            node.local_path(DISK_MOUNT),
            node.local_path(paths.DATA_DIR),
        ]
        unshare = stack.enter_context(_run_helper(["unshare", "--pid", "--fork", "--mount-proc", *boot]))
        yield Host(node, processes.list_process_tree([unshare.pid])[1], _make_line_sender(disk))


@contextmanager
def _run_helper(argv: Sequence[Any]) -> Iterator[subprocess.Popen[str]]:
    """Run a helper that prints a line when it is ready, exits when its input ends, and ignores Ctrl-C."""
    with subprocess.Popen(
        argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        try:
            _raise_priority(process.pid)
            assert process.stdout is not None
            if not process.stdout.readline():
                raise OSError(f"{' '.join(map(str, argv[:3]))} did not start")
            yield process
        finally:
            process.communicate()


def _raise_priority(pid: int) -> None:
    """Keep hosts, disks and links from waiting for the clients and etcdtui, which stand in for other
    machines.
    """
    os.setpriority(os.PRIO_PROCESS, pid, -15)
    with suppress(FileNotFoundError):  # where sessions are scheduled as groups, only this counts
        Path(f"/proc/{pid}/autogroup").write_text("-15")


def _make_line_sender(process: subprocess.Popen[str]) -> SendLine:
    return lambda line: print(line, file=process.stdin, flush=True)


def _move_peer_port(node: LabNode) -> int:
    """Let etcd listen on another port than it advertises; returns that port."""
    (port,) = paths.find_free_ports(1)
    manifest, flag = node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml"), "--listen-peer-urls="
    moved = manifest.read_text().replace(flag + node.peer_url, f"{flag}https://{node.address}:{port}")
    manifest.write_text(moved)
    return port


def _describe_container(state: kubelet.ContainerState) -> dict[str, Any]:
    """Return the container's state with the process ID that it has on its host."""
    try:
        status = Path(f"/proc/{state.pid}/status").read_text()
    except OSError:
        return asdict(state)
    return {**asdict(state), "pid": int(status.partition("NSpid:")[2].splitlines()[0].split()[-1])}


def _enter_pid_namespace(pid: int) -> None:
    with open(f"/proc/{pid}/ns/pid", "rb") as namespace:
        _raise_on_errno(_LIBC.setns(namespace.fileno(), _NEW_PIDS))


def _raise_on_errno(result: int) -> None:
    if result:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
