"""Size of etcd's database: free pages, and a reached quota."""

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
CHURN = 48  # MiB written to the same few keys
KEYS = 4
_KEY = "/kubernetes.io/events/shop-production/restarted-{:02d}"
_FILLS = 30.0  # seconds in which no write succeeds
_BACK = 45.0  # seconds for a member to return with another quota


@action("fragment", On.LAB)
def fragment(lab: Supervisor) -> str:
    """Leave free pages in the database: much is written over a few keys, then compacted."""
    for turn in range(CHURN):
        _write(lab, turn)
    revision = _write(lab, 0)
    lab.post("/v3/kv/compaction", {"revision": revision, "physical": True})
    return f"About {CHURN} MiB of the database are free pages."


@action("fill-database", On.LAB)
def fill_database(lab: Supervisor) -> str:
    """Let the database reach its quota: nothing can be written any more."""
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
    raise NotAllowed("The database has not reached its quota.")


@action("tight-quota", On.LAB)
def tight_quota(lab: Supervisor) -> str:
    """Halve the room that the keys need: the next write raises the alarm, and only deletions end it."""
    _with_quota(lab, str(min(_size(lab, name) for name in _names(lab)) // 2))
    return "The database is over its quota."


@action("roomy-quota", On.LAB)
def roomy_quota(lab: Supervisor) -> str:
    """Give the database its usual quota again; an alarm that was raised stays."""
    _with_quota(lab, "")
    return "The quota is as usual."


def _with_quota(lab: Supervisor, quota: str) -> None:
    """Restart the members with this quota, one after another."""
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
    """Write one MiB to one of a few keys; returns the revision. Raises OSError."""
    key = _KEY.format(turn % KEYS).encode()
    body = {"key": encode(key), "value": encode(os.urandom(MIB))}
    return str(lab.post("/v3/kv/put", body)["header"]["revision"])
