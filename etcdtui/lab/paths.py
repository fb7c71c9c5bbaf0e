"""The directories, ports and names of a lab, all chosen before anything starts."""

import errno
import json
import random
import re
import socket
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from etcdtui.errors import NotAllowed
from etcdtui.lab.releases import DEFAULT_RELEASE, LabRelease

DEFAULT_STORE_NAME = "outside"  # scripts that use a lab may name it
DEMO_STORE_NAME = "nas"
LOOPBACK = "127.0.0.1"
# Below the usual ephemeral ranges, so that no outgoing connection can use the port of a stopped member.
PORT_RANGE = range(20000, 32000)
_PORTS_PER_NODE = 4  # client, peer, metrics and SSH

POD_CERTIFICATES_DIR = "/etc/kubernetes/static-pod-certs"
HOST_CERTIFICATES_DIR = "/etc/kubernetes/static-pod-resources/etcd-certs"
MANIFESTS_DIR = "/etc/kubernetes/manifests"
RESOURCES_DIR = "/etc/kubernetes/static-pod-resources"
SCRIPTS_DIR = f"{HOST_CERTIFICATES_DIR}/configmaps/etcd-scripts"
DATA_DIR = "/var/lib/etcd"
DATABASE_FILE = f"{DATA_DIR}/member/snap/db"
OVN_DIR = "/var/lib/ovn-ic/etc"
HOME_DIR = "/var/home/core"
BIN_DIR = "/usr/local/bin"
UPTIME_FILE = "/proc/uptime"
BOOT_ID_FILE = "/proc/sys/kernel/random/boot_id"
REBOOT_MARKER = "/run/reboot"  # written by systemctl
KUBELET_STATE_FILE = "/run/kubelet.json"
KUBELET_JOURNAL_FILE = "/var/log/kubelet.journal"
KUBELET_RESTART_MARKER = "/run/kubelet-restart"  # written by systemctl
CONTAINERS_FILE = "/run/containers"  # one line per container, with its names
STOP_REQUESTS_DIR = "/run/stop-requests"  # crictl names the containers without a process there
MARKERS_DIR = "/etc/lab"
CONTAINER_TOOLS_DIR = "/usr/libexec/lab-container"  # on the PATH of containers, before the image
KUBELET_STOPPED_MARKER = f"{MARKERS_DIR}/kubelet-stopped"
HTTP_PORT_MARKER = f"{MARKERS_DIR}/http-port"
HTTP_FIREWALL_MARKER = f"{MARKERS_DIR}/http-firewall"
HTTP_BYPASS_MARKER = f"{MARKERS_DIR}/http-bypass"  # the host itself is not behind that firewall
FOUNDED_MARKER = "/var/log/etcd/founded"  # from then on, a first pod without data founds no cluster
QUOTA_MARKER = f"{MARKERS_DIR}/quota"  # holds the database quota in bytes, if it is not the default
CERTIFICATE_KINDS = ("peer", "serving", "serving-metrics")


@dataclass(frozen=True, slots=True)
class LabNode:
    """A control plane host, with its name, the local directory that is its ``/``, and its ports.

    ``has_split_certs`` means that each kind of certificate has its own directory, as in 4.5.
    """

    name: str
    root: Path
    client_port: int
    peer_port: int
    metrics_port: int
    ssh_port: int
    has_split_certs: bool = False
    address: str = LOOPBACK

    def local_path(self, path: str) -> Path:
        """Return the local path for a path on this host."""
        return self.root / path.lstrip("/")

    @property
    def ports(self) -> tuple[int, int, int, int]:
        """The ports of all its services."""
        return self.client_port, self.peer_port, self.metrics_port, self.ssh_port

    @property
    def shell_name(self) -> str:
        return re.sub(r"[^A-Za-z0-9_]", "_", self.name)

    @property
    def url_host(self) -> str:
        return f"[{self.address}]" if ":" in self.address else self.address

    @property
    def client_url(self) -> str:
        return f"https://{self.url_host}:{self.client_port}"

    @property
    def peer_url(self) -> str:
        return f"https://{self.url_host}:{self.peer_port}"

    @property
    def metrics_url(self) -> str:
        return f"https://{self.url_host}:{self.metrics_port}"

    @property
    def http_port(self) -> int:
        """etcd's HTTP port: the client port, unless a separate one is configured."""
        try:
            return int(self.local_path(HTTP_PORT_MARKER).read_text())
        except OSError, ValueError:
            return self.client_port

    @property
    def ca_bundle_path(self) -> str:
        """The path of the CA bundle that etcd trusts, relative to the certificates directory."""
        bundle = "etcd-serving-ca/ca" if self.has_split_certs else "etcd-all-bundles/server-ca"
        return f"configmaps/{bundle}-bundle.crt"

    def get_certificate_stem(self, kind: str) -> str:
        """Return the path of a certificate and its key in the certificates directory, without the suffix."""
        directory = f"etcd-all-{kind}" if self.has_split_certs else "etcd-all-certs"
        return f"secrets/{directory}/etcd-{kind}-{self.name}"

    @property
    def ca_file(self) -> Path:
        return self.local_path(f"{HOST_CERTIFICATES_DIR}/{self.ca_bundle_path}")

    def get_certificate_paths(self, kind: str) -> tuple[Path, Path]:
        """Return the paths of a certificate and its key. ``kind`` is peer, serving or serving-metrics."""
        stem = f"{HOST_CERTIFICATES_DIR}/{self.get_certificate_stem(kind)}"
        return self.local_path(f"{stem}.crt"), self.local_path(f"{stem}.key")


