"""Creates the directories and files of a control plane host, laid out as in OpenShift."""

import base64
import contextlib
import json
import os
import shutil
import sys
from collections.abc import Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from etcdtui.child_processes.etcd_binaries import EtcdBinaries
from etcdtui.lab import paths, yaml_file
from etcdtui.lab.hosts import manifests
from etcdtui.lab.hosts.certificates import CertificateAuthority, CertificatePair, write_private_file
from etcdtui.lab.paths import LabLayout, LabNode
from etcdtui.lab.releases import LabRelease, select_release_parts

_TEMPLATES_DIR = Path(__file__).parent / "files"
_SHELL_TOOLS = ("sudo", "chronyc", "crictl", "df", "hostname", "journalctl", "podman", "systemctl")
# Tools that report the host's values. Containers share its kernel and disks, and etcd's pod also its host
# name.
_CONTAINER_TOOLS = ("date", "df", "hostname")
_SHARED_SCRIPT_PARTS = {
    "RESTORE_ARGUMENTS": "script-restore-arguments",
    "BEGIN": "script-begin",
    "DEPENDENCIES": "script-dependencies",
}
_NODE_KUBECONFIG = f"{paths.RESOURCES_DIR}/kube-apiserver-certs/secrets/node-kubeconfigs/localhost.kubeconfig"
_SYSTEM_BIN_DIRS = ("/usr/bin", "/bin", "/usr/sbin", "/sbin")
# A new control plane host does not have these on PATH, even if this machine does.
_HIDDEN_PROGRAMS = ("etcd", "etcdctl", "etcdutl", "kubectl", "oc", "crictl", "podman", "docker", "etcdtui")


@dataclass(frozen=True, slots=True)
class LabApiCredentials:
    """What a client needs to connect to the lab's API."""

    url: str
    ca_pem: bytes
    token: str


def write_image(layout: LabLayout, binaries: EtcdBinaries) -> None:
    """Create the directory that represents the etcd image."""
    layout.image_dir.mkdir(parents=True, exist_ok=True)
    for program in (binaries.etcd, binaries.etcdctl, binaries.etcdutl):
        if program is not None:
            (layout.image_dir / program.name).symlink_to(program)


def prepare_system_path(layout: LabLayout, programs: Mapping[str, str]) -> str:
    """Return the PATH of a host without its own tools. Logins and etcd's start script both need it.

    It is a directory with links to ``programs``, and to the system's other programs that a new host may have.
    The rest of the user's PATH stays out, because it may hold a virtualenv's etcdctl or a real oc.
    """
    targets = dict(programs)
    for directory in filter(os.path.isdir, _SYSTEM_BIN_DIRS):
        for name in os.listdir(directory):
            if name not in _HIDDEN_PROGRAMS:
                targets.setdefault(name, f"{directory}/{name}")
    links_dir = _get_links_directory(layout)
    links_dir.mkdir(exist_ok=True)
    for name, target in targets.items():
        with contextlib.suppress(FileExistsError):  # the file system may ignore case, as for HEAD and head
            os.symlink(target, f"{links_dir}/{name}")
    return str(links_dir)


def _get_links_directory(layout: LabLayout) -> Path:
    return layout.directory / "system"


def get_session_environment(layout: LabLayout, node: LabNode, search_path: str) -> dict[str, str]:
    """Return the environment of a login on this host."""
    environment = {
        "PATH": f"{node.local_path(paths.BIN_DIR)}:{search_path}",
        "HOME": str(node.local_path(paths.HOME_DIR)),
        "HOSTNAME": node.name,
        "LANG": "C",
        # Prevents Debian's bash from reading the user's ~/.bashrc for remote commands.
        "SHLVL": "1",
        "ETCDTUI_LAB": layout.identity,
    }
    if layout.timezone:
        environment["TZ"] = layout.timezone
    return environment


