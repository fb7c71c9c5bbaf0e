"""Parses a user's file with one BareMetalHost and its Secrets. No error quotes the file's contents."""

import base64
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from etcdtui.errors import ConfigError
from etcdtui.openshift.bare_metal import fields
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.machine_api import NAMESPACE

SecretData = Mapping[str, str]
"""The ``data`` of a Secret, with its values in base64."""

_NAME_PATTERN = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")


@dataclass(frozen=True, slots=True)
class HostManifest:
    """A BareMetalHost, and the Secrets that came with it, by name."""

    host: Mapping[str, Any] = field(repr=False)
    secrets: Mapping[str, SecretData] = field(default_factory=dict, repr=False)


def encode_secret_data(values: Mapping[str, str]) -> SecretData:
    return {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}


def parse_manifest(content: bytes) -> HostManifest:
    """Parse YAML documents, JSON or a List. Raises ConfigError."""
    documents = [item for document in _load(content) for item in dicts_at(document, "items") or [document]]
    hosts = [document for document in documents if text_at(document, "kind") == "BareMetalHost"]
    secrets = [document for document in documents if text_at(document, "kind") == "Secret"]
    if len(hosts) != 1:
        raise ConfigError(f"It must contain one BareMetalHost, but contains {len(hosts)}.")
    if len(hosts) + len(secrets) < len(documents):
        raise ConfigError("The only kinds that it may contain are BareMetalHost and Secret.")
    for document in documents:
        if not _NAME_PATTERN.fullmatch(text_at(document, "metadata", "name")):
            raise ConfigError(f"The {document['kind']} needs a metadata.name made of a-z, 0-9, - and dots.")
        if text_at(document, "metadata", "namespace") not in ("", NAMESPACE):
            raise ConfigError(f"The {document['kind']} must be in the namespace {NAMESPACE}.")
    return HostManifest(
        _parse_host(hosts[0]), {secret["metadata"]["name"]: _parse_secret(secret) for secret in secrets}
    )


def _load(content: bytes) -> list[Any]:
    import yaml  # slow to import, and not needed at start-up

    from etcdtui.openshift.yaml_loader import TextLoader, YamlLimitExceeded, load_documents

    class Loader(TextLoader):
        def convert(self, text: str) -> Any:
            # A MAC such as 52:54:00:12:34:56, a WWN and 007 stay text.
            is_number = re.fullmatch(r"0|[1-9][0-9]{0,17}", text)
            return int(text) if is_number else self.bool_values.get(text.lower(), text)

        def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> Any:
            # Without "---" between them, one document would silently replace the other.
            keys = [key.value for key, _ in node.value]
            for index, (key, _) in enumerate(node.value):
                if key.value in keys[:index]:
                    raise ConfigError(f"Line {key.start_mark.line + 1} repeats a key. Is a --- missing?")
            return super().construct_mapping(node, deep)

    try:
        text = content.decode(json.detect_encoding(content))
        return [document for document in load_documents(text, Loader) if document is not None]
    except UnicodeError:
        raise ConfigError("It is not UTF-8 text.") from None
    except YamlLimitExceeded as exc:
        raise ConfigError(f"It cannot be read, because {exc}.") from None
    except yaml.YAMLError as exc:
        mark = getattr(exc, "problem_mark", None)
        position = f" at line {mark.line + 1}, column {mark.column + 1}" if mark else ""
        has_odd_spaces = b"\t" in content or "\N{NO-BREAK SPACE}".encode() in content
        advice = " Replace its tabs and non-breaking spaces with spaces." if has_odd_spaces else ""
        raise ConfigError(f"It is not valid YAML{position}.{advice}") from None


def _parse_host(host: Mapping[str, Any]) -> dict[str, Any]:
    spec = dict(dict_at(host, "spec"))
    for path in ("bmc.address", "bmc.credentialsName", "bootMACAddress"):
        if not text_at(spec, *path.split(".")):
            raise ConfigError(f"The BareMetalHost lacks spec.{path}.")
    if host.keys() - {"apiVersion", "kind", "metadata", "spec", "status"}:
        raise ConfigError("The BareMetalHost has an unknown field beside spec. Check its indentation.")
    if spec["bmc"].keys() - {"address", "credentialsName", "disableCertificateVerification"}:
        raise ConfigError("spec.bmc has an unknown field. Credentials belong in a Secret.")
    if any(dict_at(spec, "raid").values()):
        raise ConfigError(
            "spec.raid would erase disks. Remove it, or register the host yourself and choose it as a spare."
        )
    spec["bmc"] = {**spec["bmc"], "address": fields.parse_bmc_address(spec["bmc"]["address"])}
    spec["bootMACAddress"] = fields.parse_mac_address(spec["bootMACAddress"])
    if hints := spec.get("rootDeviceHints"):
        text = fields.format_root_device(hints) if isinstance(hints, dict) else str(hints)
        spec["rootDeviceHints"] = fields.parse_root_device(text)
    elif spec.get("hardwareProfile") not in (None, "", "unknown"):
        raise ConfigError("The BareMetalHost lacks spec.rootDeviceHints, so its root disk is unknown.")
    return {"metadata": host["metadata"], "spec": spec}


def _parse_secret(secret: Mapping[str, Any]) -> SecretData:
    name = value_at(secret, "metadata", "name")
    encoded, plain = dict_at(secret, "data"), dict_at(secret, "stringData")
    if not all(isinstance(value, str) for value in (*encoded.values(), *plain.values())):
        raise ConfigError(f"The Secret {name} has a value that is not text. Put it in quotes.")
    data = {key: "".join(value.split()) for key, value in encoded.items()}
    try:
        for value in data.values():
            base64.b64decode(value, validate=True).decode()
        return {**data, **encode_secret_data(plain)}
    except ValueError:
        raise ConfigError(f"The Secret {name} has data that is not text in base64. Use stringData.") from None
