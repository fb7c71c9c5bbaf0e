"""What status, diagnose and maintenance make of one assessment."""

import json
from dataclasses import replace

import pytest

from etcdtui.cli.health.diagnose_output import print_result
from etcdtui.cli.health.status_text import choose_exit_code, format_status, status_to_json
from etcdtui.cli.session import find_member
from etcdtui.errors import NotAllowed
from etcdtui.guidance.hints import HintStyle
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.finding import Severity
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.monitoring.diagnoses import diagnose_members
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.support.clusters.finding_helpers import make_faulty_views
from tests.support.tiers import parametrize_by_tier


def assess(etcdtui):
    view = etcdtui.wait(60)
    view = diagnose_members(etcdtui.monitor, extra_ids=[member.id for member in view.members.value.members])
    return assess_cluster(replace(view, hints=HintStyle(())))


def fill_disks(cluster, *names):
    """Leave so little that etcd still runs, but not for long."""
    for name in names:
        cluster.hosts[name].disk = replace(cluster.hosts[name].disk, free=2**20)


def run_diagnose(assessment, capsys, node=None):
    exit_code = print_result(assessment.view, node, as_json=True)
    return exit_code, json.loads(capsys.readouterr().out)


def test_headline_is_never_healthy_above_a_critical_finding():
    assessments = map(assess_cluster, make_faulty_views())
    labels = {item.headline[0] for item in assessments if item.findings[0].severity is Severity.CRITICAL}
    assert labels and labels.isdisjoint({"HEALTHY", "UPDATING"})


def test_member_with_a_full_disk_is_no_spare_vote(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    assert check_take_down(assess(etcdtui).view, 0xA2).allowed
    fill_disks(cluster, NODE_3)
    assessment = assess(etcdtui)
    status = status_to_json(assessment)
    assert (status["verdict"], status["headline"], status["can_lose"]) == ("HEALTHY", "WARNING", 0)
    assert (choose_exit_code(assessment, None), choose_exit_code(assessment, "critical")) == (1, 1)
    assert [check_take_down(assessment.view, id_).allowed for id_ in (0xA2, 0xA3)] == [False, True]


@parametrize_by_tier(
    ("fault", "nodes", "exit_codes"),
    [
        ("none", [], [0, 0, 0]),
        ("clock", [NODE_3], [0, 1, 0]),
        ("stopped", [NODE_3], [1, 1, 1]),
        ("defragmenting", [NODE_3], [1, 0, 0]),
        ("stopped", [NODE_2, NODE_3], [2, 2, 2]),
    ],
    quick=[1, 4],
)
def test_exit_code_follows_the_findings_only_with_fail_on(simulate, fault, nodes, exit_codes):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    inject(cluster, fault, *nodes)
    assessment = assess(etcdtui)
    assert [choose_exit_code(assessment, level) for level in (None, "warning", "critical")] == exit_codes


def test_node_with_two_faults_has_both_and_only_the_first_step(simulate, capsys):
    cluster, etcdtui = simulate()
    inject(cluster, "wal", NODE_3)
    fill_disks(cluster, NODE_3)
    assessment = assess(etcdtui)
    exit_code, result = run_diagnose(assessment, capsys, NODE_3)
    causes = [problem["cause"] for problem in result["diagnoses"][0]["problems"]]
    assert (exit_code, causes) == (1, ["disk-full", "data-damaged"])
    assert result["next_steps"] == status_to_json(assessment)["next_steps"]
    steps = [(step["action"], step["node"], step["command"]) for step in result["next_steps"]]
    assert steps == [("repair", NODE_3, f"etcdtui fix {NODE_3}")]


def test_one_cause_on_all_nodes_is_printed_once_and_stays_per_node_in_json(simulate):
    cluster, etcdtui = simulate()
    fill_disks(cluster, NODE_1, NODE_2, NODE_3)
    assessment = assess(etcdtui)
    (line,) = (line for line in format_status(assessment) if "✗" in line)
    assert all(name in line for name in (NODE_1, NODE_2, NODE_3))
    assert [finding["code"] for finding in status_to_json(assessment)["findings"]].count("disk-full") == 3


def test_node_without_a_member_is_diagnosed_by_name_and_fix_gives_the_same_step(simulate, capsys):
    cluster, etcdtui = simulate()
    inject(cluster, "manifest", NODE_3)
    cluster.etcd.quorum.remove_member(0xA3)
    cluster.advance(300)
    assessment = assess(etcdtui)
    exit_code, result = run_diagnose(assessment, capsys, NODE_3)
    (diagnosis,) = result["diagnoses"]
    assert (exit_code, diagnosis["id"], diagnosis["cause"]) == (1, None, "blocked-by-quorum-guard")
    with pytest.raises(NotAllowed) as refusal:
        find_member(assessment.view, NODE_3)
    assert refusal.value.next_step == assessment.next_steps[0]
