"""The quorum restore, which continues with the data of a surviving member and needs no backup."""

from contextlib import nullcontext
from dataclasses import replace
from typing import Any, cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.storage.surviving_data import DataPosition, Survivor
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.engine.procedure import HostJob, StepContext
from etcdtui.procedures.restore import quorum_plan
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.steps import quorum_script
from etcdtui.procedures.restore.survivor_choice import describe_usual_loss
from etcdtui.procedures.states import GateKind
from tests.support.clusters.views import (
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
)
from tests.support.procedures.fakes import FakeContext, FakeRunner
from tests.support.records import rebuild_from_record
from tests.support.restore.builders import (
    list_step_keys,
    make_backup_copy,
    make_restore_survey,
    make_survivors,
    make_view_without_quorum,
)
from tests.support.restore.etcdctl_responses import format_endpoint_status, format_member_list
from tests.support.restore.quorum_builders import make_quorum_decision, make_quorum_plan, make_quorum_survey

# -- what is planned


def test_quorum_restore_uses_the_newest_data_and_needs_no_backup() -> None:
    restore_plan = make_quorum_plan(make_quorum_survey(900, 950, 900))
    decision = restore_plan.decision
    assert decision.recovery.host == "masternode2" and decision.revision == 950 and decision.accept == ()
    assert decision.lost == "any writes still in the survivor's WAL"
    assert restore_plan.kind == "quorum-restore" and restore_plan.needs_locks
    assert {"prove", "deliver", "fresh"}.isdisjoint(list_step_keys(restore_plan))
    assert "two outages" in restore_plan.outage.when
    run = restore_plan.get_step("restore")
    assert isinstance(run.action, HostJob) and run.argv == ("sudo", "-n", "/usr/local/bin/quorum-restore.sh")
    gate = restore_plan.get_step("begin").gate
    assert gate.kind is GateKind.PHRASE and gate.phrase == "prod goes on from masternode2"
    assert not run.skippable and all(step.duration > 0 for step in restore_plan.steps)


@pytest.mark.parametrize(
    ("seconds_later", "refusal"),
    [(-60, None), (60, "was written later"), (None, "may have been written later")],
)
def test_survivor_must_be_named_unless_it_is_known_to_be_newer_than_replaced_data(seconds_later, refusal):
    survey = make_quorum_survey(900, 950, 900)
    survivor = survey.survivors[1]
    written_at = seconds_later and survivor.last_write_time + seconds_later
    survey = replace(
        survey, moved=(replace(survivor, is_moved=True, foreign=True, last_write_time=written_at),)
    )
    with pytest.raises(NotAllowed, match=refusal) if refusal else nullcontext():
        make_quorum_decision(survey)
    assert make_quorum_decision(survey, "masternode2").recovery.host == "masternode2"


@pytest.mark.parametrize("is_peer_dated", [True, False])
def test_survivor_without_a_time_is_dated_by_its_peers_and_leads_to_no_undo(is_peer_dated):
    survey = make_quorum_survey(900, 950, 900)
    first, survivor, _ = (
        replace(data, position=replace(data.position, members=(1, 2, 3))) for data in survey.survivors
    )
    old = replace(survivor, is_moved=True, foreign=True, last_write_time=first.last_write_time - 90 * 86400)
    peer = first if is_peer_dated else replace(first, last_write_time=None)
    survivor = replace(survivor, last_write_time=None)
    survey = replace(make_quorum_survey(surviving=(peer, survivor)), moved=(old,))
    with nullcontext() if is_peer_dated else pytest.raises(NotAllowed) as refusal:
        assert make_quorum_decision(survey).recovery.host == "masternode2"
    assert is_peer_dated or "undo" not in refusal.value.hint


def test_discarding_newer_data_of_another_member_requires_a_typed_phrase() -> None:
    decision = make_quorum_decision(make_quorum_survey(900, 950, 900), "masternode1")
    assert [a.phrase for a in decision.accept] == ["lose 50 revisions"] and decision.lost.startswith(
        "50 revisions of masternode2, and "
    )
    assert (
        "1 revision of masternode2"
        in make_quorum_decision(make_quorum_survey(900, 901, 900), "masternode1").lost
    )
    raised = make_quorum_decision(make_quorum_survey(900, 1_000_000_950, 900), "masternode1").lost
    assert "revisions (including those that a restore skipped) of masternode2" in raised


