"""Runs the program as its users do, and queries the nodes independently of it."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace

from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from tests.live.lab_monitor import LabMonitor
from tests.rig import etcd_operator, nodes, openshift
from tests.rig.control_plane import Kubectl, run_command
from tests.rig.layout import ETCD, NODES, PLAN, UP
from tests.support.waiting import poll_until

PROCEDURE_TIMEOUT = 900  # seconds for a procedure, or for the nodes to recover
CONFIG = UP / "config/etcdtui/clusters.toml"
TRANSPORTS = ("api", "ssh")
FIND_ETCD = "pgrep -f '^etcd .*--peer-cert-file'"  # the member's process, not that of another pod

kubectl = Kubectl(PLAN.kubeconfig)


def build_argv(transport, *args):
    """Build the command line. ``transport`` is a configured cluster, or None if ``args`` select it."""
    return [
        sys.executable,
        "-m",
        "etcdtui",
        *args,
        *(("--config", CONFIG, "--cluster", transport) if transport else ()),
    ]


def run_etcdtui(transport, *args, code=0):
    result = subprocess.run(
        build_argv(transport, *args), capture_output=True, text=True, timeout=PROCEDURE_TIMEOUT
    )
    print(f"$ etcdtui {args} by {transport}: {result.returncode}\n{result.stdout}{result.stderr}")
    assert code in (None, result.returncode)
    return result.stdout


@contextmanager
def monitor_rig(transport, state, **changes) -> Iterator[LabMonitor]:
    cluster = Cluster(replace(clusters.load_config(CONFIG).get_cluster(transport), **changes), state)
    cluster.start()
    try:
        monitor = LabMonitor(None, cluster, state)
        monitor.wait_until_healthy()
        yield monitor
    finally:
        cluster.delete_debug_pods()
        cluster.close()


def kill_at(step, transport, *args):
    with subprocess.Popen(
        build_argv(transport, *args, "--json"), stdout=subprocess.PIPE, text=True
    ) as process:
        events = map(json.loads, process.stdout)
        reached = any((event.get("step"), event.get("state")) == (step, "running") for event in events)
        process.kill()
    assert reached


def run_as_root(node, script, **options):
    return run_command(UP / "bin/rig-ssh", node.name, "sudo sh -e", stdin=script, **options)


def run_etcdctl(*args, **options):
    tls = (f"--cacert={UP}/pki/ca.crt", f"--cert={UP}/pki/api.crt", f"--key={UP}/pki/api.key")
    endpoints = f"--endpoints={PLAN.client_urls}"
    return run_command(ETCD / "etcdctl", *tls, endpoints, "--command-timeout=60s", *args, **options)


def read_statuses():
    return [endpoint["Status"] for endpoint in json.loads(run_etcdctl("endpoint", "status", "-w", "json"))]


def read_member_ids():
    rows = (line.split(", ") for line in run_etcdctl("member", "list").splitlines())
    return {row[2]: row[0] for row in rows}


def list_debug_pods():
    return kubectl.get("pods", "-A", "-l", "app.kubernetes.io/managed-by=etcdtui")["items"]


def wait_until(is_true):
    return poll_until(is_true, timeout=PROCEDURE_TIMEOUT / 3, interval=1)


def boot_nodes():
    """Power all nodes on after a power cut, and wait until their kubelets have started etcd's pods."""
    for node in NODES:
        nodes.power_on(node)
    wait_until(lambda: all(run_as_root(node, "crictl ps -q --name etcd-rev", check=False) for node in NODES))


def is_healthy():
    return (
        etcd_operator.is_settled()
        and all(map(openshift.is_serving, NODES))
        and openshift.are_pods_ready()
        and all(
            kubectl("exec", "-n", "openshift-etcd", f"etcd-{node.name}", "--", "true", check=False) == ""
            for node in NODES
        )
    )
