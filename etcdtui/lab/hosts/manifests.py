"""The static pods of a control plane host, and the variables that they share with its scripts."""

import os
from typing import Any

from etcdtui.lab import paths
from etcdtui.lab.hosts import etcd_start
from etcdtui.lab.paths import LabLayout, LabNode

DEFAULT_QUOTA_BYTES = 8 * 1024**3
INITIAL_REVISIONS = {
    "etcd-pod": 7,
    "kube-apiserver-pod": 9,
    "kube-controller-manager-pod": 6,
    "kube-scheduler-pod": 6,
}
# The three other static pods have no process. They count as running while their manifest exists.
COMPANION_PODS = {
    "kube-apiserver-pod": (
        "openshift-kube-apiserver",
        ("kube-apiserver", "kube-apiserver-cert-syncer", "kube-apiserver-check-endpoints"),
    ),
    "kube-controller-manager-pod": (
        "openshift-kube-controller-manager",
        ("kube-controller-manager", "cluster-policy-controller", "kube-controller-manager-cert-syncer"),
    ),
    "kube-scheduler-pod": (
        "openshift-kube-scheduler",
        ("kube-scheduler", "kube-scheduler-cert-syncer", "kube-scheduler-recovery-controller"),
    ),
}
# The other containers in etcd's pod. They have no processes.
_SIDECAR_COMMANDS = {
    "etcdctl": "trap TERM INT; sleep infinity & wait",
    "etcd-metrics": "exec etcd grpc-proxy start",
    "etcd-readyz": "exec cluster-etcd-operator readyz",
    "etcd-rev": "exec cluster-etcd-operator rev",
}
# Like the real restore pod: refuses existing data, and waits until the snapshot is completely copied. If
# cluster-restore.sh has set "true", it always requests a raised revision.
_RESTORE_SCRIPT = """\
set -eu
export ETCD_ETCDCTL_RESTORE_ENABLE_BUMP="false"
export ETCD_NAME="${{NODE_{shell}_ETCD_NAME}}"
export ETCD_INITIAL_CLUSTER="${{ETCD_NAME}}={peer}"
if [ -n "$(ls -A /var/lib/etcd)" ]; then
  echo "please delete the contents of data directory before restoring, running the restore script will do" \\
    "this for you"
  exit 1
fi
bump={bump}
size() {{ wc -c < /var/lib/etcd-backup/snapshot.db; }}
before=$(size)
while sleep 5; after=$(size); [ "$after" -ne "$before" ]; do before=$after; done
uuid=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \\n')
restore=etcdutl
command -v etcdutl >/dev/null || restore=etcdctl
if [ "$bump" != 0 ] && [ -f /var/lib/etcd-backup/revision.json ]; then
  last=$(sed -n 's/.*"maxRaftIndex": *\\([0-9]*\\).*/\\1/p' /var/lib/etcd-backup/revision.json)
  [ -z "$last" ] || bump=$((last + last / 5))
fi
set --
if [ "$ETCD_ETCDCTL_RESTORE_ENABLE_BUMP" = true ]; then
  set -- --bump-revision 1000000000 --mark-compacted
elif [ "$bump" != 0 ]; then
  if $restore snapshot restore --help 2>&1 | grep -q -e --bump-revision; then
    set -- --mark-compacted --bump-revision "$bump"
  else
    echo "this $restore has no --bump-revision: the revision stays as it is in the snapshot" >&2
  fi
fi
env -u ETCDCTL_ENDPOINTS $restore snapshot restore /var/lib/etcd-backup/snapshot.db "$@" \\
  --name "$ETCD_NAME" \\
  --initial-cluster="$ETCD_INITIAL_CLUSTER" \\
  --initial-cluster-token "openshift-etcd-$uuid" \\
  --initial-advertise-peer-urls {peer} \\
  --data-dir="/var/lib/etcd/restore-$uuid"
mv "/var/lib/etcd/restore-$uuid/"* /var/lib/etcd/
rmdir "/var/lib/etcd/restore-$uuid"
"""
# Like the real pod of quorum-restore.sh: uses this host's data, with itself as the only member.
_QUORUM_RESTORE_SCRIPT = """\
set -eu
export ETCD_NAME="${{NODE_{shell}_ETCD_NAME}}"
export ETCD_INITIAL_CLUSTER="${{ETCD_NAME}}={peer}"
set -- --force-new-cluster
if etcd --help 2>&1 | grep -q -e --force-new-cluster-bump-amount; then
  file=/var/lib/etcd/revision.json last=""
  [ ! -f "$file" ] || last=$(sed -n 's/.*"maxRaftIndex": *\\([0-9]*\\).*/\\1/p' "$file")
  bump=1000000000
  [ -z "$last" ] || bump=$((last / 5))
  set -- "$@" --force-new-cluster-bump-amount="$bump"
else
  echo "this etcd has no --force-new-cluster-bump-amount: the revision stays as it is" >&2
fi
"""
# As in OpenShift 4.23 and newer. With a firewall the advertised port does not respond.
_HTTP_PORT_SCRIPT = """\
http=--listen-client-http-urls=https://{host}:{named}
if etcd --help 2>&1 | grep -q -e --listen-client-http-urls; then
  http=${{http%:*}}:{port}
else
  echo "this etcd has no --listen-client-http-urls: it serves HTTP on its client port" >&2
  http=
fi
"""
_EXEC_ETCD_SCRIPT = """\
exec etcd{arguments} \\
  --logger=zap \\
  --log-level=info \\
  --initial-advertise-peer-urls={peer} \\
  --cert-file={serving}.crt \\
  --key-file={serving}.key \\
  --trusted-ca-file={ca} \\
  --client-cert-auth=true \\
  --peer-cert-file={own}.crt \\
  --peer-key-file={own}.key \\
  --peer-trusted-ca-file={ca} \\
  --peer-client-cert-auth=true \\
  --advertise-client-urls={client} \\
  --listen-client-urls={client} \\
  --listen-peer-urls={peer} \\
  --metrics=extensive \\
  --listen-metrics-urls={metrics}
"""


