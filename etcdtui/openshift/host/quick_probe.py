"""A quick probe of a host between two full probes. It reads changing values, and whether files have changed.

It starts seven programs, while a full probe starts about thirty, and OpenSSL for each certificate.
"""

from etcdtui.model.cluster.platform import HostFacts
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

_QUICK_PROBE_SCRIPT = load_script("probe/quick")


def build_quick_probe_script(layout: Layout, last_facts: HostFacts) -> tuple[str, ...]:
    """Return the command that reads the values that may have changed since the full probe ``last_facts``."""
    mounts = dict.fromkeys(disk.path for disk in (last_facts.data_disk, last_facts.backup_disk) if disk)
    return (
        *layout.sudo,
        "sh",
        "-c",
        _QUICK_PROBE_SCRIPT,
        "etcdtui-glance",
        layout.resolve(layout.manifests),
        layout.resolve(layout.host_certificates),
        layout.resolve(layout.backup_script),
        layout.resolve(layout.backups),
        layout.other_backup_directory,
        layout.resolve(layout.jobs),
        layout.former_members_file,
        layout.resolve("/proc"),
        *mounts,
    )
