"""Resolving ``KIND[.GROUP][/NAME]`` with the built-in kinds and the CRDs of a snapshot."""

import json

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.contents import parse_object_name
from etcdtui.openshift.objects.field_table import TABLE_PATH
from etcdtui.openshift.objects.kinds import BUILT_IN_KINDS
from etcdtui.openshift.objects.selectors import (
    find_keys,
    make_namespace_filter,
    resolve_selector,
    suggest_names,
)
from tests.support.objects import write_backup

CRDS = "apiextensions.k8s.io/customresourcedefinitions"
KEYS = {
    "core": "services/specs/shop/web",
    "endpoints": "services/endpoints/shop/web",
    "knative": "serving.knative.dev/services/shop/web",
    "knative-only": "serving.knative.dev/services/bank/hello",
    "hpa": "horizontalpodautoscalers/shop/web",
    "rc": "controllers/shop/web",
    "ingress": "ingress/shop/web",
    "ingress-config": "config.openshift.io/ingresses/cluster",
    "dns-config": "config.openshift.io/dnses/cluster",
    "dns-operator": "operator.openshift.io/dnses/default",
    "prometheus": "monitoring.coreos.com/prometheuses/shop/k8s",
    "namespace": "namespaces/shop",
    "azure": "servicebus.azure.com/namespaces/bank/shop",
    "client": "oauth/clients/console",
    "ip": "kubeovn.io/ips/web",
    "no-crd": "example.com/mice/shop/jerry",
    "volcano": "batch.volcano.sh/jobs/shop/web",
    "custom-controller": "example.com/controllers/shop/other",
    "datacenter": "example.com/datacenters/shop/one",
    "role": "roles/shop/web",
    "future": "gadgets/shop/web",
}


def define(plural, group, kind, **names):
    definition = {"spec": {"group": group, "names": {"plural": plural, "kind": kind, **names}}}
    return {f"/kubernetes.io/{CRDS}/{plural}.{group}": json.dumps(definition).encode()}


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    values = {
        **{f"/kubernetes.io/{key}": b"{}" for key in KEYS.values()},
        f"/kubernetes.io/{KEYS['no-crd']}": b'{"kind": "Mouse"}',
        f"/kubernetes.io/{CRDS}/ips.kubeovn.io": b"damaged",
        **define("services", "serving.knative.dev", "Service", shortNames=["ksvc"]),
        **define("prometheuses", "monitoring.coreos.com", "Prometheus", shortNames=["prom", "hpa"]),
        **define("dnses", "config.openshift.io", "DNS", singular="dns"),
        **define("dnses", "operator.openshift.io", "DNS", shortNames=None),
        **define("geese", "example.com", "Goose", singular="gander"),
        **define("datacenters", "example.com", "Datacenter", shortNames=["dc"]),
    }
    return write_backup(tmp_path_factory.mktemp("backup"), values)[0]


def select(snapshot, text, namespace=""):
    selector = resolve_selector(snapshot, None, text, make_namespace_filter(namespace))
    return " ".join(
        label for label, key in KEYS.items() if selector.matches(parse_object_name(f"/kubernetes.io/{key}"))
    )


@pytest.mark.parametrize(
    ("texts", "labels"),
    [
        ("services Service svc svc/web services.v1. service.v1 service.core", "core"),
        (
            "ksvc service.serving services.serving.knative.dev Service.v1.serving.knative.dev",
            "knative knative-only",
        ),
        ("service/hello svc/hello svc.serving/hello", "knative-only"),
        ("endpoints endpoint ep", "endpoints"),
        ("hpa HorizontalPodAutoscaler.v2.autoscaling", "hpa"),
        ("rc replicationcontrollers controllers/web controllers.core", "rc"),
        ("jobs jobs.batch.volcano.sh", "volcano"),
        ("dc dc/one", "datacenter"),
        ("roles roles.rbac roles.authorization.openshift.io role.v1.rbac.authorization.k8s.io", "role"),
        ("jobs.batch jobs.v1.batch/web rc/other dc.apps.openshift.io", ""),
        ("ing ingress ingresses ingress.networking ingresses.extensions", "ingress"),
        ("ingress/cluster ingress.config.openshift.io ingress.config", "ingress-config"),
        ("dns DNS dnses", "dns-config dns-operator"),
        ("dns/cluster dns.config", "dns-config"),
        ("prometheus prometheus/k8s prom prometheuses hpa.monitoring.coreos.com", "prometheus"),
        ("ns namespace/shop", "namespace"),
        ("namespaces.servicebus.azure.com/shop", "azure"),
        ("oauthclient oauthclients.oauth.openshift.io clients.oauth", "client"),
        ("ips", "ip"),
        ("mice mouse", "no-crd"),
        ("gadgets", "future"),
        ("pdb netpol cj is bc sc geese goose gander svc/none", ""),
    ],
)
def test_selector_matches_the_objects_of_its_kind(snapshot, texts, labels):
    assert {text: select(snapshot, text) for text in texts.split()} == dict.fromkeys(texts.split(), labels)


