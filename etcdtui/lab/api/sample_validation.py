"""Kubernetes' validation rules for the fields that the samples have. No I/O."""

import re
from collections.abc import Iterator

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import make_invalid_error

MAX_REPLICAS = 20  # a limit of the lab, which writes every pod to etcd
_MAX_DATA_BYTES = 1 << 20
_MAX_ANNOTATION_BYTES = 256 << 10
_PORTS = range(1, 65536)
_PROTOCOLS = ("TCP", "UDP", "SCTP")
_DNS_PART = r"[a-z0-9]([-a-z0-9]*[a-z0-9])?"
_DNS_LABEL_PATTERN = re.compile(rf"(?=.{{1,63}}\Z){_DNS_PART}")
_SERVICE_NAME_PATTERN = re.compile(rf"(?=[a-z]){_DNS_LABEL_PATTERN.pattern}")
_SUBDOMAIN_PATTERN = re.compile(rf"(?=.{{1,253}}\Z){_DNS_PART}(\.{_DNS_PART})*")
_LABEL_VALUE_PATTERN = re.compile(r"([A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?)?", re.ASCII)
_QUALIFIED_NAME_PATTERN = re.compile(
    rf"({_DNS_PART}(\.{_DNS_PART})*/)?(?=.){_LABEL_VALUE_PATTERN.pattern}", re.ASCII
)
_PORT_NAME_PATTERN = re.compile(rf"(?=.{{1,15}}\Z)(?=.*[a-z])(?!.*--){_DNS_PART}")
_VARIABLE_NAME_PATTERN = re.compile(r"[ -<>-~]+")  # printable ASCII other than "="
_DATA_KEY_PATTERN = re.compile(r"(?!\.\.|\.\Z)[-\w.]{1,253}", re.ASCII)


def validate_sample(body: Document) -> None:
    """Raise LabApiError if the object is invalid. Its fields must already have the right types."""
    if problem := next(_find_problems(body), None):
        raise make_invalid_error(body["kind"], body["metadata"].get("name", ""), problem)


def _find_problems(body: Document) -> Iterator[str]:
    metadata, spec = body["metadata"], body.get("spec", {})
    name_pattern = _SERVICE_NAME_PATTERN if body["kind"] == "Service" else _SUBDOMAIN_PATTERN
    if not name_pattern.fullmatch(metadata.get("name", "")):
        yield "metadata.name: Invalid value: must be a lowercase DNS name"
    yield from _check_metadata("metadata", metadata)
    match body["kind"]:
        case "Deployment" | "ReplicaSet":
            yield from _check_workload(spec)
        case "Pod":
            yield from _check_pod_spec("spec", spec)
        case "Service":
            yield from _check_service(spec)
        case "ConfigMap" | "Secret":
            yield from _check_data(body)
        case "Lease" if spec.get("leaseDurationSeconds") == 0:
            yield "spec.leaseDurationSeconds: Invalid value: must be greater than 0"
        case "Event" if body.get("involvedObject", {}).get("namespace") != metadata["namespace"]:
            yield "involvedObject.namespace: Invalid value: does not match event.namespace"


def _check_metadata(path: str, metadata: Document) -> Iterator[str]:
    yield from _check_labels(f"{path}.labels", metadata.get("labels", {}))
    annotations = metadata.get("annotations", {})
    if sum(len(f"{key}{value}".encode()) for key, value in annotations.items()) > _MAX_ANNOTATION_BYTES:
        yield f"{path}.annotations: Too long: may not be more than {_MAX_ANNOTATION_BYTES} bytes"
    if not all(_QUALIFIED_NAME_PATTERN.fullmatch(key.lower()) for key in annotations):
        yield f"{path}.annotations: Invalid value: each key must be a qualified name"
    owners = metadata.get("ownerReferences", [])
    for field in ("apiVersion", "kind", "name", "uid"):
        if not all(owner.get(field) for owner in owners):
            yield f"{path}.ownerReferences.{field}: Invalid value: must not be empty"
    if sum(owner.get("controller", False) for owner in owners) > 1:
        yield f"{path}.ownerReferences: Invalid value: only one reference can be the controller"


def _check_labels(path: str, labels: dict[str, str]) -> Iterator[str]:
    for key, value in labels.items():
        if not (_QUALIFIED_NAME_PATTERN.fullmatch(key) and _LABEL_VALUE_PATTERN.fullmatch(value)):
            yield f"{path}: Invalid value: {key!r} is not a valid label"


