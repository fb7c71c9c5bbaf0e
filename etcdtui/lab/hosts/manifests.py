"""The static pods of a control plane host, and the variables that they share with its scripts."""

from __future__ import annotations

from typing import Any

from etcdtui.lab import paths as places
from etcdtui.lab.hosts import etcd_start
from etcdtui.lab.paths import Node, Plan

QUOTA = 8 * 1024**3
REVISIONS = {
    "etcd-pod": 7,
    "kube-apiserver-pod": 9,
    "kube-controller-manager-pod": 6,
    "kube-scheduler-pod": 6,
}
# The three other static pods have no process. They count as running while their manifest exists.
COMPANIONS = {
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
_BESIDE = {
    "etcdctl": "trap TERM INT; sleep infinity & wait",
    "etcd-metrics": "exec etcd grpc-proxy start",
    "etcd-readyz": "exec cluster-etcd-operator readyz",
    "etcd-rev": "exec cluster-etcd-operator rev",
}
# Like the real restore pod: refuses existing data, and waits until the snapshot is completely copied. If
# cluster-restore.sh has set "true", it always requests a raised revision.
_RESTORE = """\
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
_ALONE = """\
set -eu
export ETCD_NAME="${{NODE_{shell}_ETCD_NAME}}"
export ETCD_INITIAL_CLUSTER="${{ETCD_NAME}}={peer}"
set -- --force-new-cluster
if etcd --help 2>&1 | grep -q -e --force-new-cluster-bump-amount; then
  file=/var/lib/etcd/revision.json last=""
  [ ! -f "$file" ] || last=$(sed -n 's/.*"maxRaftIndex": *\\([0-9]*\\).*/\\1/p' "$file")
  set -- "$@" --force-new-cluster-bump-amount=$((${{last:-1000000000}} + ${{last:-0}} / 5))
else
  echo "this etcd has no --force-new-cluster-bump-amount: the revision stays as it is" >&2
fi
"""
# As in OpenShift 4.23 and newer. With a firewall the advertised port does not respond.
_HTTP = """\
http=--listen-client-http-urls=https://{host}:{named}
if etcd --help 2>&1 | grep -q -e --listen-client-http-urls; then
  http=${{http%:*}}:{port}
else
  echo "this etcd has no --listen-client-http-urls: it serves HTTP on its client port" >&2
  http=
fi
"""
_ETCD = """\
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


def shared_variables(plan: Plan, node: Node, prefix: str = "") -> dict[str, str]:
    """Return the variables that etcd.env and the pods share. ``prefix`` is put before certificate paths."""
    inside = prefix + places.POD_CERTIFICATES
    variables = {
        "ALL_ETCD_ENDPOINTS": plan.client_urls,
        "ETCDCTL_API": "3",
        "ETCDCTL_CACERT": f"{inside}/{node.bundle}",
        "ETCDCTL_CERT": f"{inside}/{node.stem('peer')}.crt",
        "ETCDCTL_ENDPOINTS": plan.client_urls,
        "ETCDCTL_KEY": f"{inside}/{node.stem('peer')}.key",
        "ETCD_DATA_DIR": places.DATA,
        "ETCD_ELECTION_TIMEOUT": "1000",
        "ETCD_HEARTBEAT_INTERVAL": "100",
        "ETCD_IMAGE": f"localhost/etcd:v{plan.version}",
        "ETCD_QUOTA_BACKEND_BYTES": _quota(node),
    }
    for other in plan.nodes:
        variables[f"NODE_{other.shell_name}_ETCD_NAME"] = other.name
        variables[f"NODE_{other.shell_name}_ETCD_URL_HOST"] = other.address
        variables[f"NODE_{other.shell_name}_IP"] = other.address
    return variables


def _quota(node: Node) -> str:
    own = node.at(places.QUOTA)
    return own.read_text() if own.exists() else str(QUOTA)


def etcd_env(plan: Plan, node: Node) -> str:
    """Return the text of the host's etcd.env. Like the real one, it uses the pod's certificate paths."""
    variables = shared_variables(plan, node, str(node.root))
    variables["ETCD_DATA_DIR"] = str(node.at(places.DATA))
    return "".join(f'export {name}="{value}"\n' for name, value in variables.items())


def etcd_pod(plan: Plan, node: Node, revision: int, *, founding: bool) -> dict[str, Any]:
    """Build etcd's static pod. With ``new_cluster``, the member forms a cluster instead of joining one."""
    shared = shared_variables(plan, node)
    own = {
        **shared,
        "ETCD_INITIAL_CLUSTER": ",".join(f"{n.name}={n.peer_url}" for n in plan.nodes),
        "ETCD_INITIAL_CLUSTER_STATE": "new" if founding else "existing",
        "ETCD_INITIAL_CLUSTER_TOKEN": f"openshift-etcd-{plan.identity}",
    }
    mounts = {
        "static-pod-dir": places.MANIFESTS,
        "resource-dir": "/etc/kubernetes/static-pod-resources",
        "cert-dir": places.POD_CERTIFICATES,
        "data-dir": places.DATA,
        "usr-local-bin": places.BIN,
        "log-dir": "/var/log/etcd",
    }
    hosts = {
        **mounts,
        "resource-dir": f"{places.RESOURCES}/etcd-pod-{revision}",
        "cert-dir": places.HOST_CERTIFICATES,
    }
    lines = {"etcd": _script(node, etcd_start.SCRIPT), **_BESIDE}
    containers = [
        _container(name, ["/bin/sh", "-c", lines[name]], own if name == "etcd" else shared, mounts)
        for name in plan.era.containers
    ]
    return _pod(containers, hosts, revision)


def restore_pods(plan: Plan, node: Node, revision: int) -> dict[str, dict[str, Any]]:
    """Build the restore pods that are prepared on a host, by file name."""
    found = {"pod": restore_pod(plan, node, revision)}
    if "only" in plan.era.has:
        found["quorum-restore-pod"] = _lonely(plan, node, revision, _script(node, _ALONE, arguments=' "$@"'))
    return found


def restore_pod(plan: Plan, node: Node, revision: int) -> dict[str, Any]:
    """Build the pod that cluster-restore.sh puts in place of etcd's: one member, old data, no etcdctl."""
    return _lonely(plan, node, revision, _script(node, _RESTORE, bump=plan.era.bump))


def _lonely(plan: Plan, node: Node, revision: int, script: str) -> dict[str, Any]:
    mounts = {
        "cert-dir": places.POD_CERTIFICATES,
        "data-dir": places.DATA,
        "backup-dir": f"{places.DATA}-backup",
    }
    hosts = {**mounts, "cert-dir": places.HOST_CERTIFICATES}
    shared = shared_variables(plan, node)
    own = {**shared, "ETCD_INITIAL_CLUSTER_STATE": "existing"}
    containers = [_container("etcd", ["/bin/sh", "-c", script], own, mounts)]
    if "only" in plan.era.has:
        command = ["/bin/sh", "-c", _BESIDE["etcd-readyz"]]
        containers.append(_container("etcd-readyz", command, shared, {"cert-dir": places.POD_CERTIFICATES}))
    return _pod(containers, hosts, revision)


def _script(node: Node, beginning: str, *, bump: int = 0, arguments: str = "") -> str:
    if node.http != node.client:
        beginning = _HTTP + beginning
        arguments += " $http"
    return (beginning + _ETCD).format(
        host=node.address,
        port=node.http,
        named=_named_port(node),
        shell=node.shell_name,
        serving=f"{places.POD_CERTIFICATES}/{node.stem('serving')}",
        own=f"{places.POD_CERTIFICATES}/{node.stem('peer')}",
        ca=f"{places.POD_CERTIFICATES}/{node.bundle}",
        client=node.client_url,
        peer=node.peer_url,
        metrics=node.metrics_url,
        bump=bump,
        arguments=arguments,
    )


def _named_port(node: Node) -> int:
    firewall = node.at(places.HTTP_FIREWALL)
    return int(firewall.read_text()) if firewall.exists() else node.http


def _container(name: str, command: list[str], env: dict[str, str], mounts: dict[str, str]) -> dict[str, Any]:
    return {
        "name": name,
        "image": env["ETCD_IMAGE"],
        "command": command,
        "env": [{"name": key, "value": value} for key, value in env.items()],
        "volumeMounts": [{"name": key, "mountPath": path} for key, path in mounts.items()],
    }


def _pod(containers: list[dict[str, Any]], hosts: dict[str, str], revision: int) -> dict[str, Any]:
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
            "volumes": [{"name": key, "hostPath": {"path": path}} for key, path in hosts.items()],
        },
    }


def companion_pod(name: str, revision: int) -> dict[str, Any]:
    """Build one of the other static pods. ``name`` is the name of its manifest without ``.yaml``."""
    namespace, containers = COMPANIONS[name]
    app = name.removesuffix("-pod")
    resources = {"path": f"{places.RESOURCES}/{name}-{revision}"}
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
                {"name": part, "image": f"localhost/{app}:lab", "command": [part]} for part in containers
            ],
            "volumes": [{"name": "resource-dir", "hostPath": resources}],
        },
    }
