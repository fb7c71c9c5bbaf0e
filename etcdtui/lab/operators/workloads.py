"""The simulated Deployment and ReplicaSet controllers, for the workloads that clients create.

They create what is missing. They never scale down or roll out, because the lab's API cannot change a spec.
"""

import random
import threading
from collections import Counter
from collections.abc import Callable

from etcdtui.lab import sample_workloads
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_store import LabApiError
from etcdtui.lab.sample_objects import DEPLOYMENT_KIND, POD_KIND, REPLICA_SET_KIND, SampleKind
from etcdtui.lab.sample_store import SampleStore

_MIN_SYNC_INTERVAL = 0.1


class WorkloadController:
    """Gives each Deployment its ReplicaSet, and each ReplicaSet its pods.

    It reads only the namespaces that it is notified of, so an idle lab has no additional load.
    """

    def __init__(self, store: SampleStore) -> None:
        self._store = store
        self._rng = random.Random()
        self._pending_namespaces: set[str] = set()
        self._lock = threading.Lock()

    def notify(self, namespace: str) -> None:
        """Report that a workload in this namespace may have been created."""
        with self._lock:
            self._pending_namespaces.add(namespace)

    def run(self, interval: float, is_api_up: Callable[[], bool], stopping: threading.Event) -> None:
        """Work whenever the API is up, until ``stopping`` is set."""
        while not stopping.wait(max(interval, _MIN_SYNC_INTERVAL)):
            if is_api_up():
                self.sync_pending()

    def sync_pending(self) -> None:
        """Create what is missing. A namespace in which that fails stays pending."""
        with self._lock:
            namespaces, self._pending_namespaces = self._pending_namespaces, set()
        for namespace in namespaces:
            try:
                self._sync_namespace(namespace)
            except LabApiError:
                self.notify(namespace)

    def _sync_namespace(self, namespace: str) -> None:
        deployments = self._list(DEPLOYMENT_KIND, namespace)
        replica_sets = {body["metadata"]["name"]: body for body in self._list(REPLICA_SET_KIND, namespace)}
        for deployment in deployments:
            wanted = sample_workloads.build_replica_set(deployment)
            name = wanted["metadata"]["name"]
            if name not in replica_sets:
                replica_sets[name] = self._store.create(wanted)
            elif not _get_controller_uid(replica_sets[name]):
                replica_sets[name] = self._adopt(replica_sets[name], deployment)
        pod_counts = Counter(_get_controller_uid(pod) for pod in self._list(POD_KIND, namespace))
        for replica_set in replica_sets.values():
            for _ in range(replica_set["spec"]["replicas"] - pod_counts[replica_set["metadata"]["uid"]]):
                self._store.create(sample_workloads.build_pod(replica_set, self._rng, format_now()))
        for workload in (*replica_sets.values(), *deployments):
            if not workload.get("status", {}).get("observedGeneration"):
                self._store.replace(sample_workloads.mark_ready(workload))

    def _adopt(self, replica_set: Document, deployment: Document) -> Document:
        owners = [sample_workloads.build_owner_reference(deployment)]
        return self._store.replace(
            {**replica_set, "metadata": {**replica_set["metadata"], "ownerReferences": owners}}
        )

    def _list(self, kind: SampleKind, namespace: str) -> list[Document]:
        """Return the objects of a kind, except those whose value cannot be decoded."""
        bodies, _ = self._store.list_objects(kind, namespace)
        return [body for body in bodies if "spec" in body]


def _get_controller_uid(body: Document) -> str:
    return str(sample_workloads.get_controller_reference(body).get("uid", ""))
