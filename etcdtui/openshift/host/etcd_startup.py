"""Start-up phases of OpenShift's etcd container, from its log.

Before etcd starts, it requests the member list from the other members (``discover-etcd-initial-cluster``, up
to 135 s). Then it waits until the kernel frees the ports of the previous etcd (60 s after that one exited).
Finally etcd waits indefinitely for the lock on its database, and logs that after 10 s.
"""

import re
from collections.abc import Sequence

from etcdtui.etcd.logs.catalogue import SYMPTOMS, WAITING_FOR_DATABASE
from etcdtui.model.cluster.probes.probe import StartupPhase

_MAX_DIAL_SECONDS = 20.0  # The discovery gives up connecting after 2 to 15 s.
# This line is left unterminated during the wait, so the runtime may not have logged it yet. It may follow
# another one without a line break.
_WAITING_FOR_PORTS = "Waiting for ports"
_ETCD_LINE_PATTERN = re.compile(r"\{|[\d-]{10} [\d:.]+ [A-Z] \| ")  # JSON, or the text of etcd 3.4
_DISCOVERY_PREFIXES = ("#### ", "dataDir is present on ", "failed to create etcd client")
# Lines of etcdctl, and of etcd's peer port, which is open while it waits for its database.
_NO_PROGRESS_PATTERN = re.compile(r'"logger":"(etcd-)?client"|retry_interceptor|clientv3|rejected connection')
_OWN_URL_PATTERN = re.compile(r'member \\?"(https?://[^"\\ ]+)\\?" ')


def parse_startup_phase(lines: Sequence[str], uptime: float = 0.0) -> StartupPhase:
    """Return the current start-up phase, from the log of a container that has run for ``uptime`` seconds."""
    last_line = lines[-1].lstrip() if lines else ""
    # The discovery ends by printing its member. If no member answers, its last line is unterminated too.
    has_given_up = last_line.startswith("dataDir is present on ") and uptime > _MAX_DIAL_SECONDS
    if has_given_up or last_line.startswith(("target={", "failed to create etcd client, but")):
        return StartupPhase.WAITING_FOR_PORTS
    for line in reversed(lines):
        if _WAITING_FOR_PORTS in line:
            return StartupPhase.WAITING_FOR_PORTS
        if line.startswith(_DISCOVERY_PREFIXES):
            return StartupPhase.FETCHING_MEMBERS
        if line.startswith("+ exec ") or (
            _ETCD_LINE_PATTERN.match(line) and not _NO_PROGRESS_PATTERN.search(line)
        ):
            is_waiting = SYMPTOMS.search(line) is WAITING_FOR_DATABASE
            return StartupPhase.OPENING_DATABASE if is_waiting else StartupPhase.FINISHED
    return StartupPhase.FINISHED


def has_never_served(lines: Sequence[str]) -> bool:
    """Return whether the log reaches back to etcd's start, and does not show it ready for clients."""
    has_start = any(line.startswith("+ exec ") for line in lines)
    return has_start and not any("ready to serve client requests" in line for line in lines)


def parse_own_peer_url(lines: Sequence[str]) -> str:
    """Return the peer URL that the container looks for in the member list, or "" if it is not logged."""
    for line in reversed(lines):
        if match := _OWN_URL_PATTERN.search(line):
            return match[1]
    return ""
