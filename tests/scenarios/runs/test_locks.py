"""Two users on one cluster: the locks that keep their runs apart, also after an interruption."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.lock import LOCK_REFRESH_INTERVAL, LOCK_STALE_SECONDS, Lock
from etcdtui.model.cluster.unread_sources import list_known_locks
from etcdtui.model.findings.locks import check_locks
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.engine.locking.leftover_locks import explain_lock, explain_run_end
from etcdtui.procedures.engine.locking.locks import release_leftover_locks
from etcdtui.procedures.engine.procedure import HostJob
from etcdtui.procedures.interruptions import Interruption
from etcdtui.procedures.reports.run_text import format_run_details
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote import lock
from etcdtui.text import format_duration
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.files import LAYOUT, File
from tests.sim.jobs import HostLock
from tests.sim.scheduler import Killed
from tests.sim.user import User
from tests.support.procedures.fakes import (
    CONFIRM_GATE,
    make_check_step,
    make_command_step,
    make_procedure,
    make_step,
)
from tests.support.tiers import parametrize_by_tier

ALL_NODES = [NODE_1, NODE_2, NODE_3]
JANE, JOHN = "replace-of-jane", "replace-of-john"
STALE_SECONDS = LOCK_STALE_SECONDS + 60


@pytest.fixture
def simulation(simulate):
    cluster, etcdtui = simulate(api=False)
    cluster.hosts[NODE_2].files.update(dict.fromkeys(("/first", "/second", "/other"), File()))
    return cluster, etcdtui


def make_removal(name="first", **changes):
    return make_command_step(**{"key": name, "argv": (*LAYOUT.sudo, "rm", "-f", "--", f"/{name}"), **changes})


def make_plan(*steps, run=JANE, kind="repair"):
    """By default, two changes with a question between them."""
    steps = steps or (make_removal(), make_removal("second", gate=CONFIRM_GATE, may_need_no_input=True))
    return replace(make_procedure(*steps, id_=run), title="Replace masternode3", kind=kind)


def make_call_step(action):
    """A last step that changes nothing, and calls ``action``."""
    return make_check_step(key="last", already_done=lambda _: action() or CheckResult(True, "Healthy."))


def make_hanging_job_step(cluster):
    cluster.script_failures["found latest"] = "hang"
    job = HostJob((*LAYOUT.sudo, LAYOUT.backup_script, LAYOUT.backups))
    return make_step(job, key="long", title="Take a backup", host=NODE_2)


OTHER_PLAN = make_plan(make_removal("other"), run="other")
NO_REPAIR = replace(OTHER_PLAN, kind="leftovers")  # a repair could borrow the lock


def list_done(cluster):
    return [path.removeprefix("/") for *_, path in cluster.list_changes("rm")]


def lock_as_john(cluster, *names, idle_seconds=0):
    since = int(cluster.now - idle_seconds)
    fields = '"who": "john@desk", "procedure": "Replace masternode2", "cluster": "prod"}'
    for name in names:
        cluster.hosts[name].lock = HostLock(JOHN, since, since, fields)


def stop_halfway(etcdtui):
    return etcdtui.run(make_plan(), User().answers("second", UserChoice.STOP))


def abandon(etcdtui, reason="Done by hand."):
    etcdtui.operations.abandon(Interruption(JANE, "", ""), reason)
    etcdtui.cluster.advance(20)


def test_every_host_is_locked_from_the_first_change_until_the_run_ends(simulation):
    cluster, etcdtui = simulation
    holders = []
    record = make_call_step(lambda: holders.append(cluster.lock_holders))
    etcdtui.complete(make_plan(replace(record, key="before"), make_removal(), record))
    assert [*holders, cluster.lock_holders] == [{}, dict.fromkeys(ALL_NODES, JANE), {}]


def test_procedure_that_needs_no_lock_neither_takes_nor_waits_for_it(simulation):
    cluster, etcdtui = simulation
    lock_as_john(cluster, NODE_1)
    holders = []
    etcdtui.complete(
        make_procedure(make_removal(), make_call_step(lambda: holders.append(cluster.lock_holders)))
    )
    assert holders == [{NODE_1: JOHN}]


def test_prechecks_run_on_a_view_from_after_the_lock_was_taken(simulation, monkeypatch):
    """Until the lock is taken, another run can change the cluster."""
    cluster, etcdtui = simulation
    calls, refresh = [], etcdtui.monitor.refresh_view

    def record(name):
        calls.append((name, len(cluster.lock_holders)))
        return CheckResult(name == "precheck", "It is so.")

    monkeypatch.setattr(etcdtui.monitor, "refresh_view", lambda *args: record("refresh") and refresh(*args))
    etcdtui.complete(
        make_plan(
            make_removal(already_done=lambda _: record("done"), prechecks=(lambda _: record("precheck"),))
        )
    )
    assert calls == [("refresh", 0), ("done", 0), ("refresh", 3), ("precheck", 3)]


def test_second_user_is_refused_and_shown_who_holds_the_lock(simulation, simulate):
    cluster, jane = simulation
    _, john = simulate.start_on(cluster, api=False)
    results = []
    jane.complete(
        make_plan(),
        User().at(
            "second", StepState.WAITING, lambda: results.append((john.run(NO_REPAIR), cluster.lock_holders))
        ),
    )
    ((refused, holders),) = results
    assert (refused.ending, holders) == (Ending.REFUSED, dict.fromkeys(ALL_NODES, JANE))
    assert "is running “Replace masternode3” on prod" in refused.message
    assert "Its lock is on masternode1. Two procedures at once can break quorum" in refused.message
    john.complete(replace(OTHER_PLAN, id="again"))
    assert list_done(cluster) == ["first", "second", "other"]


def test_refused_run_releases_the_locks_it_already_took(simulation):
    cluster, etcdtui = simulation
    lock_as_john(cluster, NODE_2)
    assert etcdtui.run(make_plan()).ending is Ending.REFUSED
    assert (cluster.lock_holders, cluster.changes) == ({NODE_2: JOHN}, [])


def test_locks_are_refreshed_and_taken_again_while_a_question_is_open(simulation):
    cluster, etcdtui = simulation

    def think():
        cluster.hosts[NODE_2].lock = None  # deleted by hand
        cluster.advance(STALE_SECONDS)
        assert cluster.lock_holders == dict.fromkeys(ALL_NODES, JANE)
        assert all(
            cluster.now - host.lock.refreshed_at < LOCK_REFRESH_INTERVAL + 2
            for host in cluster.hosts.values()
        )

    etcdtui.complete(make_plan(), User().at("second", StepState.WAITING, think))
    assert not cluster.lock_holders


# -- Stale locks


def test_breaking_a_stale_lock_requires_a_reason(simulation):
    cluster, etcdtui = simulation
    lock_as_john(cluster, *ALL_NODES, idle_seconds=STALE_SECONDS)
    user = User().answers(
        "first", *(UserAnswer(UserChoice.BREAK_LOCK, text) for text in ("", "John's laptop died"))
    )
    etcdtui.complete(make_plan(make_removal()), user)
    question, reminder = user.questions
    assert question.choices == (UserChoice.BREAK_LOCK, UserChoice.RETRY, UserChoice.STOP)
    assert "john@desk started “Replace masternode2” on prod" in question.message
    assert "last active 6 minutes ago" in question.message and "john@desk is running" not in question.message
    assert "To break the lock, give a short reason" in reminder.message
    assert (list_done(cluster), cluster.lock_holders) == (["first"], {})
    details = "\n".join(format_run_details(etcdtui.journal.read_run(JANE)))
    assert "Broke the lock of john@desk (“Replace masternode2”): John's laptop died" in details


@pytest.mark.parametrize("choice", [UserChoice.STOP, UserChoice.BREAK_LOCK])
def test_lock_that_is_fresh_on_one_host_is_not_broken_there(simulation, choice):
    cluster, etcdtui = simulation
    lock_as_john(cluster, NODE_1, idle_seconds=STALE_SECONDS)
    lock_as_john(cluster, NODE_3)
    finished = etcdtui.run(make_plan(), User().answers("first", choice))
    remaining = [NODE_1, NODE_3] if choice is UserChoice.STOP else [NODE_3]
    assert (finished.ending, cluster.changes, list(cluster.lock_holders)) == (Ending.REFUSED, [], remaining)
    assert f"is on {remaining[0]}" in finished.message


def test_stale_lock_cannot_be_broken_while_its_command_is_running(simulation, simulate):
    """The user who started the run has closed the laptop, and the script continues."""
    cluster, john = simulation
    john.run(
        make_plan(make_hanging_job_step(cluster), run=JOHN),
        User().when(lambda _: cluster.started_jobs, john.kill),
    )
    cluster.advance(STALE_SECONDS)
    _, jane = simulate.start_on(cluster, api=False)
    finished = jane.run(make_plan())
    assert (finished.ending, list_done(cluster), jane.user.questions) == (Ending.REFUSED, [], [])
    assert "is still running on masternode2. Wait for it to finish, or end it" in finished.message


def test_run_stops_after_its_lock_was_broken(simulation):
    """The laptop was asleep, and another user broke its lock in the meantime."""
    cluster, etcdtui = simulation

    def break_locks():
        claim = lock.LockClaim(JOHN, "john@desk", "Replace masternode2", "prod")
        for name, host in cluster.hosts.items():
            host.lock.refreshed_at = 0
            lock.break_stale_lock(etcdtui.monitor.runner(name), LAYOUT, claim, JANE, "nobody there", 10.0)

    finished = etcdtui.run(make_plan(), User().at("second", StepState.WAITING, break_locks))
    assert finished.ending is Ending.STOPPED
    assert "john@desk is running" in finished.message
    assert "The previous lock was broken: nobody there." in finished.message
    assert "Its lock stays on the hosts" not in finished.message
    assert (list_done(cluster), cluster.lock_holders) == (["first"], dict.fromkeys(ALL_NODES, JOHN))


# -- Interrupted runs


@parametrize_by_tier(
    ("line", "torn"), [(3, True), *((line, False) for line in range(2, 15))], quick=[0, 2, 6, 10]
)
def test_run_killed_at_any_journal_line_recognises_its_lock_on_resume(simulation, line, torn):
    cluster, etcdtui = simulation
    steps = (
        make_removal(
            name, already_done=lambda _, name=name: CheckResult(name in list_done(cluster), "Checked.")
        )
        for name in ("first", "second")
    )
    plan = make_plan(*steps)
    etcdtui.kill_at_journal_line(line, torn=torn)
    assert etcdtui.run(plan) is None
    assert len(cluster.lock_holders) == 3 or (not cluster.lock_holders and len(list_done(cluster)) in (0, 2))
    etcdtui.start()
    etcdtui.complete(plan)
    assert (list_done(cluster), cluster.lock_holders) == (["first", "second"], {})


@pytest.mark.logs_exception("RuntimeError")
def test_run_whose_changes_cannot_be_described_still_ends_and_lets_its_locks_become_stale(simulation):
    cluster, etcdtui = simulation

    def fail(*_):
        raise RuntimeError("a bug")

    plan = make_plan(make_removal(), make_removal("second", already_done=fail), kind="replace")
    finished = etcdtui.run(replace(plan, describe_changes=fail))
    assert finished.ending is Ending.FAILED
    assert "Internal error" in finished.message and "failed to list the changes" in finished.message
    cluster.advance(STALE_SECONDS)
    assert all(cluster.now - host.lock.refreshed_at > LOCK_STALE_SECONDS for host in cluster.hosts.values())


def test_run_whose_thread_dies_stops_refreshing_its_locks(simulation):
    cluster, etcdtui = simulation

    def die(*_):
        raise Killed

    cluster.command_failures["/second"] = "Read-only file system"
    user = User()
    user.program = etcdtui
    user.run = etcdtui.operations.run(replace(make_plan(), describe_changes=die), user)
    cluster.advance(STALE_SECONDS)
    assert all(cluster.now - host.lock.refreshed_at > LOCK_STALE_SECONDS for host in cluster.hosts.values())


def test_stopped_run_keeps_its_lock_until_it_is_resumed(simulation):
    cluster, etcdtui = simulation
    finished = stop_halfway(etcdtui)
    assert (finished.ending, list(cluster.lock_holders)) == (Ending.STOPPED, ALL_NODES)
    assert finished.message.endswith("Its lock stays on the hosts until it is resumed or abandoned.")
    other = etcdtui.run(NO_REPAIR)
    assert other.ending is Ending.REFUSED
    assert "an interrupted run of your own" in other.message
    assert "It is no longer running: it was stopped." in other.message
    etcdtui.complete(make_plan())
    assert (list_done(cluster), cluster.lock_holders) == (["first", "second"], {})


@pytest.mark.parametrize(("kind", "locked"), [("replace", ALL_NODES), ("leftovers", [])])
def test_failed_run_keeps_its_lock_only_if_it_is_half_done(simulation, kind, locked):
    cluster, etcdtui = simulation
    cluster.command_failures["/second"] = "Read-only file system"
    finished = etcdtui.run(make_plan(kind=kind))
    assert (finished.ending, list(cluster.lock_holders)) == (Ending.FAILED, locked)
    assert ("Its lock stays on the hosts" in finished.message) is bool(locked)
    assert etcdtui.journal.read_run(JANE).is_half_done is bool(locked)


@pytest.mark.parametrize("ending", [Ending.STOPPED, Ending.CANCELLED])
def test_leaving_or_cancelling_before_any_change_releases_the_lock(simulation, ending):
    cluster, etcdtui = simulation
    user = (
        User().leave_at("first", StepState.WAITING)
        if ending is Ending.STOPPED
        else User().answers("first", UserChoice.STOP)
    )
    finished = etcdtui.run(make_plan(make_removal(gate=CONFIRM_GATE)), user)
    assert (finished.ending, cluster.lock_holders) == (ending, {})


def test_user_who_leaves_while_the_hosts_are_being_locked_leaves_no_lock(simulation):
    cluster, etcdtui = simulation
    user = User()

    def leave_at_first_lock():
        while not cluster.lock_holders:
            etcdtui.runtime.sleep(0.005)
        user.run.leave()

    etcdtui.runtime.start_thread("user", leave_at_first_lock)
    assert etcdtui.run(make_plan(), user).ending is Ending.STOPPED
    cluster.advance(60)
    assert (cluster.lock_holders, cluster.changes) == ({}, [])


def test_new_run_takes_over_the_lock_of_an_abandoned_run_without_a_gap(simulation):
    cluster, etcdtui = simulation
    stop_halfway(etcdtui)
    etcdtui.journal.abandon(JANE, "Everything is moved back.", cluster.now)
    holders = set()

    def watch_lock():
        while "other" not in list_done(cluster):
            holders.add(cluster.lock_holders.get(NODE_1))
            etcdtui.runtime.sleep(0.01)

    etcdtui.runtime.start_thread("john", watch_lock)
    etcdtui.complete(OTHER_PLAN)
    assert (holders, cluster.lock_holders) == ({JANE, "other"}, {})


def test_resumed_run_refreshes_its_lock_while_it_follows_a_job(simulation):
    cluster, etcdtui = simulation
    plan, user = make_plan(make_hanging_job_step(cluster)), User()
    etcdtui.run(plan, user.when(lambda _: cluster.started_jobs, lambda: user.run.leave()))
    left_at = cluster.now
    etcdtui.complete(
        plan,
        User().when(
            lambda _: cluster.hosts[NODE_1].lock.refreshed_at > left_at, cluster.script_failures.clear
        ),
    )
    assert (len(cluster.started_jobs), cluster.lock_holders) == (1, {})


def test_run_can_be_abandoned_only_once_its_command_has_ended_which_releases_its_lock(simulation):
    cluster, etcdtui = simulation
    user = User()
    etcdtui.run(
        make_plan(make_hanging_job_step(cluster)),
        user.when(lambda _: cluster.started_jobs, lambda: user.run.leave()),
    )
    with pytest.raises(NotAllowed, match="still running on masternode2"):
        abandon(etcdtui)
    assert list(cluster.lock_holders) == ALL_NODES and etcdtui.journal.read_run(JANE).is_resumable
    assert (
        explain_run_end(etcdtui.journal, JANE)
        == "it was stopped; one of its commands may still be running on masternode2"
    )
    cluster.script_failures.clear()
    cluster.advance(60)
    abandon(etcdtui)
    assert not cluster.lock_holders


def test_abandoned_run_keeps_its_lock_while_its_command_is_running(simulation):
    """Its host did not answer when the run was abandoned."""
    cluster, etcdtui = simulation
    user = User()
    etcdtui.run(
        make_plan(make_hanging_job_step(cluster)),
        user.when(lambda _: cluster.started_jobs, lambda: user.run.leave()),
    )
    etcdtui.journal.abandon(JANE, "masternode2 is gone.", cluster.now)
    refused = etcdtui.run(OTHER_PLAN)
    assert (refused.ending, list_done(cluster)) == (Ending.REFUSED, [])
    assert "one of its commands may still be running on masternode2" in refused.message
    cluster.script_failures.clear()
    cluster.advance(60)
    etcdtui.complete(OTHER_PLAN)
    assert not cluster.lock_holders


def test_releasing_leftover_locks_reports_the_unreachable_hosts(simulation):
    cluster, etcdtui = simulation
    stop_halfway(etcdtui)
    cluster.hosts[NODE_1].ssh_fault = "silent"
    failures = release_leftover_locks(etcdtui.journal.read_run(JANE), etcdtui.monitor)
    assert (failures, cluster.lock_holders) == (
        {NODE_1: "masternode1 does not answer on port 22."},
        {NODE_1: JANE},
    )


@pytest.mark.parametrize(("kind", "recovery_key"), [("restore", WriteKey.UNDO_RESTORE), ("replace", None)])
def test_lock_of_an_abandoned_run_suggests_undo_only_for_a_restore(simulation, kind, recovery_key):
    cluster, etcdtui = simulation
    record, _ = etcdtui.journal.open_run(make_plan(kind=kind), cluster.now)
    record.close()
    held = Lock(JANE, "jane", "", "prod", 9.0, 9.0)
    assert explain_lock(etcdtui.journal, held).recovery_key is WriteKey.RESUME
    etcdtui.journal.abandon(JANE, "To undo it.", cluster.now)
    assert explain_lock(etcdtui.journal, held).recovery_key is recovery_key


def test_run_has_no_end_reason_until_it_has_finished(simulation):
    _, etcdtui = simulation
    reasons = []
    etcdtui.complete(
        make_plan(),
        User().at(
            "second", StepState.WAITING, lambda: reasons.append(explain_run_end(etcdtui.journal, JANE))
        ),
    )
    assert [*reasons, explain_run_end(etcdtui.journal, JANE)] == ["", "it has ended (done)"]


# -- Unreachable hosts


@pytest.mark.parametrize(
    ("has_api", "is_known", "output"),
    [
        (False, False, "masternode3 is not locked: masternode3 refuses connections on port 22.\n"),
        (False, True, ""),
        (True, True, ""),  # the API reaches it, but it has no debug pod
    ],
)
def test_host_without_ssh_is_not_locked_and_does_not_block_the_run(simulate, has_api, is_known, output):
    cluster, etcdtui = simulate(api=has_api)
    cluster.hosts[NODE_3].ssh_fault = "refused"
    if is_known:
        etcdtui.wait(10)
    holders = []
    finished = etcdtui.complete(
        make_plan(make_removal(), make_call_step(lambda: holders.extend(cluster.lock_holders)))
    )
    assert (holders, etcdtui.user.output) == ([NODE_1, NODE_2], output)
    assert ("could not be released" in finished.message) is not is_known


def test_run_is_refused_if_no_host_can_be_locked(simulation):
    cluster, etcdtui = simulation
    for host in cluster.hosts.values():
        host.ssh_fault = "silent"
    finished = etcdtui.run(make_plan())
    assert finished.ending is Ending.REFUSED
    assert "No host could be locked against other runs. masternode1 does" in finished.message


def test_lock_release_is_retried_when_a_host_is_briefly_unreachable(simulation):
    cluster, etcdtui = simulation
    finished = etcdtui.run(
        make_plan(make_removal(), make_call_step(lambda: setattr(cluster.hosts[NODE_3], "lost_requests", 3)))
    )
    assert (finished.message, cluster.lock_holders) == ("Healthy.", {})


def test_unreleased_lock_is_reported_and_cleared_by_the_next_run(simulation):
    cluster, etcdtui = simulation
    host = cluster.hosts[NODE_3]
    finished = etcdtui.complete(
        make_plan(make_removal(), make_call_step(lambda: setattr(host, "ssh_fault", "silent")))
    )
    assert (
        finished.message
        == "Healthy. The lock on masternode3 could not be released: masternode3 does not answer on port 22."
    )
    assert cluster.lock_holders == {NODE_3: JANE}
    host.ssh_fault = ""
    etcdtui.wait(10)
    etcdtui.complete(OTHER_PLAN)
    assert not cluster.lock_holders


@pytest.mark.parametrize("run", [JANE, "repair-1"])
def test_run_is_as_old_as_its_oldest_lock(simulation, simulate, run):
    cluster, jane = simulation
    _, john = simulate.start_on(cluster, api=False)
    ages, summaries = [], []

    def lose_lock_and_look():
        cluster.advance(240)
        cluster.hosts[NODE_1].lock = None
        cluster.advance(LOCK_REFRESH_INTERVAL + 10)
        view = john.wait(20)
        own_ages = [host.facts.value.lock.age for host in view.hosts]
        ages.extend((min(own_ages), *(lock.age for lock in list_known_locks(view))))
        # The finding describes the most recently refreshed copy, so make that the late one.
        late, *others = sorted(view.hosts, key=lambda host: host.facts.value.lock.age)
        facts = replace(late.facts.value, lock=replace(late.facts.value.lock, seconds_since_refresh=0.0))
        late = replace(late, facts=replace(late.facts, value=facts, read_at=view.now))
        (finding,) = check_locks(replace(view, hosts=(late, *others)), assess_cluster_health(view))
        summaries.append(finding.summary)

    jane.complete(make_plan(run=run), User().at("second", StepState.WAITING, lose_lock_and_look))
    newest, *shown = ages
    assert newest < 240 < min(shown)
    assert summaries[0].endswith(f", for {format_duration(max(shown))}.")
