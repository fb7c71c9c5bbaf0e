"""Start-up phases of OpenShift's etcd container, from its log.

Before etcd starts, it requests the member list from the other members (``discover-etcd-initial-cluster``, up
to 135 s). Then it waits until the kernel frees the ports of the previous etcd (60 s after that one exited).
Finally etcd waits indefinitely for the lock on its database, and logs that after 10 s.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from etcdtui.model.cluster.probe import Startup

# This line is left unterminated during the wait, and may follow another one without a line break.
_PORTS = "Waiting for ports"
_DATABASE = "db file is flocked by another process, or taking too long"
_DISCOVERY = ("#### ", "dataDir is present on ", "failed to create etcd client")
# Lines of etcdctl, and of etcd's peer port, which is open while it waits for its database.
_NO_PROGRESS = re.compile(r'"logger":"(etcd-)?client"|retry_interceptor|clientv3|"rejected connection')
_ITSELF = re.compile(r'member \\?"(https?://[^"\\ ]+)\\?" ')


def startup(lines: Sequence[str]) -> Startup:
    """Return the current start-up phase, from the log of a running container."""
    for line in reversed(lines):
        if _PORTS in line:
            return Startup.PORTS
        if _DATABASE in line:
            return Startup.DATABASE
        if line.startswith(_DISCOVERY):
            return Startup.MEMBERS
        if line.startswith("+ exec ") or (line.startswith("{") and not _NO_PROGRESS.search(line)):
            return Startup.OVER
    return Startup.OVER


def own_url(lines: Sequence[str]) -> str:
    """Return the peer URL that the container looks for in the member list, or "" if it is not logged."""
    return next((match[1] for line in reversed(lines) if (match := _ITSELF.search(line))), "")
