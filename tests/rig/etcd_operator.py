"""The lab's etcd operator, on the rig's API server and nodes."""

import threading
import time
from contextlib import suppress
from dataclasses import replace
from functools import partial

from etcdtui.lab import paths
from etcdtui.lab.members import LabMemberMonitor, ReadinessProbe
from etcdtui.lab.object_store import (
    CONFIG_MAPS,
    ETCDS,
    LEASES,
    MACHINES,
    SECRETS,
    LabApiError,
    make_not_found_error,
)
from etcdtui.lab.operators import conditions
from etcdtui.lab.operators.environment import NodeState
from etcdtui.lab.operators.etcd import EtcdOperator
from etcdtui.lab.operators.leader_election import LEASE_NAME
from etcdtui.lab.operators.pruner import prune_revisions
from etcdtui.lab.operators.rollout import parse_rollout_status
from etcdtui.lab.operators.secrets import CertificateSecrets
from etcdtui.lab.timing import LabDelays
from tests.rig.layout import API, NODES, PLAN
from tests.rig.nodes import REVISION, install_etcd_resources, write_etcd_pod
from tests.rig.openshift import RESOURCE, RefusedByLearner, get_pool, request_json, try_request
from tests.support.waiting import poll_until

STEP_INTERVAL_SECONDS = 1.0
READ_RETRIES = 5
STEADY_RENEWALS = 5  # of the Lease; together longer than any of the delays
DELAYS = replace(LabDelays(), install=1.0, settle=3.0, report=3.0, renew=3.0, sign=0.5)
CLUSTER_OPERATORS = "clusteroperators"
COLLECTIONS = {
    CLUSTER_OPERATORS: "/apis/config.openshift.io/v1/clusteroperators",
    CONFIG_MAPS: "/api/v1/namespaces/openshift-etcd/configmaps",
    ETCDS: "/apis/operator.openshift.io/v1/etcds",
    LEASES: "/apis/coordination.k8s.io/v1/namespaces/openshift-etcd-operator/leases",
    MACHINES: "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines",
    SECRETS: "/api/v1/namespaces/openshift-etcd/secrets",
}


def request_api(path, body=None, method=None):
    """The real operator reads its caches. Here, every other request may reach a learner, which refuses it."""
    for _ in range(READ_RETRIES if body is None and method is None else 0):
        with suppress(RefusedByLearner):
            return request_json(f"{API}{path}", keeps_connection=True)
    return request_json(f"{API}{path}", body, method, keeps_connection=True)


def list_items(path):
    listing = request_api(path)
    if listing is None:  # an API server that is starting
        raise OSError(f"{path} is not served")
    return listing["items"]


class ApiObjects:
    def find(self, resource, name):
        return request_api(f"{COLLECTIONS[resource]}/{name}")

    def list(self, resource):
        """A kind that the API does not serve has no objects."""
        listing = request_api(COLLECTIONS[resource])
        return listing["items"] if listing else []

    def list_names(self, resource):
        return tuple(item["metadata"]["name"] for item in list_items(COLLECTIONS[resource]))

    def create(self, resource, document):
        return request_api(COLLECTIONS[resource], document)

    def update(self, resource, name, transform):
        before = self.find(resource, name)
        if before is None:
            raise make_not_found_error(resource, name)
        after = transform(before)
        return before if after == before else request_api(f"{COLLECTIONS[resource]}/{name}", after, "PUT")


class EtcdPods:
    """The etcd pods as their mirror pods show them. The operator writes the files, not an installer pod."""

    def __init__(self, keyring, readiness):
        self._keyring, self._readiness = keyring, readiness
        self._ready_nodes, self._pairs = set(), {}

    def read_nodes(self):
        node_objects = {item["metadata"]["name"]: item for item in list_items("/api/v1/nodes")}
        pods = list_items("/api/v1/namespaces/openshift-etcd/pods?labelSelector=app=etcd")
        pods_by_node = {pod["spec"]["nodeName"]: pod for pod in pods}
        states = tuple(
            self._read_node(node, node_objects[node.name], pods_by_node.get(node.name))
            for node in NODES
            if node.name in node_objects
        )
        self._ready_nodes = {state.name for state in states if not state.not_ready_since}
        return states

    def _read_node(self, node, node_object, pod):
        ready = next((c for c in node_object["status"].get("conditions", ()) if c["type"] == "Ready"), None)
        not_ready_since = ready["lastTransitionTime"] if ready and ready["status"] != "True" else ""
        if pod is None:
            return NodeState(node, None, False, not_ready_since=not_ready_since)
        containers = {status["name"]: status for status in pod["status"].get("containerStatuses", ())}
        etcd = containers.get("etcd", {})
        runs = (
            "running" in etcd.get("state", {})
            and node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml").exists()
        )
        serves = runs and self._readiness.is_ready(node.name, etcd["containerID"])
        return NodeState(
            node,
            pod_revision=int(pod["metadata"]["labels"]["revision"]),
            pod_ready=serves and all(status["ready"] for status in containers.values()),
            awaits_member=runs and not serves,
            not_ready_since=not_ready_since,
            waiting_containers=tuple(
                (name, "CrashLoopBackOff")
                for name, status in containers.items()
                if status["state"].get("waiting", {}).get("reason") == "CrashLoopBackOff"
            ),
        )

    def start_installer(self, node):
        if node.name not in self._ready_nodes:
            return False
        self._pairs = self._keyring.get_certificates(node)  # now: the API may be gone when it writes them
        return True

    def finish_installer(self, node, revision, all_nodes):
        if not node.ca_file.exists():  # a new host
            install_etcd_resources(node, self._keyring.ca_bundle)
        for kind, pair in self._pairs.items():
            pair.write(*node.get_certificate_paths(kind))
        write_etcd_pod(node, revision, founding=False)


