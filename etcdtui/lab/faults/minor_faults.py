"""Minor faults of running hosts and the API server, with their repairs: SSH, certificates, disks and sudo."""

import contextlib
import shutil
from pathlib import Path

from etcdtui.lab import host_files, paths
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.paths import LabNode
from etcdtui.lab.supervisor import LabSupervisor


@register_action("freeze-ssh", ActionTarget.RUNNING_HOST)
def freeze_ssh(lab: LabSupervisor, host: LabHost) -> str:
    """Freeze a node's SSH server, its sessions and the commands that they run."""
    host.ssh.freeze()
    return f"SSH on {host.node.name} is frozen."


@register_action("thaw-ssh", ActionTarget.RUNNING_HOST)
def thaw_ssh(lab: LabSupervisor, host: LabHost) -> str:
    """Undo freeze-ssh."""
    host.ssh.thaw()
    return f"SSH on {host.node.name} is responding again."


@register_action("stop-ssh", ActionTarget.RUNNING_HOST)
def stop_ssh(lab: LabSupervisor, host: LabHost) -> str:
    """Stop a node's SSH server and its sessions, so that connections are refused."""
    host.ssh.stop()
    return f"SSH on {host.node.name} is stopped."


@register_action("start-ssh", ActionTarget.RUNNING_HOST)
def start_ssh(lab: LabSupervisor, host: LabHost) -> str:
    """Start the SSH server of a node again."""
    host.ssh.start()
    return f"SSH on {host.node.name} is started."


@register_action("api-down", ActionTarget.LAB)
def stop_api(lab: LabSupervisor) -> str:
    """Stop the API server, so that connections are refused."""
    lab.api_enabled = False
    lab.api.stop()
    return "The API server is down."


@register_action("api-up", ActionTarget.LAB)
def start_api(lab: LabSupervisor) -> str:
    """Start the API server again."""
    lab.api_enabled = True
    lab.api.start()
    return "The API server is up."


@register_action("fill-disk", ActionTarget.RUNNING_HOST)
def fill_disk(lab: LabSupervisor, host: LabHost) -> str:
    """Make df on a node show a full disk, until the old data that fills it is deleted."""
    filler = get_old_data_path(host)
    filler.mkdir(parents=True, exist_ok=True)
    (filler / "db").write_bytes(bytes(8 << 20))
    get_marker_path(host.node, "disk-full").write_text(str(filler))
    return f"The disk of {host.node.name} looks full."


@register_action("crowd-disk", ActionTarget.RUNNING_HOST)
def nearly_fill_disk(lab: LabSupervisor, host: LabHost) -> str:
    """Make df on a node show an almost full disk, until the old data that fills it is deleted."""
    get_marker_path(host.node, "disk-crowded").touch()
    fill_disk(lab, host)
    return f"The disk of {host.node.name} looks almost full."


@register_action("free-disk", ActionTarget.RUNNING_HOST)
def free_disk(lab: LabSupervisor, host: LabHost) -> str:
    """Undo fill-disk and crowd-disk."""
    get_marker_path(host.node, "disk-crowded").unlink(missing_ok=True)
    get_marker_path(host.node, "disk-full").unlink(missing_ok=True)
    shutil.rmtree(get_old_data_path(host), ignore_errors=True)
    return f"The disk of {host.node.name} has free space again."


@register_action("greet", ActionTarget.LAB)
def enable_shell_greeting(lab: LabSupervisor) -> str:
    """Make the shells on all hosts print a greeting before and after every command."""
    for host in lab.fleet.hosts:
        get_marker_path(host.node, "greeting").touch()
    return "The shells now print a greeting."


@register_action("wrong-cert", ActionTarget.RUNNING_HOST)
def install_untrusted_cert(lab: LabSupervisor, host: LabHost) -> str:
    """Give etcd on a node a serving certificate from an unknown authority, and restart it."""
    reissue_certificate(host.node, CertificateAuthority("a-stranger"), "serving")
    host.kubelet.restart()
    return f"etcd on {host.node.name} is using an untrusted serving certificate."


@register_action("expire-cert", ActionTarget.RUNNING_HOST)
def expire_cert(lab: LabSupervisor, host: LabHost) -> str:
    """Give etcd on a node a serving certificate that expired an hour ago, and restart it."""
    reissue_certificate(host.node, lab.authority, "serving", days=-1 / 24)
    host.kubelet.restart()
    return f"The serving certificate of etcd on {host.node.name} has expired."