def test_unreachable_host_must_be_accepted_as_lost_and_confirmed_as_off() -> None:
    silent = replace(
        make_host_view(2), link=Reading(None, None, SourceFailure(Fault.SILENT, "No answer."), 1.0)
    )
    surviving = (
        Survivor("masternode1", "masternode1", True, DataPosition(1000, 900, 7)),
        Survivor("masternode2", "masternode2", error="No answer."),
        Survivor("masternode3", "masternode3", False, DataPosition(990, 890, 7)),
    )
    view = make_view_without_quorum(hosts=(make_host_view(1), silent, make_host_view(3)))
    restore_plan = make_quorum_plan(
        make_quorum_survey(view=view, surviving=surviving, reports={2: "No answer."})
    )
    decision = restore_plan.decision
    assert decision.recovery.host == "masternode1"
    assert [a.phrase for a in decision.accept] == ["go on without masternode2"]
    assert restore_plan.get_step("off masternode2").gate.phrase == "masternode2 is off"
    view = make_view_without_quorum(
        hosts=(make_host_view(1), silent, replace(silent, name="masternode3", address="192.168.50.13"))
    )
    surviving = (surviving[0], surviving[1], Survivor("masternode3", "masternode3", error="No answer."))
    restore_plan = make_quorum_plan(
        make_quorum_survey(view=view, surviving=surviving, reports={2: "No answer.", 3: "No answer."})
    )
    phrases = [a.phrase for a in restore_plan.decision.accept]
    assert phrases == ["go on without masternode2 and masternode3"]
    assert (
        "does not wait for masternode2 and masternode3" in restore_plan.get_step("redeploy etcd").explanation
    )
    assert restore_plan.get_step("members").title == "Check the member on masternode1"
    assert (
        restore_plan.get_step("members").explanation
        == "It is the only member until the other hosts are back."
    )


def test_quorum_restore_needs_no_data_loss_confirmation_for_a_host_without_data() -> None:
    surviving = (
        Survivor("masternode1", "masternode1", True, DataPosition(1000, 900, 7)),
        Survivor("masternode2", "masternode2", error="There is no database.", has_no_data=True),
        Survivor("masternode3", "masternode3", False, DataPosition(990, 890, 7)),
    )
    decision = make_quorum_decision(make_quorum_survey(surviving=surviving))
    assert decision.accept == () and decision.lost.startswith("any last writes that only masternode2 had")


def test_no_step_of_a_quorum_restore_mentions_a_backup() -> None:
    restore_plan = make_quorum_plan(make_quorum_survey(900, 950, 900))
    texts = {
        step.key: f"{step.explanation} {step.goal and step.goal.alternatives}".replace("etcd-backup", "")
        for step in restore_plan.steps
    }
    assert [key for key, text in texts.items() if "the backup" in text or "cluster-backup" in text] == []
    assert "script" not in texts["safe"], "quorum-restore.sh keeps no copy"


def test_quorum_restore_is_refused_for_a_cluster_with_quorum() -> None:
    with pytest.raises(NotAllowed, match="prod has quorum"):
        make_quorum_plan(make_quorum_survey(view=make_healthy_view()))


def test_quorum_restore_is_refused_if_the_cluster_may_still_have_quorum() -> None:
    """A single confirmed read shows a quorum, even if too few members are reachable from here."""
    with pytest.raises(NotAllowed, match=r"prod has quorum, .* still serves quorum reads"):
        make_quorum_plan(
            make_quorum_survey(
                view=make_healthy_view(
                    endpoints=(make_endpoint(1), make_down_endpoint(2), make_down_endpoint(3))
                )
            )
        )
    silent = SourceFailure(Fault.NOT_QUERIED, "Nobody asked.")
    unasked = (
        make_endpoint(n, status=Reading(None, None, silent), reads=Reading(None, None, silent))
        for n in (1, 2, 3)
    )
    with pytest.raises(NotAllowed, match="unknown whether prod has quorum"):
        make_quorum_plan(make_quorum_survey(view=make_healthy_view(endpoints=tuple(unasked), api=Reading())))


@pytest.mark.parametrize("running", [{2}, set()])
def test_survivor_without_the_script_has_its_database_restored(running: set[int]) -> None:
    plan = make_quorum_plan(
        make_quorum_survey(900, 950, 900, running=frozenset(running), without_script=frozenset({2}))
    )
    lost = "any writes still in the survivor's WAL"
    assert (plan.kind, plan.decision.recovery.host, plan.decision.lost) == ("restore", "masternode2", lost)
    keys = list_step_keys(plan)
    ordered = [
        "prove",
        "deliver",
        "begin",
        "stop etcd masternode2",
        "safe",
        "prove stopped",
        "raise",
        "restore",
    ]
    assert sorted(ordered, key=keys.index) == ordered and "fresh" not in keys
    assert plan.decision.backup.snapshot.name < plan.decision.raised_snapshot.rpartition("/")[2]


def test_quorum_restore_is_refused_on_an_unknown_host() -> None:
    with pytest.raises(NotAllowed, match="elsewhere is not a host of prod"):
        make_quorum_plan(make_quorum_survey(), "elsewhere")


