"""For any pair of faults, the commands agree with each other, and their advice never leads in a circle.

Every pair of member faults is tested with a seeded choice of alarm, update and access method. Every single
fault is tested with each alarm over each access method, and with each update. Only codes are compared.
"""

from __future__ import annotations

import random
from dataclasses import replace
from functools import cached_property
from itertools import cycle, product
from typing import Any, cast

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.next_step import choose_next_step
from etcdtui.model.advice.node_maintenance import check_take_down
from etcdtui.model.advice.restore_advice import AlternativeKind, RestoreAdvice, RestoreNeed, advise_restore
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.report import get_diagnosis
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore import survey_data
from tests.support.faulty_cluster import (
    ALARMS,
    MEMBER_FAULTS,
    UNSTARTED_LEARNER,
    UPDATES,
    FakeFaultyCluster,
    FaultScenario,
)
from tests.support.procedures.fakes import make_plan_without_history

SEED = 25
ACCESS_METHODS = (AccessMethod.SSH, AccessMethod.API)
TRANSIENT_CAUSES = {Cause.STARTING, Cause.DEFRAGMENTING}


def list_situations(third: str) -> list[FaultScenario]:
    chance = random.Random(f"{SEED} {third}")
    updates = cycle(chance.sample(UPDATES, len(UPDATES)))
    alone = [
        FaultScenario("none", third, alarm, next(updates), access_method)
        for alarm, access_method in product(ALARMS, ACCESS_METHODS)
    ]
    alone += [FaultScenario(node3_fault=third, alarm=alarm, learner=True) for alarm in ("none", "NOSPACE")]
    alone += [
        FaultScenario(node3_fault=third, alarm=alarm, slow_members=(1,)) for alarm in ("none", "NOSPACE")
    ]
    seconds = list(MEMBER_FAULTS)[1 : list(MEMBER_FAULTS).index(third) + 1]
    settings = list(product(ALARMS, UPDATES, ACCESS_METHODS))
    return [*alone, *(FaultScenario(second, third, *chance.choice(settings)) for second in seconds)]


class Commands:
    """The result of each command in one situation. Each probes on its own, as a separate process would."""

    def __init__(self, situation: FaultScenario, monkeypatch: pytest.MonkeyPatch) -> None:
        self.situation, self.context = situation, FakeFaultyCluster(situation)
        monkeypatch.setattr(survey_data, "read_database_position", self.context.read_position)
        self.view = diagnose_members(self.context)
        self.health = assess_cluster_health(self.view)
        self.findings = collect_findings(self.view, self.health)
        self.failed = [row for row in self.health.members if not row.is_healthy]
        self._plans: dict[object, Procedure | NotAllowed] = {}

    @cached_property
    def restore(self) -> RestoreAdvice:
        return advise_restore(*survey_data.find_survivors(self.context), ())

    def plan(self, kind: NextStepKind, member_id: int) -> Procedure | NotAllowed:
        request = (
            RepairRequest(member_id)
            if kind is NextStepKind.REPAIR
            else ReplaceRequest(member_id, (member_id,))
        )
        if request not in self._plans:
            try:
                self._plans[request] = make_plan_without_history(request, self.context)
            except NotAllowed as refusal:
                self._plans[request] = refusal
        return self._plans[request]

    def diagnose(self, member_id: int) -> NextStep:
        row = self.health.find_member(member_id)
        assert row is not None
        return choose_next_step(self.view, self.health, row)

    def find_cause(self, member_id: int | None) -> Cause | None:
        diagnosis = get_diagnosis(self.view, member_id or 0)
        return diagnosis.cause if diagnosis else None

    def list_advice(self) -> list[NextStep]:
        """Return every piece of advice from which a user could start."""
        advice = [finding.action for finding in self.findings]
        advice += [reason.next_step for reason in check_take_down(self.view, 0xA1).reasons]
        advice += [
            NextStep(kind, "", row.member.id)
            for row in self.failed
            for kind in (NextStepKind.DIAGNOSE, NextStepKind.REPAIR)
        ]
        kinds = {AlternativeKind.START: NextStepKind.DIAGNOSE, AlternativeKind.REPLACE: NextStepKind.REPLACE}
        advice += [
            NextStep(kinds[item.kind], "", item.member_id)
            for item in self.restore.alternatives
            if item.kind in kinds
        ]
        return [step_advice for step_advice in advice if step_advice is not None]

    def follow(self, step_advice: NextStep) -> NextStep | None:
        """Follow the advice. Return the next advice, or None once it ends in an action or a manual task."""
        if step_advice.kind is NextStepKind.MANUAL:
            assert step_advice.message
        elif step_advice.kind is NextStepKind.WAIT:
            assert self.find_cause(step_advice.member_id) in TRANSIENT_CAUSES, (
                "it waits for what may never end"
            )
        elif step_advice.kind is NextStepKind.RESTORE:
            assert self.restore.need is RestoreNeed.YES, "it sends to a restore that is advised against"
        else:
            assert step_advice.member_id is not None
            if step_advice.kind is NextStepKind.DIAGNOSE:
                return self.diagnose(step_advice.member_id)
            plan = self.plan(step_advice.kind, step_advice.member_id)
            if isinstance(plan, NotAllowed):
                assert plan.next_step is not None and plan.code is not Refusal.UNSPECIFIED, (
                    f"dead end: {plan}"
                )
                return plan.next_step
            self._check_start(plan, step_advice.member_id)
        return None

    def _check_start(self, plan: Procedure, member_id: int) -> None:
        """Check that the plan can start. Otherwise it does not count as an action."""
        keys = [step.key for step in plan.steps]
        if self.situation.alarm == "NOSPACE" and self.situation.has_quorum:
            assert not [key for key in keys if key.startswith(("guard", "secret", "open"))], (
                "it writes to the API"
            )
        # its checks query the hosts much more, and have their own tests
        if plan.kind != "replace":
            context: Any = self.context
            if self.context.access_method is AccessMethod.API:  # its first step makes a debug pod
                context = FakeFaultyCluster(replace(self.situation, access_method=AccessMethod.SSH))
            checks = [step.prechecks for step in plan.steps if step.prechecks and "backup" not in step.key]
            for check in checks[0] if checks else ():
                result = check(context)
                assert result.allowed, f"its plan cannot begin: {result.reason}"


