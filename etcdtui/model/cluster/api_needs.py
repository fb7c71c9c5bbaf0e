"""What the rules need of the API's two long lists, the Nodes and the certificate requests."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.sources.unknown import Unknown, get_seen

MIN_CONTROL_PLANE_NODES = 3
MAX_CSR_NODE_LOOKUPS = 2  # one Node is enough to offer the approval
NODE_SETTLE_SECONDS = 600.0  # a node that has become Ready may still request its serving certificate


@dataclass(frozen=True, slots=True)
class ApiNeeds:
    node_names: frozenset[str] = frozenset()  # whatever their labels are
    all_csrs: bool = False

    def list_unmet_parts(self, facts: PlatformFacts) -> list[ApiPart]:
        """Return the parts that were read with less than this."""
        parts = []
        is_selected = facts.searched_nodes is not None and not facts.is_unknown(ApiPart.NODES)
        if is_selected and any(isinstance(facts.find_node(name), Unknown) for name in self.node_names):
            parts.append(ApiPart.NODES)
        if self.all_csrs and facts.are_csrs_sampled:
            parts.append(ApiPart.CSR_NODES)
        return parts


def find_api_needs(
    facts: PlatformFacts, member_names: Collection[str], other_names: Iterable[str], now: float
) -> ApiNeeds:
    names = {
        *member_names,
        *other_names,
        *(machine.node for machine in get_seen(facts.machines, ())),
        *sorted(set(facts.seen_csr_nodes))[:MAX_CSR_NODE_LOOKUPS],
        facts.seen_etcd_operator.installing_node,
    }
    return ApiNeeds(frozenset(names - {""}), _may_node_await_approval(facts, member_names, now))


def _may_node_await_approval(facts: PlatformFacts, member_names: Collection[str], now: float) -> bool:
    """Return whether a control plane node may be missing, not Ready, joining, or has a pending request."""
    if isinstance(facts.nodes, Unknown):
        return not facts.nodes.is_late
    for node in facts.nodes:
        if node.name in facts.seen_csr_nodes or now - node.ready_changed_at < NODE_SETTLE_SECONDS:
            return True
    ready_names = {node.name for node in facts.nodes if node.ready}
    expected_count = max(
        facts.seen_etcd_operator.replicas or MIN_CONTROL_PLANE_NODES,
        len(facts.nodes),
        len(get_seen(facts.machines, ())),
    )
    return len(ready_names) < expected_count or len(member_names) not in (0, len(ready_names))