def write_host_files(layout: LabLayout, node: LabNode, search_path: str) -> None:
    """Create the directories and tools of a new host, without anything that belongs to the cluster."""
    for directory in (
        paths.HOME_DIR,
        paths.MARKERS_DIR,
        paths.MANIFESTS_DIR,
        "/run",
        "/var/log",
        "/var/tmp",
        "/tmp",
    ):
        node.local_path(directory).mkdir(parents=True, exist_ok=True)
    node.local_path(paths.DATA_DIR).mkdir(mode=0o700, parents=True, exist_ok=True)
    for database in ("ovnnb_db.db", "ovnsb_db.db"):
        _write_file(node.local_path(f"{paths.OVN_DIR}/{database}"), "OVSDB JSON\n")
    node.local_path("/home").symlink_to("var/home")
    _write_tools(layout, node, search_path)


def install_etcd(
    layout: LabLayout,
    node: LabNode,
    ca_bundle: bytes,
    pairs_by_stem: Mapping[str, CertificatePair],
    revision: int,
    *,
    new_cluster: bool,
) -> None:
    """Install etcd on a host: certificates, scripts, the pod's resources and manifest."""
    directories = (f"{paths.RESOURCES_DIR}/etcd-pod-{revision}", paths.HOST_CERTIFICATES_DIR)
    for root in map(node.local_path, directories):
        write_private_file(root / node.ca_bundle_path, ca_bundle, 0o644)
        for stem, pair in pairs_by_stem.items():
            pair.write(root / f"{stem}.crt", root / f"{stem}.key")
    _write_file(node.local_path(f"{paths.SCRIPTS_DIR}/etcd.env"), manifests.format_etcd_env(layout, node))
    _write_file(
        node.local_path(f"{paths.SCRIPTS_DIR}/etcd-common-tools"),
        _render_script(layout, node, "etcd-common-tools"),
    )
    for name, pod in manifests.build_restore_pods(layout, node, revision).items():
        text = yaml_file.format_yaml(pod)
        for directory in directories:
            _write_file(node.local_path(f"{directory}/configmaps/restore-etcd-pod/{name}.yaml"), text)
    _write_pod(
        layout,
        node,
        "etcd-pod",
        revision,
        manifests.build_etcd_pod(layout, node, revision, new_cluster=new_cluster),
    )


def install_companion_pod(
    layout: LabLayout, node: LabNode, api: LabApiCredentials, name: str, revision: int
) -> None:
    """Install one of the other static pods on a host."""
    if name == "kube-apiserver-pod":
        path = node.local_path(_NODE_KUBECONFIG)
        local_api = replace(api, url=api.url.replace(paths.LOOPBACK, "localhost"))
        write_private_file(path, format_kubeconfig(local_api, "system:admin").encode())
        write_private_file(
            path.with_name("lb-ext.kubeconfig"), format_kubeconfig(api, "system:admin").encode()
        )
    _write_pod(layout, node, name, revision, manifests.build_companion_pod(name, revision))


def issue_etcd_certificate(
    node: LabNode, authority: CertificateAuthority, kind: str, days: float = 1095
) -> CertificatePair:
    """Issue a new certificate of one kind for the node."""
    return authority.issue(
        f"system:etcd-{kind}:{node.name}",
        ("localhost", node.address, node.name),
        days=days,
        organization=f"system:etcd-{kind}s",
    )


def _write_pod(layout: LabLayout, node: LabNode, name: str, revision: int, pod: dict[str, Any]) -> None:
    """Write a static pod's manifest, and its copies in the resource directory of the revision."""
    text = yaml_file.format_yaml(pod)
    resources = f"{paths.RESOURCES_DIR}/{name}-{revision}"
    _write_file(node.local_path(f"{resources}/{name}.yaml"), text)
    _write_file(node.local_path(f"{resources}/configmaps/{name}/pod.yaml"), text)
    _write_file(node.local_path(f"{resources}/configmaps/{name}/version"), f"{layout.etcd_version}\n")
    _write_file(node.local_path(f"{paths.MANIFESTS_DIR}/{name}.yaml"), text)


def format_kubeconfig(api: LabApiCredentials, context: str) -> str:
    """Return a kubeconfig with one context. It is JSON, which is valid YAML and needs no library."""
    authority = base64.b64encode(api.ca_pem).decode()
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


def write_tool(layout: LabLayout, node: LabNode, name: str, values: Mapping[str, str]) -> None:
    """Install an additional tool on a host's PATH. ``values`` are added to the usual template values."""
    search_path = str(_get_links_directory(layout))
    common_values = {**_get_template_values(layout, node), "SYSTEM_PATH": search_path}
    _write_file(
        node.local_path(f"{paths.BIN_DIR}/{name}"), _render_template(name, {**common_values, **values}), 0o755
    )