def check_agreement(commands: Commands) -> None:
    situation = commands.situation
    assert FindingCode.INTERNAL_ERROR not in [finding.code for finding in commands.findings]
    reasons = check_take_down(commands.view, 0xA1).reasons
    for row in commands.failed:
        member_id, step_advice = row.member.id, commands.diagnose(row.member.id)
        for finding in commands.findings:
            if finding.code is FindingCode.MEMBER_FAILED and finding.member_id == member_id:
                assert (finding.cause, finding.action) == (commands.find_cause(member_id), step_advice)
        assert member_id == 0xA1 or step_advice in [reason.next_step for reason in reasons], (
            "maintenance says otherwise"
        )
        repair, replacement = (
            commands.plan(kind, member_id) for kind in (NextStepKind.REPAIR, NextStepKind.REPLACE)
        )
        advised = step_advice.kind if step_advice.member_id == member_id else None
        if isinstance(repair, NotAllowed):
            assert advised is not NextStepKind.REPAIR, f"fix refuses what is advised: {repair}"
            assert repair.next_step == step_advice, f"fix advises otherwise: {repair}"
        else:
            assert advised is NextStepKind.REPAIR, "fix plans what is not advised"
        recommended = isinstance(replacement, Procedure) and not replacement.warning
        assert recommended == (advised is NextStepKind.REPLACE), (
            f"replace says otherwise: {str(replacement)[:300]}"
        )
    returns = [item.recoverable for item in situation.faults.values()]
    if situation.has_quorum or returns.count(True) >= 2:
        assert commands.restore.need is RestoreNeed.NO
    elif returns.count(False) == 2:
        assert commands.restore.need is RestoreNeed.YES
        assert commands.findings[0].action and commands.findings[0].action.kind is NextStepKind.RESTORE
    else:
        assert commands.restore.need is not RestoreNeed.NO, "it promises a quorum that may not return"
    for item in commands.restore.alternatives:
        if item.kind is AlternativeKind.START:
            assert (
                situation.has_quorum
                or situation.faults[cast(int, item.member_id) - 0xA0].recoverable is not False
            )


def check_advice_ends(commands: Commands) -> None:
    for first in commands.list_advice():
        step_advice: NextStep | None = first
        taken: list[tuple[NextStepKind, int | None]] = []
        while step_advice is not None:
            assert (step_advice.kind, step_advice.member_id) not in taken, f"circle: {taken}"
            taken.append((step_advice.kind, step_advice.member_id))
            step_advice = commands.follow(step_advice)


