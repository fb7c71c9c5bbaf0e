"""Faults of etcd's process and of its start: stopped, frozen, slow, hanging, without a manifest."""

from __future__ import annotations

import contextlib
import signal
import time
from pathlib import Path

from etcdtui.children import processes
from etcdtui.errors import NotAllowed
from etcdtui.lab import paths as places
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.supervisor import Supervisor

TIME_WAIT = 60.0  # seconds for which Linux keeps the ports of closed connections
HANGS = 600.0  # seconds for which a start seems to have hung; the real kubelet allows 190
BEGINS = 30.0  # seconds for the start script to come to etcd


@action("stop", On.RUNNING)
def stop(lab: Supervisor, host: Host) -> str:
    """Stop etcd on a node and keep it stopped."""
    host.slowness.end()
    host.kubelet.hold(True)
    return f"etcd on {host.node.name} is stopped."


@action("start", On.RUNNING)
def start(lab: Supervisor, host: Host) -> str:
    """Start etcd on a node again; ends stop, freeze, slow and hang-start."""
    host.slowness.end()
    host.kubelet.database_lock.release()
    _signal(host, signal.SIGCONT)
    host.kubelet.hold(False)
    return f"etcd on {host.node.name} is started."


@action("freeze", On.RUNNING)
def freeze(lab: Supervisor, host: Host) -> str:
    """Stop etcd in its tracks: its port accepts, nobody answers."""
    host.slowness.end()
    _signal(host, signal.SIGSTOP)
    return f"etcd on {host.node.name} is frozen."


@action("thaw", On.RUNNING)
def thaw(lab: Supervisor, host: Host) -> str:
    """Let a frozen or slow etcd run on."""
    host.slowness.end()
    _signal(host, signal.SIGCONT)
    return f"etcd on {host.node.name} runs on."


@action("slow", On.RUNNING)
def slow(lab: Supervisor, host: Host) -> str:
    """Make etcd on a node answer late, without leaving the cluster."""
    host.slowness.begin()
    return f"etcd on {host.node.name} is slow."


@action("slow-disk", On.RUNNING)
def slow_disk(lab: Supervisor, host: Host) -> str:
    """Delay every flush of etcd on a node; needs strace."""
    host.slowness.delay_flushes()
    return f"The disk of {host.node.name} is slow."


@action("fast", On.RUNNING)
def fast(lab: Supervisor, host: Host) -> str:
    """End slow and slow-disk."""
    host.slowness.end()
    return f"etcd on {host.node.name} is as fast as ever."


@action("crash", On.RUNNING)
def crash(lab: Supervisor, host: Host) -> str:
    """Kill etcd on a node once; the kubelet restarts it."""
    _signal(host, signal.SIGKILL)
    return f"etcd on {host.node.name} was killed."


@action("manifest-away", On.RUNNING)
def manifest_away(lab: Supervisor, host: Host) -> str:
    """Move etcd's static pod manifest into the home of core, as people do to stop it."""
    source, target = _manifests(host)
    with contextlib.suppress(FileNotFoundError):
        source.rename(target)
    return f"etcd's manifest was taken away on {host.node.name}."


@action("manifest-back", On.RUNNING)
def manifest_back(lab: Supervisor, host: Host) -> str:
    """End manifest-away."""
    source, target = _manifests(host)
    if target.exists() and not source.exists():
        target.rename(source)
    return f"etcd's manifest is back on {host.node.name}."


def _manifests(host: Host) -> tuple[Path, Path]:
    """The manifest's regular path, and the one to which users move it."""
    name = "etcd-pod.yaml"
    return host.node.at(f"{places.MANIFESTS}/{name}"), host.node.at(f"{places.HOME}/{name}")


@action("hang-start", On.RUNNING)
def hang_start(lab: Supervisor, host: Host) -> str:
    """Let etcd on a node hang in its start, since ten minutes: its database is locked."""
    if not host.node.at(places.DATABASE).is_file():
        raise NotAllowed(f"{host.node.name} has no etcd data that could be locked.")
    host.slowness.end()
    host.kubelet.restart(hangs=HANGS)
    # Until etcd itself runs, its container would tell that it has waited for something else that long.
    end = time.monotonic() + BEGINS
    while not _runs(host) and time.monotonic() < end:
        time.sleep(0.05)
    return f"etcd on {host.node.name} hangs in its start."


@action("slow-start", On.RUNNING)
def slow_start(lab: Supervisor, host: Host) -> str:
    """Restart etcd on a node as slowly as a real host does: its ports stay taken for a minute."""
    host.kubelet.ports_taken = TIME_WAIT
    host.kubelet.restart()
    return f"etcd on {host.node.name} waits {TIME_WAIT:.0f} s for its ports whenever it is restarted."


@action("quick-start", On.RUNNING)
def quick_start(lab: Supervisor, host: Host) -> str:
    """End slow-start."""
    host.kubelet.ports_taken = 0.0
    host.kubelet.restart()
    return f"etcd on {host.node.name} starts at once."


def _runs(host: Host) -> bool:
    """Whether the start script has come to etcd, by the log."""
    lines = host.kubelet.last_words("etcd", "etcd").splitlines()
    return any(line.startswith(("+ exec ", "{")) for line in lines)


def _signal(host: Host, number: int) -> None:
    pid = host.kubelet.pid
    if pid is None and number == signal.SIGSTOP:
        raise NotAllowed(
            f"etcd does not run on {host.node.name}.", f"Start it first: start {host.node.name}."
        )
    if pid is not None:
        processes.signal_group(pid, number)