@dataclass(frozen=True, slots=True)
class LabLayout:
    """The directories, nodes and ports of a lab. ``identity`` marks the lab's processes."""

    directory: Path
    identity: str
    nodes: tuple[LabNode, ...]
    api_port: int
    user: str
    etcd_version: str
    release: LabRelease = DEFAULT_RELEASE
    timezone: str = ""  # of its hosts, such as Asia/Taipei; empty means this machine's

    @property
    def image_dir(self) -> Path:
        """The directory with the programs of the etcd image."""
        return self.directory / "image"

    @property
    def config_file(self) -> Path:
        return self.directory / "clusters.toml"

    @property
    def backups_dir(self) -> Path:
        """The directory for downloaded backups, as on the user's own machine."""
        return self.directory / "backups"

    @property
    def outside_store_dir(self) -> Path:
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


def get_lab_file_path(directory: Path) -> Path:
    """Return the path of the file that marks a directory as a lab and holds its control port."""
    return directory / "lab.json"


def is_lab_directory(directory: Path) -> bool:
    """Return whether a lab has published itself there. Another program's lab.json does not count."""
    try:
        return set(json.loads(get_lab_file_path(directory).read_bytes())) == {"port", "token", "pid"}
    except OSError, ValueError, TypeError:
        return False


def create_layout(
    directory: Path,
    *,
    node_count: int,
    identity: str,
    user: str,
    etcd_version: str,
    release: LabRelease = DEFAULT_RELEASE,
    timezone: str = "",
) -> LabLayout:
    """Choose the names and free ports for a lab in ``directory``."""
    ports = find_free_ports(node_count * _PORTS_PER_NODE + 1)  # and one for the API
    return LabLayout(
        directory=directory,
        identity=identity,
        nodes=tuple(
            make_numbered_node(directory, number, [ports.pop() for _ in range(_PORTS_PER_NODE)], release)
            for number in range(1, node_count + 1)
        ),
        api_port=ports.pop(),
        user=user,
        etcd_version=etcd_version,
        release=release,
        timezone=timezone,
    )


def make_numbered_node(
    directory: Path, number: int, ports: Sequence[int] | None = None, release: LabRelease = DEFAULT_RELEASE
) -> LabNode:
    """Return the host with this number. It gets free ports unless ``ports`` is given."""
    name = f"masternode{number}"
    client_port, peer_port, metrics_port, ssh_port = ports or find_free_ports(_PORTS_PER_NODE)
    root = directory / "nodes" / name
    return LabNode(
        name,
        root,
        client_port,
        peer_port,
        metrics_port,
        ssh_port,
        has_split_certs="split" in release.features,
    )


def _try_reserve_port(port: int) -> bool:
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
        holder.detach()  # keeps the socket open until the process exits
    return True


def find_free_ports(count: int) -> list[int]:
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
        if not _try_reserve_port(port):
            continue
        ports.append(port)
        if len(ports) == count:
            return ports
    raise NotAllowed(f"Cannot find {count} free ports between {PORT_RANGE.start} and {PORT_RANGE.stop}.")
