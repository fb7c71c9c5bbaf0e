"""The contexts of a kubeconfig, without logging in."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import yaml

from etcdtui.config.text_files import LARGEST_KUBECONFIG, read_text
from etcdtui.errors import ConfigError
from etcdtui.text import reason


@dataclass(frozen=True, slots=True)
class KubeContexts:
    """``servers``: the URL of each context's API server, empty if it has none."""

    servers: dict[str, str]
    current: str


def read_contexts(kubeconfig: str | None) -> KubeContexts:
    """Of this file, or else of those that oc reads; the first of a name counts. Raises ConfigError."""
    listed = kubeconfig or os.environ.get("KUBECONFIG") or "~/.kube/config"
    contexts: dict[str, str] = {}
    servers: dict[str, str] = {}
    current = ""
    for path in filter(os.path.isfile, map(os.path.expanduser, listed.split(os.pathsep))):
        try:
            raw = yaml.safe_load(read_text(Path(path), LARGEST_KUBECONFIG)) or {}
            current = current or str(raw.get("current-context") or "")
            for one in raw.get("contexts") or ():
                contexts.setdefault(str(one["name"]), str(one["context"].get("cluster")))
            for one in raw.get("clusters") or ():
                url = urlsplit(str(one["cluster"].get("server") or "")).geturl()
                servers.setdefault(str(one["name"]), url.rstrip("/"))
        except OSError as exc:
            raise ConfigError(f"The kubeconfig {path} cannot be read: {reason(exc)}.") from exc
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError, yaml.YAMLError) as exc:
            # Their messages may quote a token.
            raise ConfigError(f"{path} is no valid kubeconfig.", "oc config view says why.") from exc
    return KubeContexts({name: servers.get(cluster, "") for name, cluster in contexts.items()}, current)
