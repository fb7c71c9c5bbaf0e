"""Rolls out one operator's static pods. A change creates a revision, which is installed node by node.

Source: library-go, ``installer_controller.go``, as in cluster-etcd-operator's release-4.5 and 5.0. Failures
follow the latter.
"""

import time
import uuid
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from etcdtui.lab.metadata import Document, format_timestamp
from etcdtui.lab.operators.environment import Clock, InstallerError, NodeState, StaticPods
from etcdtui.lab.paths import LabNode
from etcdtui.lab.timing import LabDelays

MAX_RETRY_FACTOR = 60  # 10 minutes in a real cluster


@dataclass(frozen=True, slots=True)
class InstallerFailure:
    """The last failure of an installer on a node. It stays in the status after a retry has succeeded."""

    revision: int
    count: int
    time: str
    error: str

    def to_fields(self) -> Document:
        return {
            "lastFailedRevision": self.revision,
            "lastFailedCount": self.count,
            "lastFailedTime": self.time,
            "lastFailedReason": "InstallerFailed",
            "lastFailedRevisionErrors": [self.error],
        }


@dataclass(frozen=True, slots=True)
class RolloutStatus:
    """The part of an operator's status that is about revisions."""

    latest: int
    current: Mapping[str, int]  # by node; 0 for a new one
    target: tuple[str, int] | None  # the node that is being updated, and to which revision
    # The inputs of the latest revision; ``nodes`` names the nodes that it covers
    inputs: Document
    uid: str = ""  # identifies the latest revision, whose number is reused after a restore
    failures: Mapping[str, InstallerFailure] = field(default_factory=dict)  # by node

    def find_target_failure(self) -> InstallerFailure | None:
        """Return the failure of the installation that is being attempted, if any."""
        name, revision = self.target or ("", 0)
        failure = self.failures.get(name)
        return failure if failure and failure.revision == revision else None

    @property
    def is_done(self) -> bool:
        return all(revision == self.latest for revision in self.current.values())

    @property
    def message(self) -> str:
        """A summary such as ``2 nodes are at revision 6; 1 node is at revision 7``."""
        counts = Counter(self.current.values())
        parts = [
            f"{count} {'node is' if count == 1 else 'nodes are'} at revision {revision}"
            for revision, count in sorted(counts.items())
        ]
        if self.latest not in counts:
            parts.append(f"0 nodes have achieved new revision {self.latest}")
        return "; ".join(parts)

    def to_fields(self) -> Document:
        """Return this status as the fields of an operator's resource."""
        targets = dict([self.target]) if self.target else {}  # revision by node name
        return {
            "latestAvailableRevision": self.latest,
            "nodeStatuses": [
                {"nodeName": name, "currentRevision": revision, "targetRevision": targets.get(name, 0)}
                | (self.failures[name].to_fields() if name in self.failures else {})
                for name, revision in self.current.items()
            ],
            # The real operator keeps this in ConfigMaps and Secrets of the revision.
            "simulatedRevision": {"inputs": self.inputs, "uid": self.uid},
        }


def parse_rollout_status(resource: Document) -> RolloutStatus:
    status = resource["status"]
    nodes = status["nodeStatuses"]
    targets = [(node["nodeName"], node["targetRevision"]) for node in nodes if node["targetRevision"]]
    return RolloutStatus(
        latest=status["latestAvailableRevision"],
        current={node["nodeName"]: node["currentRevision"] for node in nodes},
        target=targets[0] if targets else None,
        inputs=status["simulatedRevision"]["inputs"],
        uid=status["simulatedRevision"]["uid"],
        failures={
            node["nodeName"]: InstallerFailure(
                node["lastFailedRevision"],
                node["lastFailedCount"],
                node["lastFailedTime"],
                node["lastFailedRevisionErrors"][0],
            )
            for node in nodes
            if "lastFailedRevision" in node
        },
    )


def choose_next_node(status: RolloutStatus, nodes: Sequence[NodeState]) -> NodeState | None:
    """nodeToStartRevisionWith: the outdated node in the worst state.

    It may be down, in which case the rollout waits until its Node is deleted.
    """

    def rank(state: NodeState) -> tuple[int, int]:
        current_revision, failure = status.current[state.name], status.failures.get(state.name)
        if failure and failure.revision > max(status.current.values()):
            return 0, 0
        if state.pod_revision is None:
            return 1, 0
        if not state.pod_ready:
            return 2, state.pod_revision
        if state.pod_revision != current_revision:
            return 3, state.pod_revision
        return 4, current_revision

    outdated = [state for state in nodes if status.current[state.name] != status.latest]
    return min(outdated, key=rank, default=None)


@dataclass(frozen=True, slots=True)
class _Installer:
    node: LabNode
    revision: int
    revision_uid: str
    all_nodes: tuple[LabNode, ...]
    started: float


