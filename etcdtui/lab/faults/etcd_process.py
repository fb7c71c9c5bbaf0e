"""Faults of the etcd process and its startup: stopped, frozen, slow, hung, or missing its manifest."""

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

TIME_WAIT = 60.0  # how long Linux keeps the ports of closed connections
HANGS = 600.0  # how long a start appears to have hung; the real kubelet allows 190
BEGINS = 30.0  # seconds for the start script to get as far as running etcd


@action("stop", On.RUNNING)
def stop(lab: Supervisor, host: Host) -> str:
    """Stop etcd on a node and keep it stopped."""
    host.slowness.end()
    host.kubelet.hold(True)
    return f"etcd on {host.node.name} is stopped."


@action("start", On.RUNNING)
def start(lab: Supervisor, host: Host) -> str:
    """Start etcd on a node again; undoes stop, freeze, slow and hang-start."""
    host.slowness.end()
    host.kubelet.database_lock.release()
    _signal(host, signal.SIGCONT)
    host.kubelet.hold(False)
    return f"etcd on {host.node.name} is started."


@action("freeze", On.RUNNING)
def freeze(lab: Supervisor, host: Host) -> str:
    """Freeze etcd on a node: its port accepts connections, but nothing responds."""
    host.slowness.end()
    _signal(host, signal.SIGSTOP)
    return f"etcd on {host.node.name} is frozen."


@action("thaw", On.RUNNING)
def thaw(lab: Supervisor, host: Host) -> str:
    """Resume a frozen or slow etcd."""
    host.slowness.end()
    _signal(host, signal.SIGCONT)
    return f"etcd on {host.node.name} is running again."


@action("slow", On.RUNNING)
def slow(lab: Supervisor, host: Host) -> str:
    """Make etcd on a node respond slowly, without dropping out of the cluster."""
    host.slowness.begin()
    return f"etcd on {host.node.name} is slow."


@action("slow-disk", On.RUNNING)
def slow_disk(lab: Supervisor, host: Host) -> str:
    """Delay every flush of etcd on a node; needs strace."""
    host.slowness.delay_flushes()
    return f"The disk of {host.node.name} is slow."


@action("fast", On.RUNNING)
def fast(lab: Supervisor, host: Host) -> str:
    """Undo slow and slow-disk."""
    host.slowness.end()
    return f"etcd on {host.node.name} is back to normal speed."


@action("crash", On.RUNNING)
def crash(lab: Supervisor, host: Host) -> str:
    """Kill etcd on a node once; the kubelet restarts it."""
    _signal(host, signal.SIGKILL)
    return f"etcd on {host.node.name} was killed."


@action("manifest-away", On.RUNNING)
def manifest_away(lab: Supervisor, host: Host) -> str:
    """Move etcd's static pod manifest to the core user's home directory, as people do to stop it."""
    source, target = _manifests(host)
    with contextlib.suppress(FileNotFoundError):
        source.rename(target)
    return f"etcd's manifest on {host.node.name} was moved away."


@action("manifest-back", On.RUNNING)
def manifest_back(lab: Supervisor, host: Host) -> str:
    """Undo manifest-away."""
    source, target = _manifests(host)
    if target.exists() and not source.exists():
        target.rename(source)
    return f"etcd's manifest is back on {host.node.name}."


def _manifests(host: Host) -> tuple[Path, Path]:
    """Return the manifest's regular path and the path that users move it to."""
    name = "etcd-pod.yaml"
    return host.node.at(f"{places.MANIFESTS}/{name}"), host.node.at(f"{places.HOME}/{name}")


@action("hang-start", On.RUNNING)
def hang_start(lab: Supervisor, host: Host) -> str:
    """Make etcd on a node look stuck in startup for ten minutes, waiting on a locked database."""
    if not host.node.at(places.DATABASE).is_file():
        raise NotAllowed(f"{host.node.name} has no etcd data to lock.")
    host.slowness.end()
    host.kubelet.restart(hangs=HANGS)
    # Wait until etcd itself is running. Before that, the container would look as if it had spent all that
    # time waiting for something else.
    end = time.monotonic() + BEGINS
    while not _runs(host) and time.monotonic() < end:
        time.sleep(0.05)
    return f"etcd on {host.node.name} is stuck in startup."


@action("slow-start", On.RUNNING)
def slow_start(lab: Supervisor, host: Host) -> str:
    """Restart etcd on a node as slowly as a real host does: its ports stay in use for a minute."""
    host.kubelet.ports_taken = TIME_WAIT
    host.kubelet.restart()
    return f"etcd on {host.node.name} waits {TIME_WAIT:.0f} s for its ports whenever it is restarted."


@action("quick-start", On.RUNNING)
def quick_start(lab: Supervisor, host: Host) -> str:
    """Undo slow-start."""
    host.kubelet.ports_taken = 0.0
    host.kubelet.restart()
    return f"etcd on {host.node.name} starts without delay again."


def _runs(host: Host) -> bool:
    """Return whether the log shows that the start script has got as far as running etcd."""
    lines = host.kubelet.last_words("etcd", "etcd").splitlines()
    return any(line.startswith(("+ exec ", "{")) for line in lines)


def _signal(host: Host, number: int) -> None:
    pid = host.kubelet.pid
    if pid is None and number == signal.SIGSTOP:
        raise NotAllowed(
            f"etcd is not running on {host.node.name}.", f"Start it first with: start {host.node.name}"
        )
    if pid is not None:
        processes.signal_group(pid, number)