@register_action("expire-peer-cert", ActionTarget.RUNNING_HOST)
def expire_peer_cert(lab: LabSupervisor, host: LabHost) -> str:
    """Give etcd on a node a peer certificate that expired an hour ago, and restart it."""
    reissue_certificate(host.node, lab.authority, "peer", days=-1 / 24)
    host.kubelet.restart()
    return f"The peer certificate of etcd on {host.node.name} has expired."


@register_action("aging-cert", ActionTarget.RUNNING_HOST)
def install_expiring_cert(lab: LabSupervisor, host: LabHost) -> str:
    """Give etcd on a node a serving certificate that expires in two weeks, and restart it."""
    reissue_certificate(host.node, lab.authority, "serving", days=14)
    host.kubelet.restart()
    return f"The serving certificate of etcd on {host.node.name} expires in 14 days."


@register_action("right-cert", ActionTarget.RUNNING_HOST)
def restore_certs(lab: LabSupervisor, host: LabHost) -> str:
    """Undo wrong-cert, expire-cert, expire-peer-cert and aging-cert.

    etcd is not restarted if it already has the right certificates.
    """
    certificates = lab.certificate_secrets.get_certificates(host.node)
    wrong_kinds = {
        kind
        for kind, certificate in certificates.items()
        if not certificate.matches_files(*host.node.get_certificate_paths(kind))
    }
    for kind in wrong_kinds:
        certificates[kind].write(*host.node.get_certificate_paths(kind))
    if wrong_kinds:
        host.kubelet.restart()
    return f"etcd on {host.node.name} is using a valid certificate."


@register_action("progressing", ActionTarget.LAB)
def start_operator_rollout(lab: LabSupervisor) -> str:
    """Make the etcd operator report that it is in the middle of a rollout."""
    return _set_progressing(lab, True, "The etcd operator is progressing.")


@register_action("settled", ActionTarget.LAB)
def finish_operator_rollout(lab: LabSupervisor) -> str:
    """Undo progressing."""
    return _set_progressing(lab, False, "The etcd operator has settled.")


@register_action("no-script", ActionTarget.RUNNING_HOST)
def remove_backup_script(lab: LabSupervisor, host: LabHost) -> str:
    """Remove cluster-backup.sh from a node."""
    script = host.node.local_path(f"{paths.BIN_DIR}/cluster-backup.sh")
    saved_copy = get_marker_path(host.node, "cluster-backup.sh")
    with contextlib.suppress(FileNotFoundError):
        script.rename(saved_copy)
    return f"{host.node.name} has no cluster-backup.sh."


@register_action("script", ActionTarget.RUNNING_HOST)
def restore_backup_script(lab: LabSupervisor, host: LabHost) -> str:
    """Undo no-script."""
    script = host.node.local_path(f"{paths.BIN_DIR}/cluster-backup.sh")
    saved_copy = get_marker_path(host.node, "cluster-backup.sh")
    with contextlib.suppress(FileNotFoundError):
        saved_copy.rename(script)
    return f"{host.node.name} has cluster-backup.sh again."


@register_action("sudo-password", ActionTarget.RUNNING_HOST)
def require_sudo_password(lab: LabSupervisor, host: LabHost) -> str:
    """Make sudo on a node ask for a password."""
    get_marker_path(host.node, "sudo-wants-password").touch()
    return f"sudo on {host.node.name} now asks for a password."


@register_action("sudo-free", ActionTarget.RUNNING_HOST)
def allow_passwordless_sudo(lab: LabSupervisor, host: LabHost) -> str:
    """Undo sudo-password."""
    get_marker_path(host.node, "sudo-wants-password").unlink(missing_ok=True)
    return f"sudo on {host.node.name} no longer asks for a password."


def get_old_data_path(host: LabHost) -> Path:
    """Return the path of the data that an earlier member replacement left behind."""
    return host.node.local_path(f"{paths.DATA_DIR}-replaced-2026-03-11_021500")


def get_marker_path(node: LabNode, name: str) -> Path:
    """Return the path of a marker file, which changes how a simulated tool behaves or holds removed data."""
    return node.local_path(f"{paths.MARKERS_DIR}/{name}")


def reissue_certificate(
    node: LabNode, authority: CertificateAuthority, kind: str, days: float = 1095
) -> None:
    """Write a new certificate to the host without changing its secret."""
    host_files.issue_etcd_certificate(node, authority, kind, days).write(*node.get_certificate_paths(kind))


def _set_progressing(lab: LabSupervisor, is_progressing: bool, message: str) -> str:
    lab.operator.progressing = is_progressing
    return message
