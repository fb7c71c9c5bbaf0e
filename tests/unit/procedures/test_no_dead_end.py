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
from tests.procedures import plan_of
from tests.support.troubles import ALARMS, LEARNER, TROUBLES, UPDATES, Situation, TroubledWorld

SEED = 25
REACHES = (AccessMethod.SSH, AccessMethod.API)
PASSING = {Cause.STARTING, Cause.DEFRAGMENTING}


def list_situations(third: str) -> list[Situation]:
    chance = random.Random(f"{SEED} {third}")
    updates = cycle(chance.sample(UPDATES, len(UPDATES)))
    alone = [
        Situation("none", third, alarm, next(updates), reach) for alarm, reach in product(ALARMS, REACHES)
    ]
    alone += [Situation(third=third, alarm=alarm, learner=True) for alarm in ("none", "NOSPACE")]
    alone += [Situation(third=third, alarm=alarm, slow=(1,)) for alarm in ("none", "NOSPACE")]
    seconds = list(TROUBLES)[1 : list(TROUBLES).index(third) + 1]
    settings = list(product(ALARMS, UPDATES, REACHES))
    return [*alone, *(Situation(second, third, *chance.choice(settings)) for second in seconds)]


class Commands:
    """The result of each command in one situation. Each probes on its own, as a separate process would."""

    def __init__(self, situation: Situation, monkeypatch: pytest.MonkeyPatch) -> None:
        self.situation, self.context = situation, TroubledWorld(situation)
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
                self._plans[request] = plan_of(request, self.context)
            except NotAllowed as refusal:
                self._plans[request] = refusal
        return self._plans[request]

    def diagnose(self, member_id: int) -> NextStep:
        row = self.health.find_member(member_id)
        assert row is not None
        return choose_next_step(self.view, self.health, row)

    def find_cause(self, member_id: int | None) -> Cause | None:
        seen = get_diagnosis(self.view, member_id or 0)
        return seen.cause if seen else None

    def list_advice(self) -> list[NextStep]:
        """Return every piece of advice from which a user could start."""
        ways = [finding.action for finding in self.findings]
        ways += [reason.next_step for reason in check_take_down(self.view, 0xA1).reasons]
        ways += [
            NextStep(kind, "", row.member.id)
            for row in self.failed
            for kind in (NextStepKind.DIAGNOSE, NextStepKind.REPAIR)
        ]
        kinds = {AlternativeKind.START: NextStepKind.DIAGNOSE, AlternativeKind.REPLACE: NextStepKind.REPLACE}
        ways += [
            NextStep(kinds[one.kind], "", one.member_id)
            for one in self.restore.alternatives
            if one.kind in kinds
        ]
        return [way for way in ways if way is not None]

    def take(self, way: NextStep) -> NextStep | None:
        """Follow the advice. Return the next advice, or None once it ends in an action or a manual task."""
        if way.kind is NextStepKind.MANUAL:
            assert way.message
        elif way.kind is NextStepKind.WAIT:
            assert self.find_cause(way.member_id) in PASSING, "it waits for what may never end"
        elif way.kind is NextStepKind.RESTORE:
            assert self.restore.need is RestoreNeed.YES, "it sends to a restore that is advised against"
        else:
            assert way.member_id is not None
            if way.kind is NextStepKind.DIAGNOSE:
                return self.diagnose(way.member_id)
            made = self.plan(way.kind, way.member_id)
            if isinstance(made, NotAllowed):
                assert made.next_step is not None and made.code is not Refusal.UNSPECIFIED, (
                    f"dead end: {made}"
                )
                return made.next_step
            self._check_start(made, way.member_id)
        return None

    def _check_start(self, made: Procedure, member_id: int) -> None:
        """Check that the plan can start. Otherwise it does not count as an action."""
        keys = [step.key for step in made.steps]
        if self.situation.alarm == "NOSPACE" and self.situation.quorum:
            assert not [key for key in keys if key.startswith(("guard", "secret", "open"))], (
                "it writes to the API"
            )
        # its checks query the hosts much more, and have their own tests
        if made.kind != "replace":
            context: Any = self.context
            if self.context.reach is AccessMethod.API:  # its first step makes a debug pod
                context = TroubledWorld(replace(self.situation, reach=AccessMethod.SSH))
            checks = [step.prechecks for step in made.steps if step.prechecks and "backup" not in step.key]
            for check in checks[0] if checks else ():
                result = check(context)
                assert result.allowed, f"its plan cannot begin: {result.reason}"


