"""What saved files show when they lack etcd's answers, its log, its addresses or a second poll."""

from __future__ import annotations

import json
import re

import pytest

from etcdtui.cli.main import main
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.operators.open_items import is_revision_pending
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.monitoring.saved.loading import load_saved_cluster
from tests.support.must_gather import IDS, MustGather

DAMAGE = "panic: freepages: failed to get all reachable pages (page 12: multiple references)"


@pytest.fixture
def gather():
    return MustGather()


@pytest.fixture
def assess(gather, tmp_path):
    def assess_files(*without):
        assessment = assess_cluster(load_saved_cluster([gather.save(tmp_path, without)]).view)
        assert not find_findings(assessment, FindingCode.INTERNAL_ERROR)
        return assessment

    return assess_files


def find_findings(assessment, code):
    return [finding for finding in assessment.findings if finding.code is code]


def list_states(assessment):
    return [row.state for row in assessment.health.members]


def mask_addresses(gather, mask="xxx.xxx.xxx.xxx"):
    gather.extra_files = {
        name: re.sub(r"192\.0\.2\.\d", mask, text) for name, text in gather.render().items()
    }


def test_placeholder_ids_are_not_compared_with_those_of_the_operator(assess):
    assert not is_revision_pending(assess("etcd_info").view, frozenset(IDS.values()))


def test_outdated_pod_configuration_does_not_raise_the_operators_count(gather, assess):
    for pod in gather.pods.values():
        pod["spec"]["containers"][0]["env"] += [
            {"name": "NODE_old_ETCD_NAME", "value": "old"},
            {"name": "NODE_old_ETCD_URL_HOST", "value": "192.0.2.9"},
        ]
    health = assess("etcd_info").health
    assert (health.level, health.quorum.voters) == (HealthLevel.HEALTHY, 3)


def test_members_known_only_from_pods_have_no_id_and_no_count(gather, tmp_path, capsys):
    path = str(gather.save(tmp_path, ("etcd_info", "cluster-scoped")))
    main(["status", "--from", path])
    assert capsys.readouterr().out.splitlines()[0].endswith("UNKNOWN")
    main(["status", "--json", "--from", path])
    assert [member["id"] for member in json.loads(capsys.readouterr().out)["members"]] == [None] * 3


def test_diagnose_prints_the_operators_verdict_if_no_member_answered(gather, tmp_path, capsys):
    assert main(["diagnose", "--from", str(gather.save(tmp_path, ("etcd_info",)))]) == 3
    assert "3 members are available" in capsys.readouterr().out


@pytest.mark.parametrize("mask", ["xxx.xxx.xxx.xxx", f"[{':'.join(['xxxx'] * 8)}]"])
def test_healthy_cluster_with_masked_addresses_is_healthy(gather, assess, mask):
    mask_addresses(gather, mask)
    assessment = assess()
    assert (assessment.headline[0], assessment.health.leader.member.name) == ("HEALTHY", "cp-a")


def test_crash_is_found_behind_masked_addresses(gather, assess):
    gather.crash("cp-b", DAMAGE)
    mask_addresses(gather)
    assessment = assess()
    assert list_states(assessment) == ["healthy", "down", "healthy"]
    assert assessment.get_diagnosis(IDS["cp-b"]).cause is Cause.DATA_DAMAGED


def test_failed_check_of_a_masked_member_is_reported_and_blames_nobody(gather, assess):
    gather.health["cp-b"] = {"health": False, "took": "5s", "error": "context deadline exceeded"}
    mask_addresses(gather)
    assessment = assess()
    assert (assessment.headline[0], list_states(assessment)) == ("NOT CHECKED", ["unknown"] * 3)
    assert "failed its health check" in assessment.view.origin.problems[0]


@pytest.mark.parametrize(
    ("reason", "message", "cause"),
    [
        ("Error", DAMAGE, Cause.DATA_DAMAGED),
        ("Error", f'ey","error":"permission denied"}}\n{DAMAGE}', Cause.DATA_DAMAGED),
        ("StartError", "exec: permission denied", Cause.POD_BLOCKED),
    ],
    ids=["whole", "cut inside a line", "not from etcd"],
)
def test_termination_message_is_used_if_there_is_no_log(gather, assess, reason, message, cause):
    gather.crash("cp-b", "not saved")
    (container,) = gather.pods["cp-b"]["status"]["containerStatuses"]
    container["lastState"]["terminated"] |= {"reason": reason, "message": message}
    assert assess("/logs/").get_diagnosis(IDS["cp-b"]).cause is cause
