"""Creates the directories and files of a control plane host, laid out as in OpenShift."""

from __future__ import annotations

import base64
import json
import os
import shutil
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from etcdtui.children.etcd_binaries import Binaries
from etcdtui.lab import paths as places
from etcdtui.lab import yaml_file as yamlfile
from etcdtui.lab.hosts import manifests
from etcdtui.lab.hosts.certificates import Authority, Pair, write_private
from etcdtui.lab.paths import Node, Plan
from etcdtui.lab.releases import LabRelease, kept

_FILES = Path(__file__).parent / "files"
_SHELL_TOOLS = ("sudo", "chronyc", "crictl", "df", "hostname", "podman", "systemctl")
# Tools that report the host's values. Containers share its kernel and disks, and etcd's pod also its host
# name.
_CONTAINER_TOOLS = ("date", "df", "hostname")
_PARTS = {
    "RESTORE_ARGUMENTS": "script-restore-arguments",
    "BEGIN": "script-begin",
    "DEPENDENCIES": "script-dependencies",
}
_NODE_KUBECONFIG = f"{places.RESOURCES}/kube-apiserver-certs/secrets/node-kubeconfigs/localhost.kubeconfig"
_SYSTEM = ("/usr/bin", "/bin", "/usr/sbin", "/sbin")
# A new control plane host does not have these on PATH, even if this machine does.
_ABSENT = ("etcd", "etcdctl", "etcdutl", "kubectl", "oc", "crictl", "podman", "docker", "etcdtui")


@dataclass(frozen=True, slots=True)
class ApiAccess:
    """What a client needs to connect to the lab's API."""

    url: str
    authority: bytes
    token: str


def write_image(plan: Plan, binaries: Binaries) -> None:
    """Create the directory that represents the etcd image."""
    plan.image.mkdir(parents=True, exist_ok=True)
    for program in (binaries.etcd, binaries.etcdctl, binaries.etcdutl):
        if program is not None:
            (plan.image / program.name).symlink_to(program)


def system_path(plan: Plan) -> tuple[str, Callable[[], None]]:
    """Return the PATH of a host without its own tools, and a function to call before that PATH is used.

    If this machine has programs that a new host lacks, the PATH is a directory with links to all other
    programs.
    """
    folders = list(dict.fromkeys(str(Path(f).resolve()) for f in _SYSTEM if Path(f).is_dir()))
    if not any((Path(folder) / name).exists() for folder in folders for name in _ABSENT):
        return ":".join(folders), lambda: None
    return str(plan.directory / "system"), partial(_link_programs, plan.directory / "system", folders)


def _link_programs(into: Path, folders: list[str]) -> None:
    into.mkdir(exist_ok=True)
    known = set(_ABSENT)
    for folder in folders:
        for name in os.listdir(folder):
            if name not in known:
                known.add(name)
                os.symlink(f"{folder}/{name}", f"{into}/{name}")


def session_environment(plan: Plan, node: Node, path: str) -> dict[str, str]:
    """Return the environment of a login on this host."""
    return {
        "PATH": f"{node.at(places.BIN)}:{path}",
        "HOME": str(node.at(places.HOME)),
        "HOSTNAME": node.name,
        "LANG": "C",
        # Prevents Debian's bash from reading the user's ~/.bashrc for remote commands.
        "SHLVL": "1",
        "ETCDTUI_LAB": plan.identity,
        **({"TZ": plan.timezone} if plan.timezone else {}),
    }


def write_host(plan: Plan, node: Node, path: str) -> None:
    """Create the directories and tools of a new host, without anything that belongs to the cluster."""
    for folder in (places.HOME, places.LAB_MARKS, places.MANIFESTS, "/run", "/var/log", "/var/tmp", "/tmp"):
        node.at(folder).mkdir(parents=True, exist_ok=True)
    node.at(places.DATA).mkdir(mode=0o700, parents=True, exist_ok=True)
    for database in ("ovnnb_db.db", "ovnsb_db.db"):
        _write(node.at(f"{places.OVN}/{database}"), "OVSDB JSON\n")
    node.at("/home").symlink_to("var/home")
    _write_tools(plan, node, path)


def write_etcd(
    plan: Plan, node: Node, bundle: bytes, pairs: Mapping[str, Pair], revision: int, *, founding: bool
) -> None:
    """Install etcd on a host: certificates, scripts, the pod's resources and manifest."""
    write_private(node.ca, bundle, 0o644)
    for kind, pair in pairs.items():
        pair.write(*node.certificate(kind))
    _write(node.at(f"{places.SCRIPTS}/etcd.env"), manifests.etcd_env(plan, node))
    _write(node.at(f"{places.SCRIPTS}/etcd-common-tools"), _script(plan, node, "etcd-common-tools"))
    for name, pod in manifests.restore_pods(plan, node, revision).items():
        text = yamlfile.dump(pod)
        for folder in (f"{places.RESOURCES}/etcd-pod-{revision}", places.HOST_CERTIFICATES):
            _write(node.at(f"{folder}/configmaps/restore-etcd-pod/{name}.yaml"), text)
    _write_pod(plan, node, "etcd-pod", revision, manifests.etcd_pod(plan, node, revision, founding=founding))