def check_agreement(commands: Commands) -> None:
    situation = commands.situation
    assert FindingCode.INTERNAL_ERROR not in [finding.code for finding in commands.findings]
    reasons = check_take_down(commands.view, 0xA1).reasons
    for row in commands.failed:
        member_id, way = row.member.id, commands.diagnose(row.member.id)
        for finding in commands.findings:
            if finding.code is FindingCode.MEMBER_FAILED and finding.member_id == member_id:
                assert (finding.cause, finding.action) == (commands.find_cause(member_id), way)
        assert member_id == 0xA1 or way in [reason.next_step for reason in reasons], (
            "maintenance says otherwise"
        )
        repair, replacement = (
            commands.plan(kind, member_id) for kind in (NextStepKind.REPAIR, NextStepKind.REPLACE)
        )
        advised = way.kind if way.member_id == member_id else None
        if isinstance(repair, NotAllowed):
            assert advised is not NextStepKind.REPAIR, f"fix refuses what is advised: {repair}"
            assert repair.next_step == way, f"fix advises otherwise: {repair}"
        else:
            assert advised is NextStepKind.REPAIR, "fix plans what is not advised"
        recommended = isinstance(replacement, Procedure) and not replacement.warning
        assert recommended == (advised is NextStepKind.REPLACE), (
            f"replace says otherwise: {str(replacement)[:300]}"
        )
    returns = [one.returns for one in situation.troubles.values()]
    if situation.quorum or returns.count(True) >= 2:
        assert commands.restore.need is RestoreNeed.NO
    elif returns.count(False) == 2:
        assert commands.restore.need is RestoreNeed.YES
        assert commands.findings[0].action and commands.findings[0].action.kind is NextStepKind.RESTORE
    else:
        assert commands.restore.need is not RestoreNeed.NO, "it promises a quorum that may not return"
    for one in commands.restore.alternatives:
        if one.kind is AlternativeKind.START:
            assert (
                situation.quorum or situation.troubles[cast(int, one.member_id) - 0xA0].returns is not False
            )


def check_advice_ends(commands: Commands) -> None:
    for first in commands.list_advice():
        way: NextStep | None = first
        taken: list[tuple[NextStepKind, int | None]] = []
        while way is not None:
            assert (way.kind, way.member_id) not in taken, f"circle: {taken}"
            taken.append((way.kind, way.member_id))
            way = commands.take(way)


@pytest.mark.parametrize("third", TROUBLES)
def test_commands_agree_and_their_advice_ends_in_an_action_or_a_task(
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


@pytest.mark.parametrize("name", [name for name, trouble in TROUBLES.items() if trouble.fault])
def test_finding_of_a_failed_member_names_its_cause(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    findings = Commands(Situation(third=name), monkeypatch).findings
    assert [one.cause for one in findings if one.code is FindingCode.MEMBER_FAILED] == [TROUBLES[name].cause]


@pytest.mark.parametrize(
    ("situation", "heir"),
    [
        (Situation(slow=(1,)), 0xA2),
        (Situation(slow=(1,), reach=AccessMethod.API), 0xA2),
        (Situation(slow=(1, 2)), 0xA3),
        (Situation(slow=(1,), second="stopped"), 0xA3),
        (Situation(slow=(1, 2), third="stopped"), None),
        (Situation(slow=(1, 2, 3)), None),
        (Situation(slow=(2,)), None),
    ],
)
def test_slow_leader_hands_over_only_to_a_quick_member(
    situation: Situation, heir: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    commands, slow = Commands(situation, monkeypatch), 0xA0 + situation.slow[0]
    offered = [one.action.kind for one in commands.findings if one.member_id == slow and one.action]
    made = commands.plan(NextStepKind.REPAIR, slow)
    if heir is None:
        assert (
            isinstance(made, NotAllowed)
            and made.next_step
            and NextStepKind.REPAIR not in (made.next_step.kind, *offered)
        )
    else:
        assert isinstance(made, Procedure) and (made.kind, made.decision.move.to) == ("leadership", heir)
        assert offered == [NextStepKind.REPAIR]


def test_nospace_is_repaired_during_any_update(monkeypatch: pytest.MonkeyPatch) -> None:
    for update, reach in product(UPDATES, REACHES):
        made = Commands(Situation(alarm="NOSPACE", update=update, reach=reach), monkeypatch).plan(
            NextStepKind.REPAIR, 0xA1
        )
        assert isinstance(made, Procedure) and made.kind == "nospace"


@pytest.mark.parametrize("third", ["none", "stopped"])
def test_learner_that_never_started_is_one_finding_and_not_waited_for(
    third: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    commands = Commands(Situation(third=third, learner=True), monkeypatch)
    (finding,) = (one for one in commands.findings if one.member_id == LEARNER.id)
    assert "does not vote" in finding.summary and "never started" in finding.summary
    assert finding.action and finding.action.kind is (
        NextStepKind.REPLACE if third == "none" else NextStepKind.MANUAL
    )
    assert not {FindingCode.LEARNER, FindingCode.NODES_DIFFER} & {one.code for one in commands.findings}
    refusals = [
        reason for reason in check_take_down(commands.view, 0xA1).reasons if LEARNER.label in reason.message
    ]
    assert [reason.next_step for reason in refusals] == [finding.action]


def test_member_named_by_the_alarm_corrupt_is_not_started_again():
    stopped = next(name for name, trouble in TROUBLES.items() if trouble.cause is Cause.PROCESS_EXITED)
    with pytest.raises(NotAllowed) as refusal:
        plan_of(RepairRequest(0xA2), TroubledWorld(Situation(second=stopped, alarm="CORRUPT")))
    assert refusal.value.next_step.kind is NextStepKind.MANUAL
    assert plan_of(RepairRequest(0xA2), TroubledWorld(Situation(second=stopped))).kind == "repair"
