"""The secrets of BareMetalHosts: who owns them, and when the garbage collector deletes them."""

import base64

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import ChangeableStore, get_name, patch_object, read_field, request_deletion
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HARDWARE_DATA, HOST_SECRETS, MACHINES
from etcdtui.lab.operators.metal3.manifests import API_VERSION, KIND

SECRET_FINALIZER = "baremetalhost.metal3.io/secret"


def find_bmc_secret(store: ChangeableStore, host: Document) -> Document | None:
    return store.find(HOST_SECRETS, read_field(host, "spec", "bmc", "credentialsName") or "")


def find_network_secret(store: ChangeableStore, host: Document) -> Document | None:
    return store.find(HOST_SECRETS, host["spec"].get("preprovisioningNetworkDataName", ""))


def read_value(secret: Document | None, key: str) -> str:
    return base64.b64decode(read_field(secret, "data", key) or "").decode(errors="replace").strip()


def build_owner_reference(host: Document) -> Document:
    return {"apiVersion": API_VERSION, "kind": KIND, "name": get_name(host), "uid": host["metadata"]["uid"]}


def add_owner(store: ChangeableStore, secret: Document | None, host: Document) -> None:
    owners = read_field(secret, "metadata", "ownerReferences") or []
    owner = build_owner_reference(host)
    if secret is not None and owner not in owners:
        metadata = {"ownerReferences": [*owners, owner], "labels": {"environment.metal3.io": "baremetal"}}
        patch_object(store, HOST_SECRETS, secret, metadata=metadata)


def collect_garbage(store: ChangeableStore, now: float) -> None:
    """Delete the secrets and the HardwareData whose owners are all gone."""
    secrets = store.list(HOST_SECRETS)
    uids = {
        item["metadata"]["uid"] for item in (*store.list(BARE_METAL_HOSTS), *store.list(MACHINES), *secrets)
    }
    for resource in (HOST_SECRETS, HARDWARE_DATA):
        for item in store.list(resource):
            owners = item["metadata"].get("ownerReferences")
            if owners and uids.isdisjoint(owner.get("uid") for owner in owners):
                request_deletion(store, resource, item, now)
