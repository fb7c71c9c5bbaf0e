"""Runs the operators of etcd and the three other static pods in a lab."""

import contextlib
import threading
import time
from collections.abc import Callable

from etcdtui.lab import host_files
from etcdtui.lab.hosts import manifests
from etcdtui.lab.hosts.fleet import Fleet
from etcdtui.lab.members import LabMemberMonitor, ReadinessProbe
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import (
    CONFIG_MAPS,
    ETCDS,
    NODES,
    SECRETS,
    Checkpoint,
    LabApiError,
    LabObjectStore,
    make_not_found_error,
    qualify_operator_resource,
)
from etcdtui.lab.operators.etcd import EtcdOperator, build_operator_status, pretend_rollout
from etcdtui.lab.operators.lab_pods import CompanionPods, EtcdPods
from etcdtui.lab.operators.pruner import prune_revisions
from etcdtui.lab.operators.rollout import RolloutStatus, SimulatedRollout, parse_rollout_status
from etcdtui.lab.operators.secrets import CertificateSecrets
from etcdtui.lab.paths import LabLayout
from etcdtui.lab.timing import LabDelays

STEP_INTERVAL_SECONDS = 0.25
OTHER_OPERATOR_PODS = {
    "kubeapiservers": "kube-apiserver-pod",
    "kubecontrollermanagers": "kube-controller-manager-pod",
    "kubeschedulers": "kube-scheduler-pod",
}
_CHECKPOINTED_RESOURCES = (ETCDS, CONFIG_MAPS, SECRETS, *map(qualify_operator_resource, OTHER_OPERATOR_PODS))


class ControlPlaneOperators:
    """The four static pod operators, which act only while the API is up.

    Setting ``progressing`` makes the API show a rollout that restarts nothing.
    """

    def __init__(
        self,
        fleet: Fleet,
        store: LabObjectStore,
        certificate_secrets: CertificateSecrets,
        monitor: LabMemberMonitor,
        access: host_files.LabApiCredentials,
        pace: LabDelays,
        is_api_up: Callable[[], bool],
        find_api_cache: Callable[[], object | None],
    ) -> None:
        self._fleet = fleet
        self._store = store
        self._monitor = monitor
        self._is_api_up = is_api_up
        self._find_api_cache = find_api_cache
        self._last_api_cache: object | None = None
        self._stale_configmaps: tuple[str, ...] = ()  # undone, but still in that cache
        self._pruned: dict[str, RolloutStatus] = {}  # by pod: the status for which it was last pruned
        self._etcd_pods = EtcdPods(
            fleet, self.get_layout, certificate_secrets, ReadinessProbe(monitor), pace.notice
        )
        self._etcd = EtcdOperator(
            store,
            monitor,
            self._etcd_pods,
            certificate_secrets,
            self.get_layout().release,
            pace,
            list_stale_configmaps=lambda: self._stale_configmaps,
        )
        self._pods = {
            plural: CompanionPods(fleet, self.get_layout, access, pod)
            for plural, pod in OTHER_OPERATOR_PODS.items()
        }
        self._rollouts = {
            plural: SimulatedRollout(pods, pace, time.monotonic) for plural, pods in self._pods.items()
        }
        self._checkpoint_by_member_ids: dict[frozenset[str], Checkpoint] = {}
        self._last_member_ids: frozenset[str] = frozenset()
        self._had_outage = False
        self.progressing = False

    def get_layout(self) -> LabLayout:
        """Return the layout of the lab, limited to the nodes that the API knows."""
        return self._fleet.make_layout(self._store.list_names(NODES))

    def write_initial_status(self) -> None:
        """Write the status of a new installation."""
        self._etcd.write_initial_status(manifests.INITIAL_REVISIONS["etcd-pod"])
        for plural, pod in OTHER_OPERATOR_PODS.items():
            revision = manifests.INITIAL_REVISIONS[pod]
            current = {node.name: revision for node in self.get_layout().nodes}
            self._write_status(plural, RolloutStatus(revision, current, None, {"reason": ""}))

    def read_resource(self, plural: str) -> Document:
        """Return an operator's resource as the API shows it. Raises LabApiError."""
        resource = self._store.find(qualify_operator_resource(plural), "cluster")
        if resource is None:
            raise make_not_found_error(qualify_operator_resource(plural), "cluster")
        if self.progressing and plural == "etcds":
            return pretend_rollout(resource)
        return resource

    def read_rollout(self, plural: str) -> RolloutStatus:
        return parse_rollout_status(self.read_resource(plural))

    def run(self, stopping: threading.Event) -> None:
        """Step all four operators at regular intervals, until ``stopping`` is set."""
        while not stopping.wait(STEP_INTERVAL_SECONDS):
            member_ids = frozenset(member.id for member in self._monitor.list_members())
            self._rewind_objects_after_undone_restore(member_ids)
            self._etcd_pods.probe_containers()
            self._etcd.step(api_is_up=self._is_api_up())
            for plural in OTHER_OPERATOR_PODS:
                # If an object or host disappears meanwhile, the next step handles it.
                with contextlib.suppress(LabApiError, OSError):
                    self._rollouts[plural].finish_installer()
                    if member_ids and self._is_api_up():
                        self._step_companion_operator(plural)
            with contextlib.suppress(LabApiError, OSError):
                self._prune_revisions()

    def _prune_revisions(self) -> None:
        for plural, pod in {"etcds": "etcd-pod", **OTHER_OPERATOR_PODS}.items():
            status = self.read_rollout(plural)
            if status != self._pruned.get(pod):
                self._pruned[pod] = status
                for host in self._fleet.hosts:
                    if host.is_ready:
                        prune_revisions(host.node, pod, status)

    def _step_companion_operator(self, plural: str) -> None:
        resource = self.read_resource(plural)
        before = parse_rollout_status(resource)
        inputs = {"reason": resource["spec"].get("forceRedeploymentReason", "")}
        after = self._rollouts[plural].step(before, self._pods[plural].read_nodes(), inputs)
        if after != before:
            self._write_status(plural, after)

    def _write_status(self, plural: str, status: RolloutStatus) -> None:
        def update(resource: Document) -> Document:
            existing = resource.get("status", {}).get("conditions", [])
            return {**resource, "status": build_operator_status(status, existing)}

        self._store.update(qualify_operator_resource(plural), "cluster", update)

    def _rewind_objects_after_undone_restore(self, member_ids: frozenset[str]) -> None:
        """Roll the operators' API objects back when a snapshot restore is undone.

        A real cluster keeps these objects in etcd, so they return with the old data. The lab keeps them in
        memory, so every call also saves a checkpoint of them under the current member IDs.
        """
        if not member_ids:  # no member has quorum
            self._had_outage = True
            return
        # A restore changes the member IDs, and undoing it brings the earlier IDs back.
        members_changed_during_outage = self._had_outage and member_ids != self._last_member_ids
        if members_changed_during_outage and member_ids in self._checkpoint_by_member_ids:
            self._stale_configmaps = self._store.list_names(CONFIG_MAPS)
            self._store.rewind(self._checkpoint_by_member_ids[member_ids])
        api_cache = self._find_api_cache()
        if api_cache is None or api_cache is not self._last_api_cache:
            self._last_api_cache, self._stale_configmaps = api_cache, ()
        self._had_outage = False
        self._last_member_ids = member_ids
        self._checkpoint_by_member_ids[member_ids] = self._store.make_checkpoint(_CHECKPOINTED_RESOURCES)
