"""Readiness of a host's API server, checked on that host with its own oc and kubeconfig."""

from __future__ import annotations

from etcdtui.openshift.paths import Layout
from etcdtui.shell import script
from etcdtui.text import clean

_KUBECONFIG = "kube-apiserver-certs/secrets/node-kubeconfigs/localhost.kubeconfig"
_NOT_ASKED = "not asked"
_READY = script("restore/api_ready")


def ready_script(layout: Layout) -> tuple[str, ...]:
    """Return the command that checks whether the API server is ready. It changes nothing."""
    config = f"{layout.at(layout.resources)}/{_KUBECONFIG}"
    return (*layout.sudo, "sh", "-c", _READY, "etcdtui-api-ready", config)


def parse_ready(status: int, said: str) -> tuple[bool | None, str]:
    """Return whether the API server is ready (None if it could not be checked there), and its response."""
    lines = [line for line in said.splitlines() if line.strip()]
    if status == 0 and lines == [_NOT_ASKED]:
        return None, ""
    return status == 0 and "ok" in lines, clean(" ".join(lines[-2:]), 200)
