"""Collects evidence that a member is down from independent sources.

A removal needs two sources that say so and none that contradicts.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import MemberHealth, MemberState, describe_member_state
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform_facts import PlatformFacts
from etcdtui.model.cluster.probes.probe import ConnectionAttempt, MemberProbeResult, Port
from etcdtui.model.cluster.replaced_machine import find_unexpected_hostname
from etcdtui.model.cluster.view import READING_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.failures import Fault
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.text import join_with_and

# The operator caches the members' health for a minute, and has been seen to take 100 s. If it ran on the lost
# host, its pod first tolerates that for 120 s, and the next one waits 137 s for the lease.
MAX_OPERATOR_LAG_SECONDS = 420.0
MAX_KUBELET_LAG_SECONDS = 180.0  # until a silent node, or a pod whose probe fails, is no longer Ready
OPERATOR_LAG_REASON = (
    "OpenShift has not noticed the failure. That takes up to two minutes, "
    "or seven if the etcd operator ran on that host"
)
_ALIVE_STATES = frozenset(
    {
        MemberState.HEALTHY,
        MemberState.SLOW,
        MemberState.ALARM,
        MemberState.DIVERGED,
        MemberState.LEARNER,
        MemberState.NO_LEADER,
        MemberState.ISOLATED,
    }
)
_UNRELATED_FAULTS = frozenset(
    {Fault.LOGIN, Fault.PERMISSION, Fault.HOST_KEY, Fault.HOST_KEY_CHANGED, Fault.NOT_QUERIED, Fault.NO_TOOLS}
)


@dataclass(frozen=True, slots=True)
class FailureEvidence:
    """What one source says about the member.

    ``is_down`` is False if the member is alive, or if another machine has taken its place. ``may_lag`` is
    True if the failure is too recent for this source to know about it.
    """

    source: str
    is_down: bool
    description: str
    may_lag: bool = False


def is_only_lagging(observations: Sequence[FailureEvidence]) -> bool:
    """Return whether the member is reported down, contradicted only by sources that may not know it yet."""
    contradicting = [observation for observation in observations if not observation.is_down]
    some_report_down = len(contradicting) < len(observations)
    if not contradicting or not some_report_down:
        return False
    return all(observation.may_lag for observation in contradicting)


def collect_view_evidence(view: ClusterView, target: Member) -> tuple[FailureEvidence, ...]:
    """Collect evidence from the current view: etcd via the query host, the member's own host, and the API."""
    row = assess_cluster_health(view).find_member(target.id)
    if row is None:
        return ()
    return (
        *_collect_etcd_evidence(view, row),
        *_collect_ssh_evidence(view, row),
        *_collect_api_evidence(view, target),
    )


def collect_probe_evidence(probe: MemberProbeResult, own_host: str) -> tuple[FailureEvidence, ...]:
    """Collect evidence from a probe: connections to the member from other hosts, and its container."""
    # A member that never started has no client port.
    attempts = probe.get_attempts(Port.CLIENT) or probe.get_attempts(Port.PEER)
    interpreted = (_interpret_attempt(attempt, own_host) for attempt in attempts)
    observations = [observation for observation in interpreted if observation is not None]
    host_facts = probe.own_host
    if host_facts is not None and host_facts.runtime_responded:
        container = host_facts.latest_container
        if container is None:
            observations.append(
                FailureEvidence("container", True, f"there is no etcd container on {host_facts.name}")
            )
        elif not container.is_running:
            exit_text = f" with code {container.exit_code}" if container.exit_code is not None else ""
            observations.append(
                FailureEvidence(
                    "container", True, f"its container on {host_facts.name} has exited{exit_text}"
                )
            )
    return tuple(observations)


def _interpret_attempt(attempt: ConnectionAttempt, own_host: str) -> FailureEvidence | None:
    """Return what a connection attempt says about the member, or None if it says nothing."""
    source = f"seen from {attempt.host}"
    if attempt.health is not None and attempt.health.status == 200:
        return FailureEvidence(
            source, False, f"{attempt.target} reports that it is healthy (via {attempt.host})"
        )
    if attempt.host == own_host:  # its own host is not an independent source
        return None
    if attempt.problem is not None and attempt.problem.fault in _UNRELATED_FAULTS:
        return None
    if not attempt.connected:
        return FailureEvidence(source, True, f"{attempt.target} is unreachable from {attempt.host}")
    return None


def _collect_etcd_evidence(view: ClusterView, row: MemberHealth) -> list[FailureEvidence]:
    """Return what the member's state, as seen via the query host, says about whether it is down."""
    source = f"seen from {view.query_host}"
    via = f" (via {view.query_host})"
    if row.state in _ALIVE_STATES:
        return [
            FailureEvidence(source, False, f"its etcd {describe_member_state(row.state)} and answers{via}")
        ]
    if row.state is MemberState.FOREIGN:
        reason = row.problem.message.rstrip(".") if row.problem else "something else answers at its address"
        return [FailureEvidence(source, False, reason)]
    if row.state is MemberState.TLS_ERROR:
        description = (
            "its etcd accepts connections, but its certificate is rejected; renew the certificate instead"
        )
        return [FailureEvidence(source, False, description)]
    if row.state is MemberState.UNSTARTED:
        return [FailureEvidence("the member list", True, "etcd's member list shows that it never started")]
    if row.state in {MemberState.DOWN, MemberState.UNRESPONSIVE}:
        return [FailureEvidence(source, True, f"its etcd {describe_member_state(row.state)}{via}")]
    return []


