"""Runs the program as its users do, and queries the nodes independently of it."""

import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from etcdtui.config import clusters
from etcdtui.monitoring import Cluster
from tests.live.watched import Watched
from tests.rig import etcd_operator, openshift
from tests.rig.control_plane import Kubectl, run
from tests.rig.layout import ETCD, NODES, PLAN, UP
from tests.waiting import until

LONGEST = 900  # seconds for a procedure, or for the nodes to recover
CONFIG = UP / "config/etcdtui/clusters.toml"
WAYS = ("api", "ssh")
FIND_ETCD = "pgrep -f '^etcd .*--peer-cert-file'"  # the member's process, not that of another pod

kubectl = Kubectl(PLAN.kubeconfig)


def list_words(way, *words):
    """Build the command line. ``way`` is a configured cluster, or None if ``words`` select it."""
    return [sys.executable, "-m", "etcdtui", *words, *(("--config", CONFIG, "--cluster", way) if way else ())]


def etcdtui(way, *words, code=0):
    done = subprocess.run(list_words(way, *words), capture_output=True, text=True, timeout=LONGEST)
    print(f"$ etcdtui {words} by {way}: {done.returncode}\n{done.stdout}{done.stderr}")
    assert code in (None, done.returncode)
    return done.stdout


@contextmanager
def watch_rig(way, state) -> Iterator[Watched]:
    cluster = Cluster(clusters.load_config(CONFIG).get_cluster(way), state)
    cluster.start()
    try:
        watch = Watched(None, cluster, state)
        watch.healthy()
        yield watch
    finally:
        cluster.delete_debug_pods()
        cluster.close()


def kill_at(step, way, *words):
    with subprocess.Popen(list_words(way, *words, "--json"), stdout=subprocess.PIPE, text=True) as process:
        events = map(json.loads, process.stdout)
        reached = any((event.get("step"), event.get("state")) == (step, "running") for event in events)
        process.kill()
    assert reached


def sudo(node, script, **options):
    return run(UP / "bin/rig-ssh", node.name, "sudo sh -e", stdin=script, **options)


def etcdctl(*words, **options):
    tls = (f"--cacert={UP}/pki/ca.crt", f"--cert={UP}/pki/api.crt", f"--key={UP}/pki/api.key")
    where = f"--endpoints={PLAN.client_urls}"
    return run(ETCD / "etcdctl", *tls, where, "--command-timeout=60s", *words, **options)


def read_statuses():
    return [endpoint["Status"] for endpoint in json.loads(etcdctl("endpoint", "status", "-w", "json"))]


def read_member_ids():
    rows = (line.split(", ") for line in etcdctl("member", "list").splitlines())
    return {row[2]: row[0] for row in rows}


def list_debug_pods():
    return kubectl.get("pods", "-A", "-l", "app.kubernetes.io/managed-by=etcdtui")["items"]


def wait(is_true):
    return until(is_true, seconds=LONGEST / 3, pause=1)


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
