"""The objects of a bare-metal cluster, as its installer or administrator writes them."""

import base64
from typing import Any

from etcdtui.lab.metadata import Document
from etcdtui.lab.operators.metal3.servers import Server
from etcdtui.lab.operators.provisioning import machines
from etcdtui.lab.operators.provisioning.machines import NAMESPACE

API_VERSION, KIND = "metal3.io/v1alpha1", "BareMetalHost"
HOST_ANNOTATION = "metal3.io/BareMetalHost"
MASTER_USER_DATA = "master-user-data-managed"
_NETWORK_DATA = """\
hostname:
  config: {name}
interfaces:
- name: eno1
  type: ethernet
  state: up
  {family}:
    enabled: true
    address:
    - ip: {address}
      prefix-length: {prefix}
"""


def build_secret(name: str, **values: str) -> Document:
    data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
    return {"metadata": {"name": name, "namespace": NAMESPACE}, "type": "Opaque", "data": data}


def build_bmc_secret(server: Server) -> Document:
    return build_secret(f"{server.name}-bmc-secret", username=server.username, password=server.password)


def build_network_secret(server: Server, address: str) -> Document:
    family, prefix = ("ipv6", 64) if ":" in address else ("ipv4", 24)
    nmstate = _NETWORK_DATA.format(name=server.node_name, address=address, family=family, prefix=prefix)
    return build_secret(f"{server.name}-network-config-secret", nmstate=nmstate)


def build_host(server: Server, **changes: Any) -> Document:
    """Build the BareMetalHost of a server, with ``changes`` to its spec."""
    bmc = {
        "address": server.bmc_address,
        "credentialsName": f"{server.name}-bmc-secret",
        "disableCertificateVerification": True,
    }
    spec = {"bmc": bmc, "bootMACAddress": server.mac, "rootDeviceHints": {"deviceName": server.disks[0]}}
    if server.needs_network_data:
        spec["preprovisioningNetworkDataName"] = f"{server.name}-network-config-secret"
    return _wrap_host_spec(server.name, spec | changes)


def build_unmanaged_host(name: str, **changes: Any) -> Document:
    spec = {"bmc": {"address": "", "credentialsName": ""}, "externallyProvisioned": True}
    return _wrap_host_spec(name, spec | changes)


def _wrap_host_spec(name: str, spec: Document) -> Document:
    return {
        "apiVersion": API_VERSION,
        "kind": KIND,
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"online": True, "bootMode": "UEFI", **spec},
    }


def build_hardware(node_name: str, address: str, mac: str = "00:00:00:00:00:00") -> Document:
    """Build ``status.hardware``. The second interface has no address."""
    return {"hostname": node_name, "nics": [{"name": "eno1", "mac": mac, "ip": address}, {"name": "eno2"}]}


def build_metal_machine(cluster: str, name: str, host_name: str = "", role: str = "master") -> Document:
    provider_spec = {
        "apiVersion": "baremetal.cluster.k8s.io/v1alpha1",
        "kind": machines.BARE_METAL_KIND,
        "customDeploy": {"method": "install_coreos"},
        "hostSelector": {},
        "image": {"url": "", "checksum": ""},
        "userData": {"name": f"{role}-user-data-managed"},
    }
    machine = machines.build_machine(cluster, name, {"providerSpec": {"value": provider_spec}}, role)
    if host_name:
        machine["metadata"]["annotations"] = {HOST_ANNOTATION: f"{NAMESPACE}/{host_name}"}
    return machine


def build_consumer_reference(machine_name: str) -> Document:
    return {
        "apiVersion": machines.API_VERSION,
        "kind": "Machine",
        "namespace": NAMESPACE,
        "name": machine_name,
    }
