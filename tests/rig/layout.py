"""Directories, names and addresses of the rig."""

from pathlib import Path

from etcdtui.lab.paths import LabLayout, LabNode
from etcdtui.lab.releases import LAB_RELEASES

FILES = Path(__file__).parent / "files"
BUILD = Path(__file__).parents[2] / "build"
ETCD = BUILD / "etcd"
KUBERNETES = BUILD / "rig/kubernetes"
OPENSHIFT = BUILD / "rig/openshift"  # its oc
HELM = BUILD / "rig/helm/bin/helm"
DEBIAN = BUILD / "rig/node"
MONITORING = BUILD / "rig/monitoring"  # Debian's Prometheus and curl
UP = BUILD / "rig/up"  # all that a running rig writes
EMPTY_DISKS = UP / "empty-disks"

BALANCER = "192.0.2.1"
API = f"https://{BALANCER}:6443"
REGISTRY_PORT = 5000
REGISTRY = f"{BALANCER}:{REGISTRY_PORT}"  # a mirror of the image's own registry
NODES = tuple(
    LabNode(f"master-{n}", UP / f"master-{n}/root", 2379, 2380, 9978, 22, address=f"192.0.2.1{n}")
    for n in range(3)
)
PLAN = LabLayout(UP, "rig", NODES, 6443, "core", "3.5", LAB_RELEASES["newest"])
IMAGE = f"localhost/etcd:v{PLAN.etcd_version}"
QUOTA = 128 * 2**20
