"""Corrections to a kubeconfig, so that the Kubernetes library reads it as kubectl does."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from etcdtui.config.text_files import read_text

_FILE_KEYS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
_DATA_KEYS = ("certificate-authority-data", "client-certificate-data", "client-key-data")
_TLS_KEYS = ("certificate-authority", "certificate-authority-data", "insecure-skip-tls-verify")


def normalize_entries(cluster: Any, user: Any) -> None:
    """Change a kubeconfig's cluster and user in place, so that they mean what they do to kubectl.

    ``user`` may be None. Raises OSError.
    """
    for node in (cluster, user):
        if node is None or not isinstance(node.value, dict):
            continue
        values = node.value
        for name in _DATA_KEYS:
            if name in values and not values[name]:  # empty data does not override the file
                del values[name]
        # Paths are relative to the kubeconfig that contains this entry. The library would resolve them
        # against the kubeconfig that contains the cluster.
        for name in _FILE_KEYS:
            if values.get(name) and node.path:
                kubeconfig_dir = os.path.dirname(os.path.abspath(node.path))
                values[name] = os.path.join(kubeconfig_dir, str(values[name]))
    if user is not None and isinstance(user.value, dict):
        _resolve_token(user.value)
    if cluster.value.get("server"):
        cluster.value["server"] = _normalize_server_url(str(cluster.value["server"]).strip(), cluster.value)


def _resolve_token(user: dict[str, Any]) -> None:
    """Let the token file take precedence over the token, and strip a trailing newline."""
    if file := user.pop("tokenFile", None):
        user["token"] = read_text(Path(str(file)))
    if user.get("token"):
        user["token"] = str(user["token"]).strip()


def _normalize_server_url(server: str, cluster: dict[str, Any]) -> str:
    """Return the URL with a lower-case scheme. A missing scheme is https if the cluster has TLS settings."""
    scheme, separator, rest = server.partition("://")
    if separator:
        return f"{scheme.lower()}://{rest}"
    uses_tls = any(cluster.get(name) for name in _TLS_KEYS)
    return f"https://{server}" if uses_tls else f"http://{server}"
