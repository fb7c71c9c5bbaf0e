"""The files of a lab host are where OpenShift's scripts and etcdtui expect them."""

import shutil
import stat
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509

from etcdtui.errors import ConfigError
from etcdtui.lab import host_files, paths, yaml_file
from etcdtui.lab.hosts import manifests, pod
from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.paths import LabLayout, LabNode
from etcdtui.lab.releases import LAB_RELEASES


@pytest.fixture(scope="module")
def layout(tmp_path_factory: pytest.TempPathFactory) -> LabLayout:
    directory = tmp_path_factory.mktemp("lab")
    lab_layout = paths.create_layout(
        directory, node_count=3, identity="abc123", user="core", etcd_version="3.5.1"
    )
    authority = CertificateAuthority("signer")
    api = host_files.LabApiCredentials(lab_layout.api_url, authority.pem, "secret")
    for node in lab_layout.nodes:
        host_files.write_host_files(lab_layout, node, "/usr/bin:/bin")
        pairs = {
            node.get_certificate_stem(kind): host_files.issue_etcd_certificate(node, authority, kind)
            for kind in paths.CERTIFICATE_KINDS
        }
        host_files.install_etcd(lab_layout, node, authority.pem, pairs, 7, new_cluster=True)
        host_files.install_companion_pod(lab_layout, node, api, "kube-apiserver-pod", 9)
    return lab_layout


@pytest.fixture
def node(layout: LabLayout) -> LabNode:
    return layout.nodes[0]


def test_ports_are_distinct_and_below_the_ephemeral_range(layout):
    ports = [
        port for n in layout.nodes for port in (n.client_port, n.peer_port, n.metrics_port, n.ssh_port)
    ] + [layout.api_port]
    assert len(set(ports)) == 13
    assert all(20000 <= port < 32000 for port in ports)


@pytest.mark.parametrize("kind", ["peer", "serving", "serving-metrics"])
def test_certificates_are_valid_and_at_the_openshift_paths(node, kind):
    certificate, key = node.get_certificate_paths(kind)
    stem = f"etc/kubernetes/static-pod-resources/etcd-certs/secrets/etcd-all-certs/etcd-{kind}-masternode1"
    assert certificate == node.root / f"{stem}.crt"
    assert stat.S_IMODE(key.stat().st_mode) == 0o600
    loaded = x509.load_pem_x509_certificate(certificate.read_bytes())
    names = loaded.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert set(names.get_values_for_type(x509.DNSName)) == {"localhost", "masternode1"}
    assert [str(ip) for ip in names.get_values_for_type(x509.IPAddress)] == ["127.0.0.1"]
    loaded.verify_directly_issued_by(x509.load_pem_x509_certificate(node.ca_file.read_bytes()))


def test_fresh_host_lacks_the_pod_certificate_and_bin_directories_like_a_real_host(node):
    assert not node.local_path(paths.POD_CERTIFICATES_DIR).exists()
    assert not node.local_path(f"{paths.RESOURCES_DIR}/bin").exists()


def test_system_path_has_the_tools_of_the_start_script_at_once_and_no_etcdctl(tmp_path, monkeypatch):
    system = tmp_path / "bin"
    system.mkdir()
    for name in ("grep", "etcdctl"):
        (system / name).touch(0o755)
    monkeypatch.setattr(host_files, "_SYSTEM_BIN_DIRS", (str(system),))
    layout = paths.create_layout(tmp_path, node_count=1, identity="x", user="core", etcd_version="3.5.1")
    path = host_files.prepare_system_path(layout, {})
    assert shutil.which("grep", path=path) and not shutil.which("etcdctl", path=path)


def test_etcd_env_file_exports_the_client_settings(layout, node):
    lines = node.local_path(f"{paths.SCRIPTS_DIR}/etcd.env").read_text().splitlines()
    values = dict(line.removeprefix("export ").split("=", 1) for line in lines)
    assert all(line.startswith("export ") for line in lines)
    assert values["ETCDCTL_CERT"].strip('"').startswith(f"{node.root}/etc/kubernetes/static-pod-certs/")
    assert values["ETCDCTL_ENDPOINTS"].strip('"') == layout.client_urls
    assert values["NODE_masternode2_ETCD_NAME"] == '"masternode2"'


