"""Adds to etcd's containers what the kubelet's journal says about how they ended."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

from etcdtui.model.cluster.probes.probe import ContainerInfo
from etcdtui.model.cluster.probes.restart_loop import CLEAN_EXIT_CODES, RECENT_KILLS_SECONDS

_KILL_PATTERN = re.compile(r"(\d{1,12})\.\d+ (liveness|startup)\Z", re.ASCII)
_TIME_PATTERN = re.compile(r"(\d{1,12})\.\d+\Z", re.ASCII)


def explain_exit(container: ContainerInfo, sections: Mapping[str, Sequence[str]]) -> ContainerInfo:
    """Return the container with the probe that stopped it. ``sections`` are those of the member script."""
    if container.started is None or container.finished is None:
        return container
    started, finished = int(container.started), int(container.finished)  # some times are in whole seconds
    matches = filter(None, map(_KILL_PATTERN.match, sections.get("probe-kill", ())))
    kills = [(int(match[1]), match[2]) for match in matches]
    recent_kills = [(at, probe) for at, probe in kills if 0 <= finished - at <= RECENT_KILLS_SECONDS]
    if recent_kills and recent_kills[-1][0] >= started:
        return replace(container, failed_probe=recent_kills[-1][1], probe_kills=len(recent_kills))
    # It was stopped together with the kubelet, as in a reboot.
    kubelet_starts = filter(None, map(_TIME_PATTERN.match, sections.get("kubelet-started", ())))
    if container.exit_code in CLEAN_EXIT_CODES and any(int(start[1]) >= finished for start in kubelet_starts):
        return replace(container, is_cause_resolved=True)
    return container