def test_custom_kind_is_selected_in_a_namespace_without_the_built_in_kind(snapshot):
    assert select(snapshot, "services", "shop") == "core"
    assert "knative-only" in select(snapshot, "services", "bank")


@pytest.mark.parametrize(
    ("text", "suggestion"),
    [
        ("prometeus/k8s", "prometheus"),
        ("gadget", "gadgets"),
        ("deploymnet", "deployment"),
        ("prometheus.example.com", "prometheus.monitoring.coreos.com"),
        ("roles.iam/web", "roles"),
        ("\x1b[2J", ""),
        ("/web", ""),
    ],
)
def test_unknown_kind_is_refused_with_near_names(snapshot, text, suggestion):
    with pytest.raises(NotAllowed, match="unknown kind") as raised:
        resolve_selector(snapshot, None, text)
    assert raised.value.code is Refusal.DATA_MISSING and "\x1b" not in str(raised.value)
    assert raised.value.message.partition("Did you mean ")[2].split(" or ")[0].rstrip("?") == suggestion


def test_custom_kind_is_selected_among_cluster_scoped_objects_without_the_built_in_kind(snapshot):
    selector = resolve_selector(snapshot, None, "ingress", lambda name: not name.namespace)
    assert ("config.openshift.io", "ingresses") in selector.kinds


@pytest.mark.parametrize("text", ["svc", "pdb.policy", "ingress/web"])
def test_no_value_is_read_for_a_built_in_kind(snapshot, monkeypatch, text):
    monkeypatch.setattr(SnapshotReader, "read_value", lambda *_: pytest.fail("A value was read."))
    assert resolve_selector(snapshot, None, text).name == text.partition("/")[2]


@pytest.mark.parametrize(
    ("query", "label"),
    [
        ("prometheus shop/k8s", "prometheus"),
        ("svc web", "core"),
        ("ksvc shop/web", "knative"),
        ("ns shop", "namespace"),
    ],
)
def test_search_resolves_kinds_like_a_selector(snapshot, query, label):
    with SnapshotReader(snapshot) as contents:
        assert [entry.text for entry in find_keys(contents, None, query)] == [f"/kubernetes.io/{KEYS[label]}"]


def test_every_built_in_kind_has_the_name_of_a_protobuf_message():
    messages = {line.split()[0].rpartition(".")[2].lower() for line in TABLE_PATH.read_text().splitlines()}
    missing = {kind.names[0] for kind in BUILT_IN_KINDS if not messages.intersection(kind.names[:2])}
    # These are stored as JSON, or Kubernetes has removed them.
    assert missing <= {
        "customresourcedefinitions",
        "apiservices",
        "podsecuritypolicies",
        "clusterresourcequotas",
    }


@pytest.mark.parametrize(
    ("selector", "namespace", "expected"),
    [
        ("", "Shopp", "Did you mean shop?"),
        ("svc/web", "ban", "Did you mean bank?"),
        ("svc/webb", "shop", "Did you mean web?"),
        ("ns/sho", "", "Did you mean shop?"),
        ("svc/jerr", "shop", ""),  # only another kind has a similar name
        ("svc", "bank", ""),
        ("", "elsewhere", ""),
    ],
)
def test_similar_name_is_suggested_for_the_part_that_is_wrong(snapshot, selector, namespace, expected):
    assert suggest_names(snapshot, None, selector, namespace) == expected
