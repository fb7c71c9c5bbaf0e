"""What the Kubernetes API says about the control plane. Each part is seen, absent or unknown on its own."""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any

from etcdtui.model.cluster.platform import (
    CONTROL_PLANE_OPERATORS,
    OPERATOR_LAG_SECONDS,
    FailedInstaller,
    MachineFacts,
    MachineSetFacts,
    NodeFacts,
    OperatorCondition,
    OperatorFacts,
    OperatorReport,
    PodFacts,
    PoolFacts,
)
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason, get_seen


class ApiPart(StrEnum):
    """A part of the API that is read on its own. The values appear in JSON output.

    The name is that of the part's field in ``PlatformFacts``.
    """

    subject: str

    def __new__(cls, value: str, subject: str = "") -> ApiPart:
        part = str.__new__(cls, value)
        part._value_, part.subject = value, subject
        return part

    NODES = "nodes", "the nodes"
    ETCD_OPERATOR = "etcd-operator", "the etcd operator's status"
    PODS = "pods", "the etcd pods"
    VERSION = "cluster-version", "the cluster version"
    OPERATORS = "cluster-operators", "the cluster operators"
    POOLS = "machine-config-pools", "the machine config pools"
    MACHINES = "machines", "the Machines"
    CSR_NODES = "certificate-requests", "the certificate requests"
    REVISION_VOTERS = "latest-revision", "the members of the etcd operator's latest revision"
    LEASE_RENEWED = "operator-lease", "the etcd operator's lease"
    TOPOLOGY = "topology", "the control plane topology"
    MACHINE_SET = "machine-set", "the control plane machine set"
    ENDPOINTS = "etcd-endpoints", "the ConfigMap etcd-endpoints"


@dataclass(frozen=True, slots=True)
class EtcdOperatorFacts(OperatorReport):
    """The resource etcd/cluster of OpenShift's etcd operator."""

    # If set, the operator rolls out changes even when the cluster cannot tolerate a failure.
    quorum_guard_off: bool = False
    latest_revision: int = 0
    nodes_behind: tuple[str, ...] = ()  # not yet at that revision
    installing_node: str = ""  # the node that the operator is updating
    replicas: int = 0  # control plane nodes at installation; 0 if the resource does not say
    failed_installer: FailedInstaller | None = None
    has_other_overrides: bool | Unknown = False  # unsupported ones, besides that of the quorum guard
    redeployment_reason: str = ""  # a new one forces a rollout

    def find_condition(self, kind: str) -> OperatorCondition | None:
        return next((condition for condition in self.conditions if condition.type == kind), None)


@dataclass(frozen=True, slots=True)
class VersionFacts:
    """The ClusterVersion resource. ``version`` is the one that the cluster has or is being updated to."""

    version: str = ""
    cluster_id: str = ""
    updating: bool = False  # the update to ``version`` is not complete
    installed: float | None = None  # end of the installation in epoch seconds
    is_failing: bool = False  # its condition Failing is true
    update_started_at: float | None = None  # of the latest update, in epoch seconds

    @property
    def release(self) -> tuple[int, ...]:
        """The OpenShift release, such as (4, 16), or () if the version has another form."""
        match = re.match(r"(\d{1,3})\.(\d{1,3})", self.version)
        return tuple(map(int, match.groups())) if match else ()


@dataclass(frozen=True, slots=True)
class PartialLists:
    """What was seen of lists that are unknown as a whole. The names are those of the parts."""

    operators: tuple[OperatorFacts, ...] = ()
    pools: tuple[PoolFacts, ...] = ()
    csr_nodes: tuple[str, ...] = ()
    nodes: tuple[NodeFacts, ...] = ()
    pods: tuple[PodFacts, ...] = ()


