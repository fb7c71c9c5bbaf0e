"""Reads each part of the Kubernetes API on its own, and combines the readings into the platform's facts."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from etcdtui.errors import NotFound
from etcdtui.model.cluster.api_needs import ApiNeeds
from etcdtui.model.cluster.platform_facts import ApiPart, EtcdOperatorFacts, PartialLists, PlatformFacts
from etcdtui.model.sources.readings import Reading
from etcdtui.model.sources.unknown import Unknown, UnknownReason, get_seen
from etcdtui.openshift import api_objects, machine_api, operator_activity
from etcdtui.openshift.json_values import dict_at
from etcdtui.openshift.node_lists import GetList, NodeList, fetch_nodes

Get = Callable[[str], Any]
PartReadings = Mapping[ApiPart, Reading[Any]]


class _Revision(NamedTuple):
    """What the etcd operator has built a revision from. None if the cluster does not record it."""

    number: int = 0
    voters: frozenset[int] | None = None
    redeployment_reason: str | None = None


# The voters are those of the revision that the operator names, so they are read after its status.
READ_SEQUENCES: tuple[tuple[ApiPart, ...], ...] = tuple(
    (part, ApiPart.REVISION_VOTERS) if part is ApiPart.ETCD_OPERATOR else (part,)
    for part in ApiPart
    if part is not ApiPart.REVISION_VOTERS
)
"""The parts of one sequence are read in order. The sequences do not depend on each other."""


def can_read_part(part: ApiPart, readings: PartReadings) -> bool:
    operator = readings.get(ApiPart.ETCD_OPERATOR, Reading())
    return part is not ApiPart.REVISION_VOTERS or (operator.read_at is not None and operator.problem is None)


def read_part(
    part: ApiPart, get_list: GetList, get: Get, readings: PartReadings, needs: ApiNeeds | None = None
) -> Any:
    """Return the value for the part's reading. Raises the error of its request, except for NotFound.

    Without ``needs``, long lists are read in full.
    """
    match part:
        case ApiPart.NODES:
            if needs is None:
                return NodeList(*api_objects.split_nodes_by_role(get_list(api_objects.NODES_PATH)))
            last = readings.get(part, Reading()).value
            is_large = last is not None and last.searched_names is not None
            return fetch_nodes(get_list, needs.node_names, is_large=is_large)
        case ApiPart.ETCD_OPERATOR:
            return _get_if_present(get, api_objects.ETCD_PATH, api_objects.parse_etcd_operator)
        case ApiPart.PODS:
            return api_objects.parse_pods(get_list(api_objects.PODS_PATH))
        case ApiPart.VERSION:
            return _get_if_present(get, api_objects.CLUSTER_VERSION_PATH, api_objects.parse_version_facts)
        case ApiPart.OPERATORS:
            return api_objects.parse_operators(_list_if_supported(get_list, api_objects.OPERATORS_PATH))
        case ApiPart.POOLS:
            return api_objects.parse_pools(_list_if_supported(get_list, api_objects.POOLS_PATH))
        case ApiPart.MACHINES:
            items = _list_if_supported(get_list, machine_api.MACHINES_PATH, machine_api.CONTROL_PLANE_QUERY)
            return tuple(filter(None, map(machine_api.parse_machine, items)))
        case ApiPart.MACHINE_SET:
            items = _list_if_supported(get_list, machine_api.MACHINE_SETS_PATH)
            return api_objects.parse_active_machine_set(items)
        case ApiPart.CSR_NODES:
            from etcdtui.openshift.csrs import list_pending_kubelet_requests  # slow to import

            return list_pending_kubelet_requests(get_list, needs)
        case ApiPart.REVISION_VOTERS:
            known = readings.get(part, Reading()).value or _Revision()
            return _read_latest_revision(get, readings[ApiPart.ETCD_OPERATOR].value, known)
        case ApiPart.ENDPOINTS:
            return _get_if_present(get, operator_activity.ENDPOINTS_PATH, operator_activity.parse_addresses)
        case ApiPart.LEASE_RENEWED:
            path = operator_activity.LEASE_PATH
            return _get_if_present(get, path, operator_activity.parse_lease_renewal_time)
        case ApiPart.TOPOLOGY:
            return _get_if_present(get, api_objects.INFRASTRUCTURE_PATH, api_objects.parse_topology) or None


def _get_if_present(get: Get, path: str, parse: Callable[[Any], Any]) -> Any:
    try:
        return parse(dict_at(get(path)))
    except NotFound:
        return None


def _list_if_supported(get_list: GetList, path: str, query: Sequence[tuple[str, str]] = ()) -> Iterable[Any]:
    """Return the items of a list, or nothing if the cluster does not have this resource type."""
    try:
        return get_list(path, query)
    except NotFound:
        return ()


def _read_latest_revision(get: Get, operator: EtcdOperatorFacts | None, known: _Revision) -> _Revision:
    if not operator or not (number := operator.latest_revision):
        return _Revision()
    path = operator_activity.build_endpoints_path(number)
    voters, reason = _get_if_present(get, path, operator_activity.parse_voters), known.redeployment_reason
    if reason != operator.redeployment_reason:  # it is stored beside the whole manifest, so read it rarely
        path = operator_activity.build_pod_path(number)
        reason = _get_if_present(get, path, operator_activity.parse_redeployment_reason)
    return _Revision(number, voters, reason)


def combine_parts(readings: PartReadings, now: float, *, authenticated: bool = True) -> PlatformFacts:
    """Return the last value of each part. A view decides from the readings which of them are current."""
    readings = {part: readings.get(part, Reading()) for part in ApiPart}
    readings[ApiPart.REVISION_VOTERS] = _get_latest_voters(readings)
    parts = {part: _get_last_value(part, reading, now) for part, reading in readings.items()}
    machines = get_seen(parts[ApiPart.MACHINES], ())
    node_list = parts[ApiPart.NODES]
    nodes, other_nodes, searched_nodes = get_seen(node_list, (node_list, node_list, None))
    if not isinstance(nodes, Unknown):
        parts[ApiPart.NODES] = api_objects.mark_deleted_nodes(nodes, machines)
    if machines:
        parts[ApiPart.MACHINES] = api_objects.describe_machines(machines, get_seen(nodes, ()))
    is_redeployment_pending = False
    if isinstance(revision := parts[ApiPart.REVISION_VOTERS], _Revision):
        parts[ApiPart.REVISION_VOTERS] = revision.voters
        if revision.redeployment_reason is not None:
            wanted_reason = parts[ApiPart.ETCD_OPERATOR].redeployment_reason
            is_redeployment_pending = revision.redeployment_reason != wanted_reason
    requests = get_seen(parts[ApiPart.CSR_NODES], None)
    facts = PlatformFacts.from_parts(
        parts,
        other_nodes=other_nodes,
        searched_nodes=searched_nodes,
        is_redeployment_pending=is_redeployment_pending,
        authenticated=authenticated,
        readings=readings,
    )
    if requests is None:
        return facts
    from etcdtui.openshift.csrs import select_csr_nodes  # slow to import

    csr_nodes = select_csr_nodes(requests.items, facts, now)
    if requests.is_sample:
        unread = Unknown(ApiPart.CSR_NODES.subject, UnknownReason.NOT_NEEDED)
        return replace(facts, csr_nodes=unread, partial=PartialLists(csr_nodes=csr_nodes))
    return replace(facts, csr_nodes=csr_nodes)


def _get_latest_voters(readings: PartReadings) -> Reading[Any]:
    """The voters of an earlier revision say nothing about the latest one."""
    operator, voters = readings[ApiPart.ETCD_OPERATOR], readings[ApiPart.REVISION_VOTERS]
    latest_revision = operator.value.latest_revision if operator.value else 0
    if voters.value is not None and voters.value.number != latest_revision:
        voters = Reading(problem=voters.problem, failing_since=voters.failing_since)
    return replace(voters, problem=operator.problem or voters.problem)


def _get_last_value(part: ApiPart, reading: Reading[Any], now: float) -> Any:
    return reading.value if reading.read_at is not None else reading.find_gap(part.subject, now, math.inf)
