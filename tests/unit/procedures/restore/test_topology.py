"""Control planes whose etcd is managed externally, and the topologies that etcdtui supports."""

from dataclasses import replace

import pytest

from etcdtui.cli.session import find_member
from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.planning.restore_advice import advise_restore
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.backup.host_selection import require_backup_possible
from etcdtui.procedures.restore.plan import refuse_if_managed_elsewhere
from tests.support.clusters.api_facts import (
    make_platform_facts,
    with_facts,
)
from tests.support.clusters.views import NOW, make_down_endpoint, make_healthy_view, make_leaderless_endpoint
from tests.support.restore.builders import (
    make_backup_copy,
    make_host_report,
    make_restore_plan,
    make_restore_survey,
)


def make_view_with_topology(topology: str) -> ClusterView:
    view = make_healthy_view()
    assert view.api.value is not None
    return with_facts(view, topology=topology)


def test_hosted_control_plane_is_reported_and_all_operations_are_refused() -> None:
    api = Reading(make_platform_facts(version="4.18.1", topology="External"), NOW)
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


def test_two_node_fencing_cluster_allows_backups_but_leaves_recovery_to_pacemaker() -> None:
    view = make_view_with_topology("DualReplica")
    answer = check_take_down(view, 0xA1)
    assert not answer.allowed and "pacemaker" in answer.message
    with pytest.raises(NotAllowed, match="pacemaker"):
        refuse_if_managed_elsewhere(view, False)
    require_backup_possible(view)  # a backup is taken there as anywhere
    lost = replace(
        view, endpoints=(make_down_endpoint(1), make_down_endpoint(2), make_leaderless_endpoint(3))
    )
    advice = advise_restore(lost, (), ())
    assert advice.answer.startswith("UNKNOWN. Pacemaker runs etcd")
    assert [alternative.kind for alternative in advice.alternatives] == [
        None
    ] and "fencing" in advice.alternatives[0].title


@pytest.mark.parametrize("topology", ["HighlyAvailable", "HighlyAvailableArbiter", "SingleReplica", ""])
def test_other_topologies_are_not_treated_as_externally_managed(topology: str) -> None:
    refuse_if_managed_elsewhere(make_view_with_topology(topology), False)
    assert "pacemaker" not in check_take_down(make_view_with_topology(topology), 0xA1).message


def test_pacemaker_is_detected_on_the_hosts_while_the_api_is_down() -> None:
    """As after a loss of quorum, when a restore is considered."""
    view = replace(make_healthy_view(), api=Reading())
    facts = Reading(HostFacts("masternode1", has_pacemaker=True), NOW)
    view = replace(view, hosts=(replace(view.hosts[0], facts=facts), *view.hosts[1:]))
    with pytest.raises(NotAllowed, match="pacemaker"):
        refuse_if_managed_elsewhere(view, False)
    reports = {n: make_host_report(n, related_files=frozenset({"corosync.conf"})) for n in (1, 2, 3)}
    with pytest.raises(NotAllowed, match="pacemaker"):
        make_restore_plan(make_restore_survey(make_backup_copy(), reports=reports))
