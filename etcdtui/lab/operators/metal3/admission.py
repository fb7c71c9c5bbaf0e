"""What the API does to a BareMetalHost, a Machine or a secret before it stores it, also in a dry run.

Like the real checks, these miss absent secrets, duplicate MAC addresses and a faulty ``providerSpec``.
They were observed on the real CRDs and webhooks of 4.22.
"""

import base64
import json
import re
from collections.abc import Iterator
from http import HTTPStatus
from typing import Any

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import get_annotations, get_name, read_field
from etcdtui.lab.object_store import LabApiError, make_bad_request_error, make_invalid_error
from etcdtui.lab.operators.provisioning.machines import FINALIZER, NAMESPACE

WEBHOOK = "baremetalhost.metal3.io"
_NAME_PATTERN = r"(?=.{1,253}$)[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
_LABEL_PATTERN = r"([A-Za-z0-9]([-\w.]{0,61}[A-Za-z0-9])?)?"
_MAC_PATTERN = r"[0-9a-fA-F]{2}(:[0-9a-fA-F]{2}){5}"
_BASE64_PATTERN = r"([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"
_BMC_SCHEME_PATTERN = (
    r"ipmi|libvirt|(redfish|(idrac|ilo5)-redfish|(redfish|idrac|ilo5)-virtualmedia)(\+https?)?"
)

# A schema is a type, a pattern, a list of one schema, or schemas by field name, where "*" is any name.
_SECRET_REFERENCE = {"name": str, "namespace": str}
_METADATA = {
    "name": _NAME_PATTERN,
    "namespace": NAMESPACE,
    "labels": {"*": _LABEL_PATTERN},
    "annotations": {"*": str},
    "*": object,
}
_OBJECT = {"apiVersion": str, "kind": str, "metadata": _METADATA}
_HARDWARE = {
    **dict.fromkeys(("systemVendor", "firmware", "cpu"), dict),
    "hostname": str,
    "ramMebibytes": int,
    "storage": list,
    "nics": [{"name": str, "mac": _MAC_PATTERN, "ip": str, "*": object}],
}
_HOST_SPEC = {
    **dict.fromkeys(("online", "externallyProvisioned", "disablePowerOff"), bool),
    **dict.fromkeys(
        ("architecture", "description", "hardwareProfile", "preprovisioningNetworkDataName"), str
    ),
    **dict.fromkeys(("userData", "networkData", "metaData"), _SECRET_REFERENCE),
    **dict.fromkeys(("image", "raid", "firmware"), dict),
    "automatedCleaningMode": "metadata|disabled",
    "bmc": {"address": str, "credentialsName": str, "disableCertificateVerification": bool},
    "bootMACAddress": _MAC_PATTERN,
    "bootMode": "UEFI|UEFISecureBoot|legacy",
    "consumerRef": dict.fromkeys(("apiVersion", "kind", "namespace", "name", "uid"), str),
    "customDeploy": {"method": str},
    "inspectionMode": "disabled|agent",
    "rootDeviceHints": {
        **dict.fromkeys(("deviceName", "hctl", "model", "vendor", "serialNumber"), str),
        **dict.fromkeys(("wwn", "wwnWithExtension", "wwnVendorExtension"), str),
        "minSizeGigabytes": int,
        "rotational": bool,
    },
    "taints": list,
}
_MACHINE_SPEC = {
    "authoritativeAPI": str,
    "lifecycleHooks": {"preDrain": list, "preTerminate": list},
    "metadata": dict,
    "providerID": str,
    "providerSpec": {"value": dict},
    "taints": list,
}
_SCHEMAS = {
    "BareMetalHost": {**_OBJECT, "spec": _HOST_SPEC, "status": {"hardware": _HARDWARE, "*": object}},
    "Machine": {**_OBJECT, "spec": _MACHINE_SPEC, "status": dict},
    "Secret": {
        **_OBJECT,
        "type": str,
        "immutable": bool,
        "data": {"*": _BASE64_PATTERN},
        "stringData": {"*": str},
    },
}


def admit_machine(machine: Document, before: Document | None, *, strict: bool) -> Document:
    machine = _apply_schema("Machine", machine, strict=strict)
    _require_fields("Machine", machine, "spec.providerSpec.value")
    return machine if before else {**machine, "metadata": {**machine["metadata"], "finalizers": [FINALIZER]}}


def admit_secret(secret: Document, *, strict: bool) -> Document:
    secret = _apply_schema("Secret", secret, strict=strict)
    encoded = {
        key: base64.b64encode(text.encode()).decode() for key, text in secret.pop("stringData", {}).items()
    }
    return {"type": "Opaque", **secret, "data": secret.get("data", {}) | encoded}


