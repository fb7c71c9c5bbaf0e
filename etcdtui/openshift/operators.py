"""Operators of the static pods: secrets, forced rollouts, and the progress of a rollout. No I/O."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS
from etcdtui.openshift.api_objects import NAMESPACE, parse_conditions
from etcdtui.openshift.json_values import count_at, dict_at, dicts_at, text_at
from etcdtui.text import format_count, join_with_and, sanitize

OPERATOR_PATHS = {
    name: f"/apis/operator.openshift.io/v1/{name}s/cluster"
    for name in ("etcd", "kubeapiserver", "kubecontrollermanager", "kubescheduler")
}
"""Resources by their name in ``oc patch``, in the order of the rollouts after a restore."""
POD_BY_OPERATOR = {pod.replace("-", ""): pod for pod in CONTROL_PLANE_OPERATORS}

SECRETS_PATH = f"/api/v1/namespaces/{NAMESPACE}/secrets"
ALL_CERTS_SECRET = "etcd-all-certs"

_AT_REVISION_PATTERN = re.compile(r"(\d{1,4}) nodes? (?:are|is) at revision (\d{1,9})")
_NEW_REVISION_PATTERN = re.compile(r"0 nodes have achieved new revision (\d{1,9})")

DISABLE_DEFRAG_PATH = "/api/v1/namespaces/openshift-etcd-operator/configmaps/etcd-disable-defrag"
"""The etcd operator does not defragment while this ConfigMap exists."""


# -- secrets of a node


def list_node_secret_names(node: str) -> tuple[str, str, str]:
    """Return the names of the secrets that the operator creates for etcd on one node."""
    return f"etcd-peer-{node}", f"etcd-serving-{node}", f"etcd-serving-metrics-{node}"


def build_secret_path(name: str) -> str:
    return f"{SECRETS_PATH}/{name}"


# -- forced rollouts


def build_redeployment_patch(reason: str) -> dict[str, Any]:
    """Return the merge patch that forces a new rollout. Repeating the same reason has no effect."""
    return {"spec": {"forceRedeploymentReason": reason}}


def get_redeployment_reason(resource: Mapping[str, Any]) -> str:
    """Return the reason of the last forced rollout, or "" if there was none."""
    return text_at(resource, "spec", "forceRedeploymentReason")


@dataclass(frozen=True, slots=True)
class NodeRevision:
    """The revision state of one node.

    ``target`` is 0 while nothing is being installed. ``error`` says why the installation failed, if it did.
    """

    name: str
    current: int
    target: int = 0
    error: str = ""


@dataclass(frozen=True, slots=True)
class OperatorRollout:
    """The progress of an operator's rollout.

    ``nodes_by_revision`` counts the nodes as the message of NodeInstallerProgressing does, which may be
    slightly newer or older than ``nodes``. ``settled`` is None without that condition.
    """

    latest: int
    nodes: tuple[NodeRevision, ...]
    nodes_by_revision: Mapping[int, int]
    settled: bool | None
    message: str = ""

    @property
    def is_complete(self) -> bool:
        """Whether all sources agree that every node runs the latest revision."""
        behind = any(
            node.current != self.latest or node.target not in (0, self.latest) for node in self.nodes
        )
        message_agrees = not self.nodes_by_revision or set(self.nodes_by_revision) == {self.latest}
        return bool(self.settled) and bool(self.nodes) and message_agrees and not behind

    @property
    def description(self) -> str:
        """The progress as text: how many nodes are up to date, which are not, and any failures."""
        if not self.nodes:
            text = f": {sanitize(self.message, 160)}" if self.message else ""
            return f"The operator reports no nodes yet{text}."
        up_to_date = [node for node in self.nodes if node.current == self.latest]
        if self.is_complete:
            return f"All {format_count(len(self.nodes), 'node')} are at revision {self.latest}."
        pending = [_describe_pending_node(node) for node in self.nodes if node.current != self.latest]
        text = f"{len(up_to_date)} of {format_count(len(self.nodes), 'node')} at revision {self.latest}"
        if not pending:
            return f"{text}. The operator has not finished yet."
        failures = [
            f" On {sanitize(node.name)} it failed: {sanitize(node.error, 200)}."
            for node in self.nodes
            if node.error
        ]
        return f"{text}; {join_with_and(pending)}.{''.join(failures)}"


def _describe_pending_node(node: NodeRevision) -> str:
    name, current = sanitize(node.name), node.current or "none"
    if node.target and node.target != node.current:
        return f"{name} is updating from {current} to {node.target}"
    return f"{name} is at {current}"


def parse_rollout(resource: Mapping[str, Any]) -> OperatorRollout:
    """Parse the resource of one of the four operators. Missing and invalid values are skipped."""
    status = dict_at(resource, "status")
    conditions = parse_conditions(dict(resource))
    condition = next((entry for entry in conditions if entry.type == "NodeInstallerProgressing"), None)
    items = dicts_at(status, "nodeStatuses")
    message = condition.message if condition else ""
    settled: bool | None = None
    if condition:
        settled = condition.status == "False" and condition.reason == "AllNodesAtLatestRevision"
    return OperatorRollout(
        latest=count_at(status, "latestAvailableRevision"),
        nodes=tuple(_parse_node_revision(item) for item in items if isinstance(item.get("nodeName"), str)),
        nodes_by_revision=parse_revision_counts(message),
        settled=settled,
        message=message,
    )


def parse_revision_counts(message: str) -> dict[int, int]:
    """Parse ``2 nodes are at revision 6; 1 nodes are at revision 7`` as {6: 2, 7: 1}."""
    counts = {int(revision): int(nodes) for nodes, revision in _AT_REVISION_PATTERN.findall(message)}
    for revision in _NEW_REVISION_PATTERN.findall(message):  # a revision that no node has reached yet
        counts.setdefault(int(revision), 0)
    return counts


def _parse_node_revision(item: Mapping[str, Any]) -> NodeRevision:
    """Parse one entry of the operator's ``nodeStatuses``."""
    current, target = count_at(item, "currentRevision"), count_at(item, "targetRevision")
    failed_revision = count_at(item, "lastFailedRevision")
    errors = item.get("lastFailedRevisionErrors")
    error_text = " ".join(str(error) for error in errors) if isinstance(errors, list) else ""
    # A failure of an earlier revision is outdated.
    is_current_failure = failed_revision > current and (not target or failed_revision >= target)
    failure = ""
    if is_current_failure:
        failure = error_text or f"revision {failed_revision}"
    return NodeRevision(item["nodeName"], current, target, failure)
