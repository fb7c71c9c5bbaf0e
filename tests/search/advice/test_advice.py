"""A fixed sample of the states, and wrong advice that the judge must notice."""

from dataclasses import replace

import pytest

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.planning import restore_advice
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict
from etcdtui.model.problems import ordering
from etcdtui.procedures.replace.recent_run_reader import RecentRunReader
from tests.search.advice import judge
from tests.search.advice.command_line import main
from tests.search.advice.follower import follow_advice
from tests.search.advice.judge import Failure
from tests.search.advice.states import STATES, sample_states
from tests.search.properties import Property
from tests.sim.cluster import NODE_2, NODE_3

QUICK_STATES = ("all/stopped", "abandoned/api/host-kept/member-removed")
CI_STATES = (
    "same/disk-full,db",
    "two/stopped,slow",
    "planned/set/host-kept/redeployed",
    "abandoned/etcd-restore/restored",
    "own-exchange/4/successor-removed",
    "refused/two/corrupt,kubelet",
    "refused/two/wrong-name,kubelet",
    "refused/same/disk-almost-full,port",
    "refused/around/load-balancer,wal",
    "two/disk-full,expiring",
    "refused/abandoned/metal/host-lost/host-deleted",
    "refused/abandoned/last-host/kube-scheduler-1-stopped",
    "incident/certificates-copied-to-two/4.19",
    "incident/unstarted-and-damaged/4.16",
)
PAIRS = [name for name in STATES if name.startswith(("same/", "two/", "refused/same/", "refused/two/"))]
OTHERS = [name for name in STATES if name not in PAIRS]
TIER_BY_STATE = (
    dict.fromkeys((*OTHERS, *sample_states(PAIRS, 200)), "all")
    | dict.fromkeys(CI_STATES, "ci")
    | dict.fromkeys((*sample_states(OTHERS, 14), *sample_states(PAIRS, 10)), "ci")
    | dict.fromkeys(QUICK_STATES, "quick")
)
POWER_ON = NextStep(NextStepKind.MANUAL, "", 0xA3, NODE_3, problem=Cause.NODE_DOWN)
FIX = replace(POWER_ON, kind=NextStepKind.REPAIR, command=f"etcdtui fix {NODE_3}")
REPLACE = replace(POWER_ON, kind=NextStepKind.REPLACE, command=f":replace {NODE_3}")


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.tier(tier)) for name, tier in TIER_BY_STATE.items()]
)
def test_taking_the_first_next_step_cures_the_cluster(trials, name):
    result = follow_advice(trials, name)
    assert not result.signature, "\n".join((*result.timeline, result.signature, result.detail))


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("name", "step", "failure"),
    [
        ("one/off", None, Failure.NO_STEP),
        (
            "one/off",
            replace(POWER_ON, kind=NextStepKind.DIAGNOSE, command="etcdtui diagnose"),
            Failure.CIRCLE,
        ),
        ("one/off", FIX, Failure.REFUSED),
        ("one/stopped", replace(FIX, command="etcdtui fix"), Failure.REFUSED),
        ("one/wal", replace(REPLACE, command=":replace"), Failure.REFUSED),
        ("same/disk-almost-full,clock", replace(FIX, problem=Cause.DISK_ALMOST_FULL), Failure.NO_PROGRESS),
        ("one/off", replace(POWER_ON, kind=NextStepKind.WAIT, wait_seconds=60), Failure.OVERDUE),
        ("one/off", REPLACE, Failure.TOO_HARSH),
        ("two/off,off", replace(POWER_ON, kind=NextStepKind.RESTORE), Failure.TOO_HARSH),
        ("one/off", replace(POWER_ON, node=NODE_2), Failure.USELESS),
        ("one/port", replace(POWER_ON, problem=Cause.OUT_OF_MEMORY), Failure.USELESS),
        ("one/machine-gone", POWER_ON, Failure.DEAD_END),
        ("same/port,wal", REPLACE, Failure.STUCK),
    ],
)
def test_wrong_advice_fails_with_its_kind(trials, monkeypatch, name, step, failure):
    monkeypatch.setattr(Assessment, "next_steps", (step,) if step else ())
    assert follow_advice(trials, name).signature.startswith(failure)


@pytest.mark.tier("ci")
def test_fix_that_sees_only_the_first_problem_hides_a_repair(trials, monkeypatch):
    monkeypatch.setattr(ordering, "_can_repair_despite", lambda problem, earlier: False)
    result = follow_advice(trials, "refused/same/disk-almost-full,port")
    assert result.signature.startswith(Failure.HIDDEN_REPAIR)


@pytest.mark.tier("ci")
def test_restore_of_an_older_backup_beside_a_survivor_is_a_wrong_proposal(trials, monkeypatch):
    monkeypatch.setattr(restore_advice, "_has_better_backup", lambda view, survivor: True)
    assert follow_advice(trials, "two/wiped,wiped").signature.startswith(Property.PROPOSAL)


@pytest.mark.tier("ci")
def test_maintenance_beside_a_full_disk_exits_with_1_and_is_summarised(monkeypatch, capsys):
    name = "incident/full-disk-still-running/4.16"
    assert main(["--timeline", name]) == 0 and "advice: repair disk-full" in capsys.readouterr().out
    monkeypatch.setattr(judge, "check_take_down", lambda view, member_id: MaintenanceVerdict(True, "", ()))
    assert main([name]) == 1 and f"1 {Failure.UNSAFE}" in capsys.readouterr().out


@pytest.mark.tier("ci")
def test_running_host_without_ssh_is_checked_and_not_brought_back(trials):
    result = follow_advice(trials, "abandoned/quorum-restore/server-3-approved", seed=1)
    advice = next(line for line in result.timeline if "advice:" in line)
    assert "masternode4: Check the kubelet" in advice and "Bring back" not in advice


@pytest.mark.tier("all")
def test_advice_without_the_journal_disagrees_with_the_plan_after_an_abandoned_exchange(trials, monkeypatch):
    monkeypatch.setattr(RecentRunReader, "read", lambda reader: ())
    assert follow_advice(trials, "own-exchange/4/old-member-removed").signature.startswith(Failure.OTHER_SIZE)