def test_quorum_restore_is_refused_if_no_host_has_data() -> None:
    bare = tuple(
        Survivor(f"masternode{n}", f"masternode{n}", error="There is none.", has_no_data=True)
        for n in (1, 2, 3)
    )
    with pytest.raises(NotAllowed, match="no usable data from this cluster: There is none"):
        make_quorum_plan(make_quorum_survey(surviving=bare))


def test_quorum_restore_plan_is_rebuilt_identically_from_the_journal() -> None:
    restore_plan = make_quorum_plan(make_quorum_survey(900, 950, 940), "masternode3")
    again = rebuild_from_record(restore_plan)
    assert [(s.key, s.host, s.argv, s.gate) for s in again.steps] == [
        (s.key, s.host, s.argv, s.gate) for s in restore_plan.steps
    ]


# -- the advice


@pytest.mark.parametrize(
    ("backup", "prefers_survivor"),
    [
        ({"revision": 949}, True),
        ({"revision": 950}, False),
        ({"revision": 950, "dirty": True}, True),
        ({"revision": 951}, False),
        ({"revision": 951, "dirty": True}, False),
    ],
)
def test_survivor_comes_first_unless_a_backup_keeps_as_much(backup: dict, prefers_survivor: bool) -> None:
    survey = make_restore_survey(make_backup_copy(**backup), surviving=make_survivors(900, 950, 900))
    advice = advise_on_survey(survey)
    assert advice.survivor_offer.survivor.name == "masternode2"
    assert advice.prefers_survivor == prefers_survivor
    offer = advice.alternatives[-1].description
    assert offer.startswith("Continue from masternode2. You lose") and "deletion or a corruption" in offer


def test_advice_says_why_surviving_data_cannot_be_used() -> None:
    learner = replace(make_survivors(900, 900, 900)[0], is_learner=True)
    advice = advise_on_survey(make_quorum_survey(surviving=(learner,)))
    assert advice.survivor_offer is None and "masternode1: it is a learner" in advice.unusable_data_reason


@pytest.mark.parametrize(("revision", "is_offered"), [(950, True), (900, False)])
def test_data_that_was_moved_aside_is_the_survivor_only_if_it_is_newer(
    revision: int, is_offered: bool
) -> None:
    moved = replace(
        make_survivors(revision, 1, 1, running=frozenset())[0], is_moved=True, path="/old/snap/db"
    )
    advice = advise_on_survey(
        replace(make_quorum_survey(surviving=make_survivors(900, 900, 900)), moved=(moved,))
    )
    assert (advice.survivor_offer.survivor == moved) is is_offered


# -- checks


def test_verification_fails_if_the_restored_etcd_has_a_lower_revision_or_other_members(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    decision = make_quorum_decision(make_quorum_survey(900, 950, 900))
    runner = FakeRunner("masternode2")
    monkeypatch.setattr(quorum_script, "find_recovery_etcd_access", lambda decision, context: ClientAccess())
    runner.on("member", "list", out=format_member_list("masternode2"))
    runner.on("etcdtui-discarded-entries", status=1)
    runner.on("etcdtui-pod-state", out="state\nkubelet active\nclock 5\nend\n")
    step = quorum_plan.build("q", "prod", decision, ()).get_step("etcd")
    assert step.goal is not None
    context = cast(StepContext, FakeContext(make_healthy_view(), runner))
    runner.on("endpoint", "status", out=format_endpoint_status(cast(Any, decision), revision=960))
    assert "Lost: any writes still in the survivor's WAL" in step.goal.check(context).reason
    lossy_goal = (
        quorum_plan.build(
            "q", "prod", make_quorum_decision(make_quorum_survey(900, 950, 970), "masternode2"), ()
        )
        .get_step("etcd")
        .goal
    )
    assert (
        lossy_goal is not None
        and "Lost: 20 revisions of masternode3, and" in lossy_goal.check(context).reason
    )
    runner.on("endpoint", "status", out=format_endpoint_status(cast(Any, decision), revision=949))
    assert not step.goal.check(context).allowed and "not the same data" in step.goal.check(context).reason
    runner.on("member", "list", out=format_member_list("masternode9"))
    assert "should be the only member" in step.goal.check(context).reason


def test_loss_is_called_small_without_a_condition_only_if_no_database_can_be_newer() -> None:
    survey = make_quorum_survey(900, 950, 900)
    behind, newest, _ = survey.survivors
    known = describe_usual_loss(survey, newest)
    assert known.startswith("No member has a newer database") and "acknowledged writes" in known
    assert describe_usual_loss(survey, behind) == ""
    unread = Survivor("masternode3", "masternode3", error="It does not answer.")
    survey = make_quorum_survey(surviving=(behind, newest, unread))
    assert survey.data.unknown_backups and describe_usual_loss(survey, newest) == ""
    survey = make_restore_survey(make_backup_copy(), surviving=(behind, newest, unread))
    assert "If the survivor was up to date" in describe_usual_loss(survey, newest)
