"""Conditions of the simulated operators, with the messages of the real ones."""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from urllib.parse import urlsplit

from etcdtui.lab.members import LabMember
from etcdtui.lab.metadata import Document, build_condition, format_now, format_timestamp
from etcdtui.lab.operators.environment import NodeState
from etcdtui.lab.operators.rollout import RolloutStatus
from etcdtui.lab.releases import LabRelease

_PATIENT_CONDITIONS = ("NodeControllerDegraded", "EtcdMembersDegraded")


@dataclass(frozen=True, slots=True)
class ConditionReport:
    """A condition that has no transition time yet."""

    type: str
    status: bool
    reason: str
    message: str


def merge_reports(
    conditions: Sequence[Document], reports: Iterable[ConditionReport], now: float | None = None
) -> list[Document]:
    """Return the conditions updated with these reports, sorted by type.

    A condition's transition time changes only when its status does. It then becomes ``now`` (epoch seconds),
    or the present time.
    """
    by_type = {existing["type"]: existing for existing in conditions}
    for report in reports:
        previous = by_type.get(report.type)
        if previous and previous["status"] == str(report.status):
            since = previous["lastTransitionTime"]
        else:
            since = format_now() if now is None else format_timestamp(now)
        by_type[report.type] = build_condition(
            report.type, report.status, report.reason, report.message, since
        )
    return [by_type[condition_type] for condition_type in sorted(by_type)]


def report_error(condition_type: str, message: str) -> ConditionReport:
    """Return a Degraded condition, which is true if there is a message."""
    return ConditionReport(condition_type, bool(message), "Error" if message else "AsExpected", message)


def report_rollout(status: RolloutStatus) -> Iterator[ConditionReport]:
    """Yield the conditions that describe the progress of a rollout."""
    reason = "AllNodesAtLatestRevision" if status.is_done else ""
    yield ConditionReport("NodeInstallerProgressing", not status.is_done, reason, status.message)
    # library-go's installer controller in release-4.10 to 5.0: a failure counts while it is the target.
    failure = status.find_target_failure()
    if failure:
        message = f"1 nodes are failing on revision {failure.revision}:\n{failure.error}"
        yield ConditionReport("NodeInstallerDegraded", True, "InstallerPodFailed", message)
    else:
        yield ConditionReport("NodeInstallerDegraded", False, "", "")
    active = sum(1 for revision in status.current.values() if revision)
    yield ConditionReport(
        "StaticPodsAvailable", active > 0, "AsExpected", f"{active} nodes are active; {status.message}"
    )


def report_members(members: Sequence[LabMember], healthy_ids: Collection[str]) -> Iterator[ConditionReport]:
    """Yield the conditions that describe the members. One that has not started is unhealthy too.

    Source: cluster-etcd-operator, ``reportEtcdMembers`` and ``etcdcli/health.go``, release-4.5 and 5.0.
    """
    unhealthy = [member for member in members if member.id not in healthy_ids]
    unstarted = [member for member in members if not member.name]
    healthy_count = len(members) - len(unhealthy)
    message = f"{len(members)} members are available"
    if unhealthy:
        message = ", ".join((f"{healthy_count} of {message}", *map(_describe_unhealthy_member, unhealthy)))
    is_quorate = 2 * healthy_count > len(members)
    yield ConditionReport(
        "EtcdMembersAvailable", is_quorate, "EtcdQuorate" if is_quorate else "NoQuorum", message
    )
    if unhealthy:
        yield ConditionReport("EtcdMembersDegraded", True, "UnhealthyMembers", message)
    else:
        yield ConditionReport("EtcdMembersDegraded", False, "AsExpected", "No unhealthy members found")
    if unstarted:
        yield ConditionReport("EtcdMembersProgressing", True, "MembersNotStarted", message)
    else:
        yield ConditionReport(
            "EtcdMembersProgressing", False, "AsExpected", "No unstarted etcd members found"
        )
    yield report_error("EtcdMembersControllerDegraded", "")


def _describe_unhealthy_member(member: LabMember) -> str:
    if member.name:
        return f"{member.name} is unhealthy"
    return f"NAME-PENDING-{get_peer_address(member)} has not started"


def report_nodes(nodes: Sequence[NodeState], status: RolloutStatus) -> Iterator[ConditionReport]:
    """Yield the conditions that describe crashing or missing etcd pods, and nodes that are not Ready.

    These were observed on the real operator of 4.20.
    """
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
        "GuardControllerDegraded",
        ", ".join(f"Missing operand on node {node_name}" for node_name in without_pod),
    )
    not_ready = [
        f'node "{state.name}" not ready since {state.not_ready_since} because NodeStatusUnknown '
        "(Kubelet stopped posting node status.)"
        for state in nodes
        if state.not_ready_since
    ]
    if not_ready:
        message = f"The master nodes not ready: {', '.join(not_ready)}"
        yield ConditionReport("NodeControllerDegraded", True, "MasterNodesReady", message)
    else:
        yield ConditionReport("NodeControllerDegraded", False, "AsExpected", "All master nodes are ready")


def is_past_inertia(release: LabRelease, now: float, condition: Document) -> bool:
    """Return whether a Degraded condition has been true for long enough to degrade the ClusterOperator.

    Source: cluster-etcd-operator, ``WithDegradedInertia`` in ``starter.go``, release-4.9 to 4.14, 4.16 to
    4.22, and 5.0. Release-4.5 has the default of library-go, which is taken to be 2 minutes.
    """
    minutes = 2
    if release.is_at_least("4.21"):
        minutes = 10
    elif release.is_at_least("4.9") and condition["type"] in _PATIENT_CONDITIONS:
        minutes = 5
    return now - datetime.fromisoformat(condition["lastTransitionTime"]).timestamp() > 60 * minutes


def summarize_conditions(
    conditions: Sequence[Document], has_lasted: Callable[[Document], bool] = lambda condition: True
) -> Iterator[ConditionReport]:
    """Derive the three conditions of a ClusterOperator from those of the operator's own resource.

    Source: library-go, ``UnionCondition``, in cluster-etcd-operator's release-5.0.
    """
    by_type = {existing["type"]: existing for existing in conditions}

    def quote(condition_type: str) -> str:
        if condition_type not in by_type:
            return "All is well"
        return f"{condition_type}: {by_type[condition_type]['message']}"

    true_types = [
        condition_type for condition_type, existing in by_type.items() if existing["status"] == "True"
    ]
    degraded = [condition_type for condition_type in true_types if condition_type.endswith("Degraded")]
    progressing = [condition_type for condition_type in true_types if condition_type.endswith("Progressing")]
    is_available = "EtcdMembersAvailable" in true_types or "EtcdMembersAvailable" not in by_type
    yield ConditionReport("Available", is_available, "AsExpected", quote("EtcdMembersAvailable"))
    message = "\n".join(map(quote, progressing or ["NodeInstallerProgressing"]))
    yield ConditionReport("Progressing", bool(progressing), "AsExpected", message)
    # The message names a fault at once, even while the status is still false.
    is_degraded = any(has_lasted(by_type[condition_type]) for condition_type in degraded)
    message = "\n".join(map(quote, degraded or ["EtcdMembersDegraded"]))
    yield ConditionReport("Degraded", is_degraded, "AsExpected", message)


def get_peer_address(member: LabMember) -> str:
    """Return the host of the member's peer URL. An IPv6 address has no brackets.

    Source: cluster-etcd-operator, ``GetMemberNameOrHost``, release-4.5 and 5.0.
    """
    return urlsplit(member.peer_url).hostname or ""
