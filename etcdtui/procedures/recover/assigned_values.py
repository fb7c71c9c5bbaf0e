"""The addresses and ports that the cluster assigns, and on which its clients depend. No I/O."""

from etcdtui.openshift.json_values import dicts_at, text_at, value_at
from etcdtui.procedures.recover.object_bodies import ObjectBody, make_object_ref
from etcdtui.procedures.recover.service_addresses import list_node_ports

EXTERNAL_ADDRESS = "external address"


def format_external_address(body: ObjectBody | None) -> str:
    """Return the addresses that a load balancer gave the object. As status, they cannot be recovered."""
    match make_object_ref(body or {}).group_kind:
        case "Service" | "Ingress.networking.k8s.io":
            entries = dicts_at(body, "status", "loadBalancer", "ingress")
        case "Gateway.gateway.networking.k8s.io":
            entries = dicts_at(body, "status", "addresses")
        case _:
            return ""
    addresses = {text_at(entry, field) for entry in entries for field in ("ip", "hostname", "value")}
    return ", ".join(sorted(addresses - {""}))


def find_changed_values(stored: ObjectBody, live: ObjectBody) -> dict[str, tuple[str, str]]:
    """Return the old and the new value of everything that was assigned and is now different or missing."""
    new_values = _get_assigned_values(live)
    return {
        name: (old, new_values[name])
        for name, old in _get_assigned_values(stored).items()
        if old and old != new_values[name]
    }


def _get_assigned_values(body: ObjectBody) -> dict[str, str]:
    values = {EXTERNAL_ADDRESS: format_external_address(body)}
    match make_object_ref(body).group_kind:
        case "Service":
            cluster_ips = value_at(body, "spec", "clusterIPs") or [text_at(body, "spec", "clusterIP")]
            values["cluster IP"] = ", ".join(cluster_ips)
            values["node port"] = ", ".join(map(str, list_node_ports(body)))
        case "Route.route.openshift.io":
            admitted_hosts = {text_at(entry, "host") for entry in dicts_at(body, "status", "ingress")}
            values["host"] = text_at(body, "spec", "host") or ", ".join(sorted(admitted_hosts))
    return values
