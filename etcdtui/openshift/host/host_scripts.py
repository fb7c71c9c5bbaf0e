"""Scripts that read the state of a control plane node, and the documented command for etcd's health.

POSIX sh, run by one command each. sudo comes first, so that the time limit runs inside it: only root can stop
root's processes. Variable parts are arguments, never part of the script. Each output line starts with a
keyword, so that file names and foreign text cannot be mistaken for other values.
"""

from __future__ import annotations

import shlex

from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script

CERTIFICATES = 24  # read on one host
# exists where Pacemaker runs, as in a two-node cluster with fencing
COROSYNC = "/etc/corosync/corosync.conf"
BACKUPS = 600  # listed for each of the two kinds of backup file

_ACCESS = script("look/access")

_LOOK = script("look/host")

# Does what a user would do: source the two files, then query. Arguments: the tools file, etcd.env, the
# certificate directories (in the pod, on the host, and the pod's below the root), and the client tools.
HEALTH = """
tools=$1 env=$2 pod=$3 host=$4 rooted=$5 bin=$6
if [ ! -r "$env" ]; then echo "$env cannot be read: is there an etcd static pod on this host?" >&2; exit 1; fi
[ -r "$tools" ] && . "$tools" >/dev/null
. "$env" >/dev/null
for name in ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_KEY; do
  value=${!name}
  [ -e "$value" ] && continue
  value=${value/#"$rooted/"/"$host/"}
  value=${value/#"$pod/"/"$host/"}
  export "$name=$value"
done
PATH=$PATH:$bin
if command -v etcdctl >/dev/null; then exec etcdctl endpoint health; fi
id=$(crictl ps -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \\
  --label io.kubernetes.container.name=etcdctl 2>/dev/null | head -n 1)
if [ -n "$id" ]; then exec crictl exec "$id" etcdctl endpoint health; fi
echo "There is no etcdctl on this host and no etcdctl container runs on it." >&2
exit 127
"""


def access_script(layout: Layout) -> tuple[str, ...]:
    """Return the command that finds out how to query etcd from a host: etcd.env, certificates, tools, HTTP
    port.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _ACCESS,
        "etcdtui-access",
        layout.etcd_env,
        layout.at(layout.host_certificates),
        layout.pod_certificates,
        layout.at(layout.pod_certificates),
        f"{layout.at(layout.manifests)}/etcd-pod.yaml",
        layout.at(layout.client_tools),
    )


def look_script(layout: Layout, node: str = "") -> tuple[str, ...]:
    """Return the command that reads the full state of a host.

    ``node`` names the node whose certificates are read. It defaults to the host name.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _LOOK,
        "etcdtui-look",
        layout.at(layout.data),
        layout.at(layout.backups),
        layout.at(layout.manifests),
        layout.at(layout.host_certificates),
        layout.at(layout.backup_script),
        layout.at(layout.jobs),
        layout.at(layout.client_tools),
        node,
        str(CERTIFICATES),
        str(BACKUPS),
        *(layout.searched[1:] or ("",)),
        layout.at(COROSYNC),
    )


def article_lines(layout: Layout) -> tuple[str, ...]:
    """Return the lines that a user would type instead of ``build_documented_health_command``."""
    if etcd_pod.is_exec(layout.sudo):
        return etcd_pod.entered(layout.sudo), "etcdctl endpoint health"
    sourced = (layout.common_tools, layout.etcd_env)
    return (*(f"source {shlex.quote(path)}" for path in sourced), "etcdctl endpoint health")


def article_health(layout: Layout) -> tuple[str, ...]:
    """Return ``etcdctl endpoint health`` with the environment of etcd.env, as in the documentation.

    The etcd pod already has that environment.
    """
    if etcd_pod.is_exec(layout.sudo):
        return *layout.sudo, "etcdctl", "endpoint", "health"
    return (
        *layout.sudo,
        "bash",
        "-c",
        HEALTH,
        "etcdtui-health",
        layout.common_tools,
        layout.etcd_env,
        layout.pod_certificates,
        layout.at(layout.host_certificates),
        layout.at(layout.pod_certificates),
        layout.at(layout.client_tools),
    )
