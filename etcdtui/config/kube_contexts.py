"""Reads the contexts of a kubeconfig without logging in."""

import base64
import hashlib
import os
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from etcdtui.config.cluster_names import FALLBACK_NAME, KubeconfigServer, derive_cluster_name
from etcdtui.config.kubeconfig import KubeconfigEntry, list_kubeconfig_files, read_kubeconfig
from etcdtui.config.text_files import MAX_KUBECONFIG_BYTES, read_bytes
from etcdtui.errors import ConfigError


@dataclass(frozen=True, slots=True)
class KubeContexts:
    """The API server of each context, with an empty URL if it has none, and the current context."""

    servers: dict[str, KubeconfigServer]
    current: str


def read_contexts(kubeconfig: str | None) -> KubeContexts:
    """Read the contexts of the given kubeconfig, or else of the files that oc reads.

    If a name is defined twice, the first definition wins. Raises ConfigError.
    """
    merged = read_kubeconfig(list_kubeconfig_files(kubeconfig))
    servers = {name: _parse_server(name, entry) for name, entry in merged.clusters.items()}
    return KubeContexts(
        {
            name: servers.get(str(entry.values.get("cluster", "")), KubeconfigServer())
            for name, entry in merged.contexts.items()
        },
        merged.current_context,
    )


def find_server(kubeconfig: str | None, context: str | None) -> tuple[str, KubeconfigServer]:
    """Return the context, by default the current one, and its server.

    Unknown values are empty. The cause is reported later, at login.
    """
    try:
        contexts = read_contexts(kubeconfig)
    except ConfigError:
        return context or "", KubeconfigServer()
    selected_context = context or contexts.current
    return selected_context, contexts.servers.get(selected_context, KubeconfigServer())


def list_former_names(server: KubeconfigServer, context: str) -> tuple[str, ...]:
    """Return the names under which this cluster's stored records may be mixed with those of other clusters.

    These are the server's host, the contexts that lead to it, and the fallback.
    """
    contexts = [context]
    if server.host:
        with suppress(ConfigError):
            default_servers = read_contexts(None).servers
            contexts += [
                name
                for name, default_server in default_servers.items()
                if derive_cluster_name(default_server) == derive_cluster_name(server)
            ]
    host = urlsplit(server.url).hostname or ""
    names = [host.removeprefix("api."), *contexts, FALLBACK_NAME]
    return tuple(dict.fromkeys(name for name in names if name))


def find_unqualified_name(kubeconfig: str | None, context: str | None) -> str:
    """Return the server's host in the first file alone, or else the context. Stored records may have it."""
    _, server = find_server(list_kubeconfig_files(kubeconfig)[0], context)
    host = urlsplit(server.url).hostname or ""
    return host.removeprefix("api.") or context or FALLBACK_NAME


def _parse_server(name: str, entry: KubeconfigEntry) -> KubeconfigServer:
    cluster = entry.values
    _, _, proxy = str(cluster.get("proxy-url", "")).rpartition("@")  # without any credentials
    try:
        url = urlsplit(str(cluster.get("server", ""))).geturl().rstrip("/")
    except ValueError:  # reported later, if this cluster is opened
        url = ""
    return KubeconfigServer(
        url=url,
        ca_digest=_digest_authority(cluster),
        proxy=proxy,
        entry=f"{os.path.realpath(entry.file)}:{name}",
    )


def _digest_authority(cluster: dict[str, Any]) -> str:
    """Return the digest of the CA, whether it is embedded or in a file, or "" if no CA is checked."""
    if cluster.get("insecure-skip-tls-verify"):
        return ""
    try:
        if cluster.get("certificate-authority-data"):
            pem = base64.b64decode(str(cluster["certificate-authority-data"]))
        elif cluster.get("certificate-authority"):
            pem = read_bytes(Path(cluster["certificate-authority"]), MAX_KUBECONFIG_BYTES)
        else:
            return ""
    except OSError, ValueError:  # reported later, at login
        return ""
    return hashlib.sha256(b"".join(pem.split())).hexdigest()
