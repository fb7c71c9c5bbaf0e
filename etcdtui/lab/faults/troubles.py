"""Minor faults of running hosts and the API server, with their repairs: SSH, certificates, disks and sudo."""

from __future__ import annotations

import contextlib
import shutil
from pathlib import Path

from etcdtui.lab import paths as places
from etcdtui.lab import tree
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.hosts.certificates import Authority
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.paths import Node
from etcdtui.lab.supervisor import Supervisor


@action("freeze-ssh", On.RUNNING)
def freeze_ssh(lab: Supervisor, host: Host) -> str:
    """Freeze a node's SSH server, its sessions and the commands that they run."""
    host.ssh.freeze()
    return f"SSH on {host.node.name} is frozen."


@action("thaw-ssh", On.RUNNING)
def thaw_ssh(lab: Supervisor, host: Host) -> str:
    """Undo freeze-ssh."""
    host.ssh.thaw()
    return f"SSH on {host.node.name} is responding again."


@action("stop-ssh", On.RUNNING)
def stop_ssh(lab: Supervisor, host: Host) -> str:
    """Stop a node's SSH server and its sessions, so that connections are refused."""
    host.ssh.stop()
    return f"SSH on {host.node.name} is stopped."


@action("start-ssh", On.RUNNING)
def start_ssh(lab: Supervisor, host: Host) -> str:
    """Start the SSH server of a node again."""
    host.ssh.start()
    return f"SSH on {host.node.name} is started."


@action("api-down", On.LAB)
def api_down(lab: Supervisor) -> str:
    """Stop the API server, so that connections are refused."""
    lab.api_wanted = False
    lab.api.stop()
    return "The API server is down."


@action("api-up", On.LAB)
def api_up(lab: Supervisor) -> str:
    """Start the API server again."""
    lab.api_wanted = True
    lab.api.start()
    return "The API server is up."


@action("fill-disk", On.RUNNING)
def fill_disk(lab: Supervisor, host: Host) -> str:
    """Make df on a node show a full disk, until the old data that fills it is deleted."""
    filler = old_data(host)
    filler.mkdir(parents=True, exist_ok=True)
    (filler / "db").write_bytes(bytes(8 << 20))
    mark(host.node, "disk-full").write_text(str(filler))
    return f"The disk of {host.node.name} looks full."


@action("crowd-disk", On.RUNNING)
def crowd_disk(lab: Supervisor, host: Host) -> str:
    """Make df on a node show an almost full disk, until the old data that fills it is deleted."""
    mark(host.node, "disk-crowded").touch()
    fill_disk(lab, host)
    return f"The disk of {host.node.name} looks almost full."


@action("free-disk", On.RUNNING)
def free_disk(lab: Supervisor, host: Host) -> str:
    """Undo fill-disk and crowd-disk."""
    mark(host.node, "disk-crowded").unlink(missing_ok=True)
    mark(host.node, "disk-full").unlink(missing_ok=True)
    shutil.rmtree(old_data(host), ignore_errors=True)
    return f"The disk of {host.node.name} has free space again."


@action("greet", On.LAB)
def greet(lab: Supervisor) -> str:
    """Make the shells on all hosts print a greeting before and after every command."""
    for host in lab.fleet.hosts:
        mark(host.node, "greeting").touch()
    return "The shells now print a greeting."


@action("wrong-cert", On.RUNNING)
def wrong_cert(lab: Supervisor, host: Host) -> str:
    """Give etcd on a node a serving certificate from an unknown authority, and restart it."""
    renew(host.node, Authority("a-stranger"), "serving")
    host.kubelet.restart()
    return f"etcd on {host.node.name} is using an untrusted serving certificate."


@action("expire-cert", On.RUNNING)
def expire_cert(lab: Supervisor, host: Host) -> str:
    """Give etcd on a node a serving certificate that expired an hour ago, and restart it."""
    renew(host.node, lab.authority, "serving", days=-1 / 24)
    host.kubelet.restart()
    return f"The serving certificate of etcd on {host.node.name} has expired."


