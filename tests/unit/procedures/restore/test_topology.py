"""Control planes that something else looks after, and one of a single node."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.cli.session import member_called
from etcdtui.errors import NotAllowed
from etcdtui.model.advice.maintenance import may_take_down
from etcdtui.model.advice.restore import advise
from etcdtui.model.cluster.health import Level, judge
from etcdtui.model.cluster.platform import ApiFacts, HostFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import find
from etcdtui.model.readings import Reading
from etcdtui.procedures.backup.choose_host import refuse_backup
from etcdtui.procedures.restore.plan import refuse_kept
from tests.unit.procedures.restore.test_restore_plan import looked, placed, plan, report
from tests.views import NOW, gone, healthy, leaderless


def of(topology: str) -> ClusterView:
    view = healthy()
    assert view.api.value is not None
    return replace(view, api=replace(view.api, value=replace(view.api.value, topology=topology)))


def test_a_hosted_control_plane_is_called_so() -> None:
    api = Reading(ApiFacts(version="4.18.1", topology="External"), NOW)
    view = ClusterView("prod", NOW, api=api, api_configured=True)
    health = judge(view)
    assert (health.level, "control plane is hosted" in health.sentence) == (Level.UNKNOWN, True)
    (finding,) = find(view, health)
    assert finding.sentence == "etcd is not in this cluster."
    assert "management cluster" in finding.next_step
    with pytest.raises(NotAllowed, match="hosted"):
        refuse_backup(view)
    with pytest.raises(NotAllowed, match="control plane is hosted"):
        refuse_kept(view, False)
    with pytest.raises(NotAllowed, match="etcd is not in this cluster"):
        member_called(view, "masternode1")


def test_two_nodes_with_fencing_are_left_to_pacemaker() -> None:
    view = of("DualReplica")
    answer = may_take_down(view, 0xA1)
    assert not answer.allowed and "pacemaker" in answer.sentence
    with pytest.raises(NotAllowed, match="pacemaker"):
        refuse_kept(view, False)
    refuse_backup(view)  # a backup is taken there as anywhere
    lost = replace(view, endpoints=(gone(1), gone(2), leaderless(3)))
    advice = advise(lost, (), ())
    assert advice.answer.startswith("NOT KNOWN. Pacemaker runs etcd")
    assert [way.kind for way in advice.ways] == [None] and "fencing" in advice.ways[0].title


@pytest.mark.parametrize("topology", ["HighlyAvailable", "HighlyAvailableArbiter", "SingleReplica", ""])
def test_the_others_are_looked_after_here(topology: str) -> None:
    refuse_kept(of(topology), False)
    assert "pacemaker" not in may_take_down(of(topology), 0xA1).sentence


def test_the_hosts_show_pacemaker_while_the_api_is_down() -> None:
    """As after a loss of quorum, when a restore is considered."""
    view = replace(healthy(), api=Reading())
    facts = Reading(HostFacts("masternode1", pacemaker=True), NOW)
    view = replace(view, hosts=(replace(view.hosts[0], facts=facts), *view.hosts[1:]))
    with pytest.raises(NotAllowed, match="pacemaker"):
        refuse_kept(view, False)
    reports = {n: report(n, beside=frozenset({"corosync.conf"})) for n in (1, 2, 3)}
    with pytest.raises(NotAllowed, match="pacemaker"):
        plan(looked(placed(), reports=reports))