def test_etcd_common_tools_script_uses_the_paths_of_the_lab_host(node):
    script = (
        f'. "{node.local_path(paths.SCRIPTS_DIR)}/etcd-common-tools"; '
        'echo "$MANIFEST_DIR $ETCD_DATA_DIR_BACKUP $MANIFEST_STOPPED_DIR"; type dl_etcdctl >/dev/null'
    )
    result = subprocess.run(["/bin/sh", "-ec", script], capture_output=True, text=True, check=True)
    root = node.root
    assert result.stdout.split() == [
        f"{root}/etc/kubernetes/manifests",
        f"{root}/var/lib/etcd-backup",
        f"{root}/home/core/assets/manifests-stopped",
    ]


def test_pod_manifest_paths_are_translated_to_local_paths(node):
    parsed = pod.parse_manifest(
        node.local_path(f"{paths.MANIFESTS_DIR}/etcd-pod.yaml").read_text(), node.root
    )
    assert [container.name for container in parsed.containers] == [
        "etcdctl",
        "etcd",
        "etcd-metrics",
        "etcd-readyz",
    ]
    etcd = parsed.containers[1]
    script = etcd.command[-1]
    assert f"--cert-file={node.get_certificate_paths('serving')[0]}" in script
    assert paths.POD_CERTIFICATES_DIR not in script
    assert etcd.env["ETCD_DATA_DIR"] == str(node.local_path(paths.DATA_DIR))
    assert f"--listen-client-urls={node.client_url}" in script


def test_restore_pod_uses_the_snapshot_in_the_etcd_backup_directory(layout, node):
    parsed = pod.parse_manifest(
        yaml_file.format_yaml(manifests.build_restore_pod(layout, node, 7)), node.root
    )
    assert f"{node.root}/var/lib/etcd-backup/snapshot.db" in parsed.containers[0].command[-1]


@pytest.mark.parametrize(
    ("release", "containers"), [("4.16", [["etcd"]]), ("4.19", 2 * [["etcd", "etcd-readyz"]])]
)
def test_restore_pods_have_the_containers_of_their_release(layout, node, release, containers):
    pods = manifests.build_restore_pods(replace(layout, release=LAB_RELEASES[release]), node, 7).values()
    assert [
        [container["name"] for container in restore_pod["spec"]["containers"]] for restore_pod in pods
    ] == containers


def test_installed_scripts_are_executable_and_have_no_placeholders(node):
    for script in node.local_path(paths.BIN_DIR).iterdir():
        assert "@ROOT@" not in script.read_text()
        assert "@SYSTEM_PATH@" not in script.read_text()
        assert script.stat().st_mode & 0o111


@pytest.mark.parametrize("text", ["a: [", "kind: Pod", "[]", "metadata: {name: x}\nspec: 5"])
def test_invalid_pod_manifest_raises_value_error(text):
    with pytest.raises(ValueError, match=r"not valid YAML|not a pod"):
        pod.parse_manifest(text, Path("/r"))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("/var/lib/etcd", "/r/var/lib/etcd"),
        ("ls /var/lib/etcd/member", "ls /r/var/lib/etcd/member"),
        ("--data-dir=/var/lib/etcd", "--data-dir=/r/var/lib/etcd"),
        ("/var/lib/etcd-backup/x", "/var/lib/etcd-backup/x"),
        ("/r/var/lib/etcd", "/r/var/lib/etcd"),
        ('"/etc/certs/a.crt"', '"/r/resources/a.crt"'),
    ],
)
def test_mount_translation_replaces_only_whole_paths(text, expected):
    mounts = {"/var/lib/etcd": "/r/var/lib/etcd", "/etc/certs": "/r/resources"}
    assert pod.translate_mount_paths(text, mounts) == expected


def test_lab_directory_with_a_space_in_its_path_is_refused():
    from etcdtui.lab import up

    with pytest.raises(ConfigError, match="spaces or special characters"):
        up.validate_options(Path("/tmp/a lab"), nodes=3, ssh="auto", keys=0)