def admit_host(host: Document, before: Document | None, *, strict: bool, is_webhook_down: bool) -> Document:
    host = _apply_schema("BareMetalHost", host, strict=strict)
    _require_fields("BareMetalHost", host, "spec.online")
    if "bmc" in host["spec"]:
        _require_fields("BareMetalHost", host, "spec.bmc.address", "spec.bmc.credentialsName")
    if "status" in host:  # so nobody can patch single fields before the operator has written the status
        _require_fields("BareMetalHost", host, "status.provisioning", "status.operationalStatus")
    if is_webhook_down:
        text = f'Internal error occurred: failed calling webhook "{WEBHOOK}": connection refused'
        raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)
    if denial := explain_webhook_denial(host, before):
        text = f'admission webhook "{WEBHOOK}" denied the request: {denial}'
        raise LabApiError(HTTPStatus.FORBIDDEN, "Forbidden", text)
    return {**host, "spec": {"automatedCleaningMode": "metadata", **host["spec"]}}


def explain_webhook_denial(host: Document, before: Document | None) -> str:
    """Return why the webhook rejects a host, or an empty string."""
    return ", ".join((*_list_invalid_values(host), *(_list_invalid_changes(host, before) if before else ())))


def _list_invalid_values(host: Document) -> Iterator[str]:
    scheme, separator, _ = (read_field(host, "spec", "bmc", "address") or "").partition("://")
    if separator and not re.fullmatch(_BMC_SCHEME_PATTERN, scheme):
        yield f"Unknown BMC type '{scheme}'"
    elif separator and scheme != "ipmi" and not host["spec"].get("bootMACAddress"):
        yield f"BMC driver {scheme} requires a BootMACAddress value"
    device = read_field(host, "spec", "rootDeviceHints", "deviceName")
    if device and not re.fullmatch(r"/dev/(disk/by-path/)?[^/]+", device):
        yield f'device name of root device hint must be path in /dev/ or /dev/disk/by-path/, not "{device}"'
    annotations = get_annotations(host)
    if details := annotations.get("inspect.metal3.io/hardwaredetails"):
        if "disabled" not in (annotations.get("inspect.metal3.io"), host["spec"].get("inspectionMode")):
            yield "inspection has to be disabled for HardwareDetailsAnnotation"
        try:
            _prune(json.loads(details), _HARDWARE, "", strict=True)
        except ValueError, LabApiError:
            yield "error decoding hardware details annotation"


def _list_invalid_changes(host: Document, before: Document) -> Iterator[str]:
    def is_changed(*path: str) -> bool:
        old_value = read_field(before, "spec", *path)
        return bool(old_value) and old_value != read_field(host, "spec", *path)

    is_registering = read_field(before, "status", "provisioning", "state") == "registering"
    is_detached = read_field(before, "status", "operationalStatus") == "detached"
    if is_changed("bmc", "address") and not is_registering and not is_detached:
        yield "BMC address can not be changed unless the host is registering or detached"
    for field in filter(is_changed, ("bootMACAddress", "externallyProvisioned")):
        yield f"{field} can not be changed once it is set"


def _require_fields(kind: str, document: Document, *paths: str) -> None:
    for path in paths:
        if read_field(document, *path.split(".")) is None:
            raise make_invalid_error(kind, get_name(document), f"{path}: Required value")


def _apply_schema(kind: str, document: Document, *, strict: bool) -> Document:
    try:
        pruned = _prune(document, _SCHEMAS[kind], "", strict=strict)
    except ValueError as error:
        raise make_invalid_error(kind, get_name(document), str(error)) from error
    return {**pruned, "metadata": {**pruned["metadata"], "namespace": NAMESPACE}}


def _prune(value: Any, schema: Any, path: str, *, strict: bool) -> Any:
    """Drop unknown fields, or raise LabApiError for them if ``strict``. Raises ValueError for a bad value."""
    has_type = isinstance(value, schema if isinstance(schema, type) else type(schema))
    if not has_type or (isinstance(schema, str) and not re.fullmatch(schema, value)):
        raise ValueError(f"{path}: Invalid value")
    if isinstance(schema, list):
        return [_prune(item, schema[0], path, strict=strict) for item in value]
    if not isinstance(schema, dict):
        return value
    pruned = {}
    for key, item in value.items():
        item_schema, item_path = schema.get(key, schema.get("*")), f"{path}.{key}".lstrip(".")
        if item_schema is None and strict:
            raise make_bad_request_error(f'strict decoding error: unknown field "{item_path}"')
        if item_schema is not None and item is not None:
            pruned[key] = _prune(item, item_schema, item_path, strict=strict)
    return pruned
