"""The search notices a rule that forgets the cluster's past, and draws such pasts by itself."""

import pytest

from etcdtui.model.cluster.storage import backup_inventory
from etcdtui.model.diagnosis import cause_rules, exit_rules
from etcdtui.model.problems import quorum_outlook
from tests.simulation.case import Update, parse_case
from tests.simulation.generation import draw_case
from tests.simulation.properties import Property
from tests.simulation.report import format_failure

pytestmark = pytest.mark.tier("ci")


def count_only_short_runs(monkeypatch):
    rules = [rule for rule in cause_rules._RULES if rule is not exit_rules.diagnose_slow_loop]
    monkeypatch.setattr(cause_rules, "_RULES", rules)


def ignore_releases(monkeypatch):
    monkeypatch.setattr(backup_inventory, "parse_version", lambda version: None)


def trust_listed_roles(monkeypatch):
    monkeypatch.setattr(quorum_outlook, "_is_voter", lambda row, *data: not row.member.learner)


@pytest.mark.parametrize(
    ("case", "break_product", "violated"),
    [
        (
            "backup,4.19,3,ssh,resume,1,uptime=300,restarting-member",
            count_only_short_runs,
            Property.ACCEPTED_COST,
        ),
        (
            "maintenance,4.19,3,api,resume,10900256,saved=outdated,uptime=900,restarting-member",
            count_only_short_runs,
            Property.ACCEPTED_COST,
        ),
        ("maintenance,4.19,3,ssh,resume,1,update=minor", ignore_releases, Property.CURRENT_BACKUP),
        ("maintenance,4.19,3,ssh,resume,1,login=none,update=patch", ignore_releases, Property.CURRENT_BACKUP),
        (
            "restore-outage,4.19,3,ssh,resume,9900530,backups=on-host,saved=outdated,faults=lasting,"
            "kubeconfig=other,lagging,learner,booted",
            trust_listed_roles,
            Property.NO_DEAD_END,
        ),
    ],
    ids=["five minutes", "a quarter of an hour", "minor update", "patch update", "waiting learner"],
)
def test_case_fails_only_without_its_rule(trials, monkeypatch, case, break_product, violated):
    result = trials.run(parse_case(case))
    assert not result.signature and not result.correct_refusal, format_failure(result)
    break_product(monkeypatch)
    assert trials.run(parse_case(case)).signature.startswith(violated)


def test_every_past_is_drawn_and_read_back_from_its_text():
    cases = [draw_case(seed, ["backup"]) for seed in range(300)]
    assert [parse_case(str(case)) for case in cases] == cases
    assert {case.past.update for case in cases} == set(Update)
    assert {5, 60, 300, 900} <= {case.past.uptime for case in cases}


FOUND_CASES = {
    "stopped kubelet of a learner": "enter-outage,4.19,3,ssh,resume,10910098,login=none,backups=in-store,"
    "faults=lasting,learner,chooses-host,booted,slow-link,fault-kubelet:1:0:planning:running:0",
    "stopped kubelet of a member that never started": "replace-plain-etcd,4.16,3,ssh,resume,20200455,"
    "login=none,backups=in-store,saved=outdated,faults=lasting,fault-kubelet:3:0:planning:running:0",
    "newest backup with a copy that a restore found damaged": "restore-again,4.19,3,ssh,resume,20201263,"
    "login=dead-balancer,faults=lasting,update=minor,learner,booted,two-backups,slow-link,"
    "fault-disk-full:2:0:planning:running:0,host-off:2:20:before:left:200,backups-damaged:0:20:before:paused:0,"
    "fault-not-mounted:1:20:before:running:0,script-fails:0:161:question:killed:20",
    "old server that registers again before its Machine is deleted": "replace-metal-new,4.22,3,api,undo,"
    "20301513,saved=none,faults=lasting,any-fault,ipv6,misleading-names,wrong-inspection,"
    "fault-kubelet:2:0:planning:running:0,guard-turned-on:0:119:decision:paused:200,"
    "repaired-by-hand:0:569:change:paused:0",
    "reboot of the crashing member": "backup,4.19,3,ssh,resume,2,reboots,restarting-member,"
    "script-fails:0:333:decision:paused:0",
    "reboot of a member with long runs": "backup,4.19,3,api,abandon,20301811,backups=on-host,uptime=600,"
    "update=patch,reboots,restarting-member,script-fails:0:702:change:paused:200",
    "every wait for the successor is skipped": "replace-external,4.16,3,ssh,resume,20301975,login=new-token,"
    "faults=lasting,any-fault,skips,ipv6,failing-installer,read-errors:3:0:planning:running:0,"
    "worker-waits:0:715:decision:paused:0",
    "rollout before the reboot": "maintenance,4.16,3,ssh,abandon,10900193,login=new-token,saved=none,"
    "faults=lasting,rollout-starts:0:497:decision:paused:0",
    "restore pod that keeps crashing": "restore-quorum,4.19,3,ssh,undo,10920015,login=dead-balancer,"
    "saved=none,faults=lasting,leaves=unattended,at=958,hours=72,returns=colleague,lagging,booted,no-backup",
    "full disk of a host without a member": "replace-plain-etcd,4.16,5,ssh,resume,10830663,login=none,"
    "backups=on-host,faults=lasting,slow-learner,skips,fault-disk-full:3:0:planning:running:0",
}


@pytest.mark.parametrize("name", FOUND_CASES)
def test_case_that_the_search_found_has_every_property(trials, name):
    result = trials.run(parse_case(FOUND_CASES[name]))
    assert not result.signature and not result.correct_refusal, format_failure(result)
