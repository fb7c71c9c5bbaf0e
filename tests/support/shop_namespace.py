"""A backup of the namespace "shop", and a fake API that stores the objects created in it."""

import base64
from copy import deepcopy
from itertools import count

from etcdtui.errors import AlreadyExists, NotFound
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover.object_bodies import make_object_ref

PASSWORD = "correct horse battery"
KINDS = {
    "v1": "Namespace PersistentVolume PersistentVolumeClaim Secret ConfigMap Service ServiceAccount Pod "
    "Endpoints Event ResourceQuota",
    "apps/v1": "Deployment ReplicaSet StatefulSet ControllerRevision",
    "batch/v1": "Job",
    "rbac.authorization.k8s.io/v1": "Role RoleBinding",
    "apiextensions.k8s.io/v1": "CustomResourceDefinition",
    "image.openshift.io/v1": "ImageStream",
    "operators.coreos.com/v1alpha1": "ClusterServiceVersion Subscription",
    "example.com/v1": "Widget",
}
CLUSTER_SCOPED_KINDS = {"Namespace", "PersistentVolume", "CustomResourceDefinition"}


def make_object(kind, name, metadata=None, **fields):
    version = next(version for version, kinds in KINDS.items() if kind in kinds.split())
    scope = {} if kind in CLUSTER_SCOPED_KINDS else {"namespace": "shop"}
    metadata = {"name": name, "uid": f"old-{name}", **scope, **(metadata or {})}
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def make_owned_metadata(owner, *, controller=True):
    """Return the metadata of an object that ``owner`` owns."""
    entry = {field: owner[field] for field in ("apiVersion", "kind")} | {"controller": controller}
    return {"ownerReferences": [entry | {field: owner["metadata"][field] for field in ("name", "uid")}]}


def make_volume(policy="Retain", claim="data", metadata=None):
    holder = {"namespace": "shop", "name": claim, "uid": f"old-{claim}"}
    spec = {"persistentVolumeReclaimPolicy": policy, "claimRef": holder}
    return make_object("PersistentVolume", "disk", metadata, spec=spec)


def make_stored_object(body):
    ref = make_object_ref(body)
    group = ref.group if ref.group.endswith(".com") else ""
    prefix = {"Service": "services/specs", "Endpoints": "services/endpoints"}.get(
        ref.kind, f"{ref.kind.lower()}s"
    )
    key = "/".join(filter(None, ("/kubernetes.io", group, prefix, ref.namespace, ref.name)))
    return StoredObject(key, parse_object_name(key), body)


NAMESPACE = make_object("Namespace", "shop")
SECRET = make_object("Secret", "db", data={"password": base64.b64encode(PASSWORD.encode()).decode()})
CLAIM = make_object(
    "PersistentVolumeClaim",
    "data",
    {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
    spec={"volumeName": "disk"},
)
DEPLOYMENT = make_object("Deployment", "web")
SHOP = (DEPLOYMENT, make_object("Widget", "one"), CLAIM, SECRET, make_object("Role", "reader"), NAMESPACE)


def find_root(version):
    return "/api/v1" if version == "v1" else f"/apis/{version}"


def find_path(body):
    ref = make_object_ref(body)
    scope = f"/namespaces/{ref.namespace}" if ref.namespace else ""
    return f"{find_root(ref.version)}{scope}/{ref.kind.lower()}s/{ref.name}"


def find_collection_of_all_namespaces(body):
    return f"{find_root(body['apiVersion'])}/{body['kind'].lower()}s"


class FakeObjectApi:
    """A fake API. ``admit`` may refuse each new object with an error. ``on_created`` plays a controller."""

    def __init__(self, *bodies):
        self.objects = {find_path(body): deepcopy(body) for body in bodies}
        self.kinds, self.created, self.patches, self.reads = dict(KINDS), [], [], 0
        self.admit, self._uids = lambda body: None, count()
        self.on_created = lambda body: None

    def get(self, path):
        self.reads += 1
        for version, kinds in self.kinds.items():
            if path == find_root(version):
                rows = (
                    {"kind": k, "name": f"{k.lower()}s", "namespaced": k not in CLUSTER_SCOPED_KINDS}
                    for k in kinds.split()
                )
                return {"resources": list(rows)}
        if versions := [version for version in self.kinds if path == f"/apis/{version.rpartition('/')[0]}"]:
            return {"versions": [{"groupVersion": version} for version in versions]}
        if path not in self.objects:
            raise NotFound(path)
        return deepcopy(self.objects[path])

    def get_list(self, path):
        self.reads += 1
        return [
            deepcopy(body)
            for object_path, body in self.objects.items()
            if path in (object_path.rpartition("/")[0], find_collection_of_all_namespaces(body))
        ]

    def create(self, path, body, *, dry_run=False):
        assert find_path(body) == f"{path}/{body['metadata']['name']}"
        self.admit(body)
        if find_path(body) in self.objects:
            raise AlreadyExists(path)
        managers = [{"manager": "etcdtui", "operation": "Update"}]
        metadata = body["metadata"] | {"uid": f"new-{next(self._uids)}", "managedFields": managers}
        created = body | {"metadata": metadata}
        if not dry_run:
            self.objects[find_path(body)] = created
            self.created.append(body)
            self.on_created(created)
        return deepcopy(created)

    def patch(self, path, body):
        """Record the patch, and apply its metadata."""
        self.patches.append((path, body))
        self.objects[path]["metadata"].update(body.get("metadata", {}))
        return deepcopy(self.objects[path])

    def add(self, *bodies):
        self.objects.update({find_path(body): deepcopy(body) for body in bodies})
