"""A fragmented and a full database.

These run after the replacement: the rig's raft log is so short that a new member replays all of it, and what
is written here would take it beyond the quota.
"""

import pytest

from tests.rig.driving import LONGEST, WAYS, etcdctl, etcdtui, kubectl, read_statuses, wait
from tests.rig.layout import NODES, QUOTA
from tests.waiting import until

pytestmark = [pytest.mark.rig, pytest.mark.usefixtures("rig")]
by_either_way = pytest.mark.parametrize("transport", WAYS)

MIB = 2**20


def write_history(is_enough):
    """A refused write does not show that etcd is full: it may be slow."""

    def write():
        etcdctl("put", "/filler", stdin="x" * MIB, check=False)
        return is_enough()

    until(write, seconds=LONGEST, pause=0)


def read_sizes():
    return [status["dbSize"] for status in read_statuses()]


@by_either_way
def test_defrag_shrinks_every_database(transport):
    write_history(lambda: min(read_sizes()) > 40 * MIB)
    etcdctl("compact", "--physical", str(read_statuses()[0]["header"]["revision"]))
    wait(lambda: all(status["dbSizeInUse"] < 20 * MIB for status in read_statuses()))
    assert min(read_sizes()) > 40 * MIB
    etcdtui(transport, "defrag", "--yes")
    assert max(read_sizes()) < 20 * MIB


@by_either_way
def test_fix_under_nospace_makes_the_api_writable(transport):
    write_history(lambda: "NOSPACE" in (etcdctl("alarm", "list", check=False) or ""))
    write = ("create", "configmap", f"after-nospace-{transport}")
    assert kubectl(*write, check=False) is None
    assert "database space exceeded" in etcdtui("api", "backup", code=2)
    etcdtui(transport, "fix", NODES[1].name, "--yes")
    assert max(read_sizes()) < QUOTA / 4
    assert etcdctl("alarm", "list") == ""
    kubectl(*write)
    kubectl("delete", *write[1:])