def _write_tools(layout: LabLayout, node: LabNode, search_path: str) -> None:
    """Install the simulated commands of a host, and the scripts of its OpenShift release."""
    values = {**_get_template_values(layout, node), "SYSTEM_PATH": search_path}
    tools = list(_SHELL_TOOLS)
    if shutil.which("setsid", path=search_path) is None:
        tools.append("setsid")
    for name in tools:
        _write_file(node.local_path(f"{paths.BIN_DIR}/{name}"), _render_template(name, values), 0o755)
    for name, source in layout.release.scripts.items():
        _write_file(node.local_path(f"{paths.BIN_DIR}/{name}"), _render_script(layout, node, source), 0o755)
    _write_file(node.local_path("/usr/libexec/lab-session"), _render_template("lab-session", values), 0o755)
    node.local_path(paths.CONTAINER_TOOLS_DIR).mkdir(parents=True, exist_ok=True)
    for name in _CONTAINER_TOOLS:
        node.local_path(f"{paths.CONTAINER_TOOLS_DIR}/{name}").symlink_to(
            node.local_path(f"{paths.BIN_DIR}/{name}")
        )
    oc = f'exec "{sys.executable}" -I -S "{_TEMPLATES_DIR}/oc.py" "{node.local_path(_NODE_KUBECONFIG)}" "$@"'
    _write_file(node.local_path(f"{paths.BIN_DIR}/oc"), f"#!/bin/sh\n{oc}\n", 0o755)


def write_firewall_bypass(node: LabNode) -> None:
    """Install an openssl that reaches the host's own HTTP port while a firewall hides it."""
    values = {
        "OPENSSL": shutil.which("openssl") or "/usr/bin/openssl",
        "BYPASS_FILE": str(node.local_path(paths.HTTP_BYPASS_MARKER)),
        "ADVERTISED_PORT_FILE": str(node.local_path(paths.HTTP_FIREWALL_MARKER)),
        "PORT_FILE": str(node.local_path(paths.HTTP_PORT_MARKER)),
    }
    _write_file(node.local_path(f"{paths.BIN_DIR}/openssl"), _render_template("openssl", values), 0o755)
    node.local_path(paths.HTTP_BYPASS_MARKER).touch()


def _get_template_values(layout: LabLayout, node: LabNode) -> dict[str, str]:
    return {
        "ROOT": str(node.root),
        "IMAGE": str(layout.image_dir),
        "NODE": node.name,
        "SHELL_NAME": node.shell_name,
        "CLIENT_PORT": str(node.client_port),
        "PYTHON": sys.executable,
        "CRICTL": str(_TEMPLATES_DIR / "crictl.py"),
        "JOURNALCTL": str(_TEMPLATES_DIR / "journalctl.py"),
        "JOURNAL": str(node.local_path(paths.KUBELET_JOURNAL_FILE)),
    }


def load_release_script(release: LabRelease, name: str) -> str:
    """Return the text of an OpenShift script for a release, with the host's placeholders still in it."""
    text = _read_template(name)
    for key, part in _SHARED_SCRIPT_PARTS.items():
        text = text.replace(f"@{key}@", _read_template(part).rstrip("\n"))
    return select_release_parts(text, release.features)


def _render_script(layout: LabLayout, node: LabNode, name: str) -> str:
    return _fill_placeholders(load_release_script(layout.release, name), _get_template_values(layout, node))


def _render_template(name: str, values: Mapping[str, str]) -> str:
    return _fill_placeholders(_read_template(name), values)


def _read_template(name: str) -> str:
    return (_TEMPLATES_DIR / name).read_text(encoding="utf-8")


def _fill_placeholders(text: str, values: Mapping[str, str]) -> str:
    for key, value in values.items():
        text = text.replace(f"@{key}@", value)
    return text


def _write_file(path: Path, text: str, mode: int = 0o644) -> None:
    write_private_file(path, text.encode(), mode)


def mark_founded(node: LabNode) -> None:
    marker = node.local_path(paths.FOUNDED_MARKER)
    marker.parent.mkdir(parents=True, exist_ok=True)
    marker.touch()
