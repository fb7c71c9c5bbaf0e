"""Every message is reworded, and every decision stays the same: no logic depends on text for people."""

from contextlib import contextmanager

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.storage.surviving_data import Survivor
from etcdtui.model.sources.failures import SourceFailure
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.procedure import Failure, Gate, Goal, JobStatus, Step
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.change_report import list_changes
from etcdtui.procedures.restore.steps.checks.stale_watches import assess_stale_watches
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_1, NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User
from tests.support.prechecks.restore import SCENARIOS
from tests.support.procedures.fakes import FakeContext, make_check_step, make_passing_check, make_procedure
from tests.support.restore.simulated import LATER_KEYS, back_up, read_wanted_keys

REPLACEMENT_TEXT = "Other words."
MESSAGE_FIELDS = {
    CheckResult: ("reason",),
    SourceFailure: ("message", "hint"),
    Failure: ("message", "continue_message"),
    JobStatus: ("message", "alarm"),
    ClusterHealth: ("summary",),
    Survivor: ("error",),
    Gate: ("prompt",),
    Step: ("title", "explanation", "cancel_note"),
    Goal: ("alternatives",),
    EtcdTuiError: ("message", "hint"),
}
"""The fields that hold messages, by class. An empty message stays empty."""


@contextmanager
def reword_all_messages():
    """Replace every message that is created, shown or recorded within the block."""
    with pytest.MonkeyPatch.context() as patch:
        for kind, names in MESSAGE_FIELDS.items():
            patch.setattr(kind, "__init__", _wrap_init(kind.__init__, names))
        change = RunSession.set_step_state

        def recorded(session, step, state, message="", *more, **kwargs):
            change(session, step, state, REPLACEMENT_TEXT if message else "", *more, **kwargs)

        patch.setattr(RunSession, "set_step_state", recorded)
        yield


def _wrap_init(original_init, names):
    def init(self, *values, **kwargs):
        original_init(self, *values, **kwargs)
        for name in names:
            if getattr(self, name):
                object.__setattr__(self, name, REPLACEMENT_TEXT)

    return init


def assert_independent_of_wording(decide):
    """Check that the outcome is the same with both wordings, and return it."""
    plain = decide()
    with reword_all_messages():
        assert decide() == plain
    return plain


def record_run(etcdtui, plan, user):
    """Return the ending, the steps, each state with its choices, and all that was changed or left to do."""
    ending = etcdtui.run(plan, user).ending
    steps = [(step.key, step.host, step.gate.kind, step.gate.phrase) for step in plan.steps]
    questions = [(event.step, event.choices, event.gate and event.gate.kind) for event in user.questions]
    reminder_count = len(etcdtui.operations.list_guard_reminders())
    return ending, steps, user.states, questions, [*etcdtui.cluster.changes], reminder_count


@pytest.mark.tier("ci")
@pytest.mark.parametrize("fails_at", ["", "Waiting for container etcd", "starting restore-etcd"])
def test_restore_and_undo_do_not_depend_on_message_text(simulate, fails_at):
    def decide():
        cluster, etcdtui = simulate(back_up, delays=SHORT_DELAYS)
        plan, user = etcdtui.plan_restore(host=NODE_1), User()
        if fails_at:
            cluster.script_failures[fails_at] = "Terminated"
        else:
            user.leave_at("etcd", StepState.DONE)
        restored = record_run(etcdtui, plan, user)
        assert restored[0] is (Ending.FAILED if fails_at else Ending.STOPPED)
        changes = list_changes(etcdtui.journal.read_run(plan.id))
        etcdtui.journal.abandon(plan.id, "a good reason", cluster.now)
        cluster.script_failures.clear()
        undo, user = etcdtui.plan(UndoRequest(plan.id)), User()
        if undo.decision.second_restore:
            user.leave_at("etcd", StepState.DONE)
        undone = record_run(etcdtui, undo, user)
        assert undone[0] is (Ending.STOPPED if undo.decision.second_restore else Ending.DONE)
        assert read_wanted_keys(cluster.state) == LATER_KEYS
        return restored, [(c.host, c.undo, c.moved_to, c.is_certain, c.undo_order) for c in changes], undone

    assert_independent_of_wording(decide)


@pytest.mark.tier("ci")
@pytest.mark.parametrize("fault", ["machine gone", "wal"])
def test_replacement_does_not_depend_on_message_text(simulate, fault):
    def decide():
        cluster, etcdtui = simulate(back_up, delays=SHORT_DELAYS)
        inject(cluster, fault, NODE_3)
        return record_run(etcdtui, etcdtui.plan(ReplaceRequest(0xA3)), User())

    assert assert_independent_of_wording(decide)[0] is Ending.DONE


@pytest.mark.parametrize("loses_files", [False, True])
def test_backup_does_not_depend_on_message_text(simulate, loses_files):
    def decide():
        cluster, etcdtui = simulate(back_up, delays=SHORT_DELAYS)
        plan, user = etcdtui.plan(BackupRequest()), User()
        files = cluster.hosts[plan.decision.host].files
        earlier_paths = set(files)
        if loses_files:
            user.at("take", StepState.DONE, lambda: list(map(files.pop, files.keys() - earlier_paths)))
        return record_run(etcdtui, plan, user)

    assert (assert_independent_of_wording(decide)[0] is Ending.DONE) is not loses_files


@pytest.mark.parametrize(("revision", "is_stale"), [(6, True), (1_000_000_006, False)])
def test_verdict_on_stale_watches_does_not_depend_on_earlier_messages(simulate, revision, is_stale):
    decision = SCENARIOS[1].make_plan_once(simulate).decision

    def decide():
        context = FakeContext()
        context.step_results = {
            "etcd": CheckResult(True, "It answers at revision 7.", {"revision": revision}),
            "safe": CheckResult(True, "It is kept.", {"revision": 900}),
            "past": CheckResult(True, "A watch was answered with 410 Gone.", {"answer": "GONE"}),
            "fresh": CheckResult(True, "Passed over: no room.", {"not_needed": True}),
        }
        return assess_stale_watches(decision, context).clients_may_be_stale

    assert assert_independent_of_wording(decide) is is_stale


def test_check_with_reworded_messages_detects_a_step_that_depends_on_message_text(simulate):
    def reads(context):
        return CheckResult("revision 5" in context.get_step_message("first"), "It was read.")

    def decide():
        first = make_check_step(key="first", prechecks=(make_passing_check("It is at revision 5."),))
        plan = make_procedure(first, make_check_step(key="second", prechecks=(reads,)))
        return simulate()[1].run(plan).ending

    assert decide() is Ending.DONE
    with pytest.raises(AssertionError):
        assert_independent_of_wording(decide)
