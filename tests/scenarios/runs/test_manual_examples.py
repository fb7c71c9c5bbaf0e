"""The manual's plans and results are those of the simulated cluster."""

import re
import textwrap

import pytest

from etcdtui.manual.pages import read_page
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.plan_lines import format_plan_lines
from etcdtui.procedures.repair.member_plan import RepairRequest
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.support.procedures.replacements import CRASHING, planned
from tests.support.restore.simulated import STOPPED, back_up, plan_undo

pytestmark = pytest.mark.tier("ci")


def plan_replacement(cluster, etcdtui):
    cluster.machine_config.create_pool()
    return planned(CRASHING)(cluster, etcdtui)


def plan_repair(cluster, etcdtui):
    inject(cluster, "kubelet", NODE_3)
    etcdtui.wait(60)
    return etcdtui.plan(RepairRequest(0xA3))


def plan_quorum_restore(cluster, etcdtui):
    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)
    return etcdtui.plan_quorum_restore()


def plan_restore(cluster, etcdtui):
    back_up(cluster, etcdtui)
    return etcdtui.plan_restore(host=NODE_1)


def plan_moving_back(cluster, etcdtui):
    return plan_undo(etcdtui, STOPPED(cluster, etcdtui).plan)


PLANNERS = {
    "diagnosis": plan_repair,
    "replace": plan_replacement,
    "backup": lambda _, etcdtui: etcdtui.plan(BackupRequest()),
    "restore": plan_restore,
    "undo": plan_moving_back,
    "quorum-lost": plan_quorum_restore,
}


def wrap(text, indent=""):
    return textwrap.fill(text, 80, subsequent_indent=indent, break_on_hyphens=False, break_long_words=False)


@pytest.mark.parametrize("topic", PLANNERS)
def test_page_of_a_job_shows_a_whole_plan_and_its_result(simulate, topic):
    cluster, etcdtui = simulate(release="4.19")
    plan = PLANNERS[topic](cluster, etcdtui)
    finished = etcdtui.complete(plan)
    lines = [wrap(line.printable, " " * 12) for line in format_plan_lines(plan)]
    expected = "\n".join(lines), wrap(finished.message)
    shown = re.findall(r"```example\n(.*?)\n```", read_page(topic).text, re.DOTALL)
    assert tuple(shown) == expected, "\n\n".join(expected)
