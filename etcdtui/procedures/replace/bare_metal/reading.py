"""Reads hosts and their Secrets from the API."""

import base64
from collections.abc import Iterable

from etcdtui.errors import NotFound
from etcdtui.model.membership.members import Member
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.bare_metal.hosts import (
    HOST_SECRETS_PATH,
    HOSTS_PATH,
    BareMetalHost,
    Document,
    Fleet,
    parse_host,
)
from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.machine_api import MACHINES_PATH, parse_machine
from etcdtui.procedures.engine.procedure import KubernetesApi


def fetch_object(api: KubernetesApi, collection: str, name: str, uid: str = "") -> Document:
    """Return the object, or an empty one if it is missing or has another UID than the given one."""
    try:
        document = api.get(f"{collection}/{name}") if name else {}
    except NotFound:
        return {}
    return document if uid in ("", text_at(document, "metadata", "uid")) else {}


def fetch_host(api: KubernetesApi, name: str, uid: str = "") -> BareMetalHost | None:
    document = fetch_object(api, HOSTS_PATH, name, uid)
    return parse_host(document) if document else None


def fetch_fleet(api: KubernetesApi, members: Iterable[Member] = (), leaving: str = "") -> Fleet:
    return Fleet(
        [parse_host(document) for document in api.get_list(HOSTS_PATH)],
        [machine for machine in map(parse_machine, api.get_list(MACHINES_PATH)) if machine],
        {text_at(node, "metadata", "name"): node for node in api.get_list(NODES_PATH)},
        [member for member in members if member.name not in ("", leaving)],
    )


def fetch_bmc_secret(api: KubernetesApi, host: BareMetalHost) -> Document:
    return fetch_object(api, HOST_SECRETS_PATH, text_at(host.spec, "bmc", "credentialsName"))


def describe_host(api: KubernetesApi, host: BareMetalHost) -> str:
    return host.describe(_fetch_password(api, host) if host.error_type else "")


def describe_error(api: KubernetesApi, host: BareMetalHost) -> str:
    return host.describe_error(_fetch_password(api, host))


def _fetch_password(api: KubernetesApi, host: BareMetalHost) -> str:
    """It is read only to keep it out of messages."""
    encoded = text_at(fetch_bmc_secret(api, host), "data", "password")
    return base64.b64decode(encoded).decode(errors="replace").strip()