class SimulatedRollout:
    """The revision controller and the installer controller.

    The owner calls ``step`` repeatedly, and no call blocks.
    """

    def __init__(
        self, pods: StaticPods, pace: LabDelays, clock: Clock, wall_clock: Clock = time.time
    ) -> None:
        self._pods = pods
        self._pace = pace
        self._clock = clock
        self._wall_clock = wall_clock
        self._failed: tuple[_Installer, str] | None = None  # with its error, until that is in the status
        self._retry_at = 0.0
        self._changed_at: float | None = None
        self._installer: _Installer | None = None
        self._installed: set[tuple[LabNode, str]] = set()

    def step(
        self,
        status: RolloutStatus,
        nodes: Sequence[NodeState],
        inputs: Document,
        is_blocked: Callable[[RolloutStatus], bool] = lambda status: False,
        can_install: Callable[[int], bool] = lambda revision: True,
    ) -> RolloutStatus:
        """Return the next status. ``inputs`` is what a revision would be built from right now."""
        status = self._sync_node_list(status, nodes)
        status = self._record_failure(status)
        status = self._make_revision(status, inputs, is_blocked(status))
        return self._advance_installation(status, nodes, can_install)

    def finish_installer(self) -> None:
        """Let a running installer write its manifest once it is due.

        This works even while the operator or the API is down.
        """
        installer = self._installer
        if installer is None or self._clock() - installer.started < self._pace.install:
            return
        self._installer = None
        try:
            self._pods.finish_installer(installer.node, installer.revision, installer.all_nodes)
        except InstallerError as error:
            self._failed = installer, f"installer: {error}"
        else:
            self._installed.add((installer.node, installer.revision_uid))

    def _record_failure(self, status: RolloutStatus) -> RolloutStatus:
        """newNodeStateForInstallInProgress: each failure makes the wait for the next try 1.5 times longer."""
        failed, self._failed = self._failed, None
        if failed is None:
            return status
        installer, error = failed
        if status.target != (installer.node.name, installer.revision):
            return status
        previous = status.find_target_failure()
        count = previous.count + 1 if previous else 1
        self._retry_at = self._clock() + self._pace.retry * min(1.5**count, MAX_RETRY_FACTOR)
        failure = InstallerFailure(installer.revision, count, format_timestamp(self._wall_clock()), error)
        return replace(status, failures={**status.failures, installer.node.name: failure})

    def _sync_node_list(self, status: RolloutStatus, nodes: Sequence[NodeState]) -> RolloutStatus:
        """Add new nodes to the status at revision 0, and drop the nodes that are gone."""
        current = {state.name: status.current.get(state.name, 0) for state in nodes}
        self._installed = {(node, uid) for node, uid in self._installed if node.name in current}
        target = status.target
        if target is not None:
            target_name, _ = target
            if target_name not in current:
                target = None
        failures = {name: failure for name, failure in status.failures.items() if name in current}
        return replace(status, current=current, target=target, failures=failures)

    def _make_revision(self, status: RolloutStatus, inputs: Document, blocked: bool) -> RolloutStatus:
        """Create a new revision once the inputs have differed from the latest one for the settle delay."""
        if inputs == status.inputs or blocked:
            self._changed_at = None
            return status
        if self._changed_at is None:
            self._changed_at = self._clock()
        if self._clock() - self._changed_at < self._pace.settle:
            return status
        self._changed_at = None
        return replace(status, latest=status.latest + 1, inputs=inputs, uid=str(uuid.uuid4()))

    def _advance_installation(
        self, status: RolloutStatus, nodes: Sequence[NodeState], can_install: Callable[[int], bool]
    ) -> RolloutStatus:
        """Take the next step of the rollout: choose a node, start its installer, or mark it as updated."""
        if self._installer is not None:
            return status
        if status.target is None:
            next_node = choose_next_node(status, nodes)
            if next_node is None:
                return status
            return replace(status, target=(next_node.name, status.latest))
        name, revision = status.target
        if revision != status.latest:
            return replace(status, target=(name, status.latest))
        if status.find_target_failure() and self._clock() < self._retry_at:
            return status
        state = next(state for state in nodes if state.name == name)
        if (state.node, status.uid) not in self._installed:
            # A revision that is older than the node has neither its name nor its certificates.
            revision_covers_node = "nodes" not in status.inputs or name in status.inputs["nodes"]
            if revision_covers_node and can_install(revision) and self._pods.start_installer(state.node):
                all_nodes = tuple(other.node for other in nodes)
                self._installer = _Installer(state.node, revision, status.uid, all_nodes, self._clock())
            return status
        if state.pod_revision == revision and state.pod_ready:
            return replace(status, current={**status.current, name: revision}, target=None)
        return status
