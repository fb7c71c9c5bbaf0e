"""Prepares an object from a backup to be created again, by removing its outdated fields. No I/O."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from typing import Any, NamedTuple

from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.objects.manifest import strip_server_fields
from etcdtui.procedures.recover.decision import Reason

Body = dict[str, Any]
TOKEN = "kubernetes.io/service-account-token"

_GENERATED_NAME = re.compile(r".+-(token|dockercfg)-[bcdfghjklmnpqrstvwxz2456789]{5}")
_SERVING = tuple(f"service.{stage}.openshift.io/originating-service-name" for stage in ("alpha", "beta"))
_JOB_UIDS = ("controller-uid", "batch.kubernetes.io/controller-uid")
_OUTDATED_ANNOTATIONS = (
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.kubernetes.io/selected-node",
    "kubernetes.io/service-account.uid",
    "openshift.io/internal-registry-pull-secret-ref",
    "k8s.ovn.org/pod-networks",
    "k8s.v1.cni.cncf.io/network-status",
)


class Ref(NamedTuple):
    """Identifies an object. ``version`` is its apiVersion."""

    version: str
    kind: str
    namespace: str
    name: str

    @property
    def group_kind(self) -> str:
        """The kind with its API group, because custom resources can also be called Service or Job."""
        group = self.version.rpartition("/")[0]
        return f"{self.kind}.{group}" if group else self.kind

    @property
    def identity(self) -> tuple[str, str, str]:
        """A key for the object that is the same in every version of the API."""
        return self.group_kind, self.namespace, self.name

    def refer_to_owner(self, entry: Mapping[str, Any]) -> Ref:
        return Ref(
            text_at(entry, "apiVersion"), text_at(entry, "kind"), self.namespace, text_at(entry, "name")
        )


def refer_to(body: Body) -> Ref:
    place = (text_at(body, "metadata", field) for field in ("namespace", "name"))
    return Ref(text_at(body, "apiVersion"), text_at(body, "kind"), *place)


def is_generated_secret(secret: Body) -> bool:
    """Return whether this is a service account's token or pull secret, or a service's certificate."""
    if any(name in dict_at(secret, "metadata", "annotations") for name in _SERVING):
        return True
    of_account = secret.get("type") in (TOKEN, "kubernetes.io/dockercfg")
    return of_account and bool(_GENERATED_NAME.fullmatch(refer_to(secret).name))


def list_own_secrets(account: Body, field: str) -> list[Mapping[str, Any]]:
    """Return the secrets that a user linked to a service account."""
    return [one for one in dicts_at(account, field) if not _GENERATED_NAME.fullmatch(text_at(one, "name"))]


def prepare_body(stored: Body, reason: Reason, find: Callable[[Ref], Body | None]) -> Body:
    """Return the body to send to the API server. ``find_live`` looks up an object in the cluster."""
    ref, body = refer_to(stored), deepcopy(strip_server_fields(stored))
    metadata, spec = body.setdefault("metadata", {}), body.get("spec")
    _drop(metadata, "ownerReferences")
    # The garbage collector deletes an object whose owner references have outdated UIDs.
    owners = []
    for entry in dicts_at(stored, "metadata", "ownerReferences"):
        owner = find(ref.refer_to_owner(entry))
        if owner and not value_at(owner, "metadata", "deletionTimestamp"):
            owners.append({**entry, "uid": text_at(owner, "metadata", "uid")})
    if owners:
        metadata["ownerReferences"] = owners
    _drop(metadata.get("annotations"), *_OUTDATED_ANNOTATIONS)
    match ref.group_kind:
        case "ServiceAccount":
            for field in {"secrets", "imagePullSecrets"} & body.keys():
                body[field] = list_own_secrets(body, field)
        case "Secret" if reason is Reason.NEW_TOKEN:
            _drop(body, "data")
        case "PersistentVolumeClaim" if reason is Reason.VOLUME_GONE:
            _drop(spec, "volumeName")
        case "PersistentVolume":
            _drop(value_at(spec, "claimRef"), "uid", "resourceVersion")
        case "Pod":
            _drop(spec, "nodeName", "ephemeralContainers")
        case "Job.batch" if isinstance(spec, dict):
            spec["suspend"] = True
            if not spec.get("manualSelector"):
                _drop(spec, "selector")
                _drop(metadata.get("labels"), *_JOB_UIDS)
                _drop(value_at(spec, "template", "metadata", "labels"), *_JOB_UIDS)
    return body


def list_attempts(body: Body) -> Iterator[tuple[Body, str]]:
    """Yield the bodies to try in turn, each with a description of the fields that get new values.

    A Service keeps its addresses and ports if they are still free.
    """
    yield body, ""
    if refer_to(body).group_kind != "Service":
        return
    seen = [body]
    for attempt, new in (
        (_without_ips(body), "cluster IP"),
        (_without_ports(body), "node ports"),
        (_without_ips(_without_ports(body)), "cluster IP and node ports"),
    ):
        if attempt not in seen:
            seen.append(attempt)
            yield attempt, new


def _without_ips(service: Body) -> Body:
    service = deepcopy(service)
    if value_at(service, "spec", "clusterIP") != "None":  # headless
        _drop(service.get("spec"), "clusterIP", "clusterIPs")
    return service


def _without_ports(service: Body) -> Body:
    service = deepcopy(service)
    _drop(service.get("spec"), "healthCheckNodePort")
    for port in dicts_at(service, "spec", "ports"):
        _drop(port, "nodePort")
    return service


def release_volume(volume: Body) -> Body | None:
    """Return the patch that makes a retained volume wait for a new claim with the old name.

    Return None if the volume is already waiting.
    """
    if not value_at(volume, "spec", "claimRef", "uid"):
        return None
    return {
        "metadata": {"resourceVersion": text_at(volume, "metadata", "resourceVersion")},
        "spec": {"claimRef": {"uid": None, "resourceVersion": None}},
    }


def _drop(holder: object, *fields: str) -> None:
    if isinstance(holder, dict):
        for field in fields:
            holder.pop(field, None)
