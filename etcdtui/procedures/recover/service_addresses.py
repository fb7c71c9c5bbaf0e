"""Lets a Service keep those of its addresses and ports that are still free. No I/O."""

from collections.abc import Callable, Collection, Iterator, Sequence
from copy import deepcopy

from etcdtui.openshift.json_values import dict_at, dicts_at, value_at
from etcdtui.procedures.recover.object_bodies import ObjectBody, make_object_ref, remove_fields


def iter_create_attempts(
    body: ObjectBody, list_services: Callable[[], Sequence[ObjectBody]]
) -> Iterator[ObjectBody]:
    """Yield the bodies to try in turn.

    ``list_services`` returns the Services of all namespaces. It is called only for a second attempt.
    """
    yield body
    if make_object_ref(body).group_kind != "Service":
        return
    own_ports = list_node_ports(body)
    used_ports = {port for service in list_services() for port in list_node_ports(service)}
    tried_bodies = [body]
    # All ports are given up last, in case one is outside the range or its user cannot be listed.
    for dropped_ports in ([port for port in own_ports if port in used_ports], own_ports):
        without_ports = _strip_node_ports(body, dropped_ports)
        for attempt in (without_ports, _strip_cluster_ips(without_ports)):
            if attempt not in tried_bodies:
                tried_bodies.append(attempt)
                yield attempt


def list_node_ports(service: ObjectBody) -> list[int]:
    ports = [port.get("nodePort") for port in dicts_at(service, "spec", "ports")]
    ports.append(value_at(service, "spec", "healthCheckNodePort"))
    return list(dict.fromkeys(port for port in ports if isinstance(port, int)))


def _strip_cluster_ips(service: ObjectBody) -> ObjectBody:
    service = deepcopy(service)
    is_headless = value_at(service, "spec", "clusterIP") == "None"
    if not is_headless:
        remove_fields(service.get("spec"), "clusterIP", "clusterIPs")
    return service


def _strip_node_ports(service: ObjectBody, ports: Collection[int]) -> ObjectBody:
    service = deepcopy(service)
    if dict_at(service, "spec").get("healthCheckNodePort") in ports:
        remove_fields(service.get("spec"), "healthCheckNodePort")
    for port in dicts_at(service, "spec", "ports"):
        if port.get("nodePort") in ports:
            remove_fields(port, "nodePort")
    return service
