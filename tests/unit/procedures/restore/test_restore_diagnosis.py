"""The advice on a restore follows the diagnosis of the members that are down."""

from types import SimpleNamespace

import pytest

from etcdtui.etcd.log_signatures import recognise
from etcdtui.model.advice.restore import AlternativeKind, Need, advise
from etcdtui.model.advice.surviving_data import Position
from etcdtui.model.cluster.probe import ContainerSeen, HostSeen, Probe
from etcdtui.procedures.restore import survey_data
from tests.procedures import FakeWorld
from tests.views import NOW, gone, leaderless, with_endpoints

CRASH, STOP = "walpb: crc mismatch", "received signal; shutting down"


@pytest.mark.parametrize(
    ("logs", "need", "started", "survivor"),
    [
        ((CRASH, CRASH), Need.YES, [], "masternode1"),
        ((CRASH, STOP), Need.NO, [0xA3], "masternode3"),
        ((STOP, STOP), Need.NO, [0xA2], "masternode2"),
    ],
)
def test_member_with_a_damaged_log_is_neither_started_nor_restored_from(
    logs, need, started, survivor, monkeypatch
):
    def examine(member_id, hear):
        ended = ContainerSeen("c", "exited", signatures=recognise([logs[member_id - 0xA2]], running=False))
        return Probe(own=HostSeen("", runtime=True, containers=(ended,)), took=1)

    def read_position(runner, sudo, folder):
        revision = 900 if runner.host == "masternode1" else 901
        return SimpleNamespace(position=Position(revision + 100, revision), written=NOW, size=1)

    world = FakeWorld(with_endpoints(leaderless(1), gone(2), gone(3)))
    world.examine, world.runner = examine, lambda host: SimpleNamespace(host=host)
    monkeypatch.setattr(survey_data, "read_position", read_position)
    advice = advise(*survey_data.gather(world), ())
    assert advice.need is need
    assert [way.member_id for way in advice.ways if way.kind is AlternativeKind.START] == started
    assert advice.ways[-1].kind is AlternativeKind.QUORUM and survivor in advice.ways[-1].title