def _check_workload(spec: Document) -> Iterator[str]:
    template = spec.get("template", {})
    selector = spec.get("selector", {}).get("matchLabels", {})
    if not selector:
        yield "spec.selector: Required value"
    if not selector.items() <= template.get("metadata", {}).get("labels", {}).items():
        yield "spec.template.metadata.labels: Invalid value: `selector` does not match template `labels`"
    if spec.get("replicas", 1) > MAX_REPLICAS:
        yield f"spec.replicas: Invalid value: this lab runs at most {MAX_REPLICAS} replicas"
    if template.get("spec", {}).get("restartPolicy", "Always") != "Always":
        yield 'spec.template.spec.restartPolicy: Unsupported value: must be "Always"'
    yield from _check_metadata("spec.template.metadata", template.get("metadata", {}))
    yield from _check_pod_spec("spec.template.spec", template.get("spec", {}))


def _check_pod_spec(path: str, spec: Document) -> Iterator[str]:
    containers = spec.get("containers", [])
    names = [container.get("name", "") for container in containers]
    if not containers:
        yield f"{path}.containers: Required value"
    if len(set(names)) < len(names) or not all(_DNS_LABEL_PATTERN.fullmatch(name) for name in names):
        yield f"{path}.containers.name: Invalid value: must be a unique, lowercase DNS label"
    if spec.get("restartPolicy", "Always") not in ("Always", "OnFailure", "Never"):
        yield f"{path}.restartPolicy: Unsupported value"
    if spec.get("serviceAccountName", "default") != "default":
        yield f'{path}.serviceAccountName: Not found: this lab has only the account "default"'
    for container in containers:
        yield from _check_container(f"{path}.containers", container)


def _check_container(path: str, container: Document) -> Iterator[str]:
    image, ports = container.get("image", ""), container.get("ports", [])
    if not image:
        yield f"{path}.image: Required value"
    if image != image.strip():
        yield f"{path}.image: Invalid value: must not have leading or trailing whitespace"
    if not all(_VARIABLE_NAME_PATTERN.fullmatch(item.get("name", "")) for item in container.get("env", ())):
        yield f"{path}.env.name: Invalid value: must be printable ASCII characters other than '='"
    names = [port["name"] for port in ports if port.get("name")]
    if len(set(names)) < len(names) or not all(_PORT_NAME_PATTERN.fullmatch(name) for name in names):
        yield f"{path}.ports.name: Invalid value: must be a unique, lowercase name of up to 15 characters"
    yield from _check_ports(f"{path}.ports", ports, "containerPort")


def _check_service(spec: Document) -> Iterator[str]:
    ports = spec.get("ports", [])
    if spec.get("type", "ClusterIP") != "ClusterIP":
        yield 'spec.type: Unsupported value: this lab has only "ClusterIP"'
    if not ports:
        yield "spec.ports: Required value"
    names = [port.get("name", "") for port in ports]
    if len(ports) > 1 and not all(names):
        yield "spec.ports.name: Required value"
    if len(set(names)) < len(names) or not all(_DNS_LABEL_PATTERN.fullmatch(name) for name in names if name):
        yield "spec.ports.name: Invalid value: must be a unique, lowercase DNS label"
    if len({(port.get("port"), port.get("protocol", "TCP")) for port in ports}) < len(ports):
        yield "spec.ports: Duplicate value"
    yield from _check_ports("spec.ports", ports, "port")
    yield from _check_ports("spec.ports", [port for port in ports if port.get("targetPort")], "targetPort")
    yield from _check_labels("spec.selector", spec.get("selector", {}))


def _check_ports(path: str, ports: list[Document], number_field: str) -> Iterator[str]:
    for port in ports:
        if port.get(number_field, 0) not in _PORTS:
            yield f"{path}.{number_field}: Invalid value: must be between 1 and 65535, inclusive"
        if port.get("protocol", "TCP") not in _PROTOCOLS:
            yield f"{path}.protocol: Unsupported value"


def _check_data(body: Document) -> Iterator[str]:
    data = body.get("data", {})
    if body.get("type", "Opaque") != "Opaque":
        yield 'type: Unsupported value: this lab has only "Opaque"'
    if not all(_DATA_KEY_PATTERN.fullmatch(key) for key in data):
        yield "data: Invalid value: a key must consist of alphanumeric characters, '-', '_' or '.'"
    if sum(len(value.encode()) for value in data.values()) > _MAX_DATA_BYTES:
        yield f"data: Too long: may not be more than {_MAX_DATA_BYTES} bytes"
