"""Turns a choice of server into the manifest of a host, and validates it before anything is deleted."""

from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from itertools import count
from typing import Any

from etcdtui.errors import AlreadyExists, ConfigError, Forbidden, InvalidObject
from etcdtui.openshift.bare_metal import fields, manifests
from etcdtui.openshift.bare_metal.hosts import (
    HOST_SECRETS_PATH,
    HOSTS_PATH,
    BareMetalHost,
    Document,
    Fleet,
)
from etcdtui.openshift.bare_metal.manifest_file import SecretData, encode_secret_data
from etcdtui.openshift.json_values import dict_at, text_at
from etcdtui.openshift.machine_api import choose_next_name
from etcdtui.procedures.engine.procedure import KubernetesApi
from etcdtui.procedures.replace.bare_metal.decision import NewHost
from etcdtui.procedures.replace.bare_metal.reading import fetch_object
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerOptions, find_field_errors


def read_choice(host: BareMetalHost) -> ServerChoice:
    return ServerChoice(
        bmc_address=host.bmc_address,
        boot_mac=text_at(host.spec, "bootMACAddress"),
        root_device=host.root_device,
        verifies_certificate=not dict_at(host.spec, "bmc").get("disableCertificateVerification"),
    )


def apply_choice(spec: Document, choice: ServerChoice, options: ServerOptions) -> dict[str, Any]:
    """Return the spec with the values that the user entered. Raises ConfigError."""
    if errors := find_field_errors(choice, options):
        raise ConfigError(" ".join(errors.values()))
    defaults = options.defaults
    address = fields.parse_bmc_address(choice.bmc_address or defaults.bmc_address)
    bmc = {**dict_at(spec, "bmc"), "address": address}
    if choice.verifies_certificate is not None:
        bmc["disableCertificateVerification"] = not choice.verifies_certificate
    return {
        **spec,
        "bmc": bmc,
        "bootMACAddress": fields.parse_mac_address(choice.boot_mac or defaults.boot_mac),
        "rootDeviceHints": fields.parse_root_device(choice.root_device or defaults.root_device),
    }


def list_supplied_secrets(choice: ServerChoice) -> dict[str, SecretData]:
    """Return the Secrets that exist only in the choice, by purpose."""
    if manifest := choice.manifest:
        names = manifests.list_secret_names(manifest.host["spec"])
        return {
            purpose: manifest.secrets[name] for purpose, name in names.items() if name in manifest.secrets
        }
    if choice.password:
        return {"bmc": encode_secret_data({"username": choice.username, "password": choice.password})}
    return {}


def choose_host_name(name: str, taken: Collection[str]) -> str:
    """Keep the name if it is free, because a server without another host name takes this one."""
    if name not in taken:
        return name
    label, dot, domain = name.partition(".")
    return choose_next_name(label, [other.partition(".")[0] for other in taken]) + dot + domain


def plan_registration(
    api: KubernetesApi, draft: BareMetalHost, choice: ServerChoice, machine: str, node: str
) -> NewHost:
    """Plan a host like ``draft`` with Secrets of its own, and test them in a dry run. Raises ConfigError."""
    supplied = list_supplied_secrets(choice)
    sources = manifests.list_secret_names(draft.spec) | dict.fromkeys(supplied, "")
    for purpose, source in sources.items():
        data = dict_at(fetch_object(api, HOST_SECRETS_PATH, source), "data") if source else supplied[purpose]
        if not data:
            raise ConfigError(
                f"The host's secret {source or purpose} is missing or empty. Supply it in a manifest."
            )
        if purpose == "bmc" and not (data.get("username") and data.get("password")):
            raise ConfigError("The BMC secret needs the keys username and password.")
    names = {purpose: _choose_secret_name(api, f"{machine}-{purpose}") for purpose in sources}
    manifest = manifests.build_host(
        draft.name,
        manifests.copy_spec(draft.spec, names),
        draft.labels,
        manifests.build_reservation(machine, node),
    )
    dry_run_creation(api, HOSTS_PATH, manifest)
    for purpose, name in names.items():
        dry_run_creation(
            api, HOST_SECRETS_PATH, manifests.build_secret(name, supplied.get(purpose, {}), manifest)
        )
    return NewHost(
        draft.name,
        machine,
        manifest=manifest,
        bmc_address=draft.bmc_address,
        root_device=draft.root_device,
        secrets={names[purpose]: source for purpose, source in sources.items()},
    )


def _choose_secret_name(api: KubernetesApi, stem: str) -> str:
    names = (f"{stem}-{number}" for number in count(1))
    return next(name for name in names if not fetch_object(api, HOST_SECRETS_PATH, name))


def dry_run_creation(api: KubernetesApi, path: str, manifest: Document) -> None:
    """Raises ConfigError if the API rejects the object. It reports a name in use only for a valid one."""
    try:
        with suppress(AlreadyExists):
            api.create(path, manifest, dry_run=True, strict=True)
    except (Forbidden, InvalidObject) as exc:
        if isinstance(exc, Forbidden) and exc.permission:
            raise
        raise ConfigError(exc.message) from exc


def describe_duplicate(fleet: Fleet, host: BareMetalHost, others: Iterable[BareMetalHost]) -> str:
    """Describe another host with the same server or name. The API accepts a server twice, and reboots it."""
    for other in others:
        if fields.is_same_bmc(host.bmc_address, other.bmc_address):
            subject = "BMC address"
        elif text_at(host.spec, "bootMACAddress").lower() in other.mac_addresses:
            subject = "boot MAC"
        elif host.name == other.name:
            subject = "name"
        else:
            continue
        user = fleet.describe_user(other)
        state = f"which {user} uses" if user else "which is already registered"
        return f"That {subject} belongs to the host {other.name}, {state}."
    return ""


def require_own_network_data(
    api: KubernetesApi, host: BareMetalHost, choice: ServerChoice, others: Iterable[BareMetalHost]
) -> None:
    """Raise ConfigError for another host's network data. Data that several hosts share has no address."""
    data = _fetch_network_data(api, host, list_supplied_secrets(choice))
    owners = [other.name for other in others if data and data & _fetch_network_data(api, other, {})]
    if len(owners) == 1:
        raise ConfigError(
            f"The new host would get the network data of {owners[0]}, including its address. Give it its "
            "own in a manifest."
        )


def _fetch_network_data(
    api: KubernetesApi, host: BareMetalHost, supplied: Mapping[str, SecretData]
) -> set[str]:
    names = manifests.list_secret_names(host.spec)
    secrets = (
        supplied.get(purpose) or dict_at(fetch_object(api, HOST_SECRETS_PATH, names.get(purpose, "")), "data")
        for purpose in ("network", "network-data")
    )
    return {value for data in secrets for value in data.values()}