def start_operator(authority):
    """Take over the running cluster, and operate it until the rig ends."""
    objects, monitor = ApiObjects(), LabMemberMonitor()
    keyring = CertificateSecrets(objects, authority)
    for node, kind in keyring.list_missing(NODES):
        keyring.issue_secret(node, kind)
    keyring.update_all_certs(NODES)
    for node in NODES:
        monitor.watch(node)
    poll_until(lambda: all(monitor.is_healthy(node.name) for node in NODES))
    operator = EtcdOperator(
        objects, monitor, EtcdPods(keyring, ReadinessProbe(monitor)), keyring, PLAN.release, DELAYS
    )
    operator.write_initial_status(REVISION)
    threading.Thread(target=run_operator_loop, args=(operator, objects), daemon=True).start()


def run_operator_loop(operator, objects):
    summarized = pruned = None
    while True:
        get_pool(keeps_connection=True).clear()  # the balancer may choose another API server
        operator.step()
        resource = try_request(RESOURCE)
        if "nodeStatuses" in resource.get("status", {}) and parse_rollout_status(resource) != pruned:
            pruned = parse_rollout_status(resource)
            for node in NODES:
                prune_revisions(node, "etcd-pod", pruned)
        reported = resource.get("status", {}).get("conditions", summarized)
        if reported != summarized:
            with suppress(LabApiError, OSError):
                objects.update(CLUSTER_OPERATORS, "etcd", partial(merge_summary, reported))
                summarized = reported
        time.sleep(STEP_INTERVAL_SECONDS)


def merge_summary(reported, cluster_operator):
    merged = conditions.merge_reports(
        cluster_operator["status"]["conditions"], conditions.summarize_conditions(reported)
    )
    return {**cluster_operator, "status": {"conditions": merged}}


def wait_until_steady(condition, timeout):
    """Wait until the condition has held for so many of the operator's rounds that no revision is due.

    Return the time from which it held. The Lease counts the rounds, so they slow down with the machine.
    """
    renewed_at = {}  # when each renewal was first seen

    def has_held():
        lease = try_request(f"{API}{COLLECTIONS[LEASES]}/{LEASE_NAME}")
        if lease and condition():
            renewed_at.setdefault(lease["spec"]["renewTime"], time.monotonic())
        else:
            renewed_at.clear()
        return len(renewed_at) > STEADY_RENEWALS

    poll_until(has_held, lambda: try_request(RESOURCE), timeout=timeout, interval=STEP_INTERVAL_SECONDS)
    return min(renewed_at.values())


def is_idle_without(node):
    """Whether the operator has dropped this node, and has no rollout to do on the others."""
    resource = try_request(RESOURCE)
    if "nodeStatuses" not in resource.get("status", {}):
        return False
    status = parse_rollout_status(resource)
    return status.is_done and node.name not in status.current


def is_settled():
    """Whether the operator reports three members, no rollout and no fault."""
    resource = try_request(RESOURCE)
    if "nodeStatuses" not in resource.get("status", {}):
        return False
    summary = (
        try_request(f"{API}{COLLECTIONS[CLUSTER_OPERATORS]}/etcd").get("status", {}).get("conditions", ())
    )
    true_types = {
        condition["type"]: condition["message"] for condition in summary if condition["status"] == "True"
    }
    return parse_rollout_status(resource).is_done and true_types == {
        "Available": "EtcdMembersAvailable: 3 members are available"
    }
