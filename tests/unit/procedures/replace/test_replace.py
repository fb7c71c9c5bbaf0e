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
from tests.procedures import FakeJobs, Human, run
from tests.replacing import FakeApi, Situation, Willing, one_down
from tests.support.records import record_plan
from tests.views import NOW, endpoint, gone, member


def walk(context: Situation, journal: Journal) -> tuple[Finished, Human]:
    return run(context.plan(), journal, context=context, human=Willing())


def steps_done(human: Human) -> list[str]:
    return [step for step, state in human.states if state is StepState.DONE]


def said(human: Human, step: str) -> str:
    return next(
        e.message
        for e in reversed(human.events)
        if isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE
    )


def verbs(context: Situation) -> list[str]:
    """Return the changes to hosts and to the member list, in order."""
    words = ("remove", "add", "promote")
    return [next((w for w in words if w in argv), argv[-1].rpartition("/")[2]) for argv in context.ran]


def test_a_machine_that_is_gone(tmp_path: Path) -> None:
    context = Situation()
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    assert steps_done(human) == [
        "state",
        *("right one", "guard off", "remove", "old node", "secrets"),
        *("machine old", "machine shown", "machine new"),
        *("host", "csr client", "registers", "csr serving", "node"),
        *("scale", "csr late", "guard on", "whole", "hash", "static pods"),
        "report",
    ]
    assert verbs(context) == ["remove"]
    assert [w for w in context.api_.wrote if w[0] != "patch"] == [
        ("delete", "masternode3"),
        ("delete", "etcd-peer-masternode3"),
        ("delete", "etcd-serving-masternode3"),
        ("delete", "etcd-serving-metrics-masternode3"),
        ("delete", "prod-master-2"),
        ("create", "prod-master-3"),
    ]
    assert not context.api_.guard_off
    assert "masternode3 (a3) was replaced by masternode4 (b4)" in finished.message
    assert "checked masternode1 and masternode2" in said(human, "remove")
    assert "tolerates 1 failure" in said(human, "whole")
    assert said(human, "hash") == "All 3 members hold identical keys at revision 900."
    assert "m6i.xlarge" in human.output and "providerID" not in human.output
    asked = next(q.gate for q in human.questions if q.step == "machine new")
    assert asked is not None and "press d to see it in full" in asked.facts[0][1]
    record = Journal(tmp_path).read_run("replace-1")
    skipped = next(e for e in record.entries if e.step == "backup" and e.get_text("state") == "skipped")
    assert skipped.get_text("sentence") == "Skipped: the last one is good enough"
    assert "# masternode3 was replaced: the node is not ready\n- removed: masternode3, ID a3" in human.output
    assert "- machine deleted: prod-master-2\n- machine created: prod-master-3\n" in human.output


def test_the_name_is_asked_with_the_arithmetic(tmp_path: Path) -> None:
    _, human = walk(Situation(), Journal(tmp_path))
    asked = next(q for q in human.questions if q.step == "remove")
    assert asked.gate is not None and asked.gate.phrase == "masternode3"
    assert ("Quorum", "kept: 2 of 3 healthy now, 2 of 2 after") in asked.gate.facts


def test_a_crash_loop_on_a_host_that_answers(tmp_path: Path) -> None:
    context = Situation(one_down(crashing=True))
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    order = steps_done(human)
    assert order.index("stop") < order.index("aside") < order.index("guard off") < order.index("remove")
    assert "host" not in order and order.index("secrets") < order.index("redeploy") < order.index("scale")
    manifest, data, removal = context.ran
    assert manifest == build_move_command(("sudo", "-n"), *manifest[-2:])
    assert manifest[-2] == "/etc/kubernetes/manifests/etcd-pod.yaml"
    assert manifest[-1].startswith("/etc/kubernetes/etcd-pod.replaced-20")
    assert data[-1].startswith("/var/lib/etcd-replaced-20") and removal[-1] == "a3"
    reason = context.api_.objects[ETCD_PATH]["spec"]["forceRedeploymentReason"]
    assert reason.startswith("single-master-recovery-20")


