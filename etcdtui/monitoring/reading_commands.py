"""Recognises commands that only read, or only touch etcdtui's own records. The command log shows the others
first.

An unknown command counts as a change, so that no change is ever hidden.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from itertools import pairwise

from etcdtui.openshift.host.host_scripts import HEALTH
from etcdtui.remote.command_wrapping import split_sudo
from etcdtui.shell import script

_SCRIPTS = (
    *("backup/arrived", "backup/list", "backup/manifests", "backup/send", "backup/verify"),
    *("jobs/forget", "jobs/look", "locks/lift", "locks/refresh", "locks/take"),  # etcdtui's own records
    *("look/access", "look/changes", "look/endpoint", "look/glance", "look/host", "look/member"),
    *("repair/disk_usage", "repair/host_state", "replace/etcd_state"),
    *("restore/api_ready", "restore/data", "restore/host_state", "restore/leftovers", "restore/page"),
    "restore/report",
)
_PROGRAMS = frozenset({"cat", "true", "test"})
_ETCDCTL = frozenset(
    {
        ("endpoint", "status"),
        ("endpoint", "health"),
        ("endpoint", "hashkv"),
        ("member", "list"),
        ("alarm", "list"),
    }
)


def only_reads(argv: Sequence[str]) -> bool:
    """Return whether the command changes neither the host nor the cluster."""
    command = split_sudo(argv)[1]
    if not command:
        return False
    if command[0].rpartition("/")[2] in _PROGRAMS or not _texts().isdisjoint(command):
        return True
    if "s_client" in command:  # the permanent connection to etcd
        return True
    asks_etcdctl = any(word.rpartition("/")[2] == "etcdctl" for word in command)
    return asks_etcdctl and not _ETCDCTL.isdisjoint(pairwise(command))


@cache
def _texts() -> frozenset[str]:
    return frozenset((*map(script, _SCRIPTS), HEALTH))