def get_shared_variables(layout: LabLayout, node: LabNode, prefix: str = "") -> dict[str, str]:
    """Return the variables that etcd.env and the pods share. ``prefix`` is put before certificate paths."""
    certificates_dir = prefix + paths.POD_CERTIFICATES_DIR
    variables = {
        "ALL_ETCD_ENDPOINTS": layout.client_urls,
        "ETCDCTL_API": "3",
        "ETCDCTL_CACERT": f"{certificates_dir}/{node.ca_bundle_path}",
        "ETCDCTL_CERT": f"{certificates_dir}/{node.get_certificate_stem('peer')}.crt",
        "ETCDCTL_ENDPOINTS": layout.client_urls,
        "ETCDCTL_KEY": f"{certificates_dir}/{node.get_certificate_stem('peer')}.key",
        "ETCD_DATA_DIR": paths.DATA_DIR,
        "ETCD_ELECTION_TIMEOUT": "1000",
        "ETCD_HEARTBEAT_INTERVAL": "100",
        "ETCD_IMAGE": f"localhost/etcd:v{layout.etcd_version}",
        "ETCD_QUOTA_BACKEND_BYTES": _read_quota(node),
    }
    # A lab is too young for a raft snapshot, which an installed cluster has, unless this is lowered.
    if snapshot_count := os.environ.get("ETCD_SNAPSHOT_COUNT"):
        variables["ETCD_SNAPSHOT_COUNT"] = snapshot_count
    for other in layout.nodes:
        variables[f"NODE_{other.shell_name}_ETCD_NAME"] = other.name
        variables[f"NODE_{other.shell_name}_ETCD_URL_HOST"] = other.address
        variables[f"NODE_{other.shell_name}_IP"] = other.address
    return variables


def _read_quota(node: LabNode) -> str:
    quota_file = node.local_path(paths.QUOTA_MARKER)
    return quota_file.read_text() if quota_file.exists() else str(DEFAULT_QUOTA_BYTES)


def format_etcd_env(layout: LabLayout, node: LabNode) -> str:
    """Return the text of the host's etcd.env. Like the real one, it uses the pod's certificate paths."""
    variables = get_shared_variables(layout, node, str(node.root))
    variables["ETCD_DATA_DIR"] = str(node.local_path(paths.DATA_DIR))
    return "".join(f'export {name}="{value}"\n' for name, value in variables.items())


def build_etcd_pod(layout: LabLayout, node: LabNode, revision: int, *, new_cluster: bool) -> dict[str, Any]:
    """Build etcd's static pod. With ``new_cluster``, the member forms a cluster instead of joining one."""
    shared = get_shared_variables(layout, node)
    etcd_variables = {
        **shared,
        "ETCD_INITIAL_CLUSTER": ",".join(f"{member.name}={member.peer_url}" for member in layout.nodes),
        "ETCD_INITIAL_CLUSTER_STATE": "new" if new_cluster else "existing",
        "ETCD_INITIAL_CLUSTER_TOKEN": f"openshift-etcd-{layout.identity}",
    }
    mounts = {
        "static-pod-dir": paths.MANIFESTS_DIR,
        "resource-dir": "/etc/kubernetes/static-pod-resources",
        "cert-dir": paths.POD_CERTIFICATES_DIR,
        "data-dir": paths.DATA_DIR,
        "usr-local-bin": paths.BIN_DIR,
        "log-dir": "/var/log/etcd",
    }
    host_paths = {
        **mounts,
        "resource-dir": f"{paths.RESOURCES_DIR}/etcd-pod-{revision}",
        "cert-dir": paths.HOST_CERTIFICATES_DIR,
    }
    commands = {"etcd": _format_start_script(node, etcd_start.START_SCRIPT_TEMPLATE), **_SIDECAR_COMMANDS}
    containers = []
    for name in layout.release.containers:
        variables = etcd_variables if name == "etcd" else shared
        containers.append(_build_container(name, ["/bin/sh", "-c", commands[name]], variables, mounts))
    return _build_pod(containers, host_paths, revision)


