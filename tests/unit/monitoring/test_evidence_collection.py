"""A one-off diagnosis never counts a member as checked that was not."""

from unittest.mock import Mock

from etcdtui.model.cluster.probe import MemberProbeResult
from etcdtui.monitoring.evidence_collection import EvidenceCollection
from tests.support.clusters.profiles import LEADER_ID, SECOND_ID, THIRD_ID, add_profile, make_member_profile
from tests.support.clusters.views import NOW, make_healthy_view


def make_collection(view):
    cluster = Mock(view=lambda: view, wait=lambda *_: view)
    cluster.probe_member.return_value = MemberProbeResult(NOW, duration=1.0)
    return cluster, EvidenceCollection(cluster, lambda view: view.members.value.members, Mock(), Mock())


def test_member_whose_probe_has_not_started_has_an_unfinished_check():
    _, collection = make_collection(make_healthy_view())
    assert [bool(probe.unfinished) for probe in collection.get_view().probes.values()] == [True] * 3


def test_slow_disk_of_one_member_does_not_cancel_the_probes_of_the_others():
    cluster, collection = make_collection(add_profile(make_member_profile(SECOND_ID, fsync=0.2)))
    collection.start(60, audit=False)
    assert collection.wait(60)
    assert {call.args[0] for call in cluster.probe_member.call_args_list} == {LEADER_ID, THIRD_ID}
    assert not any(probe.unfinished for probe in collection.get_view().probes.values())
