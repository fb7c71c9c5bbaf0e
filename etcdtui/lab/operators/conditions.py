"""Conditions of the simulated operators, with the messages of the real ones."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass

from etcdtui.lab.members import Member
from etcdtui.lab.metadata import Document, condition, now
from etcdtui.lab.operators.environment import NodeState
from etcdtui.lab.operators.rollout import RolloutStatus


@dataclass(frozen=True, slots=True)
class Report:
    """A condition that has no transition time yet."""

    type: str
    status: bool
    reason: str
    message: str


def merge_reports(conditions: Sequence[Document], reports: Iterable[Report]) -> list[Document]:
    """Return the conditions updated with these reports, sorted by type.

    A condition's transition time changes only when its status does.
    """
    by_type = {existing["type"]: existing for existing in conditions}
    for report in reports:
        before = by_type.get(report.type)
        since = before["lastTransitionTime"] if before and before["status"] == str(report.status) else now()
        by_type[report.type] = condition(report.type, report.status, report.reason, report.message, since)
    return [by_type[kind] for kind in sorted(by_type)]


def report_error(kind: str, message: str) -> Report:
    """Return a Degraded condition, which is true if there is a message."""
    return Report(kind, bool(message), "Error" if message else "AsExpected", message)


def report_rollout(status: RolloutStatus) -> Iterator[Report]:
    reason = "AllNodesAtLatestRevision" if status.done else ""
    yield Report("NodeInstallerProgressing", not status.done, reason, status.message)
    active = sum(1 for revision in status.current.values() if revision)
    yield Report(
        "StaticPodsAvailable", active > 0, "AsExpected", f"{active} nodes are active; {status.message}"
    )


def report_members(members: Sequence[Member], healthy_ids: Collection[str]) -> Iterator[Report]:
    unhealthy = [m.name for m in members if m.name and not m.learner and m.id not in healthy_ids]
    unstarted = [f"NAME-PENDING-{read_address(member)}" for member in members if not member.name]
    message = f"{len(members)} members are available"
    if unhealthy or unstarted:
        message = f"{len(members) - len(unhealthy) - len(unstarted)} of {len(members)} members are available"
        message += "".join(f", {name} is unhealthy" for name in unhealthy)
        message += "".join(f", {name} has not started" for name in unstarted)
    yield Report("EtcdMembersAvailable", True, "EtcdQuorate", message)
    if unhealthy:
        yield Report("EtcdMembersDegraded", True, "UnhealthyMembers", message)
    else:
        yield Report("EtcdMembersDegraded", False, "AsExpected", "No unhealthy members found")
    if unstarted:
        yield Report("EtcdMembersProgressing", True, "MembersNotStarted", message)
    else:
        yield Report("EtcdMembersProgressing", False, "AsExpected", "No unstarted etcd members found")
    yield report_error("EtcdMembersControllerDegraded", "")


def report_nodes(nodes: Sequence[NodeState], status: RolloutStatus) -> Iterator[Report]:
    crashes = [
        f'pod/etcd-{state.name} container "{container}" is waiting: {reason}: back-off restarting failed '
        f"container={container} pod=etcd-{state.name}_openshift-etcd"
        for state in nodes
        for container, reason in state.waiting_containers
    ]
    yield report_error("StaticPodsDegraded", "\n".join(crashes))
    without_pod = [state.name for state in nodes if state.pod_revision is None]
    missing = [
        f'static pod lifecycle failure - static pod: "etcd" in namespace: "openshift-etcd" for revision: '
        f'{status.latest} on node: "{name}" didn\'t show up, waited: 3m30s'
        for name in without_pod
        if status.current.get(name) == status.latest
    ]
    yield report_error("MissingStaticPodControllerDegraded", "\n".join(missing))
    yield report_error(
        "GuardControllerDegraded", ", ".join(f"Missing operand on node {n}" for n in without_pod)
    )
    not_ready = [
        f'node "{state.name}" not ready since {state.not_ready_since} because NodeStatusUnknown '
        "(Kubelet stopped posting node status.)"
        for state in nodes
        if state.not_ready_since
    ]
    if not_ready:
        message = f"The master nodes not ready: {', '.join(not_ready)}"
        yield Report("NodeControllerDegraded", True, "MasterNodesReady", message)
    else:
        yield Report("NodeControllerDegraded", False, "AsExpected", "All master nodes are ready")


def summarize(conditions: Sequence[Document]) -> Iterator[Report]:
    """Derive the three conditions of the etcd ClusterOperator from those of the operator's own resource."""
    by_type = {existing["type"]: existing for existing in conditions}

    def quote(kind: str) -> str:
        return f"{kind}: {by_type[kind]['message']}" if kind in by_type else "All is well"

    true_types = [kind for kind, existing in by_type.items() if existing["status"] == "True"]
    degraded = [kind for kind in true_types if kind.endswith("Degraded")]
    progressing = "NodeInstallerProgressing"
    yield Report("Available", True, "AsExpected", quote("EtcdMembersAvailable"))
    yield Report("Progressing", progressing in true_types, "AsExpected", quote(progressing))
    yield Report(
        "Degraded", bool(degraded), "AsExpected", "\n".join(map(quote, degraded or ["EtcdMembersDegraded"]))
    )


def read_address(member: Member) -> str:
    return member.peer_url.partition("//")[2].rpartition(":")[0]
