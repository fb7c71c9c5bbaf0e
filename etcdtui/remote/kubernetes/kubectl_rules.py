"""Corrections to a kubeconfig, so that the Kubernetes library reads it as kubectl does."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from etcdtui.config.text_files import read_text

_FILE_KEYS = ("certificate-authority", "client-certificate", "client-key", "tokenFile")
_DATA_KEYS = tuple(f"{name}-data" for name in _FILE_KEYS[:3])


def normalize_entries(cluster: Any, user: Any) -> None:
    """Correct the library's nodes for a cluster and its user, which may be None. Raises OSError."""
    for node in (cluster, user):
        if node is None or not isinstance(node.value, dict):
            continue
        values = node.value
        for name in _DATA_KEYS:
            if name in values and not values[name]:  # empty data does not override the file
                del values[name]
        # Paths are relative to the kubeconfig with this entry. The library would use the one with the
        # cluster.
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
    scheme, separator, rest = server.partition("://")
    if separator:
        return f"{scheme.lower()}://{rest}"
    secure = any(cluster.get(name) for name in (_FILE_KEYS[0], _DATA_KEYS[0], "insecure-skip-tls-verify"))
    return f"{'https' if secure else 'http'}://{server}"
