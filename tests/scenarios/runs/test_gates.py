"""What the gates of all kinds of procedures show: their commands, and current ages."""

import pytest

from etcdtui.procedures import registry
from etcdtui.procedures.engine.checks import RunContext
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.history import RunHistory
from etcdtui.procedures.engine.procedure import Gate, LocalWork, ManualTask, Step
from etcdtui.procedures.kinds import KINDS
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from etcdtui.procedures.typed_command import format_typed_command
from etcdtui.text import format_shell_command
from etcdtui.ui.procedure.commands import render_gate_commands
from etcdtui.ui.procedure.details import render_phase_details
from etcdtui.ui.procedure.facts import render_facts
from tests.sim.cluster import NODE_3
from tests.sim.faults import inject
from tests.support.displayed_runs import join_lines, replay_events
from tests.support.prechecks import restore
from tests.support.procedures.fakes import make_command_step, make_procedure
from tests.support.procedures.precheck_scenarios import ALL_SCENARIOS
from tests.support.procedures.released_records import RELEASED_HEADERS, read_run_from_header
from tests.support.restore.builders import make_backup_copy, make_restore_plan, make_restore_survey
from tests.support.restore.fake_watch import EXPIRED_EVENT, FakeWatchApi
from tests.support.tiers import parametrize_by_tier

OWN_WORK = {"create", "deliver", "thin", "measure", "server"}  # no shell command is equivalent to these
WIDTH, HEIGHT = 78, 12  # what is left for the facts at 80x24 below a long question


@pytest.fixture(scope="module")
def released_plans(tmp_path_factory):
    directory = tmp_path_factory.mktemp("journal")
    return [
        registry.rebuild_procedure(read_run_from_header(header, directory)) for header in RELEASED_HEADERS
    ]


@pytest.fixture
def current_plans(simulate):
    return [scenario.make_plan_once(simulate) for scenario in ALL_SCENARIOS]


@pytest.fixture
def plans(released_plans, current_plans):
    """Released records cover every kind except recover, and the scenarios cover the current variants."""
    return [*released_plans, *current_plans]


def wait_at(plan, step, gate):
    return replay_events(
        plan, [StepChanged(step.key, StepState.WAITING, gate.prompt, (UserChoice.PROCEED,), gate)]
    )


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


@pytest.mark.tier("ci")
def test_every_confirmation_of_every_procedure_shows_the_command_that_it_starts(plans):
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
                expected = f"$ {gate.command or format_typed_command(effect.argv)}"[:60]
            elif isinstance(effect.action, ManualTask):
                expected = effect.explanation
            else:
                assert isinstance(effect.action, LocalWork)
                expected = effect.title
                without_command.add(effect.key.split()[0])
            text = render_gate(wait_at(built_plan, step, gate))
            assert "".join(expected.split()) in "".join(text.split()), (built_plan.kind, step.key)
    assert without_command <= OWN_WORK


@parametrize_by_tier("scenario", restore.SCENARIOS, ids=lambda scenario: scenario.name, quick=[1])
def test_details_of_the_confirmation_to_stop_etcd_list_every_stop_command(simulate, scenario):
    plan = scenario.make_plan_once(simulate)
    step = plan.get_step("begin")
    run = wait_at(plan, step, step.gate)
    phrase = f"“{step.gate.phrase}”" if " " in step.gate.phrase else step.gate.phrase
    assert "$ " in render_gate(run) and f"Type {phrase} and" in render_gate(run)
    text = join_lines(part.line for part in render_phase_details(run, run.find_phase(step)))
    stops = [later for later in plan.steps if later.key.startswith("stop ")]
    assert stops and all(
        f"starts {stop.host}: {format_shell_command(stop.argv)[:20]}" in text for stop in stops
    )


