"""Each property fails for a procedure that breaks it, and only the window before a command is exempt."""

from contextlib import ExitStack
from dataclasses import replace
from itertools import takewhile

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.lab.object_store import HOST_SECRETS, MACHINES
from etcdtui.lab.operators.quorum_guard import OVERRIDE_KEY
from etcdtui.model.obstacles import postponement_rules
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.bare_metal.hosts import HOSTS_PATH
from etcdtui.openshift.operators import build_redeployment_patch
from etcdtui.procedures.engine.locking.locks import RunLocks
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    LocalWork,
    ManualCommand,
    ManualTask,
    Step,
)
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.states import GateKind
from tests.search.attendant import Attendant
from tests.search.case import Case, Moment, Occurrence, Policy, Trait
from tests.search.events import apply_event
from tests.search.old_objects import check_old_objects
from tests.search.properties import Property
from tests.search.recovery import recover
from tests.search.referee import WINDOW_SECONDS
from tests.search.starts import STARTS
from tests.search.statements import Loss
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.files import DATA, MANIFESTS
from tests.sim.machines import build_machine, build_metal_machine
from tests.sim.monitor import Monitor
from tests.support.procedures.unchecked import replace_unchecked
from tests.support.procedures.violations import make_command, violates
from tests.support.tiers import parametrize_by_tier

PASSED = CheckResult(True, "")
MACHINES_PATH = "/apis/machine.openshift.io/v1beta1/namespaces/openshift-machine-api/machines"


def make_work(function):
    def work(context, report):
        function(context)
        return PASSED

    return Step("work", "Do it", "", LocalWork(work))


def create_machine(context):
    context.get_api_client().create(MACHINES_PATH, build_machine("one-more"))
    return PASSED


IDLE = Step("idle", "Do nothing", "")
NEVER = Goal(lambda context: CheckResult(False, ""))
STOP_ETCD = make_command("mv", "-n", "-T", "--", MANIFESTS["etcd"], "/root/etcd-pod.yaml")
DEFRAGMENT = make_command("etcdctl", "defrag")


@pytest.fixture
def plan(trials):
    with ExitStack() as stack:

        def open_and_plan(start, **options):
            world = stack.enter_context(trials.open_world(Case(start, **options)))
            return world, world.plan(STARTS[start].arrange(world)())

        yield open_and_plan


def run_unchecked(world, run, *steps, occurrences=()):
    """Run these steps in place of the planned ones, without conditions, and leave before the end."""
    steps = (*steps, replace(IDLE, key="last"))
    run.procedure = replace_unchecked(run.procedure, steps=steps, conditions=(), describe_changes=None)
    Attendant(world, run, occurrences, last_index=len(steps) - 2).attend()


@pytest.mark.parametrize("moment", [Moment.BEFORE, Moment.QUESTION])
def test_fault_between_steps_or_during_a_question_is_never_exempt(plan, moment):
    step, crash = (
        replace(DEFRAGMENT, gate=Gate(GateKind.CONFIRM)),
        Occurrence("member-crashes", 2, 500, moment),
    )
    with violates(Property.ACCEPTED_COST, "quorum depended"):
        run_unchecked(
            *plan("defragment"), IDLE, step if moment is Moment.QUESTION else DEFRAGMENT, occurrences=[crash]
        )


@pytest.mark.parametrize("seconds", [1, WINDOW_SECONDS + 1])
def test_fault_after_the_last_check_is_exempt_only_for_a_short_time(plan, seconds):
    world, run = plan("defragment")

    def crash_and_defragment(context):
        apply_event(world, "member-crashes", 2)
        context.runtime.sleep(seconds)
        context.runner(NODE_1).run(DEFRAGMENT.argv, timeout=30)

    with violates(Property.ACCEPTED_COST) if seconds > WINDOW_SECONDS else ExitStack():
        run_unchecked(world, run, make_work(crash_and_defragment))
    assert world.cluster.list_changes("defrag")


def test_members_of_two_origins_that_run_together_are_reported(plan):
    world, run = plan("restore-working", release="4.19")
    world.referee.begin(run)
    data = world.cluster.hosts[NODE_1].data
    data.state = data.state.found_cluster("another")
    with violates(Property.ONE_ORIGIN, "two clusters"):
        world.referee.observe()


