"""Control planes whose etcd is managed externally, and the topologies that etcdtui supports."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.cli.session import find_member
from etcdtui.errors import NotAllowed
from etcdtui.model.advice.node_maintenance import check_take_down
from etcdtui.model.advice.restore_advice import advise_restore
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.model.cluster.platform import ApiFacts, HostFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.host_selection import require_backup_possible
from etcdtui.procedures.restore.plan import refuse_if_managed_elsewhere
from tests.support.restore.plan import looked, placed, plan, report
from tests.views import NOW, gone, healthy, leaderless


def of(topology: str) -> ClusterView:
    view = healthy()
    assert view.api.value is not None
    return replace(view, api=replace(view.api, value=replace(view.api.value, topology=topology)))


def test_a_hosted_control_plane_is_called_so() -> None:
    api = Reading(ApiFacts(version="4.18.1", topology="External"), NOW)
    view = ClusterView("prod", NOW, api=api, api_configured=True)
    health = assess_cluster_health(view)
    assert (health.level, "control plane is hosted" in health.summary) == (HealthLevel.UNKNOWN, True)
    (finding,) = collect_findings(view, health)
    assert finding.summary == "etcd is not in this cluster."
    assert "management cluster" in finding.next_step
    with pytest.raises(NotAllowed, match="hosted"):
        require_backup_possible(view)
    with pytest.raises(NotAllowed, match="control plane is hosted"):
        refuse_if_managed_elsewhere(view, False)
    with pytest.raises(NotAllowed, match="etcd does not run in this cluster"):
        find_member(view, "masternode1")


def test_two_nodes_with_fencing_are_left_to_pacemaker() -> None:
    view = of("DualReplica")
    answer = check_take_down(view, 0xA1)
    assert not answer.allowed and "pacemaker" in answer.message
    with pytest.raises(NotAllowed, match="pacemaker"):
        refuse_if_managed_elsewhere(view, False)
    require_backup_possible(view)  # a backup is taken there as anywhere
    lost = replace(view, endpoints=(gone(1), gone(2), leaderless(3)))
    advice = advise_restore(lost, (), ())
    assert advice.answer.startswith("NOT KNOWN. Pacemaker runs etcd")
    assert [way.kind for way in advice.alternatives] == [None] and "fencing" in advice.alternatives[0].title


@pytest.mark.parametrize("topology", ["HighlyAvailable", "HighlyAvailableArbiter", "SingleReplica", ""])
def test_the_others_are_looked_after_here(topology: str) -> None:
    refuse_if_managed_elsewhere(of(topology), False)
    assert "pacemaker" not in check_take_down(of(topology), 0xA1).message


def test_the_hosts_show_pacemaker_while_the_api_is_down() -> None:
    """As after a loss of quorum, when a restore is considered."""
    view = replace(healthy(), api=Reading())
    facts = Reading(HostFacts("masternode1", has_pacemaker=True), NOW)
    view = replace(view, hosts=(replace(view.hosts[0], facts=facts), *view.hosts[1:]))
    with pytest.raises(NotAllowed, match="pacemaker"):
        refuse_if_managed_elsewhere(view, False)
    reports = {n: report(n, related_files=frozenset({"corosync.conf"})) for n in (1, 2, 3)}
    with pytest.raises(NotAllowed, match="pacemaker"):
        plan(looked(placed(), reports=reports))
