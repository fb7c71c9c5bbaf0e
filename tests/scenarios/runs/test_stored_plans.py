"""The stored plan of each variant, and the manual's plans and results, are those of the simulated cluster.

No other test lists a plan's steps. An order that matters for safety needs an assertion of its own, because
``python -m tests.tools.regenerate`` rewrites all of these.
"""

import re
import textwrap
from pathlib import Path

import pytest

from etcdtui.manual.pages import PAGES_DIRECTORY
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.plan_lines import format_plan_lines
from etcdtui.procedures.repair.member_plan import RepairRequest
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.support.procedures.plan_variants import UNSIMULATED_PLANS, VARIANTS
from tests.support.procedures.replacements import CRASHING, planned
from tests.support.restore.simulated import STOPPED, back_up, plan_undo
from tests.support.stored_text import assert_stored

pytestmark = pytest.mark.tier("ci")

PLANS_DIRECTORY = Path(__file__).parents[2] / "data" / "plans"
EXAMPLE = re.compile(r"(?<=```example\n).*?(?=\n```)", re.DOTALL)


def assert_stored_plan(name, plan):
    lines = (f"{step.key:<32}{step.title}\n" for step in plan.steps)
    assert_stored(PLANS_DIRECTORY / f"{name.replace(' ', '-')}.txt", "".join(lines))


@pytest.mark.parametrize("variant", VARIANTS, ids=lambda variant: variant.name)
def test_plan_of_a_variant_has_its_stored_steps(simulate, variant):
    assert_stored_plan(variant.name, variant.make_plan_once(simulate))


@pytest.mark.parametrize("kind", UNSIMULATED_PLANS)
def test_plan_without_a_simulation_has_its_stored_steps(kind):
    assert_stored_plan(kind, UNSIMULATED_PLANS[kind])


def plan_replacement(cluster, etcdtui):
    cluster.machine_config.create_pool()
    return planned(CRASHING)(cluster, etcdtui)


def plan_backup(_, etcdtui):
    etcdtui.wait(30)  # until it has seen a write
    return etcdtui.plan(BackupRequest())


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
    "backup": plan_backup,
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
    examples, path = ["\n".join(lines), wrap(finished.message)], PAGES_DIRECTORY / f"{topic}.md"
    page, count = EXAMPLE.subn(lambda _: examples.pop(0), path.read_text("utf-8"))
    assert count == 2
    assert_stored(path, page)