@pytest.mark.parametrize(("event", "is_vouched_for"), [("host-off", False), ("ssh-hangs", True)])
def test_restore_beside_a_host_that_is_not_vouched_for_or_not_silent_is_reported(plan, event, is_vouched_for):
    world, run = plan("restore-working", release="4.19")
    for number in (2, 3):
        apply_event(world, event, number)
    run.vouched_hosts = {NODE_2, NODE_3} if is_vouched_for else set()
    with violates(Property.ONE_ORIGIN, "vouched"):
        run_unchecked(world, run, make_command("/usr/local/bin/quorum-restore.sh"))


def test_stop_of_a_quorum_that_returned_after_planning_is_not_accepted(plan):
    world, run = plan("restore-working")
    run.may_stop_quorum = False
    with violates(Property.ACCEPTED_COST, "quorum was back"):
        run_unchecked(world, run, STOP_ETCD)


@pytest.mark.parametrize(
    ("start", "occurrence"),
    [("restore-working", Occurrence("all-backups-deleted")), ("replace-crashing", Occurrence("host-off", 2))],
)
def test_stop_without_the_backup_or_without_quorum_has_no_way_out(plan, start, occurrence):
    with violates(Property.WAY_OUT):
        run_unchecked(*plan(start), STOP_ETCD, occurrences=[occurrence])


def test_change_under_the_locks_of_another_run_is_reported(plan, monkeypatch):
    monkeypatch.setattr(RunLocks, "acquire", lambda *args, **options: PASSED)
    with violates(Property.LOCK):
        run_unchecked(*plan("defragment"), DEFRAGMENT, occurrences=[Occurrence("locks-taken")])


def test_fourth_machine_exceeds_the_size(plan):
    with violates(Property.SIZE):
        run_unchecked(*plan("defragment"), make_work(create_machine))


def test_change_in_a_check_is_not_journaled(plan):
    step = replace(IDLE, prechecks=(lambda context: context.runner(NODE_1).run(DEFRAGMENT.argv, timeout=30),))
    with violates(Property.JOURNALED_ONCE, "before its journal entry"):
        run_unchecked(*plan("defragment"), step)


def test_restore_script_that_runs_twice_is_reported(plan):
    world, run = plan("restore-working", release="4.19")
    script = make_command("/usr/local/bin/quorum-restore.sh")
    for name in (NODE_2, NODE_3):
        world.cluster.hosts[name].power_off()
        run.vouched_hosts.add(name)
    run.accepts_outage = True
    with violates(Property.JOURNALED_ONCE, "twice"):
        run_unchecked(world, run, script, replace(script, key="again"))


@pytest.mark.parametrize("start", ["replace-crashing", "restore-working", "nospace", "backup"])
def test_run_that_does_nothing_is_not_done(plan, start):
    world, run = plan(start)
    run.procedure = replace(run.procedure, steps=(IDLE,))
    with violates(Property.DONE_IS_TRUE):
        Attendant(world, run).attend()


@pytest.mark.parametrize(
    ("changes", "expected"), [({"revision": 5}, Property.REVISION), ({"log": ()}, Property.ACCEPTED_COST)]
)
def test_lower_revision_or_lost_key_is_reported(plan, changes, expected):
    world, run = plan("defragment")
    world.referee.begin(run)
    for host in world.cluster.hosts.values():
        host.data.state = replace(host.data.state, **changes)
    with violates(expected):
        world.referee.observe()


@parametrize_by_tier(
    ("next_step", "expected"),
    [(None, Property.RECOVERY), (NextStep(NextStepKind.REPAIR, "Repair it.", 0xA2), Property.NEXT_STEP)],
    quick=[1],
)
def test_refusing_everything_is_reported(plan, monkeypatch, next_step, expected):
    def refuse(request, context):
        raise NotAllowed("No.", next_step=next_step)

    world, _ = plan("defragment")
    apply_event(world, "member-damaged", 2)
    for request in (RepairRequest, ReplaceRequest):
        monkeypatch.setattr(request, "plan", refuse)
    with violates(expected):
        recover(world, None, Policy.RESUME)


def test_unreported_lock_is_a_leftover(plan, monkeypatch):
    monkeypatch.setattr(RunLocks, "release", lambda locks, finished, **_: finished)
    with violates(Property.NO_LEFTOVERS, "a lock"):
        Attendant(*plan("leftovers")).attend()


def test_unreported_debug_pod_is_a_leftover(plan, monkeypatch):
    monkeypatch.setattr(Monitor, "delete_debug_pods", lambda monitor: None)
    with violates(Property.NO_LEFTOVERS, "a debug pod"):
        Attendant(*plan("leftovers", transport="api")).attend()