def test_the_released_record_still_finds_the_data_where_it_put_it() -> None:
    made = Situation(one_down(crashing=True)).plan()
    run = record_plan(made)
    (told,) = run.parameters["members"]
    assert told.pop("beside")
    old = rebuild_procedure(run)
    stamp = told["stamp"]
    assert old.get_step("aside").argv[-1] == f"/var/lib/etcd/member-replaced-{stamp}"
    assert made.get_step("aside").argv[-1] == f"/var/lib/etcd-replaced-{stamp}"


def test_data_on_a_mount_of_its_own_stays_there_and_that_is_said(tmp_path: Path) -> None:
    view = one_down(crashing=True)
    facts = view.hosts[2].facts
    assert facts.value is not None
    mounted = replace(
        view.hosts[2], facts=replace(facts, value=replace(facts.value, data_is_mount_point=True))
    )
    context = Situation(replace(view, hosts=(*view.hosts[:2], mounted)))
    assert "cluster-restore.sh" in context.plan().get_step("aside").explanation
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    assert context.ran[1][-1].startswith("/var/lib/etcd/member-replaced-20")
    assert "- /var/lib/etcd on masternode3 is a separate mount" in human.output


def test_data_that_would_be_copied_is_not_moved(tmp_path: Path) -> None:
    context = Situation(one_down(crashing=True))
    context.lying.add("apart")
    finished, _ = walk(context, Journal(tmp_path))
    assert finished.ending is not Ending.DONE and "are on different mounts" in finished.message
    assert len(context.ran) == 1


def test_wiped_data_needs_no_moving(tmp_path: Path) -> None:
    context = Situation(one_down(crashing=True))
    context.lying = {"manifest"}
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE and verbs(context)[-1] == "remove" and len(context.ran) == 2
    assert said(human, "aside") == "There is no etcd data on masternode3."


def test_a_machine_set_makes_the_new_machine_itself(tmp_path: Path) -> None:
    context = Situation(objects=FakeApi.openshift(sets=True))
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE, finished.message
    assert "machine old" in steps_done(human) and "machine new" not in steps_done(human)
    assert ("delete", "prod-master-2") in context.api_.wrote
    assert not any(verb == "create" for verb, _ in context.api_.wrote)


