"""Adds the rows of oc's tables to what the saved objects say. A missing row proves nothing by itself."""

from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdtui.model.cluster.platform import NodeFacts, PodFacts
from etcdtui.model.cluster.platform_facts import ApiPart, PlatformFacts
from etcdtui.model.sources.pasted_output import OutputKind, PastedOutput, PastedRow
from etcdtui.model.sources.unknown import Unknown
from etcdtui.text import sanitize


def add_pasted_rows(facts: PlatformFacts, pasted: PastedOutput) -> PlatformFacts:
    nodes = tuple(map(_convert_node, pasted.list_rows(OutputKind.NODES)))
    pods = tuple(map(_convert_pod, pasted.list_rows(OutputKind.PODS)))
    others = [row for row in pasted.rows if row.kind is OutputKind.NODES and not row.concerns_etcd]
    workers = {row.name for row in others}
    partial = facts.partial
    if not isinstance(facts.nodes, Unknown):
        facts = replace(facts, nodes=_add_failures(facts.nodes, nodes, lambda node: not node.ready))
    elif _shows_all_nodes(pasted):
        readings = dict(facts.readings)
        readings.pop(ApiPart.NODES, None)  # It says that they were not saved.
        facts = replace(facts, nodes=nodes, other_nodes=tuple(map(_convert_node, others)), readings=readings)
    else:
        partial = replace(partial, nodes=nodes)
    if isinstance(facts.pods, Unknown):
        partial = replace(partial, pods=pods)
    else:
        facts = replace(facts, pods=_add_failures(facts.pods, pods, lambda pod: bool(pod.waiting)))
    if requests := tuple(row.node for row in pasted.list_failing(OutputKind.CSRS) if row.node not in workers):
        if isinstance(facts.csr_nodes, Unknown):
            partial = replace(partial, csr_nodes=partial.csr_nodes or requests)
        else:
            facts = replace(facts, csr_nodes=facts.csr_nodes or requests)
    return replace(facts, partial=partial)


def _shows_all_nodes(pasted: PastedOutput) -> bool:
    """Return whether a member that has no row has no control plane node."""
    names = {row.name for row in pasted.list_rows(OutputKind.NODES)}
    member_names = {member.name for member in pasted.members if member.name}
    if names.isdisjoint(member_names):  # They are masked, or of another cluster.
        return False
    missing = member_names - names
    if not missing:
        return pasted.has_all_members
    # oc sorts by name, so a table that is cut off lacks only later names.
    shown = [row.name for row in pasted.rows if row.kind is OutputKind.NODES]
    is_masked = not all(name.replace("-", "").replace(".", "").isalnum() for name in (*shown, *missing))
    is_renamed = not {name.partition(".")[0] for name in shown}.isdisjoint(
        x.partition(".")[0] for x in missing
    )
    has_end = pasted.has_end_of_nodes or (shown == sorted(shown) and max(missing) < shown[-1])
    return pasted.has_start_of_nodes and has_end and not is_masked and not is_renamed


def _add_failures[T: (NodeFacts, PodFacts)](
    saved: Sequence[T], shown: Sequence[T], is_failing: Callable[[T], bool]
) -> tuple[T, ...]:
    """An object says more than its row, but it may be older, so it must not hide a failure."""
    by_name = {item.name: item for item in saved}
    for item in filter(is_failing, shown):
        if item.name not in by_name or not is_failing(by_name[item.name]):
            by_name[item.name] = item
    return tuple(by_name.values())


def _convert_node(row: PastedRow) -> NodeFacts:
    reason = "unreachable" if row.state == "unreachable" else ""
    return NodeFacts(sanitize(row.name), "", not row.is_failing, reason, "SchedulingDisabled" in row.state)


def _convert_pod(row: PastedRow) -> PodFacts:
    waiting = ""
    if row.is_failing:
        waiting = "not ready" if row.state == "Running" else row.state
    return PodFacts(row.name, row.node, row.ready, row.containers, "", row.restarts, waiting)
