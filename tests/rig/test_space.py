"""A full database, repaired through the API.

No replacement may follow on these nodes: the rig's raft log is so short that a new member replays all of it,
and what is written here would take it beyond the quota.
"""

import pytest

from tests.rig.driving import (
    PROCEDURE_TIMEOUT,
    kubectl,
    read_statuses,
    run_etcdctl,
    run_etcdtui,
)
from tests.rig.layout import NODES, QUOTA
from tests.support.waiting import poll_until

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]

MIB = 2**20


def write_history(is_enough):
    """A refused write does not show that etcd is full: it may be slow."""

    def write():
        return run_etcdctl("put", "/filler", stdin="x" * MIB, check=False) is None and is_enough()

    poll_until(write, timeout=PROCEDURE_TIMEOUT, interval=0)


def read_sizes():
    return [status["dbSize"] for status in read_statuses()]


def test_fix_command_clears_the_nospace_alarm_and_makes_the_api_writable():
    write_history(lambda: "NOSPACE" in (run_etcdctl("alarm", "list", check=False) or ""))
    write = ("create", "configmap", "after-nospace")
    assert kubectl(*write, check=False) is None
    assert "database space exceeded" in run_etcdtui("api", "backup", code=2)
    run_etcdtui("api", "fix", NODES[1].name, "--yes")
    assert max(read_sizes()) < QUOTA / 4
    assert run_etcdctl("alarm", "list") == ""
    kubectl(*write)
    kubectl("delete", *write[1:])
