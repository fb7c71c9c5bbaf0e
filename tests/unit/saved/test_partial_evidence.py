"""What saved files show when they lack etcd's answers, its log, its addresses or a second poll."""

import json
import re

import pytest

from etcdtui.cli.main import main
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.operators.open_items import is_revision_pending
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Severity
from etcdtui.monitoring.saved.loading import load_saved_cluster
from tests.support.must_gather import DAY, IDS, MustGather, make_condition, make_object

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


@pytest.mark.parametrize(("missing", "headline"), [(300, "WARNING"), (2, "HEALTHY")])
def test_revision_gap_in_one_answer_is_reported_with_its_member(gather, assess, missing, headline):
    gather.statuses["cp-b"]["header"]["revision"] -= missing
    assessment = assess()
    (finding,) = find_findings(assessment, FindingCode.REVISIONS_DIFFER)
    assert f"cp-b seems to lack {missing} revisions" in finding.summary
    assert (assessment.headline[0], finding.step.command) == (headline, "etcdtui status")


@pytest.mark.parametrize("is_masked", [False, True])
def test_slow_health_check_is_a_warning_that_names_only_a_known_member(gather, assess, is_masked):
    gather.health["cp-b"]["took"] = "1.6s"
    if is_masked:
        mask_addresses(gather)
    (finding,) = find_findings(assess(), FindingCode.QUORUM_SLOW)
    assert finding.severity is Severity.WARNING and "1.6 s" in finding.summary
    assert re.findall("cp-.", finding.summary) == ([] if is_masked else ["cp-b"])


def add_degraded_operator(gather, name, age, message, *conditions):
    degraded = make_condition("Degraded", "True", age, message=message)
    status = {"conditions": [make_condition("Available", "True"), degraded, *conditions]}
    path = f"cluster-scoped-resources/config.openshift.io/clusteroperators/{name}.yaml"
    gather.extra_files[path] = json.dumps(make_object("ClusterOperator", name, status))


@pytest.mark.parametrize(
    ("name", "age", "message", "is_effect"),
    [
        ("authentication", 3100, "a pod is missing", True),
        ("authentication", DAY, "a pod is missing", False),
        ("kube-apiserver", DAY, "ConfigObservationDegraded: a secret is missing", False),
        ("kube-apiserver", DAY, 'NodeControllerDegraded: node "cp-b" not ready', True),
    ],
)
def test_operator_that_failed_before_a_node_is_not_its_effect(gather, assess, name, age, message, is_effect):
    gather.lose_node("cp-b")
    add_degraded_operator(gather, name, age, message)
    assert (not find_findings(assess(), FindingCode.OPERATOR_DEGRADED)) == is_effect


@pytest.mark.parametrize(("node", "is_copied"), [("cp-a", True), ("cp-b", False)])
def test_backup_is_to_be_copied_only_from_a_node_that_is_up(gather, assess, node, is_copied):
    gather.lose_node("cp-b")
    message = f'UpgradeBackup pre 4.18 located at path /etc/kubernetes/cluster-backup/a on node "{node}"'
    add_degraded_operator(gather, "etcd", 60, "", make_condition("RecentBackup", "True", message=message))
    (finding,) = find_findings(assess(), FindingCode.BACKUP_ON_CLUSTER)
    assert ("Copy it" in finding.next_step) == is_copied
