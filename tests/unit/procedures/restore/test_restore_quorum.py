"""The quorum restore, which continues with the data of a surviving member and needs no backup."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.advice.restore_advice import advise_restore
from etcdtui.model.advice.surviving_data import DataPosition, Survivor
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import HostJob, StepContext
from etcdtui.procedures.restore import quorum_plan, undo_plan
from etcdtui.procedures.restore.decision import QuorumDecision
from etcdtui.procedures.restore.steps import quorum_script
from etcdtui.procedures.restore.steps.run_script import make_safety_copy_steps
from etcdtui.procedures.restore.survey import Survey
from etcdtui.procedures.states import GateKind
from tests.procedures import FakeRunner, FakeWorld
from tests.support.records import rebuild_from_record, store
from tests.support.restore.back import member_list, status
from tests.support.restore.etcd_alone import newest, stopped_by
from tests.support.restore.plan import keys, lost
from tests.support.restore.quorum import decided, plan, seen
from tests.support.restore.steps import Place, place
from tests.support.restore.undo import OLD, carry_out, mark, old_again, run_of
from tests.views import endpoint, gone, healthy, host

__all__ = ["newest", "place"]


# -- what is planned


def test_the_newest_data_goes_on_and_no_backup_is_needed() -> None:
    made = plan(seen(900, 950, 900))
    told = made.decision
    assert told.recovery.host == "masternode2" and told.revision == 950 and told.accept == ()
    assert told.lost == "nothing: masternode2 has the newest data"
    assert made.kind == "quorum-restore" and made.needs_locks
    assert [k for k in keys(made) if not k.startswith(("stop", "aside"))] == [
        *("check", "no rollout", "begin", "safe", "restore", "etcd", "api"),
        *("asking", "approve client", "nodes", "approve serving"),
        *("guard off", "redeploy etcd", "members", "guard on", "stable"),
        *("approve late", "whole", "write", "past", "watchers"),
    ]
    assert keys(made).index("aside masternode3") < keys(made).index("stop etcd masternode2")
    run = made.get_step("restore")
    assert isinstance(run.action, HostJob) and run.argv == ("sudo", "-n", "/usr/local/bin/quorum-restore.sh")
    assert run.gate.kind is GateKind.PHRASE and run.gate.phrase == "prod goes on from masternode2"
    assert not run.skippable and all(step.duration > 0 for step in made.steps)


def test_data_of_others_that_is_newer_has_to_be_given_up_in_so_many_words() -> None:
    told = decided(seen(900, 950, 900), "masternode1")
    assert [a.phrase for a in told.accept] == [
        "lose 50 revisions"
    ] and told.lost == "50 revisions of masternode2"
    assert "1 revision of masternode2" in decided(seen(900, 901, 900), "masternode1").lost
    raised = decided(seen(900, 1_000_000_950, 900), "masternode1").lost
    assert "revisions (including those that a restore skipped) of masternode2" in raised
    without = decided(seen(900, 950, 900, without=frozenset({2})))
    assert without.recovery.host in ("masternode1", "masternode3") and without.accept[0].key == "newer"


def test_data_that_nobody_sees_has_to_be_accepted_and_its_host_to_be_off() -> None:
    silent = replace(host(2), link=Reading(None, None, Problem(Fault.SILENT, "No answer."), 1.0))
    found = (
        Survivor("masternode1", "masternode1", True, DataPosition(1000, 900, 7)),
        Survivor("masternode2", "masternode2", error="No answer."),
        Survivor("masternode3", "masternode3", False, DataPosition(990, 890, 7)),
    )
    view = lost(hosts=(host(1), silent, host(3)))
    made = plan(seen(view=view, found=found, reports={2: "No answer."}))
    told = made.decision
    assert told.recovery.host == "masternode1"
    assert [a.phrase for a in told.accept] == ["go on without masternode2"]
    assert made.get_step("off masternode2").gate.phrase == "masternode2 is off"
    view = lost(hosts=(host(1), silent, replace(silent, name="masternode3", address="192.168.50.13")))
    found = (found[0], found[1], Survivor("masternode3", "masternode3", error="No answer."))
    made = plan(seen(view=view, found=found, reports={2: "No answer.", 3: "No answer."}))
    phrases = [a.phrase for a in made.decision.accept]
    assert phrases == ["go on without masternode2 and masternode3"]
    assert "does not wait for masternode2 and masternode3" in made.get_step("redeploy etcd").explanation
    assert made.get_step("members").title == "Check the member on masternode1"
    assert made.get_step("members").explanation == "It is the only member until the other hosts are rebuilt."


def test_a_host_without_data_has_nothing_to_be_given_up() -> None:
    found = (
        Survivor("masternode1", "masternode1", True, DataPosition(1000, 900, 7)),
        Survivor("masternode2", "masternode2", error="There is no database.", has_no_data=True),
        Survivor("masternode3", "masternode3", False, DataPosition(990, 890, 7)),
    )
    told = decided(seen(found=found))
    assert told.accept == () and told.lost == "nothing: masternode1 has the newest data"


def test_no_step_speaks_of_a_backup_from_which_nothing_is_restored() -> None:
    made = plan(seen(900, 950, 900))
    told = {
        step.key: f"{step.explanation} {step.goal and step.goal.alternatives}".replace("etcd-backup", "")
        for step in made.steps
    }
    assert [key for key, said in told.items() if "the backup" in said or "cluster-backup" in said] == []
    assert "script" not in told["safe"], "quorum-restore.sh keeps no copy"


def test_a_cluster_with_its_quorum_needs_none() -> None:
    with pytest.raises(NotAllowed, match="prod has quorum"):
        plan(seen(view=healthy()))


def test_a_cluster_that_may_have_its_quorum_needs_none_either() -> None:
    """A single confirmed read shows a quorum, even if too few members are reachable from here."""
    with pytest.raises(NotAllowed, match=r"prod has quorum, .* still serves quorum reads"):
        plan(seen(view=healthy(endpoints=(endpoint(1), gone(2), gone(3)))))
    silent = Problem(Fault.NOT_QUERIED, "Nobody asked.")
    unasked = (
        endpoint(n, status=Reading(None, None, silent), reads=Reading(None, None, silent)) for n in (1, 2, 3)
    )
    with pytest.raises(NotAllowed, match="unknown whether prod has quorum"):
        plan(seen(view=healthy(endpoints=tuple(unasked), api=Reading())))


def test_an_older_release_has_no_such_script_and_is_told_what_else_would_do() -> None:
    with pytest.raises(NotAllowed) as refused:
        plan(seen(without=frozenset({1, 2, 3})))
    assert "it lacks quorum-restore.sh or its pod" in str(refused.value)
    assert "4.18" in refused.value.hint and "restore a backup" in refused.value.hint
    with pytest.raises(NotAllowed, match="elsewhere is not a host of prod"):
        plan(seen(), "elsewhere")


def test_a_host_without_data_of_this_cluster_does_not_go_on() -> None:
    bare = tuple(Survivor(f"masternode{n}", f"masternode{n}", error="There is none.") for n in (1, 2, 3))
    with pytest.raises(NotAllowed, match="no usable data from this cluster: There is none"):
        plan(seen(found=bare))


def test_it_is_made_again_from_its_record_step_by_step() -> None:
    made = plan(seen(900, 950, 940), "masternode3")
    again = rebuild_from_record(made)
    assert [(s.key, s.host, s.argv, s.gate) for s in again.steps] == [
        (s.key, s.host, s.argv, s.gate) for s in made.steps
    ]


# -- the advice


def test_the_adviser_offers_it_where_the_newest_data_has_the_script() -> None:
    def said(told: Survey) -> str:
        shown = replace(told.view, endpoints=(gone(1), gone(2), gone(3)))
        return " ".join(
            way.description
            for way in advise_restore(shown, told.survivors, (), told.hosts_with_quorum_restore).alternatives
        )

    assert "Quorum restore from masternode2" in said(seen(900, 950, 900))
    assert "is on masternode1 and masternode3" in said(seen(900, 950, 900, without=frozenset({2})))
    assert "Quorum restore" not in said(seen(900, 950, 900, without=frozenset({1, 2, 3})))


# -- checks and undo


def quorum(place: Place) -> QuorumDecision:
    base = place.decided
    told: dict[str, Any] = {
        name: getattr(base, name)
        for name in (
            "cluster",
            "stamp",
            "recovery",
            "others",
            "waiting_pods",
            "moved_manifests",
            "moved_data",
            "data_size",
        )
    }
    return QuorumDecision(**told, lost="Nothing is lost.", etcd_only=True, revision=4)


def run_step(place: Place) -> list[str]:
    """Return the reasons of the prechecks that block the script."""
    step = next(s for s in quorum_plan.build("q", "prod", quorum(place), ()).steps if s.key == "restore")
    return [v.reason for check in step.prechecks if not (v := check(place.context)).allowed]


def stopped(place: Place) -> None:
    place.runs()
    for step in quorum_plan.build("q", "prod", quorum(place), ()).steps:
        if step.key.startswith(("stop", "aside", "safe")):
            subprocess.run(step.argv, capture_output=True, check=True)


def test_the_script_runs_only_on_data_that_is_there(newest: Place) -> None:
    stopped(newest)
    assert run_step(newest) == []
    data = newest.one.at("/var/lib/etcd/member")
    data.rename(data.with_name("elsewhere"))
    assert any("etcd would start empty" in said for said in run_step(newest))


def test_nor_while_a_host_that_is_said_to_be_off_answers(newest: Place) -> None:
    stopped(newest)
    newest.decided = replace(newest.decided, others=(replace(newest.other, reached=False),))
    said = run_step(newest)
    assert len(said) == 1 and "masternode2 responds over SSH again" in said[0]


def test_an_etcd_with_less_than_its_data_had_is_not_its_data(monkeypatch: pytest.MonkeyPatch) -> None:
    told = decided(seen(900, 950, 900))
    runner = FakeRunner("masternode2")
    monkeypatch.setattr(quorum_script, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    runner.on("member", "list", out=member_list("masternode2"))
    step = quorum_plan.build("q", "prod", told, ()).get_step("etcd")
    assert step.goal is not None
    context = cast(StepContext, FakeWorld(healthy(), runner))
    runner.on("endpoint", "status", out=status(cast(Any, told), revision=960))
    assert "No data is lost" in step.goal.check(context).reason
    given = (
        quorum_plan.build("q", "prod", decided(seen(900, 950, 970), "masternode2"), ()).get_step("etcd").goal
    )
    assert given is not None and "Lost: 20 revisions of masternode3." in given.check(context).reason
    runner.on("endpoint", "status", out=status(cast(Any, told), revision=949))
    assert not step.goal.check(context).allowed and "not the same data" in step.goal.check(context).reason
    runner.on("member", "list", out=member_list("masternode9"))
    assert "should be the only member" in step.goal.check(context).reason


def test_the_way_back_knows_it_and_the_hosts_own_script(newest: Place) -> None:
    """The original data comes from the safety copy, and what etcd wrote since is kept."""
    mark(newest)
    stopped(newest)
    assert Path(stopped_by(newest.two), "etcd-pod.yaml").exists()
    one = newest.one
    one.at("/var/lib/etcd/member/old").write_text("written on")
    one.at("/etc/kubernetes/manifests/etcd-pod.yaml").write_text("quorum restore pod")
    run = replace(
        run_of(newest, ["stop etcd masternode2", "safe", "restore"]),
        kind="quorum-restore",
        parameters=store(quorum(newest)),
    )
    made = undo_plan.plan_undo(run, procedure_id="undo-1", stamp="20260921-160000")
    assert made.title == "Undo the quorum restore on masternode1"
    assert not any("kube-apiserver" in step.key for step in made.steps)
    carry_out(newest, made)
    for each in (one, newest.two):
        assert each.at("/var/lib/etcd/member/old").read_text() == OLD
    old_again(newest.two)
    assert one.at("/etc/kubernetes/manifests/etcd-pod.yaml").read_text() == "etcd"
    assert one.at("/var/lib/etcd-restore-20260921-160000/old").read_text() == "written on"
    again = rebuild_from_record(made)
    assert [(s.key, s.argv) for s in again.steps] == [(s.key, s.argv) for s in made.steps]


def test_the_way_back_before_the_script_ran_moves_the_data_nowhere(newest: Place) -> None:
    mark(newest)
    stopped(newest)
    run = replace(
        run_of(newest, ["stop etcd masternode2", "safe"]),
        kind="quorum-restore",
        parameters=store(quorum(newest)),
    )
    carry_out(newest, undo_plan.plan_undo(run, procedure_id="undo-1", stamp="20260921-160000"))
    old_again(newest.one)
    old_again(newest.two)
    assert make_safety_copy_steps(quorum(newest))[1].already_done is not None
