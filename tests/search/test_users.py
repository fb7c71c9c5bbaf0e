"""The search with a user who is not prepared: its cases, and the harm that its referee must notice."""

from contextlib import contextmanager
from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.procedure import Goal
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from tests.search import recovery, statements, users
from tests.search.attendant import Attendant
from tests.search.case import Backups, Case, Faults, User, parse_case
from tests.search.events import apply_event
from tests.search.generation import draw_unprepared_case
from tests.search.properties import Property
from tests.search.recovery import CorrectRefusal
from tests.search.report import format_failure, format_summary
from tests.search.starts import STARTS
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.files import MANIFESTS
from tests.support.procedures.unchecked import replace_unchecked
from tests.support.procedures.violations import make_command, violates

LASTING = User(faults=Faults.LASTING)


@contextmanager
def open_incident(trials, start, user=LASTING):
    with trials.open_world(Case(start, "4.19", seed=1)) as world:
        STARTS[start].arrange(world)
        users.arrive(world, user, keeps_journal=False)
        yield world


def propose(world, request_type):
    world.proposed_request = request_type(world.etcdtui.operations.survey_for_restore())
    return world.plan(world.proposed_request)


def test_case_with_a_user_is_read_back_from_its_text():
    cases = [draw_unprepared_case(seed) for seed in range(50)]
    assert [parse_case(str(case)) for case in cases] == cases
    assert not any(case.user.is_prepared for case in cases)


def test_case_of_a_prepared_user_keeps_its_text():
    text = "restore-outage,4.16,3,ssh,resume,7,lagging,host-off:1:27:decision:paused:0"
    assert parse_case(text).user.is_prepared and str(parse_case(text)) == text


@pytest.mark.parametrize("location", [Backups.ON_HOST, Backups.LOCAL, Backups.IN_STORE])
def test_proposal_of_a_stale_survivor_beside_a_cron_backup_is_reported(trials, location):
    with (
        open_incident(trials, "enter-stale", User(backups=location)) as world,
        violates(Property.PROPOSAL, "than a backup"),
    ):
        propose(world, QuorumRequest)


def test_proposal_of_a_backup_beside_a_survivor_with_a_curable_fault_is_reported(trials):
    with open_incident(trials, "enter-working") as world:
        for event, number in (("fault-db", 2), ("fault-db", 3), ("clock-drifts", 1)):
            apply_event(world, event, number)
        world.etcdtui.wait(120)
        with violates(Property.PROPOSAL, "than a survivor"):
            propose(world, RestoreRequest)


def test_proposal_of_a_backup_beside_a_moved_database_is_reported(trials):
    with open_incident(trials, "enter-moved") as world, violates(Property.PROPOSAL, "moved database"):
        propose(world, RestoreRequest)


def test_question_that_omits_what_a_backup_has_is_reported(trials, monkeypatch):
    monkeypatch.setattr(statements, "read_loss", lambda gate: statements.Loss())
    with open_incident(trials, "enter-stale") as world:
        run = world.plan(QuorumRequest(world.etcdtui.operations.survey_for_restore()))
        run.unread_hosts = set(world.cluster.hosts)
        with violates(Property.STATED_LOSS, "of a backup"):
            Attendant(world, run).attend()


def test_run_that_stops_without_quorum_although_nothing_happened_is_reported(trials):
    with open_incident(trials, "enter-working") as world:
        run = propose(world, RestoreRequest)
        stop = ("mv", "-n", "-T", "--", MANIFESTS["etcd"], "/root/etcd-pod.yaml")
        steps = [replace(make_command(*stop, host=name), key=name) for name in (NODE_1, NODE_2, NODE_3)]
        pods_stopped = Goal(lambda _: CheckResult(world.cluster.state is None, "The quorum."))
        steps[-1] = replace(steps[-1], goal=pods_stopped)
        steps.append(make_command("mv", "-n", "-T", "--", "/missing", "/root/missing"))
        run.procedure = replace_unchecked(run.procedure, steps=steps, conditions=(), describe_changes=None)
        run.accepts_outage = True  # but not one that lasts
        with violates(Property.KEPT_QUORUM):
            Attendant(world, run).attend()


def test_lasting_fault_stays_until_help_arrives(trials):
    with open_incident(trials, "enter-working") as world:
        apply_event(world, "fault-kubelet", 1)
        world.end_faults()
        assert world.cluster.get_host(1).kubelet == "inactive"
        users.get_help(world)
        assert world.cluster.get_host(1).kubelet == "active"


@pytest.mark.tier("ci")
def test_user_whom_enter_refuses_is_a_violation(trials, monkeypatch):
    def refuse(world, options):
        raise NotAllowed("No.", code=Refusal.NO_HOST)

    monkeypatch.setattr(recovery, "press_enter", refuse)
    result = trials.run(
        parse_case("leftovers,4.19,1,ssh,resume,1,saved=none,fault-db:1:0:planning:running:0")
    )
    assert result.signature == f"no-dead-end: no quorum: nothing is proposed ({Refusal.NO_HOST})"


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("case", "refusal"),
    [
        ("replace-crashing,4.5,3,ssh,resume,1,login=none", CorrectRefusal.NO_LOGIN),
        (
            "enter-single,4.16,1,ssh,resume,9900215,saved=none,faults=lasting,host-off:1:237:change:running:0",
            CorrectRefusal.NO_HOST,
        ),
    ],
    ids=["no login", "no host"],
)
def test_correct_refusal_is_counted_apart(trials, case, refusal):
    result = trials.run(parse_case(case))
    assert not result.signature, format_failure(result)
    assert f"1  {refusal}" in format_summary([result], 1, 1)