@pytest.mark.parametrize("third", MEMBER_FAULTS)
def test_commands_agree_with_each_other_and_their_advice_never_leads_in_a_circle(
    third: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for situation in list_situations(third):
        commands = Commands(situation, monkeypatch)
        try:
            check_agreement(commands)
            check_advice_ends(commands)
        except AssertionError as failure:
            failure.add_note(repr(situation))
            raise


@pytest.mark.parametrize("name", [name for name, fault in MEMBER_FAULTS.items() if fault.fault])
def test_finding_of_a_failed_member_names_its_cause(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    findings = Commands(FaultScenario(node3_fault=name), monkeypatch).findings
    assert [item.cause for item in findings if item.code is FindingCode.MEMBER_FAILED] == [
        MEMBER_FAULTS[name].cause
    ]


@pytest.mark.parametrize(
    ("situation", "new_leader"),
    [
        (FaultScenario(slow_members=(1,)), 0xA2),
        (FaultScenario(slow_members=(1,), access_method=AccessMethod.API), 0xA2),
        (FaultScenario(slow_members=(1, 2)), 0xA3),
        (FaultScenario(slow_members=(1,), node2_fault="stopped"), None),  # a transfer needs every vote
        (FaultScenario(slow_members=(1, 2), node3_fault="stopped"), None),
        (FaultScenario(slow_members=(1, 2, 3)), None),
        (FaultScenario(slow_members=(2,)), None),
    ],
)
def test_slow_leader_is_repaired_only_if_a_fast_member_can_take_over(
    situation: FaultScenario, new_leader: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    commands, slow = Commands(situation, monkeypatch), 0xA0 + situation.slow_members[0]
    offered = [item.action.kind for item in commands.findings if item.member_id == slow and item.action]
    plan = commands.plan(NextStepKind.REPAIR, slow)
    if new_leader is None:
        assert (
            isinstance(plan, NotAllowed)
            and plan.next_step
            and NextStepKind.REPAIR not in (plan.next_step.kind, *offered)
        )
    else:
        assert isinstance(plan, Procedure) and (plan.kind, plan.decision.move.to) == (
            "leadership",
            new_leader,
        )
        assert offered == [NextStepKind.REPAIR]


def test_nospace_alarm_can_be_repaired_in_any_state_of_a_cluster_update(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for update, access_method in product(UPDATES, ACCESS_METHODS):
        plan = Commands(
            FaultScenario(alarm="NOSPACE", update=update, access_method=access_method), monkeypatch
        ).plan(NextStepKind.REPAIR, 0xA1)
        assert isinstance(plan, Procedure) and plan.kind == "nospace"


@pytest.mark.parametrize("third", ["none", "stopped"])
def test_unstarted_learner_gets_a_single_finding_that_does_not_advise_waiting(
    third: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    commands = Commands(FaultScenario(node3_fault=third, learner=True), monkeypatch)
    (finding,) = (item for item in commands.findings if item.member_id == UNSTARTED_LEARNER.id)
    assert "does not vote" in finding.summary and "never started" in finding.summary
    assert finding.action and finding.action.kind is (
        NextStepKind.REPLACE if third == "none" else NextStepKind.MANUAL
    )
    assert not {FindingCode.LEARNER, FindingCode.NODES_DIFFER} & {item.code for item in commands.findings}
    refusals = [
        reason
        for reason in check_take_down(commands.view, 0xA1).reasons
        if UNSTARTED_LEARNER.label in reason.message
    ]
    assert [reason.next_step for reason in refusals] == [finding.action]


def test_member_with_a_corrupt_alarm_is_not_restarted():
    stopped = next(name for name, fault in MEMBER_FAULTS.items() if fault.cause is Cause.PROCESS_EXITED)
    with pytest.raises(NotAllowed) as refusal:
        make_plan_without_history(
            RepairRequest(0xA2), FakeFaultyCluster(FaultScenario(node2_fault=stopped, alarm="CORRUPT"))
        )
    assert refusal.value.next_step.kind is NextStepKind.MANUAL
    assert (
        make_plan_without_history(
            RepairRequest(0xA2), FakeFaultyCluster(FaultScenario(node2_fault=stopped))
        ).kind
        == "repair"
    )
