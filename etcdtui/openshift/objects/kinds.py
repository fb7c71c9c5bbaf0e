"""The names of kinds, and the table of those that Kubernetes and OpenShift have built in. No I/O."""

from typing import Final, NamedTuple


class StoredKind(NamedTuple):
    """A kind as the keys have it, in the terms of ``ObjectName``. Most built-in kinds have no group there."""

    group: str
    kind: str


class KindNames(NamedTuple):
    """What a user may call a kind. ``names`` are in lower case, and start with the plural."""

    group: str
    names: tuple[str, ...]
    stored: StoredKind


DEFINITIONS: Final = StoredKind("apiextensions.k8s.io", "customresourcedefinitions")

# By API group: the plural, the singular and the short names. "=" gives a key prefix that differs.
_NAMES_BY_GROUP: Final = {
    "": (
        "configmaps configmap cm",
        "endpoints endpoint ep",
        "events event ev",
        "limitranges limitrange limits",
        "namespaces namespace ns",
        "nodes node no minions",
        "persistentvolumeclaims persistentvolumeclaim pvc",
        "persistentvolumes persistentvolume pv",
        "pods pod po",
        "podtemplates podtemplate",
        "replicationcontrollers replicationcontroller rc =controllers",
        "resourcequotas resourcequota quota",
        "secrets secret",
        "serviceaccounts serviceaccount sa",
        "services service svc",
    ),
    "admissionregistration.k8s.io": (
        "mutatingadmissionpolicies mutatingadmissionpolicy",
        "mutatingadmissionpolicybindings mutatingadmissionpolicybinding",
        "mutatingwebhookconfigurations mutatingwebhookconfiguration",
        "validatingadmissionpolicies validatingadmissionpolicy",
        "validatingadmissionpolicybindings validatingadmissionpolicybinding",
        "validatingwebhookconfigurations validatingwebhookconfiguration",
    ),
    "apiextensions.k8s.io": (
        "customresourcedefinitions customresourcedefinition crd crds "
        "=apiextensions.k8s.io/customresourcedefinitions",
    ),
    "apiregistration.k8s.io": ("apiservices apiservice =apiregistration.k8s.io/apiservices",),
    "apps": (
        "controllerrevisions controllerrevision",
        "daemonsets daemonset ds",
        "deployments deployment deploy",
        "replicasets replicaset rs",
        "statefulsets statefulset sts",
    ),
    "autoscaling": ("horizontalpodautoscalers horizontalpodautoscaler hpa",),
    "batch": ("cronjobs cronjob cj", "jobs job"),
    "certificates.k8s.io": (
        "certificatesigningrequests certificatesigningrequest csr",
        "clustertrustbundles clustertrustbundle",
        "podcertificaterequests podcertificaterequest",
    ),
    "coordination.k8s.io": ("leasecandidates leasecandidate", "leases lease"),
    "discovery.k8s.io": ("endpointslices endpointslice",),
    "events.k8s.io": ("events event ev",),
    "flowcontrol.apiserver.k8s.io": (
        "flowschemas flowschema",
        "prioritylevelconfigurations prioritylevelconfiguration",
    ),
    "networking.k8s.io": (
        "ingressclasses ingressclass",
        "ingresses ingress ing =ingress",
        "ipaddresses ipaddress ip",
        "networkpolicies networkpolicy netpol",
        "servicecidrs servicecidr",
    ),
    "node.k8s.io": ("runtimeclasses runtimeclass",),
    "policy": (
        "poddisruptionbudgets poddisruptionbudget pdb",
        "podsecuritypolicies podsecuritypolicy psp =podsecuritypolicy",
    ),
    "rbac.authorization.k8s.io": (
        "clusterrolebindings clusterrolebinding",
        "clusterroles clusterrole",
        "rolebindings rolebinding",
        "roles role",
    ),
    "resource.k8s.io": (
        "deviceclasses deviceclass",
        "devicetaintrules devicetaintrule",
        "resourceclaims resourceclaim",
        "resourceclaimtemplates resourceclaimtemplate",
        "resourceslices resourceslice",
    ),
    "scheduling.k8s.io": ("priorityclasses priorityclass pc",),
    "storage.k8s.io": (
        "csidrivers csidriver",
        "csinodes csinode",
        "csistoragecapacities csistoragecapacity",
        "storageclasses storageclass sc",
        "volumeattachments volumeattachment",
        "volumeattributesclasses volumeattributesclass vac",
    ),
    "apps.openshift.io": ("deploymentconfigs deploymentconfig dc",),
    "build.openshift.io": ("buildconfigs buildconfig bc", "builds build"),
    "image.openshift.io": ("images image", "imagestreams imagestream is"),
    "oauth.openshift.io": (
        "oauthaccesstokens oauthaccesstoken =oauth/accesstokens",
        "oauthauthorizetokens oauthauthorizetoken =oauth/authorizetokens",
        "oauthclientauthorizations oauthclientauthorization =oauth/clientauthorizations",
        "oauthclients oauthclient =oauth/clients",
    ),
    "quota.openshift.io": (
        "clusterresourcequotas clusterresourcequota clusterquota =quota.openshift.io/clusterresourcequotas",
    ),
    "route.openshift.io": ("routes route",),
    "security.openshift.io": (
        "rangeallocations rangeallocation",
        "securitycontextconstraints scc =security.openshift.io/securitycontextconstraints",
    ),
    "template.openshift.io": (
        "brokertemplateinstances brokertemplateinstance",
        "templateinstances templateinstance",
        "templates template",
    ),
    "user.openshift.io": ("groups group", "identities identity useridentity =useridentities", "users user"),
}


def _parse_row(group: str, row: str) -> KindNames:
    words, _, prefix = row.partition("=")
    names = tuple(words.split())
    key_group, _, key_kind = (prefix or names[0]).rpartition("/")
    return KindNames(group, names, StoredKind(key_group, key_kind))


BUILT_IN_KINDS: Final = tuple(
    _parse_row(group, row) for group, rows in _NAMES_BY_GROUP.items() for row in rows
)