@action("expire-peer-cert", On.RUNNING)
def expire_peer_cert(lab: Supervisor, host: Host) -> str:
    """Give etcd on a node a peer certificate that expired an hour ago, and restart it."""
    renew(host.node, lab.authority, "peer", days=-1 / 24)
    host.kubelet.restart()
    return f"The peer certificate of etcd on {host.node.name} has expired."


@action("aging-cert", On.RUNNING)
def aging_cert(lab: Supervisor, host: Host) -> str:
    """Give etcd on a node a serving certificate that expires in two weeks, and restart it."""
    renew(host.node, lab.authority, "serving", days=14)
    host.kubelet.restart()
    return f"The serving certificate of etcd on {host.node.name} expires in 14 days."


@action("right-cert", On.RUNNING)
def right_cert(lab: Supervisor, host: Host) -> str:
    """Undo wrong-cert, expire-cert, expire-peer-cert and aging-cert.

    etcd is not restarted if it already has the right certificates.
    """
    pairs = lab.keyring.pairs(host.node)
    wrong = {kind for kind, pair in pairs.items() if not pair.is_at(*host.node.certificate(kind))}
    for kind in wrong:
        pairs[kind].write(*host.node.certificate(kind))
    if wrong:
        host.kubelet.restart()
    return f"etcd on {host.node.name} is using a valid certificate."


@action("progressing", On.LAB)
def progressing(lab: Supervisor) -> str:
    """Make the etcd operator report that it is in the middle of a rollout."""
    return _rollout(lab, True, "The etcd operator is progressing.")


@action("settled", On.LAB)
def settled(lab: Supervisor) -> str:
    """Undo progressing."""
    return _rollout(lab, False, "The etcd operator has settled.")


@action("no-script", On.RUNNING)
def no_script(lab: Supervisor, host: Host) -> str:
    """Remove cluster-backup.sh from a node."""
    with contextlib.suppress(FileNotFoundError):
        host.node.at(f"{places.BIN}/cluster-backup.sh").rename(mark(host.node, "cluster-backup.sh"))
    return f"{host.node.name} has no cluster-backup.sh."


@action("script", On.RUNNING)
def script(lab: Supervisor, host: Host) -> str:
    """Undo no-script."""
    with contextlib.suppress(FileNotFoundError):
        mark(host.node, "cluster-backup.sh").rename(host.node.at(f"{places.BIN}/cluster-backup.sh"))
    return f"{host.node.name} has cluster-backup.sh again."


@action("sudo-password", On.RUNNING)
def sudo_password(lab: Supervisor, host: Host) -> str:
    """Make sudo on a node ask for a password."""
    mark(host.node, "sudo-wants-password").touch()
    return f"sudo on {host.node.name} now asks for a password."


@action("sudo-free", On.RUNNING)
def sudo_free(lab: Supervisor, host: Host) -> str:
    """Undo sudo-password."""
    mark(host.node, "sudo-wants-password").unlink(missing_ok=True)
    return f"sudo on {host.node.name} no longer asks for a password."


def old_data(host: Host) -> Path:
    """Return the path of the data that an earlier member replacement left behind."""
    return host.node.at(f"{places.DATA}-replaced-2026-03-11_021500")


def mark(node: Node, name: str) -> Path:
    """Return the path of a marker file, which changes how a simulated tool behaves or holds removed data."""
    return node.at(f"{places.LAB_MARKS}/{name}")


def renew(node: Node, authority: Authority, kind: str, days: float = 1095) -> None:
    """Write a new certificate to the host without changing its secret."""
    tree.issue(node, authority, kind, days).write(*node.certificate(kind))


def _rollout(lab: Supervisor, on: bool, said: str) -> str:
    lab.operator.progressing = on
    return said