@dataclass(frozen=True, slots=True)
class PlatformFacts:
    """The parts of the API. None and an empty tuple mean that the API has reported that there is nothing."""

    nodes: tuple[NodeFacts, ...] | Unknown  # of the control plane
    other_nodes: tuple[NodeFacts, ...] | Unknown  # read together with those
    etcd_operator: EtcdOperatorFacts | Unknown | None
    pods: tuple[PodFacts, ...] | Unknown
    version: VersionFacts | Unknown | None
    operators: tuple[OperatorFacts, ...] | Unknown
    pools: tuple[PoolFacts, ...] | Unknown  # of the control plane
    machines: tuple[MachineFacts, ...] | Unknown
    csr_nodes: tuple[str, ...] | Unknown  # the node of each kubelet certificate request that awaits approval
    # The member IDs in the operator's latest revision. Older releases do not record them.
    revision_voters: frozenset[int] | Unknown | None
    lease_renewed: float | Unknown | None  # by the etcd operator, in epoch seconds by its own clock
    topology: str | Unknown | None  # such as HighlyAvailable, DualReplica or External
    machine_set: MachineSetFacts | Unknown | None = None  # None also if it is inactive
    endpoints: tuple[str, ...] | Unknown | None = None  # the addresses at which the operator looks for etcd
    is_redeployment_pending: bool = False  # one is seen to be forced, and to have no revision yet
    authenticated: bool = True  # the server's TLS certificate was verified
    # When each part was last read, and its problem since. A part without an entry is as old as the whole.
    readings: Mapping[ApiPart, Reading[Any]] = field(default_factory=dict, compare=False, repr=False)
    partial: PartialLists = PartialLists()
    # In a large cluster, ``other_nodes`` has only those of these names. None if it has all.
    searched_nodes: frozenset[str] | None = None

    @classmethod
    def from_parts(cls, parts: Mapping[ApiPart, Any], **other_fields: Any) -> PlatformFacts:
        return cls(**_name_fields(parts) | other_fields)

    def without_parts(self, unknowns: Mapping[ApiPart, Unknown]) -> PlatformFacts:
        return replace(self, **_name_fields(unknowns)) if unknowns else self

    def iter_unknown_parts(self) -> Iterator[tuple[ApiPart, Unknown]]:
        """Yield the unknown parts that matter. Some logins, such as cluster-reader, cannot list the set."""
        for part in ApiPart:
            if isinstance(fact := getattr(self, part.name.lower()), Unknown) and self._is_needed(part):
                if getattr(self.partial, part.name.lower(), ()):
                    fact = replace(fact, subject=f"the other {part.subject.removeprefix('the ')}")
                yield part, fact

    def is_unknown(self, part: ApiPart) -> bool:
        return isinstance(getattr(self, part.name.lower()), Unknown)

    def _is_needed(self, part: ApiPart) -> bool:
        if part is ApiPart.CSR_NODES:
            return not self.are_csrs_sampled
        if part is ApiPart.ENDPOINTS:
            return self.is_operator_disconnected
        return part is not ApiPart.MACHINE_SET or self._may_lack_machine

    @property
    def are_csrs_sampled(self) -> bool:
        return isinstance(self.csr_nodes, Unknown) and self.csr_nodes.reason is UnknownReason.NOT_NEEDED

    @property
    def is_operator_disconnected(self) -> bool:
        """Whether the etcd operator is seen to report that it cannot list the members."""
        conditions = self.etcd_report.conditions
        return any(c.type == "EtcdMembersControllerDegraded" and c.status == "True" for c in conditions)

    @property
    def seen_operators(self) -> tuple[OperatorFacts, ...]:
        """Like ``get_seen``, no ``seen_`` list is for code that concludes something from absence."""
        return get_seen(self.operators, self.partial.operators)

    @property
    def seen_pools(self) -> tuple[PoolFacts, ...]:
        return get_seen(self.pools, self.partial.pools)

    @property
    def seen_nodes(self) -> tuple[NodeFacts, ...]:
        return get_seen(self.nodes, self.partial.nodes)

    @property
    def seen_pods(self) -> tuple[PodFacts, ...]:
        return get_seen(self.pods, self.partial.pods)

    @property
    def seen_csr_nodes(self) -> tuple[str, ...]:
        return get_seen(self.csr_nodes, self.partial.csr_nodes)

    @property
    def _may_lack_machine(self) -> bool:
        """Whether there may be a place that a machine set would fill. A set has three or five."""
        if isinstance(machines := self.machines, Unknown):
            return True
        usable_count = sum(machine.is_usable for machine in machines)
        is_complete = usable_count in (3, 5) and usable_count >= self.seen_etcd_operator.replicas
        return bool(machines) and not is_complete

    @property
    def has_etcd_operator(self) -> bool | Unknown:
        """Whether OpenShift's operator manages etcd."""
        resource = self.etcd_operator
        if isinstance(resource, EtcdOperatorFacts) and (resource.conditions or resource.member_report):
            return True
        if self.find_operator("etcd") is not None:
            return True
        return resource if isinstance(resource, Unknown) else False

    @property
    def seen_etcd_operator(self) -> EtcdOperatorFacts:
        """What the operator is seen to report, which is nothing if it is absent or unknown.

        Like ``get_seen``, this is not for code that concludes something from an empty report.
        """
        return get_seen(self.etcd_operator, None) or EtcdOperatorFacts()

    @property
    def etcd_report(self) -> OperatorReport:
        """The operator's conditions or, without its resource, those that its ClusterOperator quotes.

        Like ``get_seen``, this is not for code that concludes something from an empty report.
        """
        operator = self.find_operator("etcd")
        return get_seen(self.etcd_operator, None) or (operator and operator.quoted) or OperatorReport()

    @property
    def unready_nodes(self) -> tuple[NodeFacts, ...]:
        """The control plane nodes that are seen not to be Ready. Only the operator may know of some."""
        nodes = self.seen_nodes
        names = {node.name for node in nodes}
        reported = (node for node in self.etcd_report.unready_nodes if node.name not in names)
        return (*(node for node in nodes if not node.ready), *reported)

    def are_seen_ready(self, names: frozenset[str]) -> bool:
        """Return whether there are such nodes or etcd pods, and each is seen to be ready.

        A pod that has been restarted may only be between two crashes.
        """
        ready_names = {node.name for node in self.seen_nodes if node.ready}
        ready_names.update(pod.name for pod in self.seen_pods if pod.is_ready and not pod.restarts)
        return bool(names) and names <= ready_names

    def find_operator(self, name: str) -> OperatorFacts | None:
        """Return the ClusterOperator if it is seen."""
        return next((operator for operator in self.seen_operators if operator.name == name), None)

    def list_conditions(self, name: str) -> tuple[OperatorCondition, ...]:
        """Return the conditions that are seen of a control plane operator's own resource."""
        if name == "etcd":
            return self.etcd_report.conditions
        operator = self.find_operator(name)
        return operator.quoted.conditions if operator and operator.quoted else ()

    @property
    def progressing_operators(self) -> tuple[str, ...] | Unknown:
        """The control plane operators that are rolling out. cluster-backup.sh refuses while there is one."""
        if isinstance(self.operators, Unknown):
            return self.operators
        return tuple(o.name for o in self.operators if o.progressing and o.name in CONTROL_PLANE_OPERATORS)

    @property
    def is_auto_defrag_seen(self) -> bool:
        """Whether the etcd operator is seen to be of a release that defragments automatically by default."""
        version = get_seen(self.version, None)
        is_recent = version is not None and version.release >= (4, 9)
        return self.has_etcd_operator is True and is_recent and self.topology != "SingleReplica"

    def may_operators_lag(self, now: float) -> bool:
        """Return whether a node or an etcd pod may have changed too recently for the operators to show it."""
        if isinstance(self.nodes, Unknown) or isinstance(self.pods, Unknown):
            return True
        times = [node.ready_changed_at for node in self.nodes] + [pod.ready_changed_at for pod in self.pods]
        return any(time and now - time < OPERATOR_LAG_SECONDS for time in times)

    def find_node(self, name: str) -> NodeFacts | Unknown | None:
        """Return the node with this name, whatever its role."""
        if isinstance(self.nodes, Unknown):
            return self.nodes
        nodes = (*self.nodes, *get_seen(self.other_nodes, ()))
        node = next((node for node in nodes if node.name == name), None)
        if node is None and name and self.searched_nodes is not None and name not in self.searched_nodes:
            return Unknown("the worker nodes", UnknownReason.NOT_NEEDED)
        return node

    def find_machine(self, name: str) -> MachineFacts | Unknown | None:
        """Return the node's current Machine. An old one may still name the same node."""
        if isinstance(self.machines, Unknown):
            return self.machines
        machines = (machine for machine in self.machines if name == (machine.node or machine.name))
        return max(machines, key=lambda machine: (machine.is_usable, machine.changed_at or 0.0), default=None)

    def find_pod_on_node(self, node: str) -> PodFacts | Unknown | None:
        if isinstance(self.pods, Unknown):
            return self.pods
        return next((pod for pod in self.pods if pod.node == node), None)


def _name_fields(parts: Mapping[ApiPart, Any]) -> dict[str, Any]:
    fields = {part.name.lower(): fact for part, fact in parts.items()}
    if isinstance(nodes := parts.get(ApiPart.NODES), Unknown):
        fields["other_nodes"] = nodes
    return fields
