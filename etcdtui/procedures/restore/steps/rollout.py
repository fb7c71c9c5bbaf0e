"""Redeployment of the control plane after a restore, while the members join one by one."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from etcdtui.model.cluster.health import in_words, judge
from etcdtui.model.cluster.platform import OperatorFacts
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.write_keys import WriteKey
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift import operators
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.replace.operator_steps import guard_off, guard_on
from etcdtui.procedures.restore.decision import OTHERS, RestoreTargets
from etcdtui.procedures.states import GateKind
from etcdtui.text import age, listed

JOINED_WITHIN = 900.0  # seconds
ROLLOUT = 3600.0
PAUSE = 2.0
STEADY = 3  # consecutive checks that must report a finished rollout
CONTINUES = "The operator continues by itself."

_FROM = re.compile(r"-from-(\d{1,9})\Z")


def rollout_steps(decided: RestoreTargets) -> tuple[Step, ...]:
    """etcd first, and the guard on again once its members have joined; then the other three."""
    if not decided.api:
        return (_by_hand(decided),)
    others = (_rollout(decided, name) for name in operators.OPERATORS if name != "etcd")
    off, on = ((_guard_off(),), (guard_on(OTHERS),)) if decided.guard else ((), ())
    return (*off, _rollout(decided, "etcd"), members_step(decided), *on, *others)


def members_step(decided: RestoreTargets) -> Step:
    title = "Wait for the members to join"
    why = "The operator adds them one after another."
    if not decided.reached:  # no other member will join
        title = f"Check the member of {decided.recovery.host}"
        why = f"It is the only member{' until the other hosts are rebuilt' if decided.off else ''}."
    return Step(
        key="members",
        title=title,
        why=why,
        verify=Goal(
            joined(decided),
            JOINED_WITHIN,
            usual_seconds=300.0,
            alternatives="Keep waiting, or read the operator's log (oc logs -n openshift-etcd-operator "
            "deploy/etcd-operator). On a host where etcd does not start, its data folder must have no member "
            "in it.",
        ),
        estimate=120.0 * (1 + len(decided.reached)),
    )


def _guard_off() -> Step:
    """Without a question: the restore was confirmed."""
    return replace(
        guard_off(),
        why="With one member, the etcd operator refuses every rollout. A later step turns it on again.",
        gate=Gate(),
        ask=None,
        estimate=5.0,
        changes=(
            Change(
                "the quorum guard was turned off",
                f"{WriteKey.QUORUM_GUARD} turns it on again, as does a later start",
            ),
        ),
    )


def _rollout(decided: RestoreTargets, name: str) -> Step:
    path = operators.OPERATORS[name]
    # The reason contains the previous revision, so that a resumed run knows it.
    shown = operators.redeployment(f"recovery-{decided.stamp}-from-REVISION")
    return Step(
        key=f"redeploy {name}",
        title=f"Redeploy {name}",
        why="Its pods on the other hosts are gone, or older than the restore.",
        action=LocalWork(_redeploy(decided, path), argv=oc.command("patch", path, shown)),
        cancel=CONTINUES,
        estimate=300.0 if name == "etcd" else 240.0 * (1 + len(decided.reached)),
        changes=(redeployed(name),),
    )


def redeployed(name: str) -> Change:
    return Change(f"{name} was told to redeploy, and continues by itself")


@deferred_work
def _redeploy(world: StepContext, report: Reporter, decided: RestoreTargets, path: str) -> CheckResult:
    before = ask_for(decided, world, report, path)
    return _watched(world, report, path, before, expected_of(decided))


def asked(decided: RestoreTargets, resource: Mapping[str, Any]) -> bool:
    """Whether this restore has already requested the rollout."""
    return operators.redeployment_reason(resource).startswith(f"recovery-{decided.stamp}-from-")


def ask_for(decided: RestoreTargets, world: StepContext, report: Reporter, path: str) -> int:
    """Request a rollout from one operator, unless already done; returns the latest revision before it."""
    resource = patiently(report, lambda: world.objects().get(path))
    if asked(decided, resource):
        match = _FROM.search(operators.redeployment_reason(resource))
        return int(match[1]) if match else 0
    before = operators.parse_rollout(resource).latest
    body = operators.redeployment(f"recovery-{decided.stamp}-from-{before}")
    patiently(report, lambda: world.objects().patch(path, body))
    return before


def lacking(decided: RestoreTargets, operator: OperatorFacts) -> str:
    """Why an operator is not stable; empty if it is."""
    if not operator.available:
        return "is not available"
    if decided.off:
        return ""  # a host that is off keeps operators progressing or degraded
    if operator.progressing:
        return "is progressing"
    return "is degraded" if operator.degraded else ""


def expected_of(decided: RestoreTargets) -> frozenset[str]:
    return frozenset(m.node for m in (decided.recovery, *decided.reached))


def _watched(
    world: StepContext, report: Reporter, path: str, before: int, expected: frozenset[str]
) -> CheckResult:
    """Wait until the expected nodes have a revision newer than ``before``."""
    seen, steady, end = "", 0, world.now() + ROLLOUT
    while True:
        rollout = operators.parse_rollout(patiently(report, lambda: world.objects().get(path)))
        here = [n for n in rollout.nodes if n.name in expected]
        there = len(here) == len(expected) and all(n.current == rollout.latest for n in here)
        # The operator's own condition, NodeInstallerProgressing, also waits for hosts that are off.
        agreed = rollout.settled is not False or {n.name for n in rollout.nodes} != expected
        done = rollout.latest > before and there and agreed
        steady = steady + 1 if done else 0
        if steady >= STEADY:
            return CheckResult(True, rollout.sentence)
        if rollout.sentence != seen:
            seen = rollout.sentence
            report.say(seen)
        if world.now() > end:
            return CheckResult(
                False,
                f"The rollout is not done after {age(ROLLOUT)}. {seen} Try again to continue watching, look "
                "at the installer pods, or skip this.",
            )
        if report.cancelled.wait(PAUSE):
            return CheckResult(False, f"Stopped watching. {seen}")


def joined(decided: RestoreTargets) -> Check:
    wanted = expected_of(decided)

    def check(world: StepContext) -> CheckResult:
        rows = {row.member.name or row.member.label: row for row in judge(world.view()).members}
        vote = sorted(n for n in wanted if n in rows and rows[n].well and not rows[n].member.learner)
        if len(vote) == len(wanted):
            are = "is a healthy voting member" if len(vote) == 1 else "are healthy voting members"
            off = listed([m.host for m in decided.off])
            later = f" Rebuild {off} before it can join." if off else ""
            return CheckResult(True, f"{listed(vote)} {are}.{later}")
        missing = []
        for name in sorted(wanted - set(vote)):
            row = rows.get(name)
            if row is None:
                missing.append(f"{name} is not in the list yet")
            elif row.member.learner:
                missing.append(f"{name} is a learner that catches up")
            else:
                missing.append(f"{name} {in_words(row.state)}")
        return CheckResult(False, f"{len(vote)} of {len(wanted)} members are healthy; {listed(missing)}.")

    return check


def _by_hand(decided: RestoreTargets) -> Step:
    lines = "; ".join(
        f"`oc patch {name} cluster --type=merge -p {_body(decided)}`" for name in operators.OPERATORS
    )
    return Step(
        key="by hand",
        title="Redeploy the control plane",
        why=f"No kubeconfig is configured. Run these one after another: {lines}. After each, wait until "
        "NodeInstallerProgressing says AllNodesAtLatestRevision.",
        gate=Gate(GateKind.CONFIRM, prompt="Are all four redeployed on every node?"),
    )


def _body(decided: RestoreTargets) -> str:
    return json.dumps(operators.redeployment(f"recovery-{decided.stamp}"))