def _collect_ssh_evidence(view: ClusterView, row: MemberHealth) -> list[FailureEvidence]:
    """Count a host that does not answer over SSH as evidence, provided that other hosts do answer."""
    host = row.host
    if host is None or host.link.problem is None or host.link.problem.fault in _UNRELATED_FAULTS:
        return []
    # Any other transport depends on the kubelet, so it is not independent of the node's condition.
    if host.access_method is not AccessMethod.SSH:
        return []
    others_reachable = any(
        other is not host and other.link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None
        for other in view.hosts
    )
    if not others_reachable:  # our own network may be down
        return []
    return [FailureEvidence("SSH", True, f"{host.name} does not answer over SSH, but other hosts do")]


def _collect_api_evidence(view: ClusterView, target: Member) -> list[FailureEvidence]:
    facts = view.platform
    is_recent = _measure_failure_age(view, target) < MAX_KUBELET_LAG_SECONDS
    # If another member now has this name, its node and pod say nothing about this one.
    by_node = _collect_node_evidence(facts, target.name, is_recent) if view.is_name_owner(target) else []
    return [*_collect_operator_evidence(view, facts, target), *by_node]


def _collect_operator_evidence(
    view: ClusterView, facts: PlatformFacts, target: Member
) -> list[FailureEvidence]:
    """Return whether the etcd operator reports the member as unhealthy, as a piece of evidence."""
    report = facts.seen_etcd_operator.member_report
    if report is None or not assess_cluster_health(view).quorum.has_majority:
        return []  # without a quorum the operator's conditions are outdated
    if report.is_reported_failed(target):
        return [FailureEvidence("the etcd operator", True, f"the etcd operator says “{report.message}”")]
    if target.learner and target.started:
        return []  # only a voter is sure to be named when it fails
    description = f"the etcd operator says “{report.message}” and does not name it"
    age, renewed_at = _measure_failure_age(view, target), get_seen(facts.lease_renewed, None)
    has_been_away = renewed_at is not None and view.now - renewed_at > age
    may_lag = age < MAX_OPERATOR_LAG_SECONDS or has_been_away
    return [FailureEvidence("the etcd operator", False, description, may_lag)]


def _measure_failure_age(view: ClusterView, target: Member) -> float:
    row = assess_cluster_health(view).find_member(target.id)
    return math.inf if row is None or row.since is None else view.now - row.since


def _collect_node_evidence(facts: PlatformFacts, name: str, is_recent: bool) -> list[FailureEvidence]:
    """Return what the node's readiness and its etcd pod say about whether the member is down."""
    node = facts.find_node(name)
    if not name or isinstance(node, Unknown) or facts.nodes == ():  # a hosted control plane has no nodes here
        return []
    if node is None:
        return [FailureEvidence("the nodes", True, f"the API has no node {name}")]
    if not node.ready:
        reason = f" ({node.reason})" if node.reason else ""
        return [FailureEvidence("the nodes", True, f"its node is not Ready{reason}")]
    pod = facts.find_pod_on_node(name)
    if isinstance(pod, Unknown) or facts.pods == ():
        return []
    if pod is None:
        return [FailureEvidence("the kubelet", True, f"{name} has no etcd pod")]
    count = f"{pod.ready}/{pod.containers}"
    if pod.waiting:
        return [FailureEvidence("the kubelet", True, f"its pod is {count} ready, {pod.waiting}")]
    if not pod.containers or pod.ready < pod.containers:
        return [FailureEvidence("the kubelet", True, f"its pod is {count} ready")]
    return [
        FailureEvidence("the kubelet", False, f"its pod is {count} ready on a node that is Ready", is_recent)
    ]


def find_foreign_hostname(view: ClusterView, row: MemberHealth) -> str:
    """Return the name of the host at the member's address if that may be another machine, or else ""."""
    facts = row.host.facts.value if row.host else None
    return find_unexpected_hostname(assess_cluster_health(view), row, facts.hostname if facts else "")


def is_own_host_responding(view: ClusterView, row: MemberHealth) -> bool:
    if row.host is None or find_foreign_hostname(view, row):
        return False
    return row.host.link.get_if_fresh(view.now, READING_MAX_AGE_SECONDS) is not None


def describe_evidence(observations: Sequence[FailureEvidence]) -> str:
    """List all evidence that the member is down."""
    return join_with_and([observation.description for observation in observations if observation.is_down])


def summarize_evidence(observations: Sequence[FailureEvidence]) -> str:
    """Return the first piece of evidence that the member is down, and the other sources that agree."""
    supporting = [observation for observation in observations if observation.is_down]
    if not supporting:
        return ""
    first = supporting[0]
    sources = dict.fromkeys(observation.source for observation in supporting)
    others = [source for source in sources if source != first.source]
    if not others:
        return first.description
    verb = "agrees" if len(others) == 1 else "agree"
    return f"{first.description} · {join_with_and(others)} {verb}"
