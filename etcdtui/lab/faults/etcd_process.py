"""Faults of the etcd process and its startup: stopped, frozen, slow, hung, or missing its manifest."""

import contextlib
import os
import signal
import time
from pathlib import Path

from etcdtui.child_processes import processes
from etcdtui.errors import NotAllowed
from etcdtui.lab import paths
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.supervisor import LabSupervisor

TIME_WAIT_SECONDS = 60.0  # how long Linux keeps the ports of closed connections
APPARENT_HANG_SECONDS = 600.0  # how long a start appears to have hung; the real kubelet allows 190
START_SCRIPT_TIMEOUT = 30.0  # seconds for the start script to get as far as running etcd


@register_action("stop", ActionTarget.RUNNING_HOST)
def stop_etcd(lab: LabSupervisor, host: LabHost) -> str:
    """Stop etcd on a node and keep it stopped."""
    host.delay_injector.stop()
    host.kubelet.set_stopped(True)
    return f"etcd on {host.node.name} is stopped."


@register_action("start", ActionTarget.RUNNING_HOST)
def start_etcd(lab: LabSupervisor, host: LabHost) -> str:
    """Start etcd on a node again; undoes stop, freeze, slow and hang-start."""
    host.delay_injector.stop()
    host.kubelet.database_lock.release()
    _signal_etcd(host, signal.SIGCONT)
    host.kubelet.set_stopped(False)
    return f"etcd on {host.node.name} is started."


@register_action("freeze", ActionTarget.RUNNING_HOST)
def freeze_etcd(lab: LabSupervisor, host: LabHost) -> str:
    """Freeze etcd on a node: its port accepts connections, but nothing responds."""
    host.delay_injector.stop()
    _signal_etcd(host, signal.SIGSTOP)
    return f"etcd on {host.node.name} is frozen."


@register_action("thaw", ActionTarget.RUNNING_HOST)
def thaw_etcd(lab: LabSupervisor, host: LabHost) -> str:
    """Resume a frozen or slow etcd."""
    host.delay_injector.stop()
    _signal_etcd(host, signal.SIGCONT)
    return f"etcd on {host.node.name} is running again."


@register_action("slow", ActionTarget.RUNNING_HOST)
def slow_down_etcd(lab: LabSupervisor, host: LabHost) -> str:
    """Make etcd on a node respond slowly, without dropping out of the cluster."""
    host.delay_injector.start_pausing()
    return f"etcd on {host.node.name} is slow."


@register_action("slow-disk", ActionTarget.RUNNING_HOST)
def slow_down_disk(lab: LabSupervisor, host: LabHost) -> str:
    """Delay every flush of etcd on a node; needs strace."""
    host.delay_injector.delay_flushes()
    return f"The disk of {host.node.name} is slow."


@register_action("fast", ActionTarget.RUNNING_HOST)
def remove_slowdown(lab: LabSupervisor, host: LabHost) -> str:
    """Undo slow and slow-disk."""
    host.delay_injector.stop()
    return f"etcd on {host.node.name} is back to normal speed."


@register_action("crash", ActionTarget.RUNNING_HOST)
def crash_etcd(lab: LabSupervisor, host: LabHost) -> str:
    """Kill etcd on a node once; the kubelet restarts it."""
    _signal_etcd(host, signal.SIGKILL)
    return f"etcd on {host.node.name} was killed."


@register_action("manifest-away", ActionTarget.RUNNING_HOST)
def move_manifest_away(lab: LabSupervisor, host: LabHost) -> str:
    """Move etcd's static pod manifest to the core user's home directory, as people do to stop it."""
    active_path, moved_path = _get_manifest_paths(host)
    with contextlib.suppress(FileNotFoundError):
        active_path.rename(moved_path)
    return f"etcd's manifest on {host.node.name} was moved away."


@register_action("manifest-back", ActionTarget.RUNNING_HOST)
def move_manifest_back(lab: LabSupervisor, host: LabHost) -> str:
    """Undo manifest-away."""
    active_path, moved_path = _get_manifest_paths(host)
    if moved_path.exists() and not active_path.exists():
        moved_path.rename(active_path)
    return f"etcd's manifest is back on {host.node.name}."


def _get_manifest_paths(host: LabHost) -> tuple[Path, Path]:
    """Return the manifest's regular path and the path that users move it to."""
    active_path = host.node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml")
    moved_path = host.node.local_path(f"{paths.HOME_DIR}/etcd-pod.yaml")
    return active_path, moved_path


@register_action("hang-start", ActionTarget.RUNNING_HOST)
def hang_start(lab: LabSupervisor, host: LabHost) -> str:
    """Make etcd on a node look stuck in startup for ten minutes, waiting on a locked database."""
    if not host.node.local_path(paths.DATABASE_FILE).is_file():
        raise NotAllowed(f"{host.node.name} has no etcd data to lock.")
    host.delay_injector.stop()
    # A manifest that is newer than the container would mean that the kubelet is about to replace it.
    with contextlib.suppress(FileNotFoundError):
        manifest = host.node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml")
        written_at = min(manifest.stat().st_mtime, time.time() - 2 * APPARENT_HANG_SECONDS)
        os.utime(manifest, (written_at, written_at))
    host.kubelet.restart(hang_seconds=APPARENT_HANG_SECONDS)
    # Wait until etcd itself is running. Before that, the container would look as if it had spent all that
    # time waiting for something else.
    deadline = time.monotonic() + START_SCRIPT_TIMEOUT
    while not _has_script_started_etcd(host) and time.monotonic() < deadline:
        time.sleep(0.05)
    return f"etcd on {host.node.name} is stuck in startup."


@register_action("slow-start", ActionTarget.RUNNING_HOST)
def enable_slow_start(lab: LabSupervisor, host: LabHost) -> str:
    """Restart etcd on a node as slowly as a real host does: its ports stay in use for a minute."""
    host.kubelet.port_release_seconds = TIME_WAIT_SECONDS
    host.kubelet.restart()
    return f"etcd on {host.node.name} waits {TIME_WAIT_SECONDS:.0f} s for its ports whenever it is restarted."


@register_action("quick-start", ActionTarget.RUNNING_HOST)
def disable_slow_start(lab: LabSupervisor, host: LabHost) -> str:
    """Undo slow-start."""
    host.kubelet.port_release_seconds = 0.0
    host.kubelet.restart()
    return f"etcd on {host.node.name} starts without delay again."


def _has_script_started_etcd(host: LabHost) -> bool:
    """Return whether the log shows that the start script has got as far as running etcd."""
    lines = host.kubelet.read_log_tail("etcd", "etcd").splitlines()
    # "+ exec" is the shell's trace of the command that starts etcd, and etcd's own log lines are JSON.
    return any(line.startswith(("+ exec ", "{")) for line in lines)


def _signal_etcd(host: LabHost, signum: int) -> None:
    """Send a signal to etcd if it is running. Raises NotAllowed for SIGSTOP if it is not."""
    pid = host.kubelet.pid
    if pid is None and signum == signal.SIGSTOP:
        raise NotAllowed(
            f"etcd is not running on {host.node.name}.", f"Start it first with: start {host.node.name}"
        )
    if pid is not None:
        processes.signal_group(pid, signum)
