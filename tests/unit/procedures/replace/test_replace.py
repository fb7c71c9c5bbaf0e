"""Every kind of member replacement, from the plan to the report, with fake hosts and a fake API."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.errors import DatabaseFull, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.key_hashes import HashResponse, compare_key_hashes
from etcdtui.model.cluster.view import EndpointView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import HostCommand
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.move_aside import build_move_command
from etcdtui.procedures.registry import rebuild_procedure
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.support.clusters.views import NOW, make_down_endpoint, make_endpoint, make_member
from tests.support.procedures.fake_replacement import (
    ConfirmingUser,
    FakeApi,
    FakeReplacementCluster,
    make_view_with_member_down,
)
from tests.support.procedures.fakes import FakeJobs, FakeUser, run_procedure
from tests.support.records import record_plan


def run_replacement(context: FakeReplacementCluster, journal: Journal) -> tuple[Finished, FakeUser]:
    return run_procedure(context.plan(), journal, context=context, user=ConfirmingUser())


def list_done_steps(user: FakeUser) -> list[str]:
    return [step for step, state in user.states if state is StepState.DONE]


def get_done_message(user: FakeUser, step: str) -> str:
    return next(
        e.message
        for e in reversed(user.events)
        if isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE
    )


def list_changes(context: FakeReplacementCluster) -> list[str]:
    """Return the changes to hosts and to the member list, in order."""
    member_verbs = ("remove", "add", "promote")
    return [
        next((verb for verb in member_verbs if verb in argv), argv[-1].rpartition("/")[2])
        for argv in context.write_commands
    ]


def test_member_of_a_lost_machine_is_replaced_with_a_new_machine(tmp_path: Path) -> None:
    context = FakeReplacementCluster()
    finished, user = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    assert list_done_steps(user) == [
        "state",
        *("right one", "guard off", "remove", "old node", "secrets"),
        *("machine old", "machine shown", "machine new"),
        *("host", "csr client", "registers", "csr serving", "node"),
        *("scale", "csr late", "guard on", "whole", "hash", "static pods"),
        "report",
    ]
    assert list_changes(context) == ["remove"]
    assert [w for w in context.fake_api.writes if w[0] != "patch"] == [
        ("delete", "masternode3"),
        ("delete", "etcd-peer-masternode3"),
        ("delete", "etcd-serving-masternode3"),
        ("delete", "etcd-serving-metrics-masternode3"),
        ("delete", "prod-master-2"),
        ("create", "prod-master-3"),
    ]
    assert not context.fake_api.is_guard_off
    assert "masternode3 (a3) was replaced by masternode4 (b4)" in finished.message
    assert "checked masternode1 and masternode2" in get_done_message(user, "remove")
    assert "tolerates 1 failure" in get_done_message(user, "whole")
    assert get_done_message(user, "hash") == "All 3 members hold identical keys at revision 900."
    assert "m6i.xlarge" in user.output and "providerID" not in user.output
    gate = next(q.gate for q in user.questions if q.step == "machine new")
    assert gate is not None and "press d to see it in full" in gate.facts[0][1]
    record = Journal(tmp_path).read_run("replace-1")
    skipped = next(e for e in record.entries if e.step == "backup" and e.get_text("state") == "skipped")
    assert skipped.get_text("sentence") == "Skipped: the last one is good enough"
    assert "# masternode3 was replaced: the node is not ready\n- removed: masternode3, ID a3" in user.output
    assert "- machine deleted: prod-master-2\n- machine created: prod-master-3\n" in user.output


def test_removal_prompt_requires_the_name_and_shows_the_quorum_counts(tmp_path: Path) -> None:
    _, user = run_replacement(FakeReplacementCluster(), Journal(tmp_path))
    question = next(q for q in user.questions if q.step == "remove")
    assert question.gate is not None and question.gate.phrase == "masternode3"
    assert ("Quorum", "kept: 2 of 3 healthy now, 2 of 2 after") in question.gate.facts


def test_crash_looping_member_is_stopped_moved_aside_and_redeployed(tmp_path: Path) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    finished, user = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    order = list_done_steps(user)
    assert order.index("stop") < order.index("aside") < order.index("guard off") < order.index("remove")
    assert "host" not in order and order.index("secrets") < order.index("redeploy") < order.index("scale")
    manifest, data, removal = context.write_commands
    assert manifest == build_move_command(("sudo", "-n"), *manifest[-2:])
    assert manifest[-2] == "/etc/kubernetes/manifests/etcd-pod.yaml"
    assert manifest[-1].startswith("/etc/kubernetes/etcd-pod.replaced-20")
    assert data[-1].startswith("/var/lib/etcd-replaced-20") and removal[-1] == "a3"
    reason = context.fake_api.objects[ETCD_PATH]["spec"]["forceRedeploymentReason"]
    assert reason.startswith("single-master-recovery-20")


def test_replacement_journaled_by_an_older_version_moves_the_data_to_the_path_it_planned() -> None:
    plan = FakeReplacementCluster(make_view_with_member_down(crashing=True)).plan()
    run = record_plan(plan)
    (member_parameters,) = run.parameters["members"]
    assert member_parameters.pop("beside")
    old = rebuild_procedure(run)
    stamp = member_parameters["stamp"]
    assert old.get_step("aside").argv[-1] == f"/var/lib/etcd/member-replaced-{stamp}"
    assert plan.get_step("aside").argv[-1] == f"/var/lib/etcd-replaced-{stamp}"


def test_data_on_a_separate_mount_is_moved_within_that_mount(tmp_path: Path) -> None:
    view = make_view_with_member_down(crashing=True)
    facts = view.hosts[2].facts
    assert facts.value is not None
    mounted = replace(
        view.hosts[2], facts=replace(facts, value=replace(facts.value, data_is_mount_point=True))
    )
    context = FakeReplacementCluster(replace(view, hosts=(*view.hosts[:2], mounted)))
    assert "cluster-restore.sh" in context.plan().get_step("aside").explanation
    finished, user = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    assert context.write_commands[1][-1].startswith("/var/lib/etcd/member-replaced-20")
    assert "- /var/lib/etcd on masternode3 is a separate mount" in user.output


def test_data_is_not_moved_across_file_systems(tmp_path: Path) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    context.host_state.add("apart")
    finished, _ = run_replacement(context, Journal(tmp_path))
    assert finished.ending is not Ending.DONE and "are on different mounts" in finished.message
    assert len(context.write_commands) == 1


def test_move_is_skipped_when_the_data_is_already_gone(tmp_path: Path) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    context.host_state = {"manifest"}
    finished, user = run_replacement(context, Journal(tmp_path))
    assert (
        finished.ending is Ending.DONE
        and list_changes(context)[-1] == "remove"
        and len(context.write_commands) == 2
    )
    assert get_done_message(user, "aside") == "There is no etcd data on masternode3."


def test_creating_the_new_machine_is_left_to_the_control_plane_machine_set(tmp_path: Path) -> None:
    context = FakeReplacementCluster(objects=FakeApi.openshift(sets=True))
    finished, user = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    assert "machine old" in list_done_steps(user) and "machine new" not in list_done_steps(user)
    assert ("delete", "prod-master-2") in context.fake_api.writes
    assert not any(verb == "create" for verb, _ in context.fake_api.writes)


def test_bare_metal_host_is_rebuilt_in_a_manual_step(tmp_path: Path) -> None:
    context = FakeReplacementCluster(objects=FakeApi.openshift(machines=False))
    user = ConfirmingUser()
    user.reactions.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: context.join_member(4))
    )
    plan = context.plan()
    assert "(BMC, PXE or ISO)" in plan.get_step("host").explanation
    finished, _ = run_procedure(plan, Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.DONE, finished.message
    assert not any(name.startswith("prod-master") for _, name in context.fake_api.writes)


def test_member_is_added_and_promoted_with_etcdctl_when_there_is_no_operator(tmp_path: Path) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True), FakeApi())
    user = ConfirmingUser()

    def start(engine: object) -> None:
        context.join_member(3)
        *rest, new = context.members
        context.set_members([*rest, replace(new, learner=True)])

    user.reactions.append((lambda e: isinstance(e, StepChanged) and e.step == "start", start))
    plan = context.plan()
    assert (
        "ETCD_INITIAL_CLUSTER=masternode1=https://192.168.50.10:2380,masternode2="
        in plan.get_step("start").explanation
    )
    assert (
        "masternode3=https://192.168.50.12:2380 ETCD_INITIAL_CLUSTER_STATE=existing"
        in plan.get_step("start").explanation
    )
    finished, _ = run_procedure(plan, Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.DONE, finished.message
    assert list_changes(context)[2:] == ["remove", "add", "promote"]
    assert not context.fake_api.writes


@pytest.mark.parametrize(("version", "guarded"), [("4.9.33", False), ("4.10.0", True), ("4.20.1", True)])
def test_quorum_guard_is_turned_off_only_from_openshift_4_10(version: str, guarded: bool) -> None:
    keys = [s.key for s in FakeReplacementCluster(objects=FakeApi.openshift(version)).plan().steps]
    assert ("guard off" in keys) is guarded and ("guard on" in keys) is guarded


def test_quorum_guard_that_was_already_off_stays_off(tmp_path: Path) -> None:
    objects = FakeApi.openshift()
    overrides = {"useUnsupportedUnsafeNonHANonProductionUnstableEtcd": True}
    objects.objects[ETCD_PATH]["spec"]["unsupportedConfigOverrides"] = dict(overrides)
    context = FakeReplacementCluster(objects=objects)
    finished, _ = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE and context.fake_api.is_guard_off


def test_other_config_overrides_are_preserved(tmp_path: Path) -> None:
    objects = FakeApi.openshift()
    objects.objects[ETCD_PATH]["spec"]["unsupportedConfigOverrides"] = {"other": 1}
    context = FakeReplacementCluster(objects=objects)
    run_replacement(context, Journal(tmp_path))
    assert context.fake_api.objects[ETCD_PATH]["spec"]["unsupportedConfigOverrides"] == {"other": 1}


def test_replacement_waits_for_an_unreachable_api(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdtui.procedures.engine.retry.RETRY_INTERVAL", 0.01)
    context = FakeReplacementCluster()
    user = ConfirmingUser()

    def silence(engine: object) -> None:
        context.fake_api.unanswered_calls = 5

    user.reactions.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == "guard off" and e.state is StepState.RUNNING,
            silence,
        )
    )
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.DONE and "Waiting for the API" in user.output


def test_write_to_a_full_database_fails_its_step_instead_of_waiting(tmp_path):
    context = FakeReplacementCluster()
    context.fake_api.patch = Mock(side_effect=DatabaseFull("etcd is full."))
    finished, user = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.FAILED and "etcd is full" in finished.message
    assert user.questions[-1].step == "guard off"


def test_replacement_fails_if_the_key_hashes_differ(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    context = FakeReplacementCluster()
    odd = compare_key_hashes(9, [HashResponse("a", 1), HashResponse("b", 2)])
    monkeypatch.setattr(
        "etcdtui.procedures.replace.rejoin_steps.compare_hashes", lambda context, without: odd
    )
    finished, user = run_replacement(context, Journal(tmp_path))
    assert finished.ending is Ending.FAILED and "The keys DIFFER" in finished.message
    assert user.questions[-1].step == "hash"


def test_no_backup_is_requested_when_a_recent_backup_exists(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    young = lambda context: CheckResult(True, "A verified backup off the cluster is 4 min old.")  # noqa: E731
    monkeypatch.setattr("etcdtui.procedures.replace.backup_steps.check_fresh_backup", young)
    _, user = run_replacement(FakeReplacementCluster(), Journal(tmp_path))
    assert not [q for q in user.questions if q.step in {"take", "backup"}]


def test_continuing_without_a_backup_requires_a_reason(tmp_path: Path) -> None:
    answers = [UserAnswer(UserChoice.NO), UserAnswer(UserChoice.SKIP, " "), UserAnswer(UserChoice.STOP)]
    finished, user = run_procedure(
        FakeReplacementCluster().plan(), Journal(tmp_path), *answers, context=FakeReplacementCluster()
    )
    assert finished.ending is Ending.CANCELLED
    assert [q.step for q in user.questions] == ["take", "backup", "backup"]
    assert "give a short reason" in user.questions[2].message


@pytest.mark.parametrize(
    "then",
    [
        [UserAnswer(UserChoice.SKIP, "the script is broken")],
        [UserAnswer(UserChoice.RETRY), UserAnswer(UserChoice.NO)],
    ],
    ids=["skipped", "declined the second time"],
)
def test_failed_backup_is_neither_verified_nor_copied(tmp_path: Path, then: list[UserAnswer]) -> None:
    answers = [UserAnswer(UserChoice.PROCEED), *then]

    class Taking(ConfirmingUser):
        def __call__(self, event: Event) -> None:
            if isinstance(event, StepChanged) and event.step == "take" and event.choices:
                FakeUser.__call__(self, event)
                assert self.engine is not None
                self.engine.answer(answers.pop(0))
            else:
                super().__call__(event)

    context, user = FakeReplacementCluster(), Taking()
    jobs = FakeJobs(status=1)
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user, jobs=jobs)
    assert finished.ending is Ending.DONE and answers == []
    prompted_steps = [q.step for q in user.questions if q.step != "take"]
    assert prompted_steps[0] == "backup", "neither its check nor its copy"


def test_dependent_backup_steps_are_skipped_when_no_backup_is_taken(tmp_path: Path) -> None:
    _, user = run_replacement(FakeReplacementCluster(), Journal(tmp_path))
    passed = {
        e.step: e.message for e in user.events if isinstance(e, StepChanged) and e.state is StepState.SKIPPED
    }
    assert passed.pop("take") == "Skipped: you said no."
    assert passed.pop("backup").startswith("Skipped: the last one")
    assert set(passed) == {"verify", "bring", "prove", "manifest"}
    assert set(passed.values()) == {"Skipped: no backup was taken."}


def test_removal_rejected_by_etcd_fails_with_advice_to_retry(tmp_path: Path) -> None:
    context = FakeReplacementCluster()
    context.command_errors = {"remove": "etcdserver: unhealthy cluster"}
    user = ConfirmingUser()
    finished, _ = run_procedure(context.plan(), Journal(tmp_path), context=context, user=user)
    assert finished.ending is Ending.FAILED and "Wait a few seconds and try again" in finished.message
    assert context.write_commands == [] and context.fake_api.is_guard_off


def test_plan_shows_the_cause_the_quorum_counts_and_the_machine() -> None:
    reasons = " ".join(FakeReplacementCluster().plan().reasons)
    assert "masternode3, ID a3, https://192.168.50.12:2380: the node is not ready." in reasons
    assert "2 of 2 healthy afterwards" in reasons
    assert "prod-master-2 is deleted, and the Machine API creates a new one" in reasons


def test_first_of_two_failed_members_is_fully_replaced_before_the_second(tmp_path: Path) -> None:
    """Two of five members are down, and this etcd version still allows adding a member."""
    endpoints = (
        make_endpoint(1),
        make_endpoint(2),
        make_down_endpoint(3),
        make_endpoint(4),
        make_down_endpoint(5),
    )
    view = make_view_with_member_down(
        crashing=True,
        members=Reading(MemberList(0xC1, tuple(make_member(n) for n in range(1, 6)), 0xA1), NOW - 1),
        endpoints=tuple(with_version(original_endpoint, "3.5.30") for original_endpoint in endpoints),
        api=Reading(),
        api_configured=False,
    )
    context, user = FakeReplacementCluster(view, FakeApi()), ConfirmingUser()

    def start(engine: object) -> None:
        context.join_member(3)
        *rest, new_member = context.members
        context.set_members([*rest, replace(new_member, learner=True)])

    user.reactions.append((lambda e: isinstance(e, StepChanged) and e.step == "start", start))
    with pytest.raises(NotAllowed, match="masternode5 follows once masternode3 is replaced"):
        context.plan(0xA5, marked=[0xA3, 0xA5])
    finished, _ = run_procedure(
        context.plan(marked=[0xA3, 0xA5]), Journal(tmp_path), context=context, user=user
    )
    assert finished.ending is Ending.DONE, finished.message
    assert list_changes(context)[2:] == ["remove", "add", "promote"]
    assert "checked masternode1, masternode2 and masternode4" in get_done_message(user, "remove")
    assert "1 other member had already failed" in get_done_message(user, "whole")
    assert "All 4 members hold identical keys" in get_done_message(user, "hash")


def with_version(original: EndpointView, version: str) -> EndpointView:
    assert original.status.value is not None
    return replace(
        original, status=replace(original.status, value=replace(original.status.value, version=version))
    )


def test_plan_warns_if_the_diagnosis_advises_against_a_replacement() -> None:
    """The node may only be rebooting."""
    warning = FakeReplacementCluster(objects=FakeApi.openshift()).plan().warning
    assert warning.startswith("masternode3's host cannot be read")
    assert "it may be rebooting" in warning


def test_steps_that_change_something_describe_how_to_undo_it() -> None:
    for step in FakeReplacementCluster(make_view_with_member_down(crashing=True)).plan().steps:
        if isinstance(step.action, HostCommand) or step.key == "guard off":
            assert step.changes and all(change.undo for change in step.changes), step.key


def test_cancel_notes_describe_what_cannot_be_undone() -> None:
    steps = {step.key: step for step in FakeReplacementCluster().plan().steps}
    assert "Once removed" in steps["remove"].cancel_note
    assert "guard stays off" in steps["guard off"].cancel_note
    assert "guard stays off" in steps["guard on"].cancel_note
    assert "has started continues" in steps["machine old"].cancel_note
    assert "has been requested is still created" in steps["machine new"].cancel_note
