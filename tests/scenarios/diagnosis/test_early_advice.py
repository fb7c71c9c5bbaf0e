"""While the facts are still coming in, advice says so, and offers nothing disruptive."""

import re
from dataclasses import replace

import pytest

from etcdtui.advice_text import list_commands
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.replace.verdict import judge_removal
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject

pytestmark = pytest.mark.tier("ci")

READING_COMMAND_PATTERN = re.compile(r"oc (get|describe|logs) |systemctl list-|(sudo )?crictl (ps|logs) ")
PROVISIONAL = "This advice is provisional."


def list_commands_of_waits(view):
    assessment = assess_cluster(view)
    steps = (*assessment.next_steps, *(finding.step for finding in assessment.findings if finding.step))
    waits = [step for step in steps if step.kind is NextStepKind.WAIT]
    return list_commands(*(step.instruction for step in waits))


def test_waits_after_a_reboot_show_only_commands_that_read(simulate):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_3].power_off()
    etcdtui.wait(400)
    cluster.hosts[NODE_3].power_on()
    commands = []
    for _ in range(30):
        etcdtui.wait(5)
        commands += list_commands_of_waits(etcdtui.monitor.view())
    assert commands and [command for command in commands if not READING_COMMAND_PATTERN.match(command)] == []


def test_causes_that_advise_waiting_have_only_commands_that_read():
    waits = [cause.info for cause in Cause if cause.info.advice is RecommendedAction.WAIT]
    commands = [*(info.command for info in waits if info.command), *list_commands(*(i.step for i in waits))]
    assert [command for command in commands if not READING_COMMAND_PATTERN.match(command)] == []


def test_advice_without_quorum_is_provisional_until_every_member_has_a_diagnosis(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "stopped", NODE_1)
    inject(cluster, "wal", NODE_2, NODE_3)
    etcdtui.wait(60)
    view = diagnose_members(etcdtui.monitor)
    final = assess_cluster(view).quorum_step
    assert final.kind is NextStepKind.RESTORE and PROVISIONAL not in final.message

    first_id, second_id = map(cluster.get_member_id, (NODE_1, NODE_2))
    early = assess_cluster(replace(view, probes={key: view.probes[key] for key in (first_id, second_id)}))
    assert early.quorum_step.node == NODE_1 and early.quorum_step.message.endswith(PROVISIONAL)
    assert early.get_step(second_id).message.startswith("This member has to wait for quorum.")


def test_mark_claims_no_cure_before_its_own_diagnosis(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, "wal", NODE_3)
    etcdtui.wait(400)
    judgement = judge_removal(diagnose_members(etcdtui.monitor), cluster.get_member_id(NODE_3))
    assert judgement.message == f"Diagnosing {NODE_3}: its fault has to be confirmed before it is replaced."
