"""The search notices a rule that forgets the cluster's past, and draws such pasts by itself."""

import pytest

from etcdtui.model.cluster.storage import backup_inventory
from etcdtui.model.diagnosis import cause_rules, exit_rules
from etcdtui.model.problems import quorum_outlook
from tests.search.case import Update, parse_case
from tests.search.generation import draw_case
from tests.search.properties import Property
from tests.search.report import format_failure

pytestmark = pytest.mark.tier("ci")


def count_only_short_runs(monkeypatch):
    rules = [rule for rule in cause_rules._RULES if rule is not exit_rules.diagnose_slow_loop]
    monkeypatch.setattr(cause_rules, "_RULES", rules)
    monkeypatch.setattr(exit_rules, "_choose_probation", lambda crash_interval: 0.0)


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
    "reboot of the crashing member": "backup,4.19,3,ssh,resume,2,reboots,restarting-member,"
    "script-fails:0:333:decision:paused:0",
    "reboot of a member with long runs": "backup,4.19,3,api,abandon,20301811,backups=on-host,uptime=600,"
    "update=patch,reboots,restarting-member,script-fails:0:702:change:paused:200",
    "rollout before the reboot": "maintenance,4.16,3,ssh,abandon,10900193,login=new-token,saved=none,"
    "faults=lasting,rollout-starts:0:497:decision:paused:0",
}


@pytest.mark.parametrize("name", FOUND_CASES)
def test_case_that_the_search_found_has_every_property(trials, name):
    result = trials.run(parse_case(FOUND_CASES[name]))
    assert not result.signature and not result.correct_refusal, format_failure(result)
