"""What the gates of all kinds of procedures show: their commands, and current ages."""

from dataclasses import replace

import pytest

from etcdtui.procedures import registry
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import Gate, LocalWork, ManualTask
from etcdtui.procedures.kinds import KINDS
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.text import format_shell_command
from etcdtui.ui.procedure.details import render_phase_details
from etcdtui.ui.procedure.facts import render_facts
from tests.procedures import command_step, procedure
from tests.replacing import Situation, one_down
from tests.support.clusters.maintenance import place, placed
from tests.support.prechecks import recovery, restore
from tests.support.procedures.prechecks import PLANS
from tests.support.procedures.released_records import HEADERS, read
from tests.support.restore.past import GONE, Asked
from tests.support.restore.plan import looked, plan
from tests.support.restore.plan import placed as placed_backup
from tests.support.shown_runs import join_lines, replay
from tests.views import NOW

OWN_WORK = {"create", "deliver", "thin", "measure"}  # no shell command is equivalent to these
WIDTH, HEIGHT = 78, 12  # what is left for the facts at 80x24 below a long question


@pytest.fixture(scope="module")
def plans(tmp_path_factory):
    """Released records cover every kind except recover, and the scenarios cover the current variants."""
    directory = tmp_path_factory.mktemp("journal")
    recorded = [registry.rebuild_procedure(read(header, directory)) for header in HEADERS]
    current = [
        replace(procedure(*scene.steps), kind="recover" if make is recovery.Recovery else make.__name__)
        for make, scene in PLANS.items()
    ]
    return [*recorded, *current]


def wait_at(plan, step, gate):
    return replay(plan, [StepChanged(step.key, StepState.WAITING, gate.prompt, (UserChoice.PROCEED,), gate)])


def render_gate(run):
    return join_lines(render_facts(run, WIDTH, HEIGHT))


def find_first_effect(plan, step):
    """The first step from this one on that changes something without another question."""
    for later in plan.steps[plan.steps.index(step) :]:
        if later is not step and later.gate.kind is not GateKind.NONE:
            return None
        if later.argv or (later.action and (later is step or later.changes)):
            return later
    return None


def test_every_gate_of_every_kind_shows_the_command_that_it_starts(plans):
    assert {built_plan.kind for built_plan in plans} >= set(KINDS)
    without_command = set()
    for built_plan in plans:
        for step in built_plan.steps:
            gate = step.gate if step.make_gate is None or step.gate.prompt else Gate(GateKind.CONFIRM)
            if gate.kind is GateKind.NONE:
                continue
            effect = find_first_effect(built_plan, step)
            if effect is None:
                expected = "runs no command"
            elif gate.command or effect.argv:
                expected = f"$ {gate.command or format_shell_command(effect.argv)}"[:60]
            elif isinstance(effect.action, ManualTask):
                expected = effect.explanation
            else:
                assert isinstance(effect.action, LocalWork)
                expected = effect.title
                without_command.add(effect.key.split()[0])
            shown = render_gate(wait_at(built_plan, step, gate))
            assert "".join(expected.split()) in "".join(shown.split()), (built_plan.kind, step.key)
    assert without_command <= OWN_WORK


@pytest.mark.parametrize(
    "make", [restore.Restore, restore.EtcdOnlyRestore, restore.QuorumRestore, restore.Undo]
)
def test_gate_that_stops_the_control_plane_has_every_stop_in_its_details(make):
    plan = procedure(*PLANS[make].steps)
    step = plan.get_step("begin")
    run = wait_at(plan, step, step.gate)
    assert "$ " in render_gate(run) and f"Type {step.gate.phrase} and" in render_gate(run)
    text = join_lines(part.line for part in render_phase_details(run, run.find_phase(step)))
    stops = [later for later in plan.steps if later.key.startswith("stop ")]
    assert stops and all(
        f"starts {stop.host}: {format_shell_command(stop.argv)[:20]}" in text for stop in stops
    )


def test_command_stays_on_screen_below_more_facts_than_fit():
    gate = Gate(GateKind.PHRASE, "prod", "Sure?", facts=tuple((f"csr-{n}", "a node") for n in range(30)))
    step = command_step(gate=gate)
    lines = render_facts(wait_at(procedure(step), step, gate), WIDTH, HEIGHT)
    assert len(lines) == HEIGHT
    assert join_lines(lines).endswith("$ short-thing on masternode2 Type prod and press Enter:")


def test_restore_gate_shows_the_age_of_the_backup_at_each_moment():
    restore_plan = plan(looked(placed_backup()))
    step, context = restore_plan.get_step("restore"), Asked([GONE], etcd=803)
    taken = restore_plan.decision.backup.taken
    context.now = lambda: taken + 240
    gate = step.make_gate(context)
    run = wait_at(restore_plan, step, gate)
    assert "4 min old" in render_gate(run) and " ago" not in gate.prompt
    context.now = lambda: taken + 600
    assert "10 min old" in render_gate(run)


def test_removal_gate_shows_the_age_of_the_backup_at_each_moment():
    cluster = Situation(replace(one_down(), locations=(place(placed(hours=0.05)),)))
    replacement = cluster.plan()
    step = replacement.get_step("remove")
    run = wait_at(replacement, step, step.make_gate(cluster))
    assert "3 min old" in render_gate(run)
    cluster.now = lambda: NOW + 420
    assert "10 min old" in render_gate(run)