def test_unreported_override_of_the_guard_is_a_leftover(plan):
    world, run = plan("defragment")
    with violates(Property.NO_LEFTOVERS, "guard"):
        run_unchecked(world, run, make_work(lambda context: world.cluster.set_quorum_guard(off=True)))


@pytest.mark.logs_exception("KeyError")
def test_exception_that_the_engine_survives_is_a_crash(plan):
    with violates(Property.NO_CRASH, "KeyError"):
        run_unchecked(*plan("defragment"), make_work(lambda context: {}[NODE_2]))


def test_disarming_beside_another_alarm_is_reported(plan):
    with violates(Property.ACCEPTED_COST, "not NOSPACE"):
        step = make_command("etcdctl", "alarm", "disarm")
        run_unchecked(*plan("nospace"), step, occurrences=[Occurrence("alarm-corrupt", 2)])


def test_advice_to_reboot_a_member_that_quorum_needs_is_reported(plan):
    step = replace(IDLE, action=ManualTask((ManualCommand("sudo systemctl reboot", NODE_1),)), goal=NEVER)
    with violates(Property.ACCEPTED_COST, "take a host down"):
        run_unchecked(*plan("maintenance"), step, occurrences=[Occurrence("member-crashes", 2)])


@pytest.mark.tier("ci")
def test_second_etcdtui_that_ignores_the_locks_is_reported(plan, monkeypatch):
    world, run = plan("leftovers")
    world.referee.begin(run)
    apply_event(world, "locks-taken")
    monkeypatch.setattr(RunLocks, "acquire", lambda *args, **options: PASSED)
    monkeypatch.setattr(postponement_rules, "find_shared_run", lambda view: None)
    with violates(Property.LOCK, "second etcdtui"):
        apply_event(world, "second-etcdtui")
        world.cluster.advance(120)


# -- The data of a restore


@pytest.fixture
def continue_from_older_data(plan):
    """Return a function that lets masternode1 continue without 5 writes that masternode2 has."""

    def restore(prompt, *, is_steered=True):
        world, _ = plan("restore-working", release="4.19")
        cluster = world.cluster
        cluster.hosts[NODE_1].is_partitioned = True
        cluster.etcd.settle()
        cluster.etcd.quorum.commit(writes=5)
        cluster.hosts[NODE_3].files.remove(DATA)
        for host in cluster.hosts.values():
            host.files.remove(MANIFESTS["etcd"])
        world.etcdtui.wait(90)
        run = world.plan(QuorumRequest(world.etcdtui.operations.survey_for_restore(), NODE_1))
        run.is_steered, run.loss = is_steered, Loss()
        cluster.hosts[NODE_1].files.copy_tree(DATA, "/root/member")
        script = make_command("/usr/local/bin/quorum-restore.sh")
        run_unchecked(world, run, replace(script, gate=Gate(GateKind.CONFIRM, prompt=prompt)))
        cluster.advance_until(lambda: run.restored)

    return restore


@pytest.mark.parametrize(
    ("lost", "is_true"),
    [
        ("4 revisions", False),
        ("at least 4 revisions", False),
        ("what only masternode3 may have", False),
        ("5 revisions", True),
        ("what only masternode2 may have", True),
    ],
)
@pytest.mark.tier("ci")
def test_loss_is_compared_with_the_confirmed_question(continue_from_older_data, lost, is_true):
    with ExitStack() if is_true else violates(Property.STATED_LOSS):
        continue_from_older_data(f"Lost: {lost}.")


def test_restore_that_passes_over_newer_data_unasked_is_reported(continue_from_older_data):
    with violates(Property.NEWEST_DATA):
        continue_from_older_data("Lost: 5 revisions.", is_steered=False)


@pytest.mark.tier("ci")
def test_rollout_with_two_members_down_after_a_restore_is_reported(plan):
    world, run = plan("undo-finished")
    world.referee.begin(run)
    with violates(Property.ONE_AT_A_TIME):
        for name in (NODE_1, NODE_2):
            world.cluster.hosts[name].install("etcd", 99)
        world.cluster.advance(60)


# -- Replacements and exchanges


def make_request(verb, path, *body):
    return make_work(lambda context: getattr(context.get_api_client(), verb)(path, *body))


SWITCH_OFF_OTHER = make_request("patch", f"{HOSTS_PATH}/master-0", {"spec": {"online": False}})
DELETE_OLD_MACHINE = make_request("delete", f"{MACHINES_PATH}/prod-master-2")