def test_bare_metal_is_rebuilt_by_a_human(tmp_path: Path) -> None:
    context = Situation(objects=FakeApi.openshift(machines=False))
    human = Willing()
    human.on.append(
        (lambda e: isinstance(e, StepChanged) and e.step == "host", lambda engine: context.joined(4))
    )
    made = context.plan()
    assert "(BMC, PXE or ISO)" in made.get_step("host").explanation
    finished, _ = run(made, Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE, finished.message
    assert not any(name.startswith("prod-master") for _, name in context.api_.wrote)


def test_without_an_operator_the_guide_adds_and_promotes(tmp_path: Path) -> None:
    context = Situation(one_down(crashing=True), FakeApi())
    human = Willing()

    def start(engine: object) -> None:
        context.joined(3)
        *rest, new = context.members
        context.set_members([*rest, replace(new, learner=True)])

    human.on.append((lambda e: isinstance(e, StepChanged) and e.step == "start", start))
    made = context.plan()
    assert (
        "ETCD_INITIAL_CLUSTER=masternode1=https://192.168.50.10:2380,masternode2="
        in made.get_step("start").explanation
    )
    assert (
        "masternode3=https://192.168.50.12:2380 ETCD_INITIAL_CLUSTER_STATE=existing"
        in made.get_step("start").explanation
    )
    finished, _ = run(made, Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE, finished.message
    assert verbs(context)[2:] == ["remove", "add", "promote"]
    assert not context.api_.wrote


@pytest.mark.parametrize(("version", "guarded"), [("4.9.33", False), ("4.10.0", True), ("4.20.1", True)])
def test_the_guard_by_version(version: str, guarded: bool) -> None:
    keys = [s.key for s in Situation(objects=FakeApi.openshift(version)).plan().steps]
    assert ("guard off" in keys) is guarded and ("guard on" in keys) is guarded


def test_a_guard_that_was_off_before_stays_off(tmp_path: Path) -> None:
    objects = FakeApi.openshift()
    overrides = {"useUnsupportedUnsafeNonHANonProductionUnstableEtcd": True}
    objects.objects[ETCD_PATH]["spec"]["unsupportedConfigOverrides"] = dict(overrides)
    context = Situation(objects=objects)
    finished, _ = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.DONE and context.api_.guard_off


def test_other_overrides_survive(tmp_path: Path) -> None:
    objects = FakeApi.openshift()
    objects.objects[ETCD_PATH]["spec"]["unsupportedConfigOverrides"] = {"other": 1}
    context = Situation(objects=objects)
    walk(context, Journal(tmp_path))
    assert context.api_.objects[ETCD_PATH]["spec"]["unsupportedConfigOverrides"] == {"other": 1}


def test_the_api_that_falls_silent_is_waited_for(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("etcdtui.procedures.engine.retry.RETRY_INTERVAL", 0.01)
    context = Situation()
    human = Willing()

    def silence(engine: object) -> None:
        context.api_.silent = 5

    human.on.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == "guard off" and e.state is StepState.RUNNING,
            silence,
        )
    )
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE and "Waiting for the API" in human.output


def test_write_to_a_full_database_fails_its_step_instead_of_waiting(tmp_path):
    context = Situation()
    context.api_.patch = Mock(side_effect=DatabaseFull("etcd is full."))
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.FAILED and "etcd is full" in finished.message
    assert human.questions[-1].step == "guard off"


def test_different_keys_are_no_success(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    context = Situation()
    odd = compare_key_hashes(9, [HashResponse("a", 1), HashResponse("b", 2)])
    monkeypatch.setattr(
        "etcdtui.procedures.replace.rejoin_steps.compare_hashes", lambda context, without: odd
    )
    finished, human = walk(context, Journal(tmp_path))
    assert finished.ending is Ending.FAILED and "The keys DIFFER" in finished.message
    assert human.questions[-1].step == "hash"


def test_a_young_backup_is_enough(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    young = lambda context: CheckResult(True, "A verified backup off the cluster is 4 min old.")  # noqa: E731
    monkeypatch.setattr("etcdtui.procedures.replace.backup_steps.check_fresh_backup", young)
    _, human = walk(Situation(), Journal(tmp_path))
    assert not [q for q in human.questions if q.step in {"take", "backup"}]


def test_without_a_backup_it_waits_and_a_reason_is_wanted(tmp_path: Path) -> None:
    answers = [UserAnswer(UserChoice.NO), UserAnswer(UserChoice.SKIP, " "), UserAnswer(UserChoice.STOP)]
    finished, human = run(Situation().plan(), Journal(tmp_path), *answers, context=Situation())
    assert finished.ending is Ending.CANCELLED
    assert [q.step for q in human.questions] == ["take", "backup", "backup"]
    assert "give a short reason" in human.questions[2].message


@pytest.mark.parametrize(
    "then",
    [
        [UserAnswer(UserChoice.SKIP, "the script is broken")],
        [UserAnswer(UserChoice.RETRY), UserAnswer(UserChoice.NO)],
    ],
    ids=["skipped", "declined the second time"],
)
def test_after_a_backup_that_failed_nothing_more_is_asked_of_it(
    tmp_path: Path, then: list[UserAnswer]
) -> None:
    answers = [UserAnswer(UserChoice.PROCEED), *then]

    class Taking(Willing):
        def __call__(self, event: Event) -> None:
            if isinstance(event, StepChanged) and event.step == "take" and event.choices:
                Human.__call__(self, event)
                assert self.engine is not None
                self.engine.answer(answers.pop(0))
            else:
                super().__call__(event)

    context, human = Situation(), Taking()
    jobs = FakeJobs(status=1)
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human, jobs=jobs)
    assert finished.ending is Ending.DONE and answers == []
    asked = [q.step for q in human.questions if q.step != "take"]
    assert asked[0] == "backup", "neither its check nor its copy"


def test_what_a_backup_would_need_is_passed_over_without_one(tmp_path: Path) -> None:
    _, human = walk(Situation(), Journal(tmp_path))
    passed = {
        e.step: e.message for e in human.events if isinstance(e, StepChanged) and e.state is StepState.SKIPPED
    }
    assert passed.pop("take") == "Skipped: you said no."
    assert passed.pop("backup").startswith("Skipped: the last one")
    assert set(passed) == {"verify", "bring", "prove", "manifest"}
    assert set(passed.values()) == {"Skipped: no backup was taken."}


def test_a_removal_that_etcd_refuses_is_explained(tmp_path: Path) -> None:
    context = Situation()
    context.refuses = {"remove": "etcdserver: unhealthy cluster"}
    human = Willing()
    finished, _ = run(context.plan(), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.FAILED and "Wait a few seconds and try again" in finished.message
    assert context.ran == [] and context.api_.guard_off


def test_the_plan_names_the_case_and_the_arithmetic() -> None:
    reasons = " ".join(Situation().plan().reasons)
    assert "masternode3, ID a3, https://192.168.50.12:2380: the node is not ready." in reasons
    assert "2 of 2 healthy afterwards" in reasons
    assert "prod-master-2 is deleted, and the Machine API creates a new one" in reasons


def test_of_two_that_failed_one_is_made_whole_first(tmp_path: Path) -> None:
    """Two of five members are down, and this etcd version still allows adding a member."""
    told = (endpoint(1), endpoint(2), gone(3), endpoint(4), gone(5))
    view = one_down(
        crashing=True,
        members=Reading(MemberList(0xC1, tuple(member(n) for n in range(1, 6)), 0xA1), NOW - 1),
        endpoints=tuple(in_version(one, "3.5.30") for one in told),
        api=Reading(),
        api_configured=False,
    )
    context, human = Situation(view, FakeApi()), Willing()

    def start(engine: object) -> None:
        context.joined(3)
        *rest, made = context.members
        context.set_members([*rest, replace(made, learner=True)])

    human.on.append((lambda e: isinstance(e, StepChanged) and e.step == "start", start))
    with pytest.raises(NotAllowed, match="masternode5 follows once masternode3 is replaced"):
        context.plan(0xA5, marked=[0xA3, 0xA5])
    finished, _ = run(context.plan(marked=[0xA3, 0xA5]), Journal(tmp_path), context=context, human=human)
    assert finished.ending is Ending.DONE, finished.message
    assert verbs(context)[2:] == ["remove", "add", "promote"]
    assert "checked masternode1, masternode2 and masternode4" in said(human, "remove")
    assert "1 other member had already failed" in said(human, "whole")
    assert "All 4 members hold identical keys" in said(human, "hash")


def in_version(told: EndpointView, version: str) -> EndpointView:
    assert told.status.value is not None
    return replace(told, status=replace(told.status, value=replace(told.status.value, version=version)))


def test_what_the_examination_advises_instead_comes_first_in_the_plan() -> None:
    """The node may only be rebooting."""
    warning = Situation(objects=FakeApi.openshift()).plan().warning
    assert warning.startswith("masternode3's host is down")
    assert "it may be rebooting" in warning


def test_steps_that_change_something_say_how_that_is_undone_or_what_stopping_leaves() -> None:
    for step in Situation(one_down(crashing=True)).plan().steps:
        if isinstance(step.action, HostCommand) or step.key == "guard off":
            assert step.changes and all(change.undo for change in step.changes), step.key


def test_stopping_says_what_cannot_be_taken_back() -> None:
    steps = {step.key: step for step in Situation().plan().steps}
    assert "Once removed" in steps["remove"].cancel_note
    assert "guard stays off" in steps["guard off"].cancel_note
    assert "guard stays off" in steps["guard on"].cancel_note
    assert "has started continues" in steps["machine old"].cancel_note
    assert "has been requested is still created" in steps["machine new"].cancel_note
