"""Builds the objects for a new host. A host and its Machine are reserved for each other from the start."""

import copy
import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from etcdtui.openshift.bare_metal.fields import remove_url_credentials
from etcdtui.openshift.bare_metal.hosts import HOST_ANNOTATION, Document
from etcdtui.openshift.bare_metal.manifest_file import SecretData
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at
from etcdtui.openshift.machine_api import NAMESPACE

MACHINE_LABEL = "etcdtui/machine"
NODE_ANNOTATION = "etcdtui/replaces"
_SAVED_HOST_ANNOTATION = "etcdtui/host"
_CREATOR_LABEL = "app.kubernetes.io/created-by"
SAVED_SECRETS_QUERY = (("labelSelector", f"{_CREATOR_LABEL}=etcdtui"),)

KEEP_DISKS = {"automatedCleaningMode": "disabled"}  # the default erases all disks
# In a copy, these install without a Machine, skip the inspection or installation, or erase disks.
_DROPPED_FIELDS = (
    "consumerRef",
    "customDeploy",
    "externallyProvisioned",
    "image",
    "inspectionMode",
    "raid",
    "userData",
)
NODE_IDENTITY_FIELDS = ("preprovisioningNetworkDataName", "networkData", "metaData")
_SECRET_REFERENCES = {
    "bmc": ("bmc", "credentialsName"),
    "network": ("preprovisioningNetworkDataName",),
    "network-data": ("networkData", "name"),
    "metadata": ("metaData", "name"),
}


def list_secret_names(spec: Document) -> dict[str, str]:
    """Return the Secrets that a host needs, by purpose."""
    return {purpose: name for purpose, path in _SECRET_REFERENCES.items() if (name := text_at(spec, *path))}


def copy_spec(spec: Document, secret_names: Mapping[str, str]) -> dict[str, Any]:
    """Return the spec for installing a server, with other Secrets. ``secret_names`` is keyed by purpose."""
    result = {key: copy.deepcopy(value) for key, value in spec.items() if key not in _DROPPED_FIELDS}
    result["bmc"]["address"] = remove_url_credentials(result["bmc"]["address"])
    for purpose, name in secret_names.items():
        *parents, key = _SECRET_REFERENCES[purpose]
        (result[parents[0]] if parents else result)[key] = name
    return result


def build_reservation(machine: str, node: str) -> dict[str, Any]:
    """Return the fields that keep a waiting worker from taking a host, and its disks from being erased."""
    consumer = {
        "apiVersion": "machine.openshift.io/v1beta1",
        "kind": "Machine",
        "namespace": NAMESPACE,
        "name": machine,
    }
    return {
        "metadata": {"labels": _build_selector_labels(machine), "annotations": {NODE_ANNOTATION: node}},
        "spec": {"consumerRef": consumer, **KEEP_DISKS},
    }


def build_host(name: str, spec: Document, labels: Document, reservation: Document) -> dict[str, Any]:
    metadata = reservation["metadata"]
    return {
        "apiVersion": "metal3.io/v1alpha1",
        "kind": "BareMetalHost",
        "metadata": {
            "name": name,
            "namespace": NAMESPACE,
            **metadata,
            "labels": {**labels, **metadata["labels"]},
        },
        "spec": {**spec, "online": True, **reservation["spec"]},
    }


def bind_machine(manifest: Document, host: str) -> dict[str, Any]:
    """Return a Machine that can take only this host. The annotation is ignored if the host is missing."""
    machine = copy.deepcopy(dict(manifest))
    machine["metadata"]["annotations"] = {HOST_ANNOTATION: f"{NAMESPACE}/{host}"}
    provider = machine["spec"]["providerSpec"]["value"]
    provider["hostSelector"] = {"matchLabels": _build_selector_labels(machine["metadata"]["name"])}
    return machine


def _build_selector_labels(machine: str) -> dict[str, str]:
    return {MACHINE_LABEL: machine[-63:].lstrip(".-")}  # the limit for a label's value


def build_secret(name: str, data: SecretData, host: Document) -> dict[str, Any]:
    """Return a Secret without an owner. It carries the new host's manifest, for a later plan to find."""
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {
            "name": name,
            "namespace": NAMESPACE,
            "labels": {_CREATOR_LABEL: "etcdtui"},
            "annotations": {_SAVED_HOST_ANNOTATION: json.dumps(host)},
        },
        "type": "Opaque",
        "data": dict(data),
    }


def read_saved_host(secret: Document) -> Document:
    with suppress(ValueError):
        return dict_at(json.loads(text_at(secret, "metadata", "annotations", _SAVED_HOST_ANNOTATION)))
    return {}


def add_node_addresses(hardware: Document, node: str, addresses: Sequence[str]) -> dict[str, Any]:
    """Return the hardware details with a Node's name, and with its addresses first."""
    known_nics = [nic for nic in dicts_at(hardware, "nics") if nic.get("ip") not in addresses]
    return {**hardware, "hostname": node, "nics": [*({"ip": ip} for ip in addresses), *known_nics]}


def build_hardware_patch(hardware: Document, node: str, addresses: Sequence[str]) -> dict[str, Any]:
    """Return the patch from which Metal3 passes a Node's addresses on to the host's Machine."""
    details = json.dumps(add_node_addresses(hardware, node, addresses))
    return {
        "metadata": {
            "annotations": {"inspect.metal3.io": "disabled", "inspect.metal3.io/hardwaredetails": details}
        }
    }


def build_node_reference_patch(node: str, uid: str) -> dict[str, Any]:
    return {"status": {"nodeRef": {"kind": "Node", "name": node, "uid": uid}}}
