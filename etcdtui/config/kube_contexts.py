"""Reads the contexts of a kubeconfig without logging in."""

from __future__ import annotations

import base64
import hashlib
import os
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from etcdtui.config.cluster_names import LEGACY_DEFAULT_NAME, KubeconfigServer, derive_cluster_name
from etcdtui.config.text_files import MAX_KUBECONFIG_BYTES, read_bytes, read_text
from etcdtui.errors import ConfigError
from etcdtui.text import describe_exception


@dataclass(frozen=True, slots=True)
class KubeContexts:
    """The API server of each context, with an empty URL if it has none, and the current context."""

    servers: dict[str, KubeconfigServer]
    current: str


def list_kubeconfig_files(kubeconfig: str | None) -> list[str]:
    """Return the given kubeconfig, or else the files that oc reads. The files need not exist."""
    search_path = kubeconfig or os.environ.get("KUBECONFIG") or "~/.kube/config"
    return [os.path.expanduser(path) for path in search_path.split(os.pathsep) if path]


def read_contexts(kubeconfig: str | None) -> KubeContexts:
    """Read the contexts of the given kubeconfig, or else of the files that oc reads.

    If a name is defined twice, the first definition wins. Raises ConfigError.
    """
    import yaml  # slow, and not needed without a kubeconfig

    contexts: dict[str, str] = {}
    servers: dict[str, KubeconfigServer] = {}
    current = ""
    for path in filter(os.path.isfile, list_kubeconfig_files(kubeconfig)):
        try:
            raw = _parse_yaml(read_text(Path(path), MAX_KUBECONFIG_BYTES)) or {}
            current = current or str(raw.get("current-context") or "")
            for named_entry in raw.get("contexts") or ():
                contexts.setdefault(str(named_entry["name"]), str(named_entry["context"].get("cluster")))
            for named_entry in raw.get("clusters") or ():
                servers.setdefault(str(named_entry["name"]), _parse_server(named_entry, Path(path)))
        except OSError as exc:
            raise ConfigError(f"The kubeconfig {path} cannot be read: {describe_exception(exc)}.") from exc
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError, yaml.YAMLError) as exc:
            # The messages of these exceptions may quote a token.
            raise ConfigError(
                f"{path} is not a valid kubeconfig.", "To see why, run: oc config view"
            ) from exc
    return KubeContexts(
        {name: servers.get(entry, KubeconfigServer()) for name, entry in contexts.items()}, current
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
    """Return the names that earlier versions may have used for this cluster, and for other clusters too.

    They used the server's host, or else the context through which the cluster was opened.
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
    names = [host.removeprefix("api."), *contexts, LEGACY_DEFAULT_NAME]
    return tuple(dict.fromkeys(name for name in names if name))


def find_released_name(kubeconfig: str | None, context: str | None) -> str:
    """Return the name that earlier versions, which read only the first file, derived from these flags."""
    files = list_kubeconfig_files(kubeconfig)
    server = KubeconfigServer()
    if files:
        _, server = find_server(files[0], context)
    host = urlsplit(server.url).hostname or ""
    return host.removeprefix("api.") or context or LEGACY_DEFAULT_NAME


@lru_cache(maxsize=16)
def _parse_yaml(text: str) -> Any:
    """Parse YAML, with a cache because many clusters in clusters.toml may refer to the same file."""
    import yaml

    return yaml.safe_load(text)


def _parse_server(entry: Any, file: Path) -> KubeconfigServer:
    cluster = entry["cluster"]
    _, _, proxy = str(cluster.get("proxy-url") or "").rpartition("@")  # without any credentials
    return KubeconfigServer(
        url=urlsplit(str(cluster.get("server") or "")).geturl().rstrip("/"),
        ca_digest=_digest_authority(cluster, file.parent),
        proxy=proxy,
        entry=f"{os.path.realpath(file)}:{entry['name']}",
    )


def _digest_authority(cluster: Any, directory: Path) -> str:
    """Return the digest of the CA, whether it is embedded or in a file, or "" if no CA is checked."""
    if cluster.get("insecure-skip-tls-verify"):
        return ""
    try:
        if cluster.get("certificate-authority-data"):
            pem = base64.b64decode(str(cluster["certificate-authority-data"]))
        elif cluster.get("certificate-authority"):
            pem = read_bytes(directory / str(cluster["certificate-authority"]), MAX_KUBECONFIG_BYTES)
        else:
            return ""
    except (OSError, ValueError):  # reported later, at login
        return ""
    return hashlib.sha256(b"".join(pem.split())).hexdigest()
