"""Operators of the static pods: secrets, forced rollouts, and the progress of a rollout. No I/O."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.openshift.api_objects import NAMESPACE, parse_conditions
from etcdtui.openshift.json_values import count_at, dict_at, dicts_at, text_at
from etcdtui.text import clean, counted, listed

OPERATORS = {
    name: f"/apis/operator.openshift.io/v1/{name}s/cluster"
    for name in ("etcd", "kubeapiserver", "kubecontrollermanager", "kubescheduler")
}
"""Resources by their name in ``oc patch``, in the order of the rollouts after a restore."""

SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"

_AT = re.compile(r"(\d{1,4}) nodes? (?:are|is) at revision (\d{1,9})")
_AHEAD = re.compile(r"0 nodes have achieved new revision (\d{1,9})")

NO_DEFRAGMENTATION = "/api/v1/namespaces/openshift-etcd-operator/configmaps/etcd-disable-defrag"
"""The etcd operator does not defragment while this ConfigMap exists."""


# -- secrets of a node


def secret_names(node: str) -> tuple[str, str, str]:
    """Return the names of the secrets that the operator creates for etcd on one node."""
    return f"etcd-peer-{node}", f"etcd-serving-{node}", f"etcd-serving-metrics-{node}"


def secret_path(name: str) -> str:
    return f"{SECRETS}/{name}"


# -- forced rollouts


def redeployment(reason: str) -> dict[str, Any]:
    """Return the merge patch that forces a new rollout. Repeating the same reason has no effect."""
    return {"spec": {"forceRedeploymentReason": reason}}


def redeployment_reason(resource: Mapping[str, Any]) -> str:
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
    failed: str = ""


@dataclass(frozen=True, slots=True)
class Rollout:
    """The progress of an operator's rollout.

    ``nodes_by_revision`` counts the nodes as the message of NodeInstallerProgressing does, which may be
    slightly newer or older than ``nodes``. ``settled`` is None without that condition.
    """

    latest: int
    nodes: tuple[NodeRevision, ...]
    counted: Mapping[int, int]
    settled: bool | None
    message: str = ""

    @property
    def done(self) -> bool:
        """Whether all sources agree that every node runs the latest revision."""
        behind = any(n.current != self.latest or n.target not in (0, self.latest) for n in self.nodes)
        told = not self.counted or set(self.counted) == {self.latest}
        return bool(self.settled) and bool(self.nodes) and told and not behind

    @property
    def sentence(self) -> str:
        if not self.nodes:
            text = f": {clean(self.message, 160)}" if self.message else ""
            return f"The operator reports no nodes yet{text}."
        there = [n for n in self.nodes if n.current == self.latest]
        if self.done:
            return f"All {counted(len(self.nodes), 'node')} are at revision {self.latest}."
        going = [
            f"{clean(n.name)} is updating from {n.current or 'none'} to {n.target}"
            if n.target and n.target != n.current
            else f"{clean(n.name)} is at {n.current or 'none'}"
            for n in self.nodes
            if n.current != self.latest
        ]
        text = f"{len(there)} of {counted(len(self.nodes), 'node')} at revision {self.latest}"
        if not going:
            return f"{text}. The operator has not finished yet."
        failed = [f" On {clean(n.name)} it failed: {clean(n.failed, 200)}." for n in self.nodes if n.failed]
        return f"{text}; {listed(going)}.{''.join(failed)}"


def parse_rollout(resource: Mapping[str, Any]) -> Rollout:
    """Parse the resource of one of the four operators. Missing and invalid values are skipped."""
    status = dict_at(resource, "status")
    condition = next(
        (c for c in parse_conditions(dict(resource)) if c.type == "NodeInstallerProgressing"), None
    )
    items = dicts_at(status, "nodeStatuses")
    message = condition.message if condition else ""
    settled: bool | None = None
    if condition:
        settled = condition.status == "False" and condition.reason == "AllNodesAtLatestRevision"
    return Rollout(
        latest=count_at(status, "latestAvailableRevision"),
        nodes=tuple(_node(item) for item in items if isinstance(item.get("nodeName"), str)),
        counted=revisions(message),
        settled=settled,
        message=message,
    )


def revisions(message: str) -> dict[int, int]:
    """Parse ``2 nodes are at revision 6; 1 nodes are at revision 7`` as {6: 2, 7: 1}."""
    found = {int(revision): int(nodes) for nodes, revision in _AT.findall(message)}
    return found | {int(revision): 0 for revision in _AHEAD.findall(message) if int(revision) not in found}


def _node(item: Mapping[str, Any]) -> NodeRevision:
    current, target = count_at(item, "currentRevision"), count_at(item, "targetRevision")
    failed = count_at(item, "lastFailedRevision")
    errors = item.get("lastFailedRevisionErrors")
    said = " ".join(str(e) for e in errors) if isinstance(errors, list) else ""
    # A failure of an earlier revision is outdated.
    live = failed > current and (not target or failed >= target)
    return NodeRevision(item["nodeName"], current, target, (said or f"revision {failed}") if live else "")
