"""The directories, ports and names of a lab, all chosen before anything starts."""

from __future__ import annotations

import errno
import random
import re
import socket
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.lab.releases import DEFAULT, LabRelease

LOOPBACK = "127.0.0.1"
# Below the usual ephemeral ranges, so that no outgoing connection can use the port of a stopped member.
PORT_RANGE = range(20000, 32000)

POD_CERTIFICATES = "/etc/kubernetes/static-pod-certs"
HOST_CERTIFICATES = "/etc/kubernetes/static-pod-resources/etcd-certs"
MANIFESTS = "/etc/kubernetes/manifests"
RESOURCES = "/etc/kubernetes/static-pod-resources"
SCRIPTS = f"{HOST_CERTIFICATES}/configmaps/etcd-scripts"
DATA = "/var/lib/etcd"
DATABASE = f"{DATA}/member/snap/db"
OVN = "/var/lib/ovn-ic/etc"
HOME = "/var/home/core"
BIN = "/usr/local/bin"
KUBELET_STATE = "/run/kubelet.json"
CONTAINERS = "/run/containers"  # one line per container, with its names
LAB_MARKS = "/etc/lab"
CONTAINER_TOOLS = "/usr/libexec/lab-container"  # on the PATH of containers, before the image
KUBELET_STOPPED = f"{LAB_MARKS}/kubelet-stopped"
HTTP_PORT = f"{LAB_MARKS}/http-port"
HTTP_FIREWALL = f"{LAB_MARKS}/http-firewall"
QUOTA = f"{LAB_MARKS}/quota"  # holds the database quota in bytes, if it is not the default
KINDS = ("peer", "serving", "serving-metrics")


@dataclass(frozen=True, slots=True)
class Node:
    """A control plane host, with its name, the local directory that is its ``/``, and its ports.

    ``has_split_certs`` means that each kind of certificate has its own directory, as in 4.5.
    """

    name: str
    root: Path
    client: int
    peer: int
    metrics: int
    ssh: int
    split: bool = False
    address: str = LOOPBACK

    def at(self, path: str) -> Path:
        """Return the local path for a path on this host."""
        return self.root / path.lstrip("/")

    @property
    def ports(self) -> tuple[int, int, int, int]:
        """The ports of all its services."""
        return self.client, self.peer, self.metrics, self.ssh

    @property
    def shell_name(self) -> str:
        return re.sub(r"[^A-Za-z0-9_]", "_", self.name)

    @property
    def client_url(self) -> str:
        return f"https://{self.address}:{self.client}"

    @property
    def peer_url(self) -> str:
        return f"https://{self.address}:{self.peer}"

    @property
    def metrics_url(self) -> str:
        return f"https://{self.address}:{self.metrics}"

    @property
    def http(self) -> int:
        """etcd's HTTP port: the client port, unless a separate one is configured."""
        try:
            return int(self.at(HTTP_PORT).read_text())
        except (OSError, ValueError):
            return self.client

    @property
    def bundle(self) -> str:
        """The path of the CA bundle that etcd trusts, relative to the certificates directory."""
        return f"configmaps/{'etcd-serving-ca/ca' if self.split else 'etcd-all-bundles/server-ca'}-bundle.crt"

    def stem(self, kind: str) -> str:
        """Return the path of a certificate and its key in the certificates directory, without the suffix."""
        return f"secrets/etcd-all-{kind if self.split else 'certs'}/etcd-{kind}-{self.name}"

    @property
    def ca(self) -> Path:
        return self.at(f"{HOST_CERTIFICATES}/{self.bundle}")

    def certificate(self, kind: str) -> tuple[Path, Path]:
        """Return the paths of a certificate and its key. ``kind`` is peer, serving or serving-metrics."""
        stem = f"{HOST_CERTIFICATES}/{self.stem(kind)}"
        return self.at(f"{stem}.crt"), self.at(f"{stem}.key")


@dataclass(frozen=True, slots=True)
class Plan:
    """The directories, nodes and ports of a lab. ``identity`` marks the lab's processes."""

    directory: Path
    identity: str
    nodes: tuple[Node, ...]
    api_port: int
    user: str
    version: str
    era: LabRelease = DEFAULT
    timezone: str = ""  # of its hosts, such as Asia/Taipei; empty means this machine's

    @property
    def image(self) -> Path:
        """The directory with the programs of the etcd image."""
        return self.directory / "image"

    @property
    def config(self) -> Path:
        return self.directory / "clusters.toml"

    @property
    def backups(self) -> Path:
        """The directory for downloaded backups, as on the user's own machine."""
        return self.directory / "backups"

    @property
    def outside(self) -> Path:
        """The directory of a backup store that stands in for a share on another machine."""
        return self.directory / "outside"

    @property
    def kubeconfig(self) -> Path:
        return self.directory / "kubeconfig"

    @property
    def operator_key(self) -> Path:
        return self.directory / "operator_ed25519"

    @property
    def known_hosts(self) -> Path:
        return self.directory / "known_hosts"

    @property
    def api_url(self) -> str:
        return f"https://{LOOPBACK}:{self.api_port}"

    @property
    def client_urls(self) -> str:
        return ",".join(node.client_url for node in self.nodes)


def lab_file(directory: Path) -> Path:
    """Return the path of the file that marks a directory as a lab and holds its control port."""
    return directory / "lab.json"


def plan(
    directory: Path,
    *,
    nodes: int,
    identity: str,
    user: str,
    version: str,
    era: LabRelease = DEFAULT,
    timezone: str = "",
) -> Plan:
    """Choose the names and free ports for a lab in ``directory``."""
    ports = free_ports(nodes * 4 + 1)
    return Plan(
        directory=directory,
        identity=identity,
        nodes=tuple(
            numbered(directory, n, [ports.pop() for _ in range(4)], era) for n in range(1, nodes + 1)
        ),
        api_port=ports.pop(),
        user=user,
        version=version,
        era=era,
        timezone=timezone,
    )


def numbered(
    directory: Path, number: int, ports: Sequence[int] | None = None, era: LabRelease = DEFAULT
) -> Node:
    """Return the host with this number. It gets free ports unless ``ports`` is given."""
    name = f"masternode{number}"
    client, peer, metrics, ssh = ports or free_ports(4)
    root = directory / "nodes" / name
    return Node(name, root, client, peer, metrics, ssh, split="split" in era.has)


def _reserved(port: int) -> bool:
    """Reserve a port against other labs that are starting, and return whether that succeeded.

    The reservation lasts until this process exits.
    """
    if sys.platform == "linux":  # abstract socket names exist only there
        holder = socket.socket(socket.AF_UNIX)
        try:
            holder.bind(f"\0etcdtui-lab-port-{port}")
        except OSError:
            holder.close()
            return False
        holder.detach()
    return True


def free_ports(count: int) -> list[int]:
    """Return ``count`` free ports, each tested by binding to it. Raises NotAllowed."""
    ports: list[int] = []
    for port in random.sample(PORT_RANGE, min(len(PORT_RANGE), 1000 + count)):
        with socket.socket() as probe:
            try:
                probe.bind((LOOPBACK, port))
            except OSError as exc:
                if exc.errno not in (errno.EADDRINUSE, errno.EACCES):
                    raise NotAllowed(f"The lab cannot bind ports on {LOOPBACK}: {exc.strerror}.") from exc
                continue
        if not _reserved(port):
            continue
        ports.append(port)
        if len(ports) == count:
            return ports
    raise NotAllowed(f"Cannot find {count} free ports between {PORT_RANGE.start} and {PORT_RANGE.stop}.")