def write_companion(plan: Plan, node: Node, api: ApiAccess, name: str, revision: int) -> None:
    """Install one of the other static pods on a host."""
    if name == "kube-apiserver-pod":
        write_private(node.at(_NODE_KUBECONFIG), kubeconfig(api, "system:admin").encode())
    _write_pod(plan, node, name, revision, manifests.companion_pod(name, revision))


def issue(node: Node, authority: Authority, kind: str, days: float = 1095) -> Pair:
    """Issue a new certificate of one kind for the node."""
    return authority.issue(
        f"system:etcd-{kind}:{node.name}",
        ("localhost", node.address, node.name),
        days=days,
        organization=f"system:etcd-{kind}s",
    )


def _write_pod(plan: Plan, node: Node, name: str, revision: int, pod: dict[str, Any]) -> None:
    text = yamlfile.dump(pod)
    resources = f"{places.RESOURCES}/{name}-{revision}"
    _write(node.at(f"{resources}/{name}.yaml"), text)
    _write(node.at(f"{resources}/configmaps/{name}/pod.yaml"), text)
    _write(node.at(f"{resources}/configmaps/{name}/version"), f"{plan.version}\n")
    _write(node.at(f"{places.MANIFESTS}/{name}.yaml"), text)


def kubeconfig(api: ApiAccess, context: str) -> str:
    """Return a kubeconfig with one context. It is JSON, which is valid YAML and needs no library."""
    authority = base64.b64encode(api.authority).decode()
    document = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [
            {"name": "lab", "cluster": {"server": api.url, "certificate-authority-data": authority}}
        ],
        "users": [{"name": "admin", "user": {"token": api.token}}],
        "contexts": [{"name": context, "context": {"cluster": "lab", "user": "admin"}}],
        "current-context": context,
    }
    return json.dumps(document, indent=2)


def write_tool(plan: Plan, node: Node, name: str, values: Mapping[str, str]) -> None:
    """Install an additional tool on a host's PATH. ``values`` are added to the usual template values."""
    path = f"{plan.directory / 'system'}:/usr/bin:/bin"
    known = {**_values(plan, node), "SYSTEM_PATH": path}
    _write(node.at(f"{places.BIN}/{name}"), _filled(name, {**known, **values}), 0o755)


def _write_tools(plan: Plan, node: Node, path: str) -> None:
    values = {**_values(plan, node), "SYSTEM_PATH": path}
    tools = list(_SHELL_TOOLS)
    if shutil.which("setsid") is None:
        tools.append("setsid")
    for name in tools:
        _write(node.at(f"{places.BIN}/{name}"), _filled(name, values), 0o755)
    for name, source in plan.era.scripts.items():
        _write(node.at(f"{places.BIN}/{name}"), _script(plan, node, source), 0o755)
    _write(node.at("/usr/libexec/lab-session"), _filled("lab-session", values), 0o755)
    node.at(places.CONTAINER_TOOLS).mkdir(parents=True, exist_ok=True)
    for name in _CONTAINER_TOOLS:
        node.at(f"{places.CONTAINER_TOOLS}/{name}").symlink_to(node.at(f"{places.BIN}/{name}"))
    oc = f'exec "{sys.executable}" -I -S "{_FILES}/oc.py" "{node.at(_NODE_KUBECONFIG)}" "$@"'
    _write(node.at(f"{places.BIN}/oc"), f"#!/bin/sh\n{oc}\n", 0o755)


def _values(plan: Plan, node: Node) -> dict[str, str]:
    return {
        "ROOT": str(node.root),
        "IMAGE": str(plan.image),
        "NODE": node.name,
        "SHELL_NAME": node.shell_name,
        "CLIENT_PORT": str(node.client),
        "PYTHON": sys.executable,
        "CRICTL": str(_FILES / "crictl.py"),
    }


def script(era: LabRelease, name: str) -> str:
    """Return the text of an OpenShift script for a release, with the host's placeholders still in it."""
    text = _read(name)
    for key, part in _PARTS.items():
        text = text.replace(f"@{key}@", _read(part).rstrip("\n"))
    return kept(text, era.has)


def _script(plan: Plan, node: Node, name: str) -> str:
    return _with(script(plan.era, name), _values(plan, node))


def _filled(name: str, values: Mapping[str, str]) -> str:
    return _with(_read(name), values)


def _read(name: str) -> str:
    return (_FILES / name).read_text(encoding="utf-8")


def _with(text: str, values: Mapping[str, str]) -> str:
    for key, value in values.items():
        text = text.replace(f"@{key}@", value)
    return text


def _write(path: Path, text: str, mode: int = 0o644) -> None:
    write_private(path, text.encode(), mode)
