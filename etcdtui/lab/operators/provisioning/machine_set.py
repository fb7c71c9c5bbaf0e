"""A simulated control plane machine set.

Source: cluster-control-plane-machine-set-operator, release-4.12 and release-5.0. The rules name their
functions in ``controller.go``, ``status.go``, ``updates.go`` and the Machine provider's ``provider.go``.

No Machine is ever outdated here, so a change of the template replaces nothing.
"""

import itertools
from collections.abc import Callable, Sequence

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import (
    ChangeableStore,
    get_name,
    is_being_deleted,
    patch_object,
    read_field,
    request_deletion,
)
from etcdtui.lab.object_store import MACHINE_SETS, MACHINES, NODES
from etcdtui.lab.operators.conditions import ConditionReport, merge_reports
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.provisioning.machines import build_machine, get_node_name, is_master

MACHINE_SET_NAME = "cluster"
MAX_CONTINUOUS_ERRORS = 15
MIN_RETRY_SECONDS, MAX_RETRY_SECONDS = 0.005, 1000.0  # controller-runtime's default back-off
NOT_READY_GRACE_SECONDS = 1200.0
_MASTER_NODE_LABEL = "node-role.kubernetes.io/master"
_TEMPLATE_TYPE = "machines_v1beta1_machine_openshift_io"


def create_machine_set(store: ChangeableStore, namespace: str, replicas: int) -> None:
    """Create an active machine set from the first Machine. Raises LabApiError if there already is one."""
    spec: Document = {"state": "Active", "replicas": replicas, "strategy": {"type": "RollingUpdate"}}
    if machine := next(filter(is_master, store.list(MACHINES)), None):
        template = {"metadata": {"labels": machine["metadata"]["labels"]}, "spec": _copy_spec(machine)}
        spec["template"] = {"machineType": _TEMPLATE_TYPE, _TEMPLATE_TYPE: template}
    store.create(MACHINE_SETS, {"metadata": {"name": MACHINE_SET_NAME, "namespace": namespace}, "spec": spec})


