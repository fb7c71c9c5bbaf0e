"""Static addresses on vSphere, which a Machine claims from a pool that no controller serves.

Source: machine-api-operator, ``pkg/util/ipam/util.go`` and ``create`` in ``vsphere/reconciler.go``,
release-5.0.
"""

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import ChangeableStore, get_name, patch_object, read_field
from etcdtui.lab.object_store import ADDRESS_CLAIMS, ADDRESSES, MACHINES
from etcdtui.lab.operators.provisioning.machines import API_VERSION, NAMESPACE


def build_vsphere_spec() -> Document:
    """Build the spec of a Machine as the installer writes it for static addresses."""
    pool = {"group": "installer.openshift.io", "name": "default-0", "resource": "IPPool"}
    device = {"networkName": "lab", "nameservers": ["192.0.2.53"], "addressesFromPools": [pool]}
    provider_spec = {
        "apiVersion": API_VERSION,
        "kind": "VSphereMachineProviderSpec",
        "template": "lab-rhcos",
        "network": {"devices": [device]},
        "workspace": {"server": "vcenter.example.com", "datacenter": "lab", "datastore": "lab"},
        "credentialsSecret": {"name": "vsphere-cloud-credentials"},
        "userDataSecret": {"name": "master-user-data"},
    }
    return {"lifecycleHooks": {}, "metadata": {}, "providerSpec": {"value": provider_spec}}


def claim_addresses(store: ChangeableStore, machine: Document) -> bool:
    """Create the Machine's claims and report on them. Return whether its instance can be created."""
    devices = read_field(machine, "spec", "providerSpec", "value", "network", "devices") or ()
    claims = [
        _ensure_claim(store, machine, f"{get_name(machine)}-claim-{device_index}-{pool_index}", pool)
        for device_index, device in enumerate(devices)
        for pool_index, pool in enumerate(device.get("addressesFromPools", ()))
    ]
    if not claims:
        return True
    names = [read_field(claim, "status", "addressRef", "name") or "" for claim in claims]
    condition = {
        "type": "IPAddressClaimed",
        "status": "True",
        "reason": "IPAddressesClaimed",
        "message": "All IP address claims are bound",
    }
    if waiting := names.count(""):
        message = f"Waiting on {waiting} IP address claims to be bound"
        condition |= {"status": "False", "reason": "WaitingForIPAddress", "message": message}
    patch_object(store, MACHINES, machine, status={"providerStatus": {"conditions": [condition]}})
    return all(store.find(ADDRESSES, name) for name in names)


def list_unbound_claims(store: ChangeableStore) -> list[Document]:
    return [claim for claim in store.list(ADDRESS_CLAIMS) if not read_field(claim, "status", "addressRef")]


def bind_claim(store: ChangeableStore, claim: Document, address: str) -> None:
    """Do what the installer does for the first Machines, and an administrator for all later ones."""
    name = get_name(claim)
    spec = {"address": address, "prefix": 24, "claimRef": {"name": name}, "poolRef": claim["spec"]["poolRef"]}
    store.create(ADDRESSES, {"metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec})
    patch_object(store, ADDRESS_CLAIMS, claim, status={"addressRef": {"name": name}})


def release_addresses(store: ChangeableStore, machine: Document) -> None:
    """The claims go with the Machine that owns them."""
    for claim in store.list(ADDRESS_CLAIMS):
        if claim["metadata"]["ownerReferences"][0]["uid"] == machine["metadata"]["uid"]:
            store.delete(ADDRESS_CLAIMS, get_name(claim))
            if store.find(ADDRESSES, get_name(claim)):
                store.delete(ADDRESSES, get_name(claim))


def _ensure_claim(store: ChangeableStore, machine: Document, name: str, pool: Document) -> Document:
    owner = {"kind": "Machine", "name": get_name(machine), "uid": machine["metadata"]["uid"]}
    metadata = {"name": name, "namespace": NAMESPACE, "ownerReferences": [owner]}
    spec = {"poolRef": {"apiGroup": pool["group"], "kind": pool["resource"], "name": pool["name"]}}
    return store.find(ADDRESS_CLAIMS, name) or store.create(
        ADDRESS_CLAIMS, {"metadata": metadata, "spec": spec}
    )
