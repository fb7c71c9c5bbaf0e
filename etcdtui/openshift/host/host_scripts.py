"""Scripts that read the state of a control plane node, and the documented command for etcd's health.

POSIX sh, run by one command each. sudo comes first, so that the time limit runs inside it: only root can stop
root's processes. Variable parts are arguments, never part of the script. Each output line starts with a
keyword, so that file names and foreign text cannot be mistaken for other values.
"""

import shlex

from etcdtui.model.cluster.platform import HostFacts
from etcdtui.openshift import etcd_pod
from etcdtui.openshift.paths import UPDATE_BACKUPS_PATH, Layout
from etcdtui.shell import load_script

_CHASSIS_ID_PATH = "/etc/openvswitch/system-id.conf"  # ovs-ctl keeps the ID here
MAX_CERTIFICATES = 24  # read on one host
# exists where Pacemaker runs, as in a two-node cluster with fencing
COROSYNC_CONFIG_PATH = "/etc/corosync/corosync.conf"
MAX_BACKUP_FILES = 600  # listed for each of the two kinds of backup file

_ACCESS_SCRIPT = load_script("probe/access")

_FULL_PROBE_SCRIPT = load_script("probe/host")

# Does what a user would do: source the two files, then query. Arguments: the tools file, etcd.env, the
# certificate directories (in the pod, on the host, and the pod's below the root), and the client tools.
HEALTH_SCRIPT = """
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
id=$(crictl --timeout=5s ps -q --state Running --label io.kubernetes.pod.namespace=openshift-etcd \\
  --label io.kubernetes.container.name=etcdctl 2>/dev/null | head -n 1)
if [ -n "$id" ]; then exec crictl --timeout=5s exec "$id" etcdctl endpoint health; fi
echo "There is no etcdctl on this host and no etcdctl container runs on it." >&2
exit 127
"""


def build_access_script(layout: Layout) -> tuple[str, ...]:
    """Return the command that finds out how to query etcd from a host.

    It reports etcd.env, the certificates, the available tools and the HTTP port.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _ACCESS_SCRIPT,
        "etcdtui-access",
        layout.etcd_env,
        layout.resolve(layout.host_certificates),
        layout.pod_certificates,
        layout.resolve(layout.pod_certificates),
        f"{layout.resolve(layout.manifests)}/etcd-pod.yaml",
        layout.resolve(layout.client_tools),
        layout.node_kubeconfigs,
    )


def build_full_probe_script(
    layout: Layout, node: str = "", last_facts: HostFacts | None = None
) -> tuple[str, ...]:
    """Return the command that reads the full state of a host.

    ``node`` names the node whose certificates are read. It defaults to the host name. They take the longest
    to read, and are left out if no file has changed since ``last_facts``.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _FULL_PROBE_SCRIPT,
        "etcdtui-look",
        layout.resolve(layout.data),
        layout.resolve(layout.backups),
        layout.resolve(layout.manifests),
        layout.resolve(layout.host_certificates),
        layout.resolve(layout.backup_script),
        layout.resolve(layout.jobs),
        layout.resolve(layout.client_tools),
        node,
        str(MAX_CERTIFICATES),
        str(MAX_BACKUP_FILES),
        layout.other_backup_directory,
        layout.resolve(COROSYNC_CONFIG_PATH),
        layout.resolve(layout.resources),
        layout.resolve(UPDATE_BACKUPS_PATH),
        last_facts.listing_digest if last_facts and last_facts.certificates else "",
        layout.resolve("/proc"),
        layout.former_members_file,
        layout.resolve(_CHASSIS_ID_PATH),
    )


def format_documented_health_commands(layout: Layout) -> tuple[str, ...]:
    """Return the lines that a user would type instead of ``build_documented_health_command``."""
    if etcd_pod.has_exec_prefix(layout.sudo):
        return etcd_pod.format_rsh_command(layout.sudo), "etcdctl endpoint health"
    sourced = (layout.common_tools, layout.etcd_env)
    return (*(f"source {shlex.quote(path)}" for path in sourced), "etcdctl endpoint health")


def build_documented_health_command(layout: Layout) -> tuple[str, ...]:
    """Return ``etcdctl endpoint health`` with the environment of etcd.env, as in the documentation.

    The etcd pod already has that environment.
    """
    if etcd_pod.has_exec_prefix(layout.sudo):
        return *layout.sudo, "etcdctl", "endpoint", "health"
    return (
        *layout.sudo,
        "bash",
        "-c",
        HEALTH_SCRIPT,
        "etcdtui-health",
        layout.common_tools,
        layout.etcd_env,
        layout.pod_certificates,
        layout.resolve(layout.host_certificates),
        layout.resolve(layout.pod_certificates),
        layout.resolve(layout.client_tools),
    )