class MachineSetController:
    """Its owner calls ``step`` repeatedly. ``make_token`` returns the random part of a Machine's name."""

    def __init__(
        self,
        store: ChangeableStore,
        is_node_ready: Callable[[str], bool],
        make_token: Callable[[], str],
        clock: Clock,
    ) -> None:
        self._store, self._is_node_ready = store, is_node_ready
        self._make_token, self._clock = make_token, clock
        self._error, self._error_count = "", 0
        self._retry_at, self._retry_seconds = 0.0, MIN_RETRY_SECONDS
        self._ready_at: dict[str, float] = {}  # by node: when it was last Ready, or first seen

    def step(self) -> None:
        machine_set = self._store.find(MACHINE_SETS, MACHINE_SET_NAME)
        if machine_set is None:
            return
        machines = list(filter(is_master, self._store.list(MACHINES)))
        error = self._find_missing_node(machines)
        reports, counts = [self._track_error(error)], {}
        if not error:  # reconcile: an error ends the round, so Degraded and the counts stay as they were
            spec = machine_set["spec"]
            by_index = _group_by_index(machines, spec["replicas"])
            degraded = self._report_degraded(spec, machines, by_index)
            reports.append(degraded)
            counts = {"replicas": len(machines), "readyReplicas": sum(map(self._is_ready, machines))}
            if spec["state"] == "Active" and not degraded.status:
                self._update_machines(spec, machines, by_index)
        conditions = read_field(machine_set, "status", "conditions") or ()
        status = {**counts, "conditions": merge_reports(conditions, reports, self._clock())}
        patch_object(self._store, MACHINE_SETS, machine_set, status=status)

    def _find_missing_node(self, machines: Sequence[Document]) -> str:
        """isMachineReady: a ``nodeRef`` without its Node is an error, also on a deleted Machine."""
        for machine in machines:
            if (node := get_node_name(machine)) and self._store.find(NODES, node) is None:
                return (
                    f"error fetching machine info: could not generate machine info for machine "
                    f"{get_name(machine)}: error checking machine readiness: "
                    f'failed to get Node "{node}": Node "{node}" not found'
                )
        return ""

    def _track_error(self, error: str) -> ConditionReport:
        """getErrorCondition: only an error that keeps recurring is reported.

        Another error restarts the count but not the back-off, so the condition can take hours.
        """
        now = self._clock()
        if not error:
            self._retry_seconds = MIN_RETRY_SECONDS
        if error != self._error:
            self._error, self._error_count, self._retry_at = error, 0, now
        while error and self._retry_at <= now:
            self._error_count += 1
            self._retry_at += self._retry_seconds
            self._retry_seconds = min(2 * self._retry_seconds, MAX_RETRY_SECONDS)
        if not error or self._error_count < MAX_CONTINUOUS_ERRORS:
            return ConditionReport("Error", False, "AsExpected", "")
        message = f"The control plane machine set has had this error {MAX_CONTINUOUS_ERRORS} times: {error}"
        return ConditionReport("Error", True, "ContinuousErrors", message)

    def _is_ready(self, machine: Document) -> bool:
        """isMachineReady: only a Machine that is not deleted gets a grace period for its Node."""
        node, phase = get_node_name(machine), read_field(machine, "status", "phase")
        if not node or phase not in ("Running", "Deleting"):
            return False
        now = self._clock()
        if self._is_node_ready(node):
            self._ready_at[node] = now
            return True
        return phase == "Running" and now - self._ready_at.setdefault(node, now) < NOT_READY_GRACE_SECONDS

    def _report_degraded(
        self, spec: Document, machines: Sequence[Document], by_index: dict[str, list[Document]]
    ) -> ConditionReport:
        """validateClusterState, in its order."""

        def report(reason: str, message: str) -> ConditionReport:
            return ConditionReport("Degraded", True, reason, message)

        if not any(map(self._is_ready, machines)):
            return report("NoReadyMachines", "No ready control plane machines found")
        masters = {
            get_name(node)
            for node in self._store.list(NODES)
            if _MASTER_NODE_LABEL in node["metadata"].get("labels", {})
        }
        if unmanaged := masters - set(map(get_node_name, machines)):
            return report("UnmanagedNodes", f"Found {len(unmanaged)} unmanaged node(s)")
        if excess := len(by_index) - spec["replicas"]:
            return report("ExcessIndexes", f"Observed {excess} index(es) in excess")
        for index, group in by_index.items():
            if spec["strategy"]["type"] == "OnDelete" and (excess := sum(map(self._is_ready, group)) - 1) > 0:
                message = f"Observed {excess} updated machine(s) in excess for index {index}"
                return report("ExcessUpdatedReplicas", message)
        failed = [
            machine
            for group in by_index.values()
            for machine in group
            if any(map(is_being_deleted, group))
            and not (is_being_deleted(machine) or self._is_ready(machine))
            and read_field(machine, "status", "errorMessage")
        ]
        if failed:
            return report(
                "FailedReplacement", f"Observed {len(failed)} replacement machine(s) in error state"
            )
        return ConditionReport("Degraded", False, "AsExpected", "")

    def _update_machines(
        self, spec: Document, machines: Sequence[Document], by_index: dict[str, list[Document]]
    ) -> None:
        """reconcileMachineRollingUpdate and reconcileMachineOnDeleteUpdate."""
        is_rolling, count = spec["strategy"]["type"] == "RollingUpdate", len(machines)
        for index, group in sorted(by_index.items()):
            ready = list(filter(self._is_ready, group))
            if is_rolling and len(ready) > 1:  # deleteReplacedMachines: the older one goes
                oldest = min(ready, key=lambda machine: machine["metadata"]["creationTimestamp"])
                request_deletion(self._store, MACHINES, oldest, self._clock())
            # A rolling update allows one Machine too many. OnDelete waits while an index has two.
            has_room = count <= spec["replicas"] if is_rolling else len(group) <= 1
            if has_room and all(map(is_being_deleted, group)):
                self._create_machine((group or machines)[0], index)
                count += 1

    def _create_machine(self, model: Document, index: str) -> None:
        cluster = model["metadata"]["labels"]["machine.openshift.io/cluster-api-cluster"]
        name = f"{cluster}-master-{self._make_token()}-{index}"  # getMachineName
        self._store.create(MACHINES, build_machine(cluster, name, _copy_spec(model)))


def _group_by_index(machines: Sequence[Document], replicas: int) -> dict[str, list[Document]]:
    """machineInfosByIndex: the index ends a Machine's name, and the lowest free ones fill up the set."""
    by_index: dict[str, list[Document]] = {}
    for machine in machines:
        by_index.setdefault(get_name(machine).rpartition("-")[2], []).append(machine)
    indexes = map(str, itertools.count())
    while len(by_index) < replicas:
        by_index.setdefault(next(indexes), [])
    return by_index


def _copy_spec(machine: Document) -> Document:
    return {
        key: value for key, value in machine["spec"].items() if key not in ("providerID", "lifecycleHooks")
    }