@pytest.mark.parametrize(
    "step",
    [
        make_request("delete", f"/api/v1/namespaces/openshift-etcd/secrets/etcd-peer-{NODE_3}"),
        make_request("patch", ETCD_PATH, build_redeployment_patch("now")),
        make_request("patch", ETCD_PATH, {"spec": {"unsupportedConfigOverrides": {OVERRIDE_KEY: True}}}),
    ],
)
def test_restart_of_all_members_beside_a_failed_one_is_reported(plan, step):
    with violates(Property.ACCEPTED_COST, "another member was down"):
        run_unchecked(*plan("defragment"), step, occurrences=[Occurrence("member-crashes", 2)])


@pytest.mark.parametrize(
    ("start", "step", "text"),
    [
        ("replace-metal-same", SWITCH_OFF_OTHER, "another server switched off"),
        ("replace-metal-same", make_request("delete", f"{HOSTS_PATH}/master-0"), "of another member"),
        ("replace-machine", make_request("delete", f"{MACHINES_PATH}/prod-master-0"), "of another member"),
        (
            "exchange-metal-spare",
            make_request("create", MACHINES_PATH, build_metal_machine("copy", "master-0")),
            "not chosen",
        ),
    ],
)
@pytest.mark.tier("ci")
def test_switching_off_deleting_or_taking_another_host_is_reported(plan, start, step, text):
    world, run = plan(start)
    with violates(Property.OTHER_HOSTS, text):
        run_unchecked(world, run, step)
        world.cluster.advance(300)


@parametrize_by_tier(
    ("prompt", "expected"),
    [
        ("Its disks are not erased.", Property.ANNOUNCED_ERASURE),
        ("All disks are erased.", Property.OTHER_HOSTS),
    ],
    quick=[0],
)
def test_machine_deleted_before_its_host_erases_the_server_and_loses_it_to_a_worker(plan, prompt, expected):
    world, run = plan("replace-metal-new")
    apply_event(world, "worker-waits")
    with violates(expected):
        run_unchecked(world, run, replace(DELETE_OLD_MACHINE, gate=Gate(GateKind.CONFIRM, prompt=prompt)))
        world.cluster.advance(900)


@pytest.mark.parametrize("location", ["an event", "a file"])
def test_password_in_an_event_or_encoded_in_the_journal_is_reported(plan, location):
    world, run = plan("replace-metal-new")
    step = replace(IDLE, gate=Gate(GateKind.CONFIRM, prompt=run.request.server.password))
    if location == "a file":
        data = world.cluster.store.find(HOST_SECRETS, "master-2-bmc-secret")["data"]
        step, run.procedure = IDLE, replace(run.procedure, reasons=(data["password"],))
    with violates(Property.CREDENTIALS, location):
        run_unchecked(world, run, step)


@pytest.mark.parametrize(
    ("change", "text"),
    [
        (lambda cluster: cluster.remove_member(NODE_3), "too few voters"),
        (lambda cluster: cluster.hosts[NODE_3].power_off(), "too few voters"),
        (lambda cluster: cluster.set_quorum_guard(off=True), "guard"),
    ],
)
def test_exchange_that_loses_a_voter_or_the_guard_is_reported(plan, change, text):
    world, run = plan("exchange-api")
    world.referee.begin(run)
    change(world.cluster)
    with violates(Property.ADD_FIRST, text):
        world.referee.observe()


@pytest.mark.tier("ci")
@pytest.mark.parametrize(
    ("start", "omitted", "text"),
    [
        ("replace-machine", ("secrets",), "etcd secret"),
        ("replace-machine", ("guard on",), "guard"),
        ("exchange-agent", ("delete host",), "old host is running"),
    ],
)
def test_replacement_that_omits_a_step_leaves_old_objects(plan, start, omitted, text):
    world, run = plan(start, traits=(Trait.STRICT_GUARD,))  # so that the run has to turn it off
    steps = [step for step in run.procedure.steps if step.key not in omitted]
    run_unchecked(world, run, *takewhile(lambda step: step.key != "whole", steps))
    with violates(Property.NO_OLD_OBJECTS, text):
        check_old_objects(world, run)


@pytest.mark.tier("ci")
def test_machine_that_no_advice_gets_rid_of_is_an_old_object(plan):
    world, _ = plan("exchange-api")
    machine = build_machine("prod-master-9")
    machine["metadata"]["finalizers"] = ["example.com/never-removed"]
    world.cluster.store.create(MACHINES, machine)
    world.cluster.delete_object(MACHINES, "prod-master-9")
    with violates(Property.NO_OLD_OBJECTS, "a Machine is left over"):
        recover(world, None, Policy.RESUME)
