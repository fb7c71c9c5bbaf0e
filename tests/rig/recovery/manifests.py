"""Small objects for the tests. Custom kinds have the names of real ones, but only a minimal definition."""

from tests.rig.openshift import make_object

# Kind: group, version, plural.
CUSTOM_KINDS = {
    "Application": ("argoproj.io", "v1alpha1", "applications"),
    "Build": ("shipwright.io", "v1beta1", "builds"),
    "BuildRun": ("shipwright.io", "v1beta1", "buildruns"),
    "ClusterServiceVersion": ("operators.coreos.com", "v1alpha1", "clusterserviceversions"),
    "CronWorkflow": ("argoproj.io", "v1alpha1", "cronworkflows"),
    "Kafka": ("kafka.strimzi.io", "v1beta2", "kafkas"),
    "KafkaRebalance": ("kafka.strimzi.io", "v1beta2", "kafkarebalances"),
    "Namespace": ("servicebus.azure.com", "v1api20211101", "namespaces"),
    "Prometheus": ("monitoring.coreos.com", "v1", "prometheuses"),
    "Subscription": ("operators.coreos.com", "v1alpha1", "subscriptions"),
    "Workflow": ("argoproj.io", "v1alpha1", "workflows"),
}
SHORT_NAMES = {"Prometheus": ["prom"]}


def make_crd_version(name, *, served=True, storage=True):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "name": name,
        "served": served,
        "storage": storage,
        "schema": schema,
        "subresources": {"status": {}},
    }


def make_crd(kind, group, plural, *versions):
    names = {"kind": kind, "plural": plural, "shortNames": SHORT_NAMES.get(kind, [])}
    spec = {"group": group, "scope": "Namespaced", "names": names, "versions": list(versions)}
    return make_object("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{plural}.{group}", spec=spec)


def list_crds():
    return [
        make_crd(kind, group, plural, make_crd_version(version))
        for kind, (group, version, plural) in CUSTOM_KINDS.items()
    ]


def make_custom_resource(kind, name, metadata=None, **fields):
    group, version, _ = CUSTOM_KINDS[kind]
    return make_object(f"{group}/{version}", kind, name, metadata, **fields)


def make_owned_metadata(owner, *, controller=True):
    """Return the metadata of an object that belongs to ``owner``, as the API serves it."""
    reference = {
        "apiVersion": owner["apiVersion"],
        "kind": owner["kind"],
        "name": owner["metadata"]["name"],
        "uid": owner["metadata"]["uid"],
        "controller": controller,
    }
    return {"ownerReferences": [reference]}


def make_config_map(name, metadata=None):
    return make_object("v1", "ConfigMap", name, metadata, data={"colour": "blue"})


def make_secret(name, metadata=None):
    return make_object("v1", "Secret", name, metadata, data={"password": "aHVudGVyMg=="})


def make_token_secret(name, account):
    metadata = {"annotations": {"kubernetes.io/service-account.name": account}}
    return make_object("v1", "Secret", name, metadata, type="kubernetes.io/service-account-token")


def make_workload(kind, name, metadata=None, *, tag="1", claim=None, **spec):
    """Return a Deployment or StatefulSet. Its pods mount ``claim``, if one is given."""
    pod = {"containers": [{"name": "main", "image": f"localhost/{name}:{tag}"}]}
    if claim:
        pod["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": name}}, "template": template, **spec}
    return make_object("apps/v1", kind, name, metadata, spec=spec)


def make_claim(name, storage_class, metadata=None):
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": storage_class,
        "resources": {"requests": {"storage": "1Gi"}},
    }
    return make_object("v1", "PersistentVolumeClaim", name, metadata, spec=spec)


def make_volume(name, storage_class, policy):
    """Return a volume of a driver that is not running, so that it stays Released whatever its policy."""
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": storage_class,
        "capacity": {"storage": "1Gi"},
        "persistentVolumeReclaimPolicy": policy,
        "csi": {"driver": "disks.example.com", "volumeHandle": name},
    }
    metadata = {"annotations": {"pv.kubernetes.io/provisioned-by": "disks.example.com"}}
    return make_object("v1", "PersistentVolume", name, metadata, spec=spec)


def make_webhook_configuration(name, namespace, client, operation, resource):
    """Return a webhook for one kind of request in one namespace. If it is down, the request is refused."""
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation], "resources": [resource]}
    webhook = {
        "name": "check.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "failurePolicy": "Fail",
        "timeoutSeconds": 30,
        "clientConfig": client,
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
        "rules": [rule],
    }
    return make_object(
        "admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", name, webhooks=[webhook]
    )
