"""Scripts that read the state of an OpenShift master, and the documented command for etcd's health.

POSIX sh, run by one command each. sudo comes first, so that the time limit runs inside it: only root can stop
root's processes. Variable parts are arguments, never part of the script. Each output line starts with a
keyword, so that file names and foreign text cannot be mistaken for other values.
"""

from __future__ import annotations

import shlex

from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script

CERTIFICATES = 24  # maximum number of certificates read on one host
COROSYNC = "/etc/corosync/corosync.conf"  # where pacemaker runs, as in a two-node cluster with fencing
BACKUPS = 600  # maximum number of listed backup files for each of both kinds

_ACCESS = script("look/access")

_LOOK = script("look/host")

# As by hand: source the two files, then query. Arguments: tools file, etcd.env, certificate folders in the
# pod, on the host, and in the pod below the root, client tools.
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
    """Script that finds out how to query etcd from this host: etcd.env, certificates, tools and HTTP port."""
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
    """Script for the state of this host. ``node``: whose certificates to read;
    by default those of its host name."""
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
    """The equivalent commands of ``article_health`` for users, line by line."""
    if etcd_pod.is_exec(layout.sudo):
        return etcd_pod.entered(layout.sudo), "etcdctl endpoint health"
    sourced = (layout.common_tools, layout.etcd_env)
    return (*(f"source {shlex.quote(path)}" for path in sourced), "etcdctl endpoint health")


def article_health(layout: Layout) -> tuple[str, ...]:
    """``etcdctl endpoint health`` with the environment of etcd.env, as in the documentation.

    The etcd pod has that environment already.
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
