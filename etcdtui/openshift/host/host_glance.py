"""A quick probe of a host between two full probes. It reads changing values, and whether files have changed.

It starts seven programs, while a full probe starts fifty (for example, OpenSSL for each certificate).
"""

from __future__ import annotations

from etcdtui.model.cluster.platform import HostFacts
from etcdtui.openshift.paths import Layout
from etcdtui.shell import script

_GLANCE = script("look/glance")


def glance_script(layout: Layout, known: HostFacts) -> tuple[str, ...]:
    """Return the command that reads the values that may have changed since the full probe ``last_facts``."""
    mounts = dict.fromkeys(disk.path for disk in (known.data_disk, known.backup_disk) if disk)
    return (
        *layout.sudo,
        "sh",
        "-c",
        _GLANCE,
        "etcdtui-glance",
        layout.at(layout.manifests),
        layout.at(layout.host_certificates),
        layout.at(layout.backup_script),
        layout.at(layout.backups),
        *(layout.searched[1:] or ("",)),
        layout.at(layout.jobs),
        *mounts,
    )