def build_restore_pods(layout: LabLayout, node: LabNode, revision: int) -> dict[str, dict[str, Any]]:
    """Build the restore pods that are prepared on a host, by file name."""
    pods = {"pod": build_restore_pod(layout, node, revision)}
    if "only" in layout.release.features:  # releases whose restore starts only etcd
        script = _format_start_script(node, _QUORUM_RESTORE_SCRIPT, arguments=' "$@"')
        pods["quorum-restore-pod"] = _build_single_member_pod(layout, node, revision, script)
    return pods


def build_restore_pod(layout: LabLayout, node: LabNode, revision: int) -> dict[str, Any]:
    """Build the pod that cluster-restore.sh installs in place of etcd's.

    It restores the snapshot as a cluster of one member, and has no etcdctl container.
    """
    script = _format_start_script(node, _RESTORE_SCRIPT, bump=layout.release.revision_bump)
    return _build_single_member_pod(layout, node, revision, script)


def _build_single_member_pod(layout: LabLayout, node: LabNode, revision: int, script: str) -> dict[str, Any]:
    """Build a restore pod whose etcd container runs ``script``."""
    mounts = {
        "cert-dir": paths.POD_CERTIFICATES_DIR,
        "data-dir": paths.DATA_DIR,
        "backup-dir": f"{paths.DATA_DIR}-backup",
    }
    host_paths = {**mounts, "cert-dir": paths.HOST_CERTIFICATES_DIR}
    shared = get_shared_variables(layout, node)
    etcd_variables = {**shared, "ETCD_INITIAL_CLUSTER_STATE": "existing"}
    containers = [_build_container("etcd", ["/bin/sh", "-c", script], etcd_variables, mounts)]
    if "only" in layout.release.features:  # releases whose restore starts only etcd
        command = ["/bin/sh", "-c", _SIDECAR_COMMANDS["etcd-readyz"]]
        containers.append(
            _build_container("etcd-readyz", command, shared, {"cert-dir": paths.POD_CERTIFICATES_DIR})
        )
    return _build_pod(containers, host_paths, revision)


def _format_start_script(node: LabNode, preamble: str, *, bump: int = 0, arguments: str = "") -> str:
    """Return the script of etcd's container: ``preamble``, then the command that starts etcd.

    ``bump`` is the amount by which a restore raises the revision, and ``arguments`` are added to etcd's.
    """
    if node.http_port != node.client_port:
        preamble = _HTTP_PORT_SCRIPT + preamble
        arguments += " $http"
    return (preamble + _EXEC_ETCD_SCRIPT).format(
        host=node.address,
        port=node.http_port,
        named=_get_advertised_http_port(node),
        shell=node.shell_name,
        serving=f"{paths.POD_CERTIFICATES_DIR}/{node.get_certificate_stem('serving')}",
        own=f"{paths.POD_CERTIFICATES_DIR}/{node.get_certificate_stem('peer')}",
        ca=f"{paths.POD_CERTIFICATES_DIR}/{node.ca_bundle_path}",
        client=node.client_url,
        peer=node.peer_url,
        metrics=node.metrics_url,
        bump=bump,
        arguments=arguments,
    )


def _get_advertised_http_port(node: LabNode) -> int:
    firewall = node.local_path(paths.HTTP_FIREWALL_MARKER)
    return int(firewall.read_text()) if firewall.exists() else node.http_port


def _build_container(
    name: str, command: list[str], env: dict[str, str], mounts: dict[str, str]
) -> dict[str, Any]:
    return {
        "name": name,
        "image": env["ETCD_IMAGE"],
        "command": command,
        "env": [{"name": key, "value": value} for key, value in env.items()],
        "volumeMounts": [{"name": key, "mountPath": path} for key, path in mounts.items()],
    }


def _build_pod(containers: list[dict[str, Any]], host_paths: dict[str, str], revision: int) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": "etcd",
            "namespace": "openshift-etcd",
            "labels": {"app": "etcd", "k8s-app": "etcd", "etcd": "true", "revision": str(revision)},
        },
        "spec": {
            "hostNetwork": True,
            "priorityClassName": "system-node-critical",
            "terminationGracePeriodSeconds": 10,
            "containers": containers,
            "volumes": [{"name": key, "hostPath": {"path": path}} for key, path in host_paths.items()],
        },
    }


def build_companion_pod(name: str, revision: int) -> dict[str, Any]:
    """Build one of the other static pods. ``name`` is the name of its manifest without ``.yaml``."""
    namespace, containers = COMPANION_PODS[name]
    app = name.removesuffix("-pod")
    resources = {"path": f"{paths.RESOURCES_DIR}/{name}-{revision}"}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": app,
            "namespace": namespace,
            "labels": {"app": app, "revision": str(revision)},
        },
        "spec": {
            "hostNetwork": True,
            "priorityClassName": "system-node-critical",
            "containers": [
                {"name": container, "image": f"localhost/{app}:lab", "command": [container]}
                for container in containers
            ],
            "volumes": [{"name": "resource-dir", "hostPath": resources}],
        },
    }