@pytest.mark.tier("ci")
def test_every_command_at_a_confirmation_says_who_runs_it_and_has_no_wrapper(plans):
    for plan in plans:
        for step in plan.steps:
            typed = format_typed_command(step.argv)
            assert '"$' not in typed or isinstance(step.action, ManualTask), (plan.kind, step.key)
            if step.argv or step.manual_commands:
                text = join_lines(render_gate_commands(plan, step, Gate(GateKind.CONFIRM), WIDTH))
                is_manual = isinstance(step.action, ManualTask)
                assert ("you run this" in text, "etcdtui runs this" in text) == (is_manual, not is_manual)


@pytest.mark.tier("ci")
def test_every_restore_needs_a_typed_phrase_to_stop_etcd_whatever_was_typed_before(plans):
    steps = [step for plan in plans for step in plan.steps if step.key == "begin"]
    assert steps and all(step.gate.kind is GateKind.PHRASE and not step.skippable for step in steps)


def test_command_stays_visible_when_the_confirmation_text_does_not_fit_on_the_screen():
    gate = Gate(GateKind.PHRASE, "prod", "Sure?", facts=tuple((f"csr-{n}", "a node") for n in range(30)))
    step = make_command_step(gate=gate)
    lines = render_facts(wait_at(make_procedure(step), step, gate), WIDTH, HEIGHT)
    assert len(lines) == HEIGHT
    assert join_lines(lines).endswith(
        "$ short-thing etcdtui runs this on masternode2 Type prod and press Enter:"
    )


def test_restore_confirmation_keeps_the_age_of_the_backup_up_to_date():
    restore_plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    step, context = restore_plan.get_step("begin"), FakeWatchApi([EXPIRED_EVENT], etcd=803)
    taken = restore_plan.decision.backup.taken
    context.now = lambda: taken + 240
    gate = step.make_gate(context)
    run = wait_at(restore_plan, step, gate)
    assert "4 minutes old" in render_gate(run) and " ago" not in gate.prompt
    context.now = lambda: taken + 600
    assert "10 minutes old" in render_gate(run)


def test_member_removal_confirmation_keeps_the_age_of_the_backup_up_to_date(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    inject(cluster, "wal", NODE_3, settle_seconds=180)
    replacement = etcdtui.plan(ReplaceRequest(0xA3))
    step = replacement.get_step("remove")
    run = wait_at(replacement, step, step.make_gate(RunContext(etcdtui.monitor, RunHistory())))
    assert "3 minutes old" in render_gate(run)
    cluster.advance(420)
    assert "10 minutes old" in render_gate(run)


def test_commands_of_later_steps_are_labelled_and_a_phrase_of_several_words_is_quoted():
    gate = Gate(GateKind.PHRASE, "lose 873 revisions", "Sure?")
    question = Step("ask", "Accept the loss", "", gate=gate)
    command = make_command_step()
    text = render_gate(wait_at(make_procedure(question, command), question, gate))
    assert f"{command.title} $ short-thing" in text
    assert "Type “lose 873 revisions” and press Enter:" in text


def test_change_is_labelled_as_a_later_state_until_its_step_is_done():
    plan = make_restore_plan(make_restore_survey(make_backup_copy()))
    step = next(step for step in plan.steps if step.key.startswith("stop etcd"))
    moved_to = step.changes[0].moved_to
    for state, label, verb in ((StepState.RUNNING, "afterwards", "is"), (StepState.DONE, "changes", "was")):
        run = replay_events(plan, [StepChanged(step.key, state)])
        text = join_lines(part.line for part in render_phase_details(run, run.find_phase(step)))
        assert f"{label} {step.changes[0].description} {verb} moved to {moved_to}" in text


@pytest.mark.tier("ci")
def test_no_planned_change_is_described_in_the_past_tense(current_plans):
    steps = [step for plan in current_plans for step in plan.steps]
    clauses = {change.planned_clause for step in steps for change in step.changes or ()}
    assert "the kubelet is running" in clauses
    assert not [clause for clause in clauses if {"was", "were"} & set(clause.split())]
