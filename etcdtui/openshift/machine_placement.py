"""Adapts the copy of another node's Machine, so that it takes the place of a lost one. No I/O."""

import copy
from collections.abc import Mapping, Sequence
from typing import Any

from etcdtui.openshift.json_values import dict_at, dicts_at, text_at

_ZONE_LABEL = "machine.openshift.io/zone"
_PROVIDER = ("spec", "providerSpec", "value")
# Only on AWS does a subnet belong to a zone. Elsewhere, workers have a subnet of their own.
_ZONE_FIELDS = {
    "AWSMachineProviderConfig": ("placement", "subnet"),
    "AzureMachineProviderSpec": ("zone",),
    "GCPMachineProviderSpec": ("zone",),
}


def read_zone(machine: Mapping[str, Any]) -> str:
    provider = dict_at(machine, *_PROVIDER)
    requested = text_at(provider, "placement", "availabilityZone") or text_at(provider, "zone")
    return requested or text_at(machine, "metadata", "labels", _ZONE_LABEL)


def has_static_address(machine: Mapping[str, Any]) -> bool:
    """Return whether a copy would get the same IP address, as on vSphere and OpenStack."""
    provider = dict_at(machine, *_PROVIDER)
    fixed_addresses = (entry for port in dicts_at(provider, "ports") for entry in dicts_at(port, "fixedIPs"))
    return (
        any(device.get("ipAddrs") for device in dicts_at(provider, "network", "devices"))
        or any(network.get("fixedIp") for network in dicts_at(provider, "networks"))
        or any(entry.get("ipAddress") for entry in fixed_addresses)
    )


def list_manual_address_claims(machine: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the Machine's claims on the installer's address pools, which no controller serves."""
    name = text_at(machine, "metadata", "name")
    return tuple(
        f"{name}-claim-{device_index}-{pool_index}"
        for device_index, device in enumerate(dicts_at(machine, *_PROVIDER, "network", "devices"))
        for pool_index, pool in enumerate(dicts_at(device, "addressesFromPools"))
        if pool.get("group") == "installer.openshift.io"
    )


def move_to_free_zone(
    manifest: Mapping[str, Any], used_zones: Sequence[str], workers: Sequence[Mapping[str, Any]]
) -> dict[str, Any]:
    """Return the manifest with the zone and subnet of a worker in the zone with the fewest members.

    A control plane that is in one zone stays there, and so does a manifest of an unknown provider.
    """
    moved = copy.deepcopy(dict(manifest))
    fields = _ZONE_FIELDS.get(text_at(manifest, *_PROVIDER, "kind"))
    if not fields or (len(used_zones) > 1 and len(set(used_zones)) == 1):
        return moved
    candidates = (manifest, *sorted(filter(read_zone, workers), key=read_zone))
    source = min(candidates, key=lambda machine: used_zones.count(read_zone(machine)))
    placement = {name: value for name, value in dict_at(source, *_PROVIDER).items() if name in fields}
    moved["spec"]["providerSpec"]["value"].update(copy.deepcopy(placement))
    moved["metadata"].get("labels", {}).pop(_ZONE_LABEL, None)  # the provider sets it
    return moved
