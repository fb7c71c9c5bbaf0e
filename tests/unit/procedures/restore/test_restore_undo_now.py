"""What an undo checks in the current cluster: running jobs, unknown members, and quorum."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.model.advice.risks import AcceptableRisk
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import NEXT_STEPS_FACT, Procedure, StepContext
from etcdtui.procedures.engine.unfinished_jobs import list_unfinished_jobs
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.undo_steps import make_wait_for_old_cluster_step
from etcdtui.remote.runner import Runner
from tests.procedures import FakeRunner
from tests.restoring import Node, Restoring
from tests.support.records import rebuild_from_record
from tests.support.restore.steps import Place, place
from tests.support.restore.undo import run_of
from tests.views import endpoint, gone, healthy

__all__ = ["place"]

BEGUN = 1_000.0


def entry(kind: str, at: float = BEGUN, **facts: Any) -> JournalEntry:
    return JournalEntry("r", at, kind, "restore", facts)


def command(job: str) -> JournalEntry:
    return entry("command", host="masternode1", job=job, directory="/var/tmp/etcdtui", argv=["/script", "/b"])


LOST = [command("one"), entry("started")]
SECOND = [command("one"), entry("ended", status=1), entry("attempt", number=2), command("one-2")]


def run_with(place: Place, entries: Sequence[JournalEntry]) -> RunRecord:
    first = run_of(place, ["stop etcd masternode2"])
    return replace(first, entries=(*first.entries[:-2], *entries, *first.entries[-2:]))


def plan(run: RunRecord, runner: Any = None, view: ClusterView | None = None) -> Procedure:
    def runner_of(host: str) -> Runner:
        return cast(Runner, runner)

    return undo_plan.plan_undo(
        run,
        procedure_id="undo-1",
        stamp="20260921-160000",
        view=view,
        get_runner=runner_of if runner else None,
    )


# -- jobs


@pytest.mark.parametrize(("entries", "job"), [(LOST, "one"), (SECOND, "one-2")])
def test_a_job_that_lives_holds_the_way_back_whatever_an_earlier_attempt_came_to(
    place: Place, entries: Sequence[JournalEntry], job: str
) -> None:
    run, node = run_with(place, entries), Node("masternode1", jobs={job: "running"})
    assert [one.job.id for one in list_unfinished_jobs(run.entries)] == [job]
    with pytest.raises(NotAllowed, match=f"still running on masternode1 as job {job}"):
        plan(run, node)
    made = plan(run)  # the host was not queried, so the precheck queries it
    place.world.runners = cast(Any, {"masternode1": node})
    check = made.get_step("begin").prechecks[0]
    assert not check(place.context).allowed
    again = rebuild_from_record(made)
    assert not again.get_step("begin").prechecks[0](place.context).allowed
    node.jobs[job] = "ended"
    assert check(place.context).allowed


@pytest.mark.parametrize("became", ["vanished", "absent", "ended"])
def test_a_job_that_is_gone_is_no_obstacle(place: Place, became: str) -> None:
    made = plan(run_with(place, LOST), Node("masternode1", jobs={"one": became}))
    place.world.runners = cast(Any, {"masternode1": Node("masternode1", jobs={"one": became})})
    assert made.get_step("begin").prechecks[0](place.context).allowed


def test_a_host_that_does_not_answer_lets_it_be_planned_but_not_begun(place: Place) -> None:
    runner = FakeRunner("masternode1")
    runner.on("etcdtui-job", raises=Unreachable("masternode1: no route to host."))
    made = plan(run_with(place, LOST), runner)
    place.world.runners = {"masternode1": runner}
    with pytest.raises(Unreachable):
        made.get_step("begin").prechecks[0](place.context)


# -- members added since the restore


def test_a_member_that_the_restore_did_not_stop_would_go_on_beside_the_old_cluster(place: Place) -> None:
    ended = [command("one"), entry("ended", status=0)]
    view = healthy()  # of three members; the restore knows two hosts
    view = replace(view, members=replace(view.members, read_at=BEGUN + 60))
    with pytest.raises(NotAllowed, match="masternode3 is a member of the restored cluster"):
        plan(run_with(place, ended), view=view)
    made = plan(run_with(place, ended))
    place.world.shown = view
    verdict = made.get_step("begin").prechecks[1](place.context)
    assert not verdict.allowed and "form a second cluster" in verdict.reason
    # A member list from before the script says nothing about the restored cluster.
    plan(run_with(place, ended), view=replace(view, members=replace(view.members, read_at=BEGUN - 60)))
    plan(run_with(place, ended), view=replace(view, members=Reading()))
    plan(run_with(place, []), view=view)  # nothing was restored: they are all of the old cluster
    assert view.members.value is not None
    two = replace(view.members.value, members=view.members.value.members[:2])
    plan(run_with(place, ended), view=replace(view, members=replace(view.members, value=two)))


def test_what_is_typed_is_asked_with_the_age_of_the_restore(place: Place) -> None:
    made = plan(run_with(place, [command("one"), entry("ended", status=0)]))
    ask = made.get_step("begin").make_gate
    assert ask is not None
    place.world.now = lambda: BEGUN + 3 * 86400 + 3600  # type: ignore[method-assign]
    gate = ask(place.context)
    assert "which was run 3 d 1 h ago" in gate.prompt and gate.phrase == made.get_step("begin").gate.phrase


# -- the quorum


def test_where_no_quorum_was_known_that_every_etcd_runs_is_enough(tmp_path: Path) -> None:
    hosts = Restoring(tmp_path)
    hosts.context.shown = healthy(endpoints=(endpoint(1), gone(2), gone(3)))
    before = hosts.decided
    context = cast(StepContext, hosts.context)
    step = make_wait_for_old_cluster_step(before)
    assert step.goal is not None
    verdict = step.goal.check(context)
    assert verdict.allowed and "still without quorum" in verdict.reason
    del hosts.two.paths["/etc/kubernetes/manifests/etcd-pod.yaml"]
    assert step.goal.check(context).reason == "etcd on masternode2 is not running yet."
    answers = replace(
        before, accept=(AcceptableRisk("answers", "The cluster answers", "It does.", "take prod back"),)
    )
    had = make_wait_for_old_cluster_step(answers).goal
    assert had is not None and "No quorum yet" in had.check(context).reason


def test_clients_that_watched_the_restored_cluster_are_to_be_restarted(tmp_path: Path) -> None:
    hosts = Restoring(tmp_path)
    context = cast(StepContext, hosts.context)
    hosts.context.shown = healthy()
    before = replace(hosts.decided, etcd_only=True)
    never, ran = (
        make_wait_for_old_cluster_step(before).goal.check,
        make_wait_for_old_cluster_step(before, script_ran=True).goal.check,
    )
    assert never is not None and ran is not None and not never(context).facts
    verdict = ran(context)
    assert verdict.allowed and "Clients may still hold the state of the restored cluster" in verdict.reason
    first, *others = verdict.facts[NEXT_STEPS_FACT]
    assert "sudo crictl stop" in first, "the API servers were not stopped with etcd"
    assert any("systemctl restart kubelet" in one for one in others)
    verdict = cast(Any, make_wait_for_old_cluster_step(hosts.decided, script_ran=True).goal).check(context)
    assert not any("crictl" in one for one in verdict.facts[NEXT_STEPS_FACT])


# -- hosts without data


def test_a_host_that_had_no_data_gets_none_of_the_restored_cluster(place: Place) -> None:
    said = {"state": "done", "sentence": "There is no data of etcd on masternode2."}
    ran = [command("one"), entry("ended", status=0)]
    made = plan(run_with(place, [JournalEntry("r", 1.0, "state", "aside masternode2", said), *ran]))
    keys = [step.key for step in made.steps]
    assert "data masternode1" in keys and "data masternode2" not in keys
    assert (
        "manifest etcd masternode2" in keys and len(made.get_step("manifest etcd masternode2").prechecks) == 1
    )
    again = rebuild_from_record(made)
    assert [step.key for step in again.steps] == keys


def test_what_came_after_the_script_is_never_taken_for_the_data_of_before(place: Place) -> None:
    made = plan(run_with(place, [command("one"), entry("ended", status=0)]))
    argv = made.get_step("data masternode2").argv
    data = f"{place.two.root}/var/lib/etcd"
    kept = (f"{data}/member-restore-20260921-143000", f"{data}-restore-20260921-143000")
    assert argv[-3:] == (f"{data}/member", *kept)
