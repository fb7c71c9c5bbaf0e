"""Faults that concern the size of etcd's database: fragmentation and an exhausted quota."""

from __future__ import annotations

import os
import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import paths as places
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.faults.http_ports import roll_out
from etcdtui.lab.members import encode
from etcdtui.lab.supervisor import Supervisor

MIB = 1 << 20
CHURN = 48  # written to the same few keys
KEYS = 4
_KEY = "/kubernetes.io/events/shop-production/restarted-{:02d}"
_FILLS = 30.0  # seconds without a successful write before filling gives up
_BACK = 45.0  # seconds for a member to come back with a new quota


@action("fragment", On.LAB)
def fragment(lab: Supervisor) -> str:
    """Fragment the database by overwriting a few keys many times and then compacting."""
    for turn in range(CHURN):
        _write(lab, turn)
    revision = _write(lab, 0)
    lab.post("/v3/kv/compaction", {"revision": revision, "physical": True})
    return f"The database now has about {CHURN} MiB of free pages."


@action("fill-database", On.LAB)
def fill_database(lab: Supervisor) -> str:
    """Fill the database up to its quota, so that all writes fail."""
    size = max(_size(lab, name) for name in _names(lab))
    _with_quota(lab, str(size + CHURN * MIB))
    turn, end = 0, time.monotonic() + _FILLS
    while turn < 3 * CHURN and time.monotonic() < end:
        try:
            _write(lab, turn)
            turn, end = turn + 1, time.monotonic() + _FILLS
        except OSError as exc:
            if "database space exceeded" in str(exc):
                return "The database has reached its quota."
            time.sleep(0.2)  # during an election
    raise NotAllowed("Could not fill the database up to its quota.")


@action("tight-quota", On.LAB)
def tight_quota(lab: Supervisor) -> str:
    """Set the quota to half the database size: the next write raises NOSPACE until keys are deleted."""
    _with_quota(lab, str(min(_size(lab, name) for name in _names(lab)) // 2))
    return "The database is over its quota."


@action("roomy-quota", On.LAB)
def roomy_quota(lab: Supervisor) -> str:
    """Restore the default quota; an alarm that was already raised stays."""
    _with_quota(lab, "")
    return "The quota is back to its default."


def _with_quota(lab: Supervisor, quota: str) -> None:
    """Restart the members one at a time with this quota. An empty string means the default quota."""
    for host in [lab.fleet.running(name) for name in _names(lab)]:
        mark = host.node.at(places.QUOTA)
        if quota:
            mark.write_text(quota)
        else:
            mark.unlink(missing_ok=True)
        before, name = host.kubelet.pid, host.node.name
        roll_out(lab, host)
        end, restarted = time.monotonic() + _BACK, 0.0
        while not restarted or lab.monitor.seen(name).at <= restarted or not lab.monitor.healthy(name):
            if not restarted and host.kubelet.pid not in (None, before):
                restarted = time.monotonic()
            if time.monotonic() > end:
                raise NotAllowed(f"etcd on {name} did not come back.")
            time.sleep(0.1)


def _names(lab: Supervisor) -> list[str]:
    return [node.name for node in lab.operator.plan().nodes]


def _size(lab: Supervisor, name: str) -> int:
    return int(lab.monitor.post(name, "/v3/maintenance/status", {}).get("dbSize", 0))


def _write(lab: Supervisor, turn: int) -> str:
    """Write one MiB to one of a few keys, and return the revision. Raises OSError."""
    key = _KEY.format(turn % KEYS).encode()
    body = {"key": encode(key), "value": encode(os.urandom(MIB))}
    return str(lab.post("/v3/kv/put", body)["header"]["revision"])
