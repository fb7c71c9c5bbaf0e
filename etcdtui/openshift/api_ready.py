"""Readiness of a host's API server, checked on that host with its own oc and kubeconfig."""

from __future__ import annotations

from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script
from etcdtui.text import sanitize

_KUBECONFIG = "kube-apiserver-certs/secrets/node-kubeconfigs/localhost.kubeconfig"
_NOT_CHECKED_OUTPUT = "not asked"
_READY_SCRIPT = load_script("restore/api_ready")


def get_localhost_kubeconfig(layout: Layout) -> str:
    """Return the path of the kubeconfig with which a host reaches its own API server."""
    return f"{layout.resolve(layout.resources)}/{_KUBECONFIG}"


def build_ready_script(layout: Layout) -> tuple[str, ...]:
    """Return the command that checks whether the API server is ready. It changes nothing."""
    return (*layout.sudo, "sh", "-c", _READY_SCRIPT, "etcdtui-api-ready", get_localhost_kubeconfig(layout))


def parse_ready(exit_code: int, output: str) -> tuple[bool | None, str]:
    """Return whether the API server is ready (None if it could not be checked there), and its response."""
    lines = [line for line in output.splitlines() if line.strip()]
    if exit_code == 0 and lines == [_NOT_CHECKED_OUTPUT]:
        return None, ""
    return exit_code == 0 and "ok" in lines, sanitize(" ".join(lines[-2:]), 200)
