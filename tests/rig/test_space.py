"""A fragmented and a full database.

These run after the replacement: the rig's raft log is so short that a new member replays all of it, and what
is written here would take it beyond the quota.
"""

import pytest

from tests.rig.driving import (
    PROCEDURE_TIMEOUT,
    TRANSPORTS,
    kubectl,
    read_statuses,
    run_etcdctl,
    run_etcdtui,
    wait_until,
)
from tests.rig.layout import NODES, QUOTA
from tests.support.waiting import poll_until

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]
with_each_transport = pytest.mark.parametrize("transport", TRANSPORTS)

MIB = 2**20


def write_history(is_enough):
    """A refused write does not show that etcd is full: it may be slow."""

    def write():
        run_etcdctl("put", "/filler", stdin="x" * MIB, check=False)
        return is_enough()

    poll_until(write, timeout=PROCEDURE_TIMEOUT, interval=0)


def read_sizes():
    return [status["dbSize"] for status in read_statuses()]


@with_each_transport
def test_defrag_shrinks_every_database(transport):
    write_history(lambda: min(read_sizes()) > 40 * MIB)
    run_etcdctl("compact", "--physical", str(read_statuses()[0]["header"]["revision"]))
    wait_until(lambda: all(status["dbSizeInUse"] < 20 * MIB for status in read_statuses()))
    assert min(read_sizes()) > 40 * MIB
    run_etcdtui(transport, "defrag", "--yes")
    assert max(read_sizes()) < 20 * MIB


@with_each_transport
def test_fix_command_clears_the_nospace_alarm_and_makes_the_api_writable(transport):
    write_history(lambda: "NOSPACE" in (run_etcdctl("alarm", "list", check=False) or ""))
    write = ("create", "configmap", f"after-nospace-{transport}")
    assert kubectl(*write, check=False) is None
    assert "database space exceeded" in run_etcdtui("api", "backup", code=2)
    run_etcdtui(transport, "fix", NODES[1].name, "--yes")
    assert max(read_sizes()) < QUOTA / 4
    assert run_etcdctl("alarm", "list") == ""
    kubectl(*write)
    kubectl("delete", *write[1:])
